//! `quorumgate push`.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;

use http::Method;
use tokio::time::Instant;

use super::args::{Mode, PushArgs, PushMethod};
use super::body::Body;
use super::error::PushError;
use super::gateway::{Context, Gateway, block_on, warning_lines};
use super::process;
use crate::ctl::{Answer, usage};
use crate::limits::ADDITION_RETRY_MAX;

/// Pushes the input. A usage error is returned as `Err`.
pub(super) fn push(args: &PushArgs, context: &Context) -> Result<Answer, Answer> {
    args.gateway.check("push")?;
    let selection = context.select_endpoints(&args.gateway);
    let selection = selection.map_err(|err| usage::error("push", &err.to_string()))?;
    if args.files.is_empty() && io::stdin().is_terminal() {
        return Err(usage::error("push", "no input: name a file or pipe the metrics in"));
    }
    process::exit_on_signal_as_init();
    let mut warnings = Vec::new();
    let result = read_input(args).and_then(|mut body| {
        let mut gateway = Gateway::new(&args.gateway, args.mode(), selection, context)?;
        let method = match args.method {
            PushMethod::Put => Method::PUT,
            PushMethod::Post => Method::POST,
        };
        let is_addition = args.mode() == Mode::Add;
        // A busy cluster may have forgotten the idempotency key of a later retry, and add it again.
        let timeout = args.gateway.timeout;
        let timeout = if is_addition { timeout.min(ADDITION_RETRY_MAX) } else { timeout };
        let text = body.take_text();
        let deadline = Instant::now() + timeout;
        let result = block_on(gateway.push(&method, &text, deadline)).map_err(|err| match err {
            PushError::TimedOut(_) if is_addition => PushError::MayBeAdded(err.into()),
            _ => body.locate(err),
        });
        warnings = [body.warnings, gateway.warnings].concat();
        result
    });
    let mut answer =
        result.map_or_else(|err| Answer::error(1, &err.to_string()), |()| Answer::default());
    answer.err.insert_str(0, &warning_lines(&warnings));
    Ok(answer)
}

fn read_input(args: &PushArgs) -> Result<Body, PushError> {
    let mut body = Body::default();
    let stdin = [PathBuf::from("-")];
    for path in if args.files.is_empty() { &stdin[..] } else { &args.files[..] } {
        if path.as_os_str() == "-" {
            body.append("standard input", io::stdin(), &[])?;
        } else {
            let name = path.display().to_string();
            let file = File::open(path).map_err(|err| PushError::Input(name.clone(), err))?;
            body.append(&name, file, &[])?;
        }
    }
    // An exporter that has crashed must not empty its group or count as a successful push.
    if !body.has_samples && !args.allow_empty {
        return Err(PushError::NoSamples);
    }
    Ok(body)
}
