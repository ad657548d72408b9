//! Keeps the results of runs on disk until the gateway has them.
//!
//! Each is a file `TIME-GROUP.success` or `.failure` that appears atomically and never changes: a line
//! of JSON, then the command's metrics. The gateway orders late results and tolerates repeated ones,
//! so any number of processes may deliver them at once.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;
use tempfile::{NamedTempFile, TempPath};

use super::args::{GatewayArgs, Mode};
use super::body::Body;
use super::context::Context;
use super::error::PushError;
use super::gateway::{Gateway, block_on};
use super::metrics_file::VARIABLE;
use super::report::Report;
use crate::os::private;
use crate::time::clock::{Clock, UnixNanos};

const FILES_MAX: usize = 1000;
const BYTES_MAX: u64 = 64 << 20;
/// A result with more metrics is kept without them, so that it does not displace others.
const METRICS_BYTES_MAX: u64 = 4 << 20;
/// An older partial file is left from a crash.
const WRITE_TIME_MAX: Duration = Duration::from_mins(10);

/// The first line of a file.
#[derive(Serialize, Deserialize)]
struct Header {
    /// Without the scheme, which depends on the credentials.
    endpoints: BTreeSet<String>,
    report: Report,
    lacks_metrics: bool,
}

pub(super) struct Spool<'a> {
    dir: PathBuf,
    endpoints: BTreeSet<String>,
    args: &'a GatewayArgs,
    context: &'a Context,
}

/// A saved result. Flushes skip it until this is dropped, because its own run is pushing it.
pub(super) struct Entry {
    pub(super) path: PathBuf,
    _lock: File,
}

impl<'a> Spool<'a> {
    pub(super) fn new(
        dir: PathBuf,
        args: &'a GatewayArgs,
        context: &'a Context,
    ) -> Result<Self, PushError> {
        let endpoints = context.select_endpoints(args)?.endpoints.into_iter();
        let endpoints = endpoints.map(|it| it.authority + &it.prefix).collect();
        Ok(Spool { dir, endpoints, args, context })
    }

    /// Stores a result durably.
    pub(super) fn save(&self, report: &Report, metrics: &[u8]) -> Result<Entry, PushError> {
        let entry = self.write(report, metrics).map_err(failed(&self.dir))?;
        self.prune().unwrap_or_else(|err| self.context.warn(err));
        Ok(entry)
    }

    fn write(&self, report: &Report, metrics: &[u8]) -> io::Result<Entry> {
        let mode = private::restrict(&self.dir, 0o777);
        fs::DirBuilder::new().recursive(true).mode(mode).create(&self.dir)?;
        let labels: BTreeSet<_> = report.group.labels.iter().collect();
        let group = serde_json::to_vec(&(&self.endpoints, &report.group.job, labels))?;
        let group = SipHasher13::new().hash(&group);
        let partial = self.dir.join(format!("{:020}-{group:016x}.partial", report.ended_nanos));
        let path = partial.with_extension(if report.is_success { "success" } else { "failure" });
        let lacks_metrics = metrics.len() as u64 > METRICS_BYTES_MAX;
        let header =
            Header { endpoints: self.endpoints.clone(), report: report.clone(), lacks_metrics };
        let file = private::file_options(&partial).create_new(true).open(&partial)?;
        let mut file = NamedTempFile::from_parts(file, TempPath::try_from_path(partial)?);
        // Without locks, as on some network file systems, a result may only be sent twice.
        file.as_file().try_lock().unwrap_or(());
        writeln!(file, "{}", serde_json::to_string(&header)?)?;
        file.write_all(if lacks_metrics { &[] } else { metrics })?;
        file.as_file().sync_all()?;
        let lock = file.persist(&path)?;
        File::open(&self.dir)?.sync_all()?;
        Ok(Entry { path, _lock: lock })
    }

    /// The names of the spool's own files, oldest first.
    fn names(&self) -> Result<BTreeSet<String>, PushError> {
        let entries = fs::read_dir(&self.dir).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let entries = entries.map_err(failed(&self.dir))?.into_iter();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        Ok(names.filter(|name| group_and_kind(name).is_some()).collect())
    }

    /// Keeps the last success of each group and the last failure after it, within the limits.
    fn prune(&self) -> Result<(), PushError> {
        let names = self.names()?;
        let recent = format!("{:020}", Clock::System.now().minus(WRITE_TIME_MAX).0);
        let (mut kept, mut bytes) = (BTreeSet::new(), 0);
        for name in names.iter().rev() {
            let path = self.dir.join(name);
            let Some((group, kind)) = group_and_kind(name) else { continue };
            if kind == "partial" && *name > recent {
                continue;
            }
            if kind == "partial"
                || kept.contains(&(group, "success"))
                || !kept.insert((group, kind))
            {
                remove(&path)?;
                continue;
            }
            bytes += fs::metadata(&path).map_or(0, |it| it.len());
            if kept.len() > FILES_MAX || bytes > BYTES_MAX {
                remove(&path)?;
                self.context.warn(format!("the spool is full; discarded {}", path.display()));
            }
        }
        Ok(())
    }

    /// Delivers the results, newest first, so that a success never hides a later failure.
    pub(super) fn flush(&self, timeout: Duration) -> Result<(), PushError> {
        let start = Instant::now();
        let mut undelivered = 0;
        for name in self.names()?.iter().rev().filter(|name| !name.contains(".partial")) {
            let path = self.dir.join(name);
            match self.deliver(&path, timeout.saturating_sub(start.elapsed())) {
                Ok(()) => {}
                Err(err @ PushError::TimedOut(_)) => return Err(err),
                Err(err) => {
                    let fate = if err.is_worth_retrying() { "kept" } else { "removed" };
                    self.context.warn(format!("{} is {fate}: {err}", path.display()));
                    undelivered += 1;
                }
            }
        }
        if undelivered == 0 { Ok(()) } else { Err(PushError::Undelivered(undelivered)) }
    }

    /// Pushes one result, and removes it unless another attempt may succeed.
    fn deliver(&self, path: &Path, timeout: Duration) -> Result<(), PushError> {
        let result = match File::open(path) {
            Err(err) if err.kind() == ErrorKind::NotFound => return Ok(()),
            Ok(file) if is_locked(&file) => return Ok(()),
            file => self.push(path, BufReader::new(file.map_err(failed(path))?), timeout),
        };
        if !result.as_ref().is_err_and(PushError::is_worth_retrying) {
            remove(path)?;
        }
        result
    }

    fn push(
        &self,
        path: &Path,
        mut file: BufReader<File>,
        timeout: Duration,
    ) -> Result<(), PushError> {
        let mut line = Vec::new();
        file.by_ref().take(BYTES_MAX).read_until(b'\n', &mut line).map_err(failed(path))?;
        let Header { endpoints, mut report, lacks_metrics } =
            serde_json::from_slice(&line).map_err(PushError::Corrupt)?;
        if endpoints.is_disjoint(&self.endpoints) {
            return Err(PushError::OtherGateway(Vec::from_iter(endpoints).join(",")));
        }
        let mut custom = Body::default();
        custom.append(VARIABLE, file, &[])?;
        let mode = Mode::Late(UnixNanos(report.ended_nanos));
        let mut gateway = Gateway::new(self.args, &report.group, mode, self.context)?;
        block_on(report.push(&mut gateway, &custom, timeout))?;
        if lacks_metrics {
            return Err(PushError::OnlyResult(
                PushError::NotSpooled(METRICS_BYTES_MAX >> 20).into(),
            ));
        }
        Ok(())
    }
}

/// Parses the name of a file; `None` if it is not the spool's.
fn group_and_kind(name: &str) -> Option<(&str, &str)> {
    let (time, rest) = name.split_once('-')?;
    let (group, kind) = rest.split_once('.')?;
    let is_known = matches!(kind, "success" | "failure" | "partial");
    (is_known && time.len() == 20 && group.len() == 16).then_some((group, kind))
}

fn is_locked(file: &File) -> bool {
    matches!(file.try_lock_shared(), Err(fs::TryLockError::WouldBlock))
}

/// Removes a file, unless another process already has.
pub(super) fn remove(path: &Path) -> Result<(), PushError> {
    match fs::remove_file(path) {
        Err(err) if err.kind() == ErrorKind::NotFound => Ok(()),
        result => result.map_err(failed(path)),
    }
}

fn failed(path: &Path) -> impl Fn(io::Error) -> PushError {
    move |err| PushError::Spool(path.to_owned(), err)
}
