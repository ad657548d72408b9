//! Limits that no flag changes.

use std::time::Duration;

use super::{KIB, MIB};

/// Pushes waiting to be proposed. If the queue is full, a push waits until its timeout.
pub(crate) const PROPOSE_QUEUE_LEN: usize = 4096;
/// Size at which a Raft log file is rotated. Disk space is reclaimed one file at a time.
pub(crate) const LOG_FILE_BYTES: u64 = 32 << 20;
/// Mutations in one log entry.
pub(crate) const BATCH_MUTATIONS_MAX: usize = 512;
/// Bytes of encoded mutations that fill a log entry. A larger single push gets its own entry.
pub(crate) const BATCH_BYTES_MAX: usize = MIB;
/// Log entries that one proposer has in flight.
pub(crate) const BATCHES_IN_FLIGHT: usize = 4;
/// Reads waiting for a read index. If the queue is full, a read waits until its timeout.
pub(crate) const READ_QUEUE_LEN: usize = 4096;
/// Cached outgoing peer connections: three per member, and some for joining replicas.
pub(crate) const PEER_CONNECTIONS_MAX: usize = 64;
/// `set-aside-N` directories that may hold the only copy of a push. At this limit, a replica whose
/// log has diverged waits for the operator instead of adding one.
pub(crate) const SET_ASIDE_KEPT_MAX: usize = 3;
/// Incoming connections on the peer port; further ones are closed immediately. The largest cluster
/// needs a sixth of this, and `ctl` a few.
pub(crate) const PEER_CONNECTIONS_ACCEPTED_MAX: usize = 256;
/// Time for an incoming peer connection to complete its handshake, and to send the HTTP/2 preface.
pub(crate) const PEER_GREETING_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of a snapshot in one message to another replica.
pub(crate) const SNAPSHOT_CHUNK_BYTES: usize = 256 * KIB;
/// The base timeout for sending, receiving, verifying and installing a snapshot.
pub(crate) const SNAPSHOT_TIMEOUT: Duration = Duration::from_mins(1);
/// The minimum transfer rate, by which [`SNAPSHOT_TIMEOUT`] is extended for large snapshots.
pub(crate) const SNAPSHOT_BYTES_PER_SECOND_MIN: u64 = MIB as u64;
/// Bytes of one message between replicas: the largest push, and the entries sent with it.
pub(crate) const PEER_MESSAGE_BYTES_MAX: usize = 1024 * MIB;
/// Bytes of one push as encoded in the log. A larger one gets 413, since it could not be replicated.
/// The rest of a peer message is reserved for other entries.
pub(crate) const ENTRY_BYTES_MAX: usize = PEER_MESSAGE_BYTES_MAX - 16 * MIB;
/// Timeout for resolving a peer's name. A busy DNS server responds late, or only to a retry.
pub(crate) const PEER_LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new connection waits for a lookup before it uses the peer's last known address.
pub(crate) const PEER_LOOKUP_GRACE: Duration = Duration::from_millis(20);
/// A lookup that has run for this long is reported as failed. A late result is still used.
pub(crate) const PEER_LOOKUP_OVERDUE: Duration = Duration::from_secs(3);
/// Names of peers whose addresses are remembered. Each has at most one lookup thread.
pub(crate) const PEER_NAMES_MAX: usize = 256;
/// Timeout for connecting to a peer, after its address is resolved.
pub(crate) const PEER_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for the TLS handshake with a peer, after connecting.
pub(crate) const PEER_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an open connection between replicas is trusted before its certificate is checked again.
pub(crate) const PEER_TRUSTED_FOR: Duration = Duration::from_secs(2);
/// Bytes of a password or token that a command-line tool reads.
pub(crate) const SECRET_BYTES_MAX: u64 = 16 << 10;
/// Idle time after which an outgoing peer connection is pinged.
pub(crate) const PEER_PING_INTERVAL: Duration = Duration::from_secs(1);
/// The same for an incoming one, where a ping only serves to free the connection of a dead caller.
pub(crate) const PEER_CALLER_PING_INTERVAL: Duration = Duration::from_secs(10);
/// Ping timeout on peer connections that carry only small calls; then the client reconnects.
pub(crate) const PEER_PING_TIMEOUT: Duration = Duration::from_secs(2);
/// Ping timeout where a ping may queue behind [`PEER_WINDOW_BYTES`] of entries or snapshot data.
pub(crate) const PEER_BULK_PING_TIMEOUT: Duration = Duration::from_secs(30);
/// How long TCP may retransmit unacknowledged data. Unlike a ping, this distinguishes a broken link
/// from a slow one. It also caps TCP's backoff, which would be slow to notice a restored link.
pub(crate) const PEER_UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(5);
/// Concurrent calls on one peer connection.
pub(crate) const PEER_STREAMS_MAX: u32 = 256;
/// The largest HTTP/2 flow control window between replicas.
pub(crate) const PEER_WINDOW_BYTES: u32 = 4 << 20;
/// Replicas of one cluster, learners included.
pub(crate) const MEMBERS_MAX: usize = 15;
/// The longest TTL, expected push interval or age filter, in years.
pub(crate) const PERIOD_YEARS_MAX: u64 = 100;
/// Groups that one log entry expires or marks as overdue, so that pushes can interleave.
pub(crate) const EXPIRED_AT_ONCE: u32 = 1000;
/// Jobs whose expired groups are counted by job name; the others share an empty name.
pub(crate) const EXPIRED_JOBS_MAX: usize = 1000;
/// Bytes of all selectors of a request.
pub(crate) const SELECTION_BYTES_MAX: usize = 8192;
/// Regular expressions in all selectors of a request.
pub(crate) const SELECTION_EXPRESSIONS_MAX: usize = 32;
/// Regular expressions larger than [`EXPRESSION_SMALL_BYTES`] in one request.
pub(crate) const SELECTION_LARGE_MAX: usize = 4;
/// Character classes that need Unicode tables, in all selectors of a request.
pub(crate) const SELECTION_CLASSES_MAX: usize = 128;
/// Matching cost per group: expression length, with repetitions expanded, times value length.
pub(crate) const SELECTION_STEPS_MAX: usize = 10_000_000;
/// Time for the trial run of a selection. Every replica repeats the matching while pushes wait.
pub(crate) const SELECTION_TIME_MAX: Duration = Duration::from_secs(3);
/// Worst-case matching cost for the groups created between the trial run and the deletion.
pub(crate) const SELECTION_UNTRIED_STEPS_MAX: usize = 100_000_000;
/// Bytes of the state cache that a regular expression uses while it matches.
pub(crate) const EXPRESSION_CACHE_BYTES: usize = 2 * MIB;
/// Bytes of one regular expression when it is compiled.
pub(crate) const EXPRESSION_BYTES_MAX: usize = 2 * MIB;
/// Compiled size up to which a regular expression does not count as large.
pub(crate) const EXPRESSION_SMALL_BYTES: usize = MIB / 4;
/// Nesting depth of a regular expression after expansion.
pub(crate) const EXPRESSION_DEPTH_MAX: u32 = 64;
/// Deletions by selector for which a replica remembers the deleted groups.
pub(crate) const DELETIONS_KEPT: usize = 1024;
/// Group keys remembered for all those deletions, not counting the newest deletion.
pub(crate) const DELETED_KEYS_KEPT: usize = 100_000;
/// Request ids remembered for deduplication, however old.
pub(crate) const RECENT_REQUESTS_MIN: usize = 65_536;
/// How long request ids beyond [`RECENT_REQUESTS_MIN`] are remembered: long enough for internal
/// retries across a leader change, and for the client's own retry after that.
pub(crate) const RECENT_SPAN: Duration = Duration::from_secs(30);
/// Request ids remembered at most: 15 s of 25,000 pushes a second.
pub(crate) const RECENT_REQUESTS_MAX: usize = 6 * 65_536;
/// How long an addition is retried at most. A later retry might find its id forgotten, and count twice.
pub(crate) const ADDITION_RETRY_MAX: Duration = Duration::from_secs(15);
/// How far a writer's start may be ahead of the clock. Once it is forgotten, the first push of every
/// writer that starts before that time is not counted.
pub(crate) const WRITER_START_AHEAD_MAX: Duration = Duration::from_hours(1);
/// How long an OTLP export may wait. Its 503 must come within 3 s, or SDKs have no time left to retry.
pub(crate) const OTLP_TIMEOUT: Duration = Duration::from_millis(2500);
/// Resources in one OTLP request; more is 413. Each is one change. Above a Collector's default batch.
pub(crate) const OTLP_RESOURCES_MAX: usize = 10_000;
/// Levels of arrays and key-value lists in an OTLP attribute; more is 400.
pub(crate) const OTLP_ATTRIBUTE_DEPTH_MAX: usize = 16;
/// Memory of the decoded messages of one OTLP request, unless `--limits.decoded-body-bytes` is higher;
/// more is 413. It bounds scopes, metrics and attributes, and the work of adding a series to itself.
/// A point with three attributes takes about 500 bytes.
pub(crate) const OTLP_DECODED_BYTES_MAX: usize = 256 * MIB;
/// How far a leader's clock may lag the last log entry; push times stand still until it catches up.
/// With a larger lag, the previous clock is assumed to be wrong and the new one is used.
pub(crate) const CLOCK_BEHIND_MAX: Duration = Duration::from_mins(1);
/// Bytes of log lines queued for standard error; further lines are dropped and counted.
pub(crate) const LOG_QUEUE_BYTES_MAX: usize = MIB;
/// Bytes queued for the audit log, about 14,000 lines; further lines are dropped and counted.
pub(crate) const AUDIT_QUEUE_BYTES_MAX: usize = 4 * MIB;
/// Bytes of one string in an audit line; the rest is truncated.
pub(crate) const AUDIT_TEXT_BYTES_MAX: usize = KIB;
/// Bytes of labels or parameters in an audit line after which further ones are omitted.
pub(crate) const AUDIT_PAIRS_BYTES_MAX: usize = 4 * KIB;
/// Bytes of audit lines that list what one expiry, wipe or deletion by selector removed: the first half
/// names groups, the second only jobs.
pub(crate) const AUDIT_DELETION_BYTES_MAX: usize = MIB;
/// Bytes of the groups that the audit line of an OTLP export lists, and as many for the jobs of the rest.
pub(crate) const AUDIT_EXPORT_BYTES_MAX: usize = 32 * KIB;
/// How long the process waits at exit for the audit log to be flushed.
pub(crate) const AUDIT_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Spans queued for the collector; caps `OTEL_BSP_MAX_QUEUE_SIZE`.
pub(crate) const SPANS_QUEUED_MAX: usize = 1 << 20;
/// How long the process waits at exit for spans to be exported.
pub(crate) const SPANS_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Retries of one batch of spans after transient failures.
pub(crate) const SPAN_EXPORT_RETRIES_MAX: u32 = 4;
/// The longest pause between exports that a collector can ask for.
pub(crate) const COLLECTOR_THROTTLE_MAX: Duration = Duration::from_mins(5);
/// Bytes of a collector's response, before and after decompression.
pub(crate) const COLLECTOR_RESPONSE_BYTES_MAX: usize = 4 * MIB;
/// Bytes of one string in a span; the rest is truncated.
pub(crate) const SPAN_TEXT_BYTES_MAX: usize = KIB;
/// Bytes of a client's `tracestate`, which each span of its trace repeats; a longer one is dropped.
pub(crate) const TRACESTATE_BYTES_MAX: usize = 512;
/// The most recent traced log entries whose trace context is remembered.
pub(crate) const TRACED_ENTRIES_MAX: usize = 1024;
/// Reasons listed in one rejection; further ones are only counted.
pub(crate) const REFUSAL_REASONS_MAX: usize = 100;
/// Bytes of the last failure reason that a group stores: less than an empty group's accounted size.
pub(crate) const FAILURE_REASON_BYTES_MAX: usize = 512;
/// Bytes of a job name in self-metrics.
pub(crate) const USAGE_NAME_BYTES_MAX: usize = 256;
/// Bytes of a configuration, certificate or key file.
pub(crate) const CONFIG_FILE_BYTES_MAX: usize = 4 * MIB;
/// How often configuration files are polled. A change counts once two polls read the same content.
pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_millis(200);
/// How long a reload waits for files that differ at every poll, and so may be partially written.
pub(crate) const RELOAD_DOUBT: Duration = Duration::from_secs(1);

// HTTP server limits. Operators have no reason to change these, so they are not flags.

/// The listen backlog, equal to Linux's default maximum. Cron jobs all connect at the start of a
/// minute, and a client that finds the backlog full retries only after a second.
pub(crate) const ACCEPT_QUEUE_LEN: i32 = 4096;
/// Connections to the internal listener; at the limit, the oldest is closed.
pub(crate) const INTERNAL_CONNECTIONS_MAX: usize = 64;
/// Bytes of a request's headers on the internal listener.
pub(crate) const INTERNAL_HEADER_BYTES_MAX: usize = 16 * KIB;
/// File descriptors reserved for the log (one per 32 MiB) and for peer connections. At most half of
/// the process's limit is reserved.
pub(crate) const FILES_RESERVED: u64 = 1024;
/// The idle timeout when at most one connection slot in [`CONNECTIONS_PER_SPARE`] is free, so that
/// idle connections cannot lock out new clients. Chosen to differ from common push intervals.
pub(crate) const CONNECTION_IDLE_CROWDED: Duration = Duration::from_secs(12);
/// One in this many connection slots is kept free of long-idle connections.
pub(crate) const CONNECTIONS_PER_SPARE: usize = 8;
/// The minimum upload rate. A client that falls `body_timeout` behind it is cut off. Credit for being
/// ahead is capped at `body_timeout` too, or a fast start would allow hours of stalling.
pub(crate) const BODY_BYTES_PER_SECOND_MIN: u32 = 1024;
/// The minimum upload rate while other requests wait for a concurrency slot. An upload may fall a
/// quarter of `request_timeout` behind it, so that the waiting requests get a slot in time.
pub(crate) const BODY_BYTES_PER_SECOND_CROWDED: u32 = 64 * 1024;
/// Frames that a request body may always have, however short they are.
pub(crate) const BODY_FRAMES_FREE: usize = 16 * KIB;
/// A body may have one more frame per this many bytes, which allows one chunk per line.
pub(crate) const BODY_FRAME_BYTES_MIN: usize = 8;
/// Decoded size up to which a body is parsed on an async worker instead of a blocking thread.
pub(crate) const BODY_BYTES_SMALL: usize = 16 * KIB;
/// Replaces [`BODY_BYTES_SMALL`] for a push with a plain grouping key, which is parsed several times as fast.
pub(crate) const BODY_BYTES_SMALL_VALID: usize = 64 * KIB;
/// Bytes of small bodies that an async worker parses before its other tasks get a turn.
pub(crate) const PARSE_BYTES_PER_WORKER: usize = 2 * BODY_BYTES_SMALL_VALID;
/// Size up to which a body does not queue behind larger ones for parsing.
pub(crate) const BODY_BYTES_MEDIUM: usize = 2 * MIB;
/// Concurrent large pushes leave one in this many bytes of `inflight_bytes` to other requests.
pub(crate) const INFLIGHT_BYTES_PER_SPARE: usize = 16;
/// Bytes of a rejection message that are logged; the client gets the full text.
pub(crate) const REFUSAL_BYTES_LOGGED: usize = KIB;
/// Bytes of each body and its parsed form that do not count against `inflight_bytes`, so that a push
/// of a hundred series succeeds even when the budget is exhausted.
pub(crate) const BODY_BYTES_FREE: usize = 64 * KIB;
/// The minimum average download rate, after a grace of `body_timeout`. A slower client is cut off.
pub(crate) const ANSWER_BYTES_PER_SECOND_MIN: u32 = 32 * 1024;
/// Bytes of each response that do not count against `answer_bytes`. A plain scrape from the cache
/// needs little memory of its own, and must succeed even when the budget is exhausted.
pub(crate) const ANSWER_BYTES_FREE: usize = 256 * KIB;
/// Unsent response bytes that the kernel may buffer. With more, the socket of a slow reader would
/// become writable so rarely that the reader would look stalled.
pub(crate) const ANSWER_BYTES_UNSENT_MAX: u32 = 128 * 1024;
/// How long the rest of a request body is read and discarded after the response. Many clients send
/// the entire body before they read the response, and would otherwise find the connection closed.
pub(crate) const BODY_LINGER: Duration = Duration::from_secs(5);
/// An uncompressed scrape is cached only if it was also requested within this time, so that a one-off
/// scrape leaves no cache behind. Longer than any usual scrape interval.
pub(crate) const SCRAPER_RETURNS: Duration = Duration::from_mins(10);

/// How long a drill may make a replica silent.
pub(crate) const SILENCE_MAX: Duration = Duration::from_mins(1);
/// Filtered or sharded scrapes that are rendered at once.
pub(crate) const FILTERED_SCRAPES_MAX: usize = 8;
/// The most shards that a scrape can be divided into.
pub(crate) const SCRAPE_SHARDS_MAX: u32 = 1024;
/// The highest accepted bcrypt cost. Each step doubles the time, and this cost takes seconds.
pub(crate) const PASSWORD_COST_MAX: u32 = 16;
/// Concurrent bcrypt verifications; they also use at most half of the CPUs.
pub(crate) const PASSWORD_CHECKS_MAX: usize = 4;
/// Lock shards on which password checks queue by client address, and as many by user.
pub(crate) const PASSWORD_LANES: u64 = 1024;
/// Cached correct passwords, and as many incorrect ones.
pub(crate) const PASSWORDS_REMEMBERED_MAX: usize = 16 * KIB;
/// The interval for which the quotas of warnings about clients apply.
pub(crate) const CLIENT_WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// Warnings about clients that are logged per message and interval; the rest are counted.
pub(crate) const CLIENT_WARNINGS_MAX: usize = 100;
/// The share of those warnings that one address may cause.
pub(crate) const CLIENT_WARNINGS_PER_ADDRESS: usize = 30;
/// The share that one job at one address may cause.
pub(crate) const CLIENT_WARNINGS_PER_JOB: usize = 10;
/// Bytes that `push` and `run` read for one push: the default of `--limits.body-bytes`.
pub(crate) const JOB_INPUT_BYTES_MAX: usize = 64 * MIB;
/// Groups or jobs per page of the web UI.
pub(crate) const PAGE_ROWS_MAX: usize = 50;
/// Words in a web UI search, each of which is matched against every group.
pub(crate) const PAGE_SEARCH_WORDS_MAX: usize = 32;
/// Bytes of a web UI search, which every link on the page repeats.
pub(crate) const PAGE_SEARCH_BYTES_MAX: usize = 8 * KIB;
/// How long the web UI waits for a quorum. Short, because it is needed most when there is none.
pub(crate) const PAGE_QUORUM_WAIT: Duration = Duration::from_secs(1);
/// Series on one page of the web UI; further ones are only counted.
pub(crate) const PAGE_SERIES_MAX: usize = 5000;
/// Bytes of text on one page of the web UI, and roughly what its last group may add beyond that.
pub(crate) const PAGE_BYTES_MAX: usize = 8 * MIB;
/// With a small memory limit, a page has at most this part of it.
pub(crate) const PAGES_PER_MEMORY: u64 = 256;
/// Bytes of a help text or series label that the web UI shows.
pub(crate) const PAGE_TEXT_BYTES_MAX: usize = KIB;
/// Buckets or quantiles of one series that the web UI shows.
pub(crate) const PAGE_BUCKETS_MAX: usize = 500;
/// Buckets or quantiles of one series that the API returns: all that a push may have by default.
pub(crate) const API_BUCKETS_MAX: usize = 10_000;

// The other reserved file descriptors are for the log.
const _: () =
    assert!(FILES_RESERVED >= 2 * (PEER_CONNECTIONS_MAX + PEER_CONNECTIONS_ACCEPTED_MAX) as u64);
const _: () = assert!(PEER_CONNECTIONS_ACCEPTED_MAX >= 2 * 3 * MEMBERS_MAX);
const _: () = assert!(BATCH_MUTATIONS_MAX <= PROPOSE_QUEUE_LEN);
const _: () = assert!(RECENT_REQUESTS_MIN >= BATCH_MUTATIONS_MAX * BATCHES_IN_FLIGHT);
const _: () = assert!(RECENT_REQUESTS_MAX as u64 >= ADDITION_RETRY_MAX.as_secs() * 25_000);
const _: () = assert!(RECENT_SPAN.as_secs() >= 2 * ADDITION_RETRY_MAX.as_secs());
