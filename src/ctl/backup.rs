//! Taking home what is stored, as a snapshot file.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::client::ResponseStream;
use super::invocation::Invocation;
use super::overwrite::Overwrite;
use super::peers::{Cluster, Shut};
use super::target::{Part, Target};
use super::{Done, Failure, client, saved};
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
        Target::File(path) => path,
        _ if asked.dry_run => return Ok(Overwrite::default().dry_run(asked, &wanted)),
        Target::Output => return hand_on(asked, out, Failure::Output).await,
        Target::Stream(path) => {
            let mut stream = OpenOptions::new().write(true).open(path).map_err(here)?;
            return hand_on(asked, &mut stream, here).await;
        }
    };
    let plan = || Overwrite::plan(asked, &target, folder).map_err(here);
    if asked.dry_run {
        return Ok(plan()?.dry_run(asked, &target));
    }
    let mut source = open(asked).await?;
    let mut part = Part::beside(&target).map_err(here)?;
    while let Some(bytes) = source.next(asked.timeout).await? {
        part.file.write_all(&bytes).map_err(here)?;
    }
    part.file.sync_all().map_err(here)?;
    let inspected = offline::inspect(&part.path)?;
    let mut overwrite = plan()?;
    if !asked.force {
        overwrite.protect_backups(&inspected.facts).map_err(here)?;
    }
    part.publish(&target).map_err(here)?;
    overwrite.delete_old().map_err(here)?;
    Ok(overwrite.done(asked, &target, &inspected))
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
    Api(Box<ResponseStream>),
    /// The data directory of a stopped replica.
    Disk(mpsc::Receiver<Bytes>),
}

async fn open(asked: &Invocation) -> Result<Source, Failure> {
    if asked.endpoints.is_empty() {
        let stopped = offline::Sight::of_stopped(&asked.storage_path)?;
        return Ok(Source::Disk(stopped.remains().export().blocks));
    }
    let mut cluster = match Cluster::find(&asked.endpoints, asked.timeout).await {
        Err(Failure::NoCluster(why)) if asked.stale => {
            let remedy = "to save what its disk holds, stop the replica and use --storage.path";
            return Err(Failure::NoCluster(format!("{why}; {remedy}")));
        }
        found => found?,
    };
    if asked.stale {
        cluster.ask_only_the_endpoint();
    }
    // Less than this side waits, so that it hears why there is none.
    let timeout_ms = u32::try_from(asked.timeout.as_millis() * 9 / 10).unwrap_or(u32::MAX);
    let request = v1::ExportSnapshotRequest { timeout_ms, stale: asked.stale };
    let exported =
        cluster.ask(Lane::Snapshot, |door| door.export_snapshot(cluster.call(), request));
    let why = match exported.await {
        Ok(chunks) => return Ok(Source::Peer(chunks)),
        Err(Shut::Unreachable(why)) => why,
        Err(Shut::Failed(failure)) => return Err(failure),
    };
    let query = if asked.stale { "?consistency=stale" } else { "" };
    let opened = client::get(asked, &format!("/api/v1/admin/snapshot{query}"), &[]).await?;
    if opened.response.status().is_success() {
        return Ok(Source::Api(Box::new(opened)));
    }
    Err(opened.read().await.map_err(Failure::NoAnswer)?.to_admin_failure(&why))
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
            Source::Disk(blocks) => Ok(blocks.recv().await),
        };
        next.map_err(|text| Failure::Here(format!("the snapshot was cut short: {text}")))
    }
}
