//! Stores a history as JSON lines: a header, then one line per operation.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{History, Op};

#[derive(Serialize, Deserialize)]
struct Head {
    started: u64,
    timeout: u64,
    job: String,
}

impl History {
    /// Writes the history to a file.
    pub(crate) fn write(&self, path: &Path) -> io::Result<()> {
        let mut file = BufWriter::new(File::create(path)?);
        let mut line = |text: serde_json::Result<String>| writeln!(file, "{}", text?);
        let History { started, timeout, job, .. } = self;
        let head = Head { started: *started, timeout: *timeout, job: job.clone() };
        line(serde_json::to_string(&head))?;
        for op in self.ops.iter().chain(&self.additions) {
            line(serde_json::to_string(op))?;
        }
        file.flush()
    }

    /// Reads what [`History::write`] wrote.
    pub(crate) fn read(path: &Path) -> io::Result<History> {
        let mut lines = BufReader::new(File::open(path)?).lines();
        let first = lines.next().transpose()?.unwrap_or_default();
        let Head { started, timeout, job } = serde_json::from_str(&first)?;
        let ops: io::Result<Vec<Op>> =
            lines.map(|line| Ok(serde_json::from_str(&line?)?)).collect();
        let (additions, ops) = ops?.into_iter().partition(Op::is_addition);
        Ok(History { started, timeout, job, ops, additions })
    }
}

/// Serializes an `f64` as a string, so that it round-trips exactly.
pub(super) mod exact {
    use serde::{Deserialize, Deserializer, Serializer, de};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
    pub(in crate::history) fn serialize<S: Serializer>(
        number: &f64,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(number)
    }

    pub(in crate::history) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<f64, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}
