//! Limits that no flag changes.

use std::time::Duration;

use super::{KIB, MIB};

/// Pushes waiting to be proposed; a push that finds the queue full waits its turn until its deadline.
pub const PROPOSE_QUEUE_LEN: usize = 4096;
/// Bytes after which a file of the log is closed. Space comes back in whole files.
pub const LOG_FILE_BYTES: u64 = 32 << 20;
/// Mutations in one log entry.
pub const BATCH_MUTATIONS_MAX: usize = 512;
/// Bytes of encoded mutations after which a log entry is closed; a larger single push stands alone.
pub const BATCH_BYTES_MAX: usize = MIB;
/// Log entries of one proposer under way at once.
pub const BATCHES_IN_FLIGHT: usize = 4;
/// Reads waiting for a read index; one that finds the queue full waits its turn until its deadline.
pub const READ_QUEUE_LEN: usize = 4096;
/// Connections to other replicas that are kept: three to each member, and some to those that join.
pub const PEER_CONNECTIONS_MAX: usize = 64;
/// Set-aside directories that may hold the only copy of a push. With so many, a replica whose log has
/// diverged waits for the operator instead of adding one.
pub const SET_ASIDE_KEPT_MAX: usize = 3;
/// Connections that others have to the port between replicas; one more is closed at once. The largest
/// cluster needs a sixth of it, and operators' tools a few.
pub const PEER_CONNECTIONS_ACCEPTED_MAX: usize = 256;
/// How long such a connection may take to begin as one of a replica does; then it is closed.
pub const PEER_GREETING_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of a snapshot in one message to another replica.
pub const SNAPSHOT_CHUNK_BYTES: usize = 256 * KIB;
/// How long a snapshot may take to be sent, received, checked and installed, however small it is.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_mins(1);
/// A larger one may take longer, as long as it gets on at this rate.
pub const SNAPSHOT_BYTES_PER_SECOND_MIN: u64 = MIB as u64;
/// Bytes of one message between replicas: a log entry with the largest push, and what shares it.
pub const PEER_MESSAGE_BYTES_MAX: usize = 1024 * MIB;
/// Bytes of the largest push as it stands in the log; a larger one is 413, since no other replica could be
/// sent it. The rest of a message is for the entries that share it.
pub const ENTRY_BYTES_MAX: usize = PEER_MESSAGE_BYTES_MAX - 16 * MIB;
/// How long another replica's name may take to be looked up: a busy name service answers late, or at
/// the second try.
pub const PEER_LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connection to another replica may take to be made, once its address is known.
pub const PEER_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long its TLS handshake may take after that.
pub const PEER_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an open connection between replicas is trusted before its certificate is checked again.
pub const PEER_TRUSTED_FOR: Duration = Duration::from_secs(2);
/// Bytes of a password or a token that a tool reads.
pub const SECRET_BYTES_MAX: u64 = 16 << 10;
/// A replica that is silent this long is asked for a sign of life.
pub const PEER_PING_INTERVAL: Duration = Duration::from_secs(1);
/// How long it may take to give one where only small calls travel; then the connection is made anew.
pub const PEER_PING_TIMEOUT: Duration = Duration::from_secs(2);
/// The same where the question may wait behind [`PEER_WINDOW_BYTES`] of entries or of a snapshot.
pub const PEER_BULK_PING_TIMEOUT: Duration = Duration::from_secs(30);
/// How long TCP may repeat what is not acknowledged. That tells a cut link from a slow one, which a late
/// sign of life does not; and its pauses double, so that it would be late to notice the link's return.
pub const PEER_UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(5);
/// Calls at once on one connection of another replica.
pub const PEER_STREAMS_MAX: u32 = 256;
/// Bytes on their way to another replica that it has not made room for yet.
pub const PEER_WINDOW_BYTES: u32 = 4 << 20;
/// Replicas of one cluster, learners included.
pub const MEMBERS_MAX: usize = 15;
/// The longest time to live, time between pushes, or age in a selection.
pub const PERIOD_YEARS_MAX: u64 = 100;
/// Groups that one log entry lets expire or marks as overdue, so that pushes come in between.
pub const EXPIRED_AT_ONCE: u32 = 1000;
/// Jobs whose expired groups are counted by name; the rest share an empty one.
pub const EXPIRED_JOBS_MAX: usize = 1000;
/// Bytes of all selectors of a request.
pub const SELECTION_BYTES_MAX: usize = 8192;
/// Regular expressions in them.
pub const SELECTION_EXPRESSIONS_MAX: usize = 32;
/// Of these, those that are larger than [`EXPRESSION_SMALL_BYTES`].
pub const SELECTION_LARGE_MAX: usize = 4;
/// Classes of characters in them that need Unicode's tables.
pub const SELECTION_CLASSES_MAX: usize = 128;
/// Their lengths, with repetitions written out, times those of one group's values.
pub const SELECTION_STEPS_MAX: usize = 10_000_000;
/// How long it may take to find what they match: every replica does so again, while pushes wait.
pub const SELECTION_TIME_MAX: Duration = Duration::from_secs(3);
/// Steps at worst for the groups that are created between that trial and the deletion.
pub const SELECTION_UNTRIED_STEPS_MAX: usize = 100_000_000;
/// Bytes of the names of jobs that a deletion in log format 3 leaves out, counted once for each selector.
pub const SELECTION_EXCEPTED_BYTES_MAX: usize = 128 * KIB;
/// Bytes of the states that a regular expression remembers while it matches.
pub const EXPRESSION_CACHE_BYTES: usize = 2 * MIB;
/// Bytes of one regular expression when it is compiled.
pub const EXPRESSION_BYTES_MAX: usize = 2 * MIB;
/// The same of an ordinary one.
pub const EXPRESSION_SMALL_BYTES: usize = MIB / 4;
/// How deep its parts are nested when it is spelt out.
pub const EXPRESSION_DEPTH_MAX: u32 = 64;
/// Deletions by selector of which a replica remembers what went.
pub const DELETIONS_KEPT: usize = 1024;
/// Groups in all of them but the last.
pub const DELETED_KEYS_KEPT: usize = 100_000;
/// Request ids remembered for deduplication, however old.
pub const RECENT_REQUESTS_MIN: usize = 65_536;
/// How long more of them are remembered, oldest forgotten first: long enough for a retry until its
/// deadline, through a change of leaders, and for a client's own retry after that.
pub const RECENT_SPAN: Duration = Duration::from_secs(30);
/// Request ids remembered at most: 15 s of 25,000 pushes a second.
pub const RECENT_REQUESTS_MAX: usize = 6 * 65_536;
/// How far a leader's clock may be behind its predecessor's: so long the times of pushes stand still.
/// If it is further behind, the other one was wrong, and time goes on from the new one.
pub const CLOCK_BEHIND_MAX: Duration = Duration::from_mins(1);
/// Bytes of log lines that wait for who reads standard error; more are dropped and counted.
pub const LOG_QUEUE_BYTES_MAX: usize = MIB;
/// Bytes of the audit log that wait for its disk, some 14,000 lines; more are dropped and counted.
pub const AUDIT_QUEUE_BYTES_MAX: usize = 4 * MIB;
/// Bytes of one text in a line of it; the rest is cut off.
pub const AUDIT_TEXT_BYTES_MAX: usize = KIB;
/// Bytes of labels or parameters after which a line of it takes no further one.
pub const AUDIT_PAIRS_BYTES_MAX: usize = 4 * KIB;
/// How long the end of the process waits for its last lines.
pub const AUDIT_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Spans that may wait for the collector, whatever `OTEL_BSP_MAX_QUEUE_SIZE` asks for.
pub const SPANS_QUEUED_MAX: usize = 1 << 20;
/// How long the end of the process waits for the collector.
pub const SPANS_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Bytes of a text in a span; the rest is cut off.
pub const SPAN_TEXT_BYTES_MAX: usize = KIB;
/// Bytes of a client's `tracestate`, which each span of its trace repeats; a longer one is left out.
pub const TRACESTATE_BYTES_MAX: usize = 512;
/// Log entries whose trace is remembered, the newest of those that have one.
pub const TRACED_ENTRIES_MAX: usize = 1024;
/// Reasons listed in one refusal; the rest is counted.
pub const REFUSAL_REASONS_MAX: usize = 100;
/// Bytes that a group keeps of why its last push failed: less than an empty group counts as.
pub const FAILURE_REASON_BYTES_MAX: usize = 512;
/// Bytes of a job's name in the replica's own metrics.
pub const USAGE_NAME_BYTES_MAX: usize = 256;
/// Bytes of a file of settings, certificates or keys.
pub const CONFIG_FILE_BYTES_MAX: usize = 4 * MIB;
/// How often such files are looked at; a change counts when two looks find the same.
pub const RELOAD_INTERVAL: Duration = Duration::from_millis(200);
/// How long one must stay as it is if it could be the first half of another.
pub const RELOAD_DOUBT: Duration = Duration::from_secs(10);

// Of the HTTP edge. No operator has a reason to move these, so they are not flags.

/// Connections that may wait to be accepted: a full minute's cron jobs all come in one moment, and
/// whoever finds no room tries again after a second. Linux has the same limit by default.
pub const ACCEPT_QUEUE_LEN: i32 = 4096;
/// Connections to the internal listener; for one more the oldest is closed.
pub const INTERNAL_CONNECTIONS_MAX: usize = 64;
/// Bytes of a header block there.
pub const INTERNAL_HEADER_BYTES_MAX: usize = 16 * KIB;
/// Open files that are not left to clients: the log has one for each 32 MiB, the other replicas have
/// several connections each way. Where this is more than half of all, half has to do.
pub const FILES_RESERVED: u64 = 1024;
/// How long a connection may rest when only one place in [`CONNECTIONS_PER_SPARE`] is free, or fewer: those that
/// rest must not shut out those that ask. Not a round number, at which many push again.
pub const CONNECTION_IDLE_CROWDED: Duration = Duration::from_secs(12);
/// Of so many places for connections, one is not for those that rest.
pub const CONNECTIONS_PER_SPARE: usize = 8;
/// A sender of a body that falls `body_timeout` behind this pace does not get to finish. Whoever is
/// ahead of it saves up no more than that, or a fast start would buy hours of standing still.
pub const BODY_BYTES_PER_SECOND_MIN: u32 = 1024;
/// The pace of a body that has a place while others wait for one. It may fall a quarter of
/// `request_timeout` behind, so that they get theirs in time.
pub const BODY_BYTES_PER_SECOND_CROWDED: u32 = 64 * 1024;
/// Pieces that a body may come in, however short they are.
pub const BODY_FRAMES_FREE: usize = 16 * KIB;
/// It may have one more for so many bytes: a chunk for each line is fine.
pub const BODY_FRAME_BYTES_MIN: usize = 8;
/// A body that is no longer when decoded is parsed at once.
pub const BODY_BYTES_SMALL: usize = 16 * KIB;
/// One that is no longer than this does not wait behind longer ones.
pub const BODY_BYTES_MEDIUM: usize = 2 * MIB;
/// Of so many bytes of `inflight_bytes`, several large pushes leave one to the others.
pub const INFLIGHT_BYTES_PER_SPARE: usize = 16;
/// Bytes of a refusal that are logged; its client gets all of it.
pub const REFUSAL_BYTES_LOGGED: usize = KIB;
/// Bytes of each body, and of what is made of it, that do not count against `inflight_bytes`: pushes
/// of a hundred series must be possible when others have used up the budget.
pub const BODY_BYTES_FREE: usize = 64 * KIB;
/// A reader of an answer that is slower on average, `body_timeout` aside, does not get the rest.
pub const ANSWER_BYTES_PER_SECOND_MIN: u32 = 32 * 1024;
/// Bytes of each answer that do not count against `answer_bytes`: a plain scrape of what is kept
/// anyway takes little more, and must be possible when others have used up the budget.
pub const ANSWER_BYTES_FREE: usize = 256 * KIB;
/// Bytes of an answer that the kernel takes ahead of what it can send. Were it more, a slow reader
/// would free room for the next bytes so rarely that it looked like one that stands still.
pub const ANSWER_BYTES_UNSENT_MAX: u32 = 128 * 1024;
/// How long the rest of a body is read and thrown away after its answer: many clients send all of
/// a body before they look at the answer, and would find a closed connection instead.
pub const BODY_LINGER: Duration = Duration::from_secs(5);
/// A kind of scrape that was not asked for within this time is answered without keeping what was
/// rendered for it: who comes by once leaves no cache behind. Longer than any scrape interval in
/// use.
pub const SCRAPER_RETURNS: Duration = Duration::from_mins(10);
/// The cost of a bcrypt hash; each step doubles the time, and this one takes seconds.
pub const PASSWORD_COST_MAX: u32 = 16;
/// Passwords that are compared at once, on half of the processors at most.
pub const PASSWORD_CHECKS_MAX: usize = 4;
/// Queues that addresses are spread over to wait for that, and as many for their users.
pub const PASSWORD_LANES: u64 = 1024;
/// Right passwords that are remembered, and as many wrong ones.
pub const PASSWORDS_REMEMBERED_MAX: usize = 16 * KIB;
/// Failed handshakes of clients that are logged at once; all are counted.
pub const HANDSHAKE_WARNINGS_MAX: u32 = 20;
/// After so long, one more is.
pub const HANDSHAKE_WARNING_INTERVAL: Duration = Duration::from_secs(3);
/// Groups or jobs on one status page; the rest is on the next.
pub const PAGE_ROWS_MAX: usize = 50;
/// Words of a search on the page, each of which is held against every group.
pub const PAGE_SEARCH_WORDS_MAX: usize = 32;
/// Bytes of a search, which every link of the page repeats.
pub const PAGE_SEARCH_BYTES_MAX: usize = 8 * KIB;
/// How long the page waits for a quorum: it is needed most when there is none.
pub const PAGE_QUORUM_WAIT: Duration = Duration::from_secs(1);
/// Series on one status page; the rest is counted.
pub const PAGE_SERIES_MAX: usize = 5000;
/// Bytes of texts on one status page, and about what one more group may add; what is beyond is counted.
pub const PAGE_BYTES_MAX: usize = 8 * MIB;
/// Bytes of a help text or a label of a series that the page shows.
pub const PAGE_TEXT_BYTES_MAX: usize = KIB;
/// Buckets or quantiles of one series that the page shows.
pub const PAGE_BUCKETS_MAX: usize = 500;
/// Buckets or quantiles of one series that the API shows: all that a push may bring by default.
pub const API_BUCKETS_MAX: usize = 10_000;

// The rest is for the log.
const _: () =
    assert!(FILES_RESERVED >= 2 * (PEER_CONNECTIONS_MAX + PEER_CONNECTIONS_ACCEPTED_MAX) as u64);
const _: () = assert!(PEER_CONNECTIONS_ACCEPTED_MAX >= 2 * 3 * MEMBERS_MAX);
const _: () = assert!(BATCH_MUTATIONS_MAX <= PROPOSE_QUEUE_LEN);
const _: () = assert!(RECENT_REQUESTS_MIN >= BATCH_MUTATIONS_MAX * BATCHES_IN_FLIGHT);
const _: () = assert!(RECENT_REQUESTS_MAX >= 15 * 25_000);
