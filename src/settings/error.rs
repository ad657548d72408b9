//! Why flags or their environment variables are rejected.

use std::ffi::OsString;
use std::io;

use crate::time::go_duration;
use crate::tls::peers::PeerFlagsError;

/// An error in the settings. Where the Pushgateway has the same error, the text is its own.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("argument \"{}\" is not valid UTF-8", .0.display())]
    ArgumentNotUtf8(OsString),
    #[error("more than {0} @file arguments; check whether a file includes itself")]
    TooManyFiles(usize),
    #[error("failed to open arguments file {0:?}: {1}")]
    ArgumentsFile(String, io::Error),
    #[error("unexpected {0}")]
    Unexpected(String),
    #[error("unknown short flag '-{letter}'{hint}")]
    UnknownShortFlag { letter: String, hint: String },
    #[error("unknown long flag '--{name}'{hint}")]
    UnknownLongFlag { name: String, hint: String },
    #[error("expected argument for flag '--{0}'")]
    MissingValue(&'static str),
    #[error("flag '{0}' cannot be repeated")]
    Repeated(&'static str),
    #[error("invalid value {value:?} for --{flag}: {why}")]
    Value { flag: String, value: String, why: String },
    #[error("{0}")]
    GoDuration(go_duration::ParseError),
    #[error("invalid URL: {0}")]
    Url(String),
    #[error("unrecognized log {0} {1}")]
    Log(&'static str, String),
    #[error("the route prefix {0:?} {1}")]
    RoutePrefix(String, &'static str),
    #[error("this version does not support vsock, as in --web.listen-address={0}; use host:port")]
    Vsock(String),
    /// A flag needs another, or contradicts it. The text names both.
    #[error("{0}")]
    Conflict(&'static str),
    #[error(transparent)]
    PeerTls(#[from] PeerFlagsError),
    #[error("the value is not valid UTF-8")]
    VariableNotUtf8,
    #[error("invalid value {0:?}: expected true or false")]
    NotBoolean(String),
    #[error("{name}: {source}")]
    InVariable { name: String, source: Box<Error> },
    #[error("{source} (set in the environment: {})", .names.join(", "))]
    WithVariables { names: Vec<String>, source: Box<Error> },
}

impl Error {
    /// Rejects the value of a flag, which is named without dashes.
    pub(super) fn invalid(flag: &str, value: &str, why: &str) -> Error {
        Error::Value { flag: flag.to_owned(), value: value.to_owned(), why: why.to_owned() }
    }
}
