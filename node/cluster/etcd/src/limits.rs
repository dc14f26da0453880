//! The limits of the etcd API, each with its reason.

use std::time::Duration;

/// The etcd version reported to clients. It is the version whose behaviour was recorded as the reference for this
/// implementation. Clients reject versions below 3.0, and choose features by version.
pub const SERVER_VERSION: &str = "3.5.16";

/// The etcd cluster version reported to clients.
pub const CLUSTER_VERSION: &str = "3.5.0";

/// etcd's `--max-request-bytes`. Larger requests are rejected before they are proposed.
pub(super) const REQUEST_MAX_BYTES: usize = 1_572_864;

/// Maximum size of a gRPC message. Like etcd, it allows 512 KiB of overhead on top of a request.
pub(super) const MESSAGE_MAX_BYTES: usize = REQUEST_MAX_BYTES + (512 << 10);

/// Maximum nesting of transactions. It is enough for any client and keeps the state machine's recursion shallow. etcd
/// is limited only by protobuf's decoder, at 100 nested messages.
pub(super) const TXN_DEPTH_MAX: usize = 16;

/// Keys per batch when a delete is split. It is half of a command's limit, because more keys may be added meanwhile.
pub(super) const DELETE_BATCH_KEYS: usize = autoradio_machine::KEYS_MAX / 2;

/// Responses up to this size need no reservation from the response budget. Most are far smaller.
pub(super) const SMALL_RESPONSE_BYTES: usize = 4 << 10;

/// Memory for responses that clients have not read yet. etcd has no such limit, so a client that sends a thousand large
/// requests and reads no response can exhaust etcd's memory.
pub(super) const RESPONSE_BUDGET_KIB: u32 = 256 << 10;

/// How long a large response waits for memory from the budget.
pub(super) const RESPONSE_BUDGET_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a slow read waits for earlier slow reads to finish.
pub(super) const LONG_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of watches per stream. Each costs a few hundred bytes. etcd has no limit.
pub(super) const WATCHES_MAX: usize = 10_000;

/// Maximum number of watches per node. That many watches use a few tens of megabytes. etcd has no limit.
pub(super) const WATCHES_NODE_MAX: usize = 100_000;

/// Maximum total size of the watched keys on a node. Most keys are under 100 bytes, but one key may have a megabyte.
pub(super) const WATCHED_BYTES_MAX: usize = 32 << 20;

/// Maximum size of a request message that belongs to a long-lived call or carries only keys and names. The limit is low
/// because receiving such a message has no timeout, and its keys stay in memory while the call is open. The longest
/// keys known in practice have a few kilobytes.
pub(super) const SMALL_MESSAGE_MAX_BYTES: usize = 64 << 10;

/// Maximum number of changed keys per batch that the watch hub looks up in its index. That many lookups take a few
/// milliseconds. After a larger batch, every subscriber reads the store's history instead.
pub(super) const HUB_KEYS_MAX: usize = 10_000;

/// Maximum number of event batches queued in the watch hub or for one subscriber. A subscriber that falls further
/// behind reads the events from the store's history instead.
pub(super) const HUB_BATCHES: usize = 256;

/// Number of change notices that the watch hub prepares before it yields, which takes a few milliseconds. Each matching
/// watch counts as one notice.
pub(super) const NOTICES_PER_YIELD: usize = 10_000;

/// Maximum number of queued change notices per node. That many notices use a few tens of megabytes. Beyond this limit,
/// subscribers read the store's history instead.
pub(super) const NOTICES_MAX: usize = 262_144;

/// Maximum number of responses per stream that are queued for a slow client.
pub(super) const RESPONSES_QUEUED: usize = 16;

/// Number of responses queued for an election observer. The queue is short because a leader's value can be as large as
/// a whole request.
pub(super) const LEADERS_QUEUED: usize = 1;

/// The number of history revisions scanned in one read of the state machine. Such a read takes a few hundred
/// microseconds.
pub(super) const HISTORY_WINDOW: i64 = 1_000;

/// Approximate maximum size of a watch response. Only a single larger revision can exceed it. The value is below 4 MiB,
/// the lowest message limit among clients.
pub(super) const WATCH_RESPONSE_BYTES: usize = 1 << 20;

/// Idle time after which a watch with `progress_notify` gets a progress response (etcd's `progressReportInterval`).
pub(super) const PROGRESS_INTERVAL: Duration = Duration::from_secs(600);

/// Maximum number of concurrent snapshot downloads. Each retains the version of the store at which it began.
pub(super) const SNAPSHOTS_MAX: usize = 4;

/// How long a client may take to accept a keep-alive response.
pub(super) const SEND_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum size of an event batch that the watch hub keeps in memory. If a batch is larger, streams read its events
/// from the store's history.
pub(super) const HUB_BATCH_BYTES: usize = 1 << 20;

/// Maximum total size of the events that the watch hub keeps for lagging streams. This is enough for a few thousand
/// ordinary changes, plus the largest possible batch while that batch is being delivered.
pub(super) const HUB_BYTES_MAX: usize = 16 << 20;

/// Approximate amount of history buffered for a watch stream at a time. It stays in memory if the client stops reading.
pub(super) const HISTORY_CHUNK_BYTES: usize = 256 << 10;

/// Total size of the unread watch responses on a node.
pub(super) const WATCH_BUFFER_BYTES_MAX: usize = 64 << 20;

/// Maximum number of calls per node that wait for a lock or an election. Each costs a few kilobytes. etcd has no limit.
pub(super) const QUEUE_WAITS_MAX: usize = 10_000;

/// TTL of the lease granted to a lock or campaign request that names none (etcd's `defaultSessionTTL`).
pub(super) const QUEUE_LEASE_TTL_S: i64 = 60;
