//! Taking home what is stored, as a snapshot file.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use tokio::time::timeout;

use super::client::Opened;
use super::invocation::Invocation;
use super::peers::{Cluster, Shut};
use super::target::{Part, Target};
use super::{Done, Failure, client, saved, snapshot};
use crate::pb::v1;
use crate::raft::{Answers, Lane, offline};

pub(super) async fn save(asked: &Invocation, out: &mut dyn Write) -> Result<Done, Failure> {
    let folder = Some(Path::new(&asked.operand)).filter(|path| path.is_dir());
    if folder.is_none() && asked.keep.is_some() {
        return Err(Failure::Here(format!("{}: --keep needs a folder", asked.operand)));
    }
    let wanted =
        folder.map_or_else(|| PathBuf::from(&asked.operand), |dir| dir.join(saved::name()));
    let here = |err: io::Error| Failure::Here(format!("{}: {err}", wanted.display()));
    let target = match Target::of(&wanted).map_err(here)? {
        Target::Output => return hand_on(asked, out, Failure::Output).await,
        Target::Stream(path) => {
            let mut stream = OpenOptions::new().write(true).open(path).map_err(here)?;
            return hand_on(asked, &mut stream, here).await;
        }
        Target::File(path) => path,
    };
    let mut source = open(asked).await?;
    let mut part = Part::beside(&target).map_err(here)?;
    while let Some(bytes) = source.next(asked.timeout).await? {
        part.file.write_all(&bytes).map_err(here)?;
    }
    part.file.sync_all().map_err(here)?;
    let inspected = offline::inspect(&part.path)?;
    part.publish(&target).map_err(here)?;
    if let (Some(folder), Some(count)) = (folder, asked.keep) {
        saved::drop_older(folder, &target, count).map_err(here)?;
    }
    Ok(Done::well(snapshot::described(asked, &target, &inspected)))
}

/// For who has no file here, such as in a container. Only its end is verified: whoever keeps it can
/// have the rest inspected.
async fn hand_on(
    asked: &Invocation,
    out: &mut dyn Write,
    failed: impl Fn(io::Error) -> Failure,
) -> Result<Done, Failure> {
    let mut source = open(asked).await?;
    let (mut length, mut end) = (0, Vec::new());
    while let Some(bytes) = source.next(asked.timeout).await? {
        out.write_all(&bytes).map_err(&failed)?;
        length += bytes.len();
        end.extend_from_slice(&bytes);
        end.drain(..end.len().saturating_sub(offline::SNAPSHOT_END_BYTES));
    }
    out.flush().map_err(&failed)?;
    if !offline::ends_snapshot(&end) {
        return Err(Failure::Here("the snapshot was cut short".to_owned()));
    }
    Ok(Done::but(String::new(), 0, &format!("{length} bytes, to the end of the snapshot")))
}

/// Where the file comes from.
enum Source {
    /// The port between replicas.
    Peer(Answers<v1::SnapshotChunk>),
    /// The admin API.
    Api(Box<Opened>),
}

async fn open(asked: &Invocation) -> Result<Source, Failure> {
    let cluster = Cluster::find(&asked.endpoints, asked.timeout).await?;
    // Less than this side waits, so that it hears why there is none.
    let timeout_ms = u32::try_from(asked.timeout.as_millis() * 9 / 10).unwrap_or(u32::MAX);
    let request = v1::ExportSnapshotRequest { timeout_ms };
    let exported =
        cluster.ask(Lane::Snapshot, |door| door.export_snapshot(cluster.call(), request));
    let why = match exported.await {
        Ok(chunks) => return Ok(Source::Peer(chunks)),
        Err(Shut::Unreachable(why)) => why,
        Err(Shut::Failed(failure)) => return Err(failure),
    };
    let opened = client::get(asked, "/api/v1/admin/snapshot").await?;
    if opened.response.status().is_success() {
        return Ok(Source::Api(Box::new(opened)));
    }
    Err(client::complete(opened).await?.refused_beside(&why))
}

impl Source {
    /// The next bytes of the file; `None` after the last.
    async fn next(&mut self, wait: Duration) -> Result<Option<Bytes>, Failure> {
        let next = match self {
            Source::Peer(chunks) => match timeout(wait, chunks.next()).await {
                Err(_) => Err(format!("nothing for {wait:?}")),
                Ok(None) => Ok(None),
                Ok(Some(Err(err))) => Err(err.to_string()),
                Ok(Some(Ok(chunk))) if crc32fast::hash(&chunk.data) != chunk.crc32 => {
                    Err("it was spoiled on its way".to_owned())
                }
                Ok(Some(Ok(chunk))) => Ok(Some(chunk.data)),
            },
            Source::Api(opened) => opened.next().await,
        };
        next.map_err(|text| Failure::Here(format!("the snapshot was cut short: {text}")))
    }
}
