//! The replicated state machine: an etcd-compatible MVCC store that also holds the cluster's mounts, members and
//! claims.
//!
//! Read [`Machine`] and [`Command`] first, then [`Catalog`], the typed view of the internal keys below `autoradio/`.
//! Read [`Level`] before changing what [`Machine::apply`] does.
//!
//! The crate is deterministic: it uses no clock, randomness, IO, hash map order or floats. See invariant 6
//! (`docs/architecture.md`).

mod alarm;
mod alert;
pub mod alias;
mod audio_access;
mod audit;
mod auth;
pub mod bin;
mod budget;
mod catalog;
mod codec;
mod command;
mod dj;
pub mod dns;
mod fallback;
mod feature_level;
mod file;
mod first_release;
mod history;
mod hook;
mod identity;
mod ids;
mod job;
mod kv;
mod lb_policy;
pub mod library;
mod listener_key;
mod listening;
pub mod login;
mod machine;
mod member;
mod mount;
mod mount_rights;
mod mvcc;
mod namesake;
mod new_cluster;
mod origin;
mod own_keys;
mod path_segment;
mod quota;
mod range;
mod ranges;
mod reads;
mod refusal;
mod relay;
mod response;
mod rules;
mod schema;
mod setting;
pub mod show;
mod snapshot;
mod span;
mod transcode;
mod trust;
mod txn;
mod value;
mod values;
mod zone;

pub use alarm::{Alarm, AlarmKind};
pub use alert::{ALERTS_KEY, Alert, Channel, Condition};
pub use audio_access::{Audio, AudioCaller, AudioRefusal, Recording};
pub use audit::AuditEntry;
pub use auth::{
    Access, AttributedCommand, AuthCommand, AuthRefusal, AuthToken, Caller, CallerIdentity, Credentials, OPERATOR_ROLE,
    OperatorScope, Permission, PermissionKind, ROOT, TOKEN_HASH_BYTES, TokenHash, User,
};
pub use autoradio_text::{MOUNTS_PREFIX, MountName};
pub use budget::{Budget, KEYS_MAX, RESPONSE_BYTES_MAX};
pub use catalog::{Catalog, Claim, SharedMap};
pub use codec::{CodecError, hex_serde};
pub use command::{
    Command, Compare, CompareResult, CompareTarget, DeleteRequest, InitRequest, MemberAdd, MemberUpdate, Op,
    PutRequest, RangeRequest, RangeResponse, SortOrder, SortTarget, TxnRequest,
};
pub use dj::{Dj, Slot, SlotError, StoredSlotError, Takeover};
pub use fallback::Fallback;
pub use feature_level::Level;
pub use file::{
    COVER_BYTES_MAX, ContentId, FILE_BYTES_MAX, FILE_CHUNK_BYTES, FILES_BYTES_MAX, FileName, NoRoomForFiles, Rendition,
    StoredFile, put_file_chunk,
};
pub use history::{EtcdState, Record, StoredRecord};
pub use hook::{HOOKS_KEY, Hook, Topic};
pub use identity::{Identity, MountIdentity, Reassignment, UniqueId};
pub use ids::{ClusterId, LeaseId, LogIndex, NodeId, Revision, hex_id};
pub use job::{
    ACME_CHALLENGE_KEY, ACME_HTTP_CHALLENGE_KEY, IMPORTS_PREFIX, TRANSCODERS_PREFIX, Transcoder, Transcoding,
    claim_transcoding, release_transcoding,
};
pub use kv::{Event, EventKind, KeyValue};
pub use lb_policy::{DEFAULT_LB_POLICY, Filter, LbPolicy, LbPolicyError, Policy};
pub use listener_key::STORED_LISTENER_KEY;
pub use listening::{
    ACCOUNTS_MAX, Accounts, BANS_MAX, Ban, BanTarget, Bans, LINK_KEY, LinkKey, ListWrite, ListenerAccount, MD5_PREFIX,
    USER_AGENT_BANS_MAX,
};
pub use machine::{LeaseInfo, Machine};
pub use member::{MEMBERS_PREFIX, Member, PublicFace};
pub use mount::{Latency, Mount, Picture, SilenceRule};
pub use mount_rights::Right;
pub use origin::{
    FALLBACK_PRIORITY, IdleTimeout, KindRules, ORIGINS_PREFIX, Origin, OriginKind, RELAY_PRIORITY, Rank, SenderTurn,
    TRANSCODER_PRIORITY, claim_origin, origin_key, release_origin,
};
pub use path_segment::check_addressable;
pub use quota::{Admission, INTERNAL_RESERVE_BYTES, QUOTA_DEFAULT_BYTES, StoreSize};
pub use refusal::Refusal;
pub use relay::Relay;
pub use response::{ApplyResult, Response};
pub use rules::Rules;
pub use schema::changes_configuration;
pub use setting::{FOREVER, KeptRuns, SETTINGS_PREFIX, Setting, SettingError, Settings, format_time, time_ms};
pub use snapshot::SnapshotError;
pub use span::Span;
pub use transcode::{Codec, StereoMode, Transcode};
pub use trust::{
    TOKEN_TTL_MAX_MS, TlsChange, Token, TokenId, TokenJoin, TokenState, Trust, TrustCommand, TrustRefusal,
};
pub use value::{ContentStore, StoredContent, Value};
pub use zone::{StationZone, ZoneRules};
