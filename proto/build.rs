//! Compiles the .proto files with protox: no protoc is needed.

mod stubs;

/// Internal services: between nodes, and on the admin socket.
const INTERNAL: [&str; 2] = ["proto/peer.proto", "proto/recovery.proto"];

/// Services on the client port (2379), which also offers them through reflection and as JSON.
const CLIENTS: &[&str] = &[
    "proto/admin.proto",
    "proto/ops.proto",
    "proto/records_dns.proto",
    "proto/certificates.proto",
    "proto/history.proto",
    "proto/recordings.proto",
    "proto/logins.proto",
    "proto/bin.proto",
    "proto/library.proto",
    "proto/downloads.proto",
    "proto/shows.proto",
    "proto/episodes.proto",
    "proto/alerts.proto",
    "proto/aliases.proto",
    "proto/station.proto",
    "proto/etcd/mvccpb.proto",
    "proto/etcd/authpb.proto",
    "proto/etcd/kv.proto",
    "proto/etcd/watch.proto",
    "proto/etcd/lease.proto",
    "proto/etcd/cluster.proto",
    "proto/etcd/maintenance.proto",
    "proto/etcd/auth.proto",
    "proto/etcd/lock.proto",
    "proto/etcd/election.proto",
    "proto/grpc/health.proto",
];

/// The messages that derive serde's traits, because settings are converted to and from JSON. Their nested
/// messages derive the traits too.
const SETTINGS: &[&str] = &[
    "MountSettings",
    "RelaySettings",
    "TranscodeSettings",
    "PlaylistSettings",
    "TrackEdit",
    "ShowSettings",
    "DownloadSettings",
    "DjSettings",
    "AddAlertRequest",
    "AliasSettings",
    "EpisodeEdit",
];
const DERIVE_SERDE: &str =
    "#[derive(serde::Serialize, serde::Deserialize, utoipa::ToSchema)] #[serde(default, deny_unknown_fields)]";

/// The messages that the HTTP API sends as JSON.
const RESPONSES: &[&str] = &[
    "DataInfo",
    "BackupInfo",
    "ApiTokenInfo",
    "InvitationInfo",
    "InviteUserReply",
    "FindingInfo",
    "ShowCertificateReply",
    "CertificateInfo",
    "AcmeInfo",
    "NodeInfo",
    "MountInfo",
    "Playing",
    "DjInfo",
    "FileInfo",
    "SettingInfo",
    "ListenerInfo",
    "BanInfo",
    "UserInfo",
    "GrantInfo",
    "AuditEntry",
    "HookInfo",
    "AlertInfo",
    "AliasInfo",
    "DeliveryInfo",
    "IncidentInfo",
    "HistoryCoverage",
    "EraseSessionsReply",
    "StatsReply",
    "StatsRow",
    "SessionLengthCount",
    "PlayInfo",
    "IncompletePlay",
    "ListRecordingsReply",
    "RecordingSpan",
    "RecordingGap",
    "RecordedShow",
    "TrackInfo",
    "SilenceInfo",
    "FolderInfo",
    "ListFoldersReply",
    "EditTracksReply",
    "MoveFolderReply",
    "UploadTrackReply",
    "PlaylistInfo",
    "PutPlaylistReply",
    "QueueReply",
    "QueueEntry",
    "PinInfo",
    "ListenerRequestInfo",
    "ProgrammeReply",
    "ProgrammeEntry",
    "ProgrammeProblem",
    "DownloadInfo",
    "PutDownloadReply",
    "SpotsReply",
    "SpotInfo",
    "SpotAiring",
    "TimelineEntry",
    "TimelineAlert",
    "AirTime",
    "EpisodeInfo",
    "ChapterInfo",
    "UploadInfo",
    "UploadShowAudioReply",
    "ShowInfo",
    "BroadcastInfo",
    "PutShowReply",
    "DeleteShowReply",
    "ItemInfo",
    "ItemsReply",
    "ListMissingReply",
    "UnfinishedList",
    "UnfinishedInfo",
];
const DERIVE_RESPONSE: &str = "#[derive(serde::Serialize, utoipa::ToSchema)]";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let files = protox::compile(CLIENTS.iter().chain(&INTERNAL), ["proto"])?;
    let mut builder = prost_build::Config::new();
    builder.bytes(["."]).service_generator(Box::new(stubs::Stubs));
    for message in SETTINGS {
        builder.message_attribute(format!(".autoradio.admin.v1.{message}"), DERIVE_SERDE);
    }
    for message in RESPONSES {
        builder.message_attribute(format!(".autoradio.admin.v1.{message}"), DERIVE_RESPONSE);
    }
    // The HTTP API published this schema under another name.
    builder.message_attribute(".autoradio.admin.v1.AddAlertRequest", "#[schema(as = NewAlert)]");
    builder.compile_fds(files)?;
    let mut clients = protox::Compiler::new(["proto"])?;
    let descriptors = clients.include_imports(true).open_files(CLIENTS)?.encode_file_descriptor_set();
    std::fs::write(std::path::Path::new(&std::env::var("OUT_DIR")?).join("descriptors.bin"), descriptors)?;
    Ok(())
}
