//! `ctl snapshot save`: writes a snapshot of a cluster or stopped replica to a file or stream.

use std::fs::OpenOptions;
use std::io::{self, IsTerminal as _, Write};
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use http::header::USER_AGENT;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::overwrite::Overwrite;
use super::target::{Target, create_beside, publish};
use super::{report, timestamped};
use crate::client::{AGENT, ResponseStream};
use crate::ctl::args::Save;
use crate::ctl::progress::Progress;
use crate::ctl::remote::failover::admin_failure;
use crate::ctl::remote::peers::Cluster;
use crate::ctl::{Answer, Failure, local_path};
use crate::group::BatchFormat;
use crate::os::terminal;
use crate::pb::v1;
use crate::peers::Lane;
use crate::recovery::offline;

pub(in crate::ctl) async fn save(args: &Save, out: &mut dyn Write) -> Result<Answer, Failure> {
    let dir = Some(local_path::destination(&args.file)?).filter(|path| path.is_dir());
    if dir.is_none() && args.keep.is_some() {
        return Err(Failure::Local(format!("{}: --keep needs a directory", args.file)));
    }
    let requested =
        dir.map_or_else(|| PathBuf::from(&args.file), |dir| dir.join(timestamped::name()));
    let path_error = |err| Failure::File(requested.clone(), err);
    let target = match Target::from_path(&requested).map_err(path_error)? {
        Target::File(path) => path,
        _ if args.dry_run => return Ok(Overwrite::default().dry_run(args, &requested)),
        Target::Stdout => {
            return stream_to(args, out, terminal::is_stdout_terminal(), Failure::Stdout).await;
        }
        Target::Stream(path) => {
            let mut stream = OpenOptions::new().write(true).open(path).map_err(path_error)?;
            let is_terminal = stream.is_terminal();
            return stream_to(args, &mut stream, is_terminal, path_error).await;
        }
    };
    let plan = || Overwrite::plan(args, &target, dir).map_err(path_error);
    if args.dry_run {
        let mut plan = plan()?;
        // A dry run fetches nothing, so it assumes that the newest backup is of the same cluster.
        let newest = dir.filter(|_| !args.force).map(timestamped::newest).transpose();
        if let Some(newest) = newest.map_err(path_error)?.flatten() {
            plan.spare_other_clusters(&newest).map_err(path_error)?;
        }
        return Ok(plan.dry_run(args, &target));
    }
    let progress = Progress::new(args.output);
    let mut source = open(args, &progress).await?;
    let mut part = create_beside(&target).map_err(path_error)?;
    while let Some(bytes) = source.next(args.remote.timeout).await? {
        part.as_file_mut().write_all(&bytes).map_err(path_error)?;
        progress.advance(bytes.len());
    }
    progress.step("Verifying the snapshot");
    part.as_file().sync_all().map_err(path_error)?;
    let inspected = offline::inspect(part.path())?;
    let (mut overwrite, target) = if args.separate_empty && !inspected.has_client_data {
        (Overwrite::default(), target.with_file_name(timestamped::EMPTY))
    } else {
        (plan()?, target)
    };
    if !args.force {
        overwrite.protect_backups(&inspected).map_err(path_error)?;
        overwrite.spare_other_clusters(part.path()).map_err(path_error)?;
    }
    publish(part, &target).map_err(path_error)?;
    overwrite.delete_old().map_err(path_error)?;
    let mut answer = overwrite.done(args, &target, &inspected);
    if let Err(err) = report::after_save(args).await {
        let why = format!("the backup is saved, but its time was not recorded: {err}");
        answer.err += &Answer::with_notice(String::new(), 0, &why).err;
    }
    Ok(answer)
}

/// Streams the snapshot to stdout, a pipe or a device. Only its trailer is checked; run
/// `ctl snapshot inspect` on the stored file to verify the rest.
async fn stream_to(
    args: &Save,
    out: &mut dyn Write,
    is_terminal: bool,
    failed: impl Fn(io::Error) -> Failure,
) -> Result<Answer, Failure> {
    let progress = if is_terminal { Progress::shown_if(false) } else { Progress::new(args.output) };
    let mut source = open(args, &progress).await?;
    let mut length = 0;
    let mut trailer = Vec::new();
    while let Some(bytes) = source.next(args.remote.timeout).await? {
        out.write_all(&bytes).map_err(&failed)?;
        progress.advance(bytes.len());
        length += bytes.len();
        trailer.extend_from_slice(&bytes);
        trailer.drain(..trailer.len().saturating_sub(offline::SNAPSHOT_END_BYTES));
    }
    out.flush().map_err(&failed)?;
    if !offline::is_snapshot_end(&trailer) {
        return Err(Failure::Local("the snapshot is truncated; discard it and retry".to_owned()));
    }
    let notice = format!("wrote a complete snapshot of {length} bytes");
    Ok(Answer::with_notice(String::new(), 0, &notice))
}

/// Where the snapshot is read from.
enum Source {
    /// The peer port.
    Peer(crate::peers::transport::ResponseStream<v1::SnapshotChunk>),
    /// The admin API.
    Api(Box<ResponseStream>),
    /// The data directory of a stopped replica.
    Disk(mpsc::Receiver<Bytes>),
}

async fn open(args: &Save, progress: &Progress) -> Result<Source, Failure> {
    progress.step("Preparing the snapshot");
    let source = request(args).await?;
    progress.count_bytes("Saving the snapshot");
    Ok(source)
}

async fn request(args: &Save) -> Result<Source, Failure> {
    if let Some(storage_path) = &args.storage_path {
        let stopped = offline::OfflineReplica::read_copy(storage_path)?;
        return Ok(Source::Disk(stopped.export().blocks));
    }
    let mut cluster = match Cluster::find(&args.remote.endpoints, args.remote.timeout).await {
        Err(Failure::NoCluster(why)) if args.stale => {
            let remedy = "to save its data directory, stop the replica and use --storage.path";
            return Err(Failure::NoCluster(format!("{why}; {remedy}")));
        }
        found => found?,
    };
    if args.stale {
        cluster.restrict_to_endpoint();
    }
    // Shorter than the client's timeout, so that the server's error arrives first.
    let timeout_ms = u32::try_from(args.remote.timeout.as_millis() * 9 / 10).unwrap_or(u32::MAX);
    let request = v1::ExportSnapshotRequest { timeout_ms, stale: args.stale };
    let max_format = BatchFormat::NEWEST.number();
    let exported = cluster
        .send(Lane::Snapshot, |peer| peer.export_snapshot(cluster.call(), request, max_format));
    let why = match exported.await {
        Ok(chunks) => return Ok(Source::Peer(chunks)),
        Err(Failure::NoResponse(why)) => why,
        Err(failure) => return Err(failure),
    };
    let query = if args.stale { "?consistency=stale" } else { "" };
    let path = format!("/api/v1/admin/snapshot{query}");
    let stream = args.remote.get(&path, &[(USER_AGENT, AGENT)]).await?;
    if stream.status().is_success() {
        return Ok(Source::Api(Box::new(stream)));
    }
    Err(admin_failure(&stream.read().await?, &why))
}

impl Source {
    /// Returns the next chunk of the snapshot, or `None` at its end.
    async fn next(&mut self, wait: Duration) -> Result<Option<Bytes>, Failure> {
        let next = match self {
            Source::Peer(chunks) => match timeout(wait, chunks.next()).await {
                Err(_) => Err(format!(
                    "no data received for {wait:?}; retry, with a longer --timeout if needed"
                )),
                Ok(None) => Ok(None),
                Ok(Some(Err(err))) => Err(err.to_string()),
                Ok(Some(Ok(chunk))) if crc32fast::hash(&chunk.data) != chunk.crc32 => {
                    Err("a chunk failed its checksum; retry".to_owned())
                }
                Ok(Some(Ok(chunk))) => Ok(Some(chunk.data)),
            },
            Source::Api(stream) => stream.next().await.map_err(|err| err.cause.to_string()),
            Source::Disk(blocks) => Ok(blocks.recv().await),
        };
        next.map_err(|text| Failure::Local(format!("the snapshot is truncated: {text}")))
    }
}
