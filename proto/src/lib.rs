//! gRPC messages and services, generated from `proto/*.proto`.
//!
//! [`peer`] is the protocol between nodes, [`admin`] and [`keep`] serve `radioctl`, and [`etcd`] is the etcd v3 API.
//! Read the `.proto` files first.
#![allow(clippy::all, clippy::too_many_lines, unreachable_pub)]

pub mod codec;
pub mod consent;
pub mod failure;
pub mod grpc;

/// The encoded `FileDescriptorSet` of the client port's services, for reflection and the JSON gateway.
pub const DESCRIPTORS: &[u8] = tonic::include_file_descriptor_set!("descriptors");

/// The services that nodes call on each other.
pub mod peer {
    tonic::include_proto!("autoradio.peer.v1");
}

/// The admin API that `radioctl` uses.
pub mod admin {
    tonic::include_proto!("autoradio.admin.v1");

    /// The settings of an alert.
    pub type AlertSettings = AddAlertRequest;

    impl DjInfo {
        /// Fills the flat fields too, because the console and clients of the HTTP API read them.
        pub fn new(name: String, settings: DjSettings) -> Self {
            let DjSettings { slots, priority, from_ms, until_ms, .. } = settings.clone();
            let (priority, settings) = (priority.unwrap_or(0), Some(settings));
            Self { name, priority, from_ms, until_ms, slots, settings, ..Self::default() }
        }

        /// The settings, or the flat fields if a request has only those.
        pub fn to_settings(&self) -> DjSettings {
            let Self { slots, priority, from_ms, until_ms, settings, .. } = self.clone();
            settings.unwrap_or(DjSettings {
                slots,
                priority: Some(priority),
                from_ms,
                until_ms,
                ..DjSettings::default()
            })
        }
    }

    /// Maximum number of mounts in an [`ApplyMountsRequest`]: five times the 10,000 that a cluster is tested with.
    pub const APPLY_MOUNTS_MAX: usize = 50_000;

    /// Maximum size of an encoded [`ApplyMountsRequest`]. The reply holds both the old and the new values, and must fit
    /// radioctl's message limit of 64 MiB.
    pub const APPLY_BYTES_MAX: usize = 16 << 20;

    /// Maximum size of the data in an [`UploadTrackRequest`].
    pub const TRACK_CHUNK_BYTES: usize = 1 << 20;

    /// Maximum number of tracks in a [`ListTracksReply`].
    pub const TRACKS_PER_CALL_MAX: usize = 1_000;

    /// Maximum number of tracks in an [`EditTracksRequest`] or a [`DeleteTracksRequest`]. Their ids fit into 1 MiB.
    pub const TRACKS_PER_CHANGE_MAX: usize = 50_000;

    /// Maximum number of user-chosen passwords in an [`AddListenersRequest`]. Hashing one takes tens of milliseconds.
    pub const LISTENER_PASSWORDS_MAX: usize = 100;
}

/// Node removal, backup and recovery, for `radioctl`.
pub mod keep {
    tonic::include_proto!("autoradio.keep.v1");
}

/// etcd's v3 API. The generated packages refer to each other as sibling modules, so they share this parent module.
pub mod etcd {
    /// Key-value pairs and events.
    pub mod mvccpb {
        tonic::include_proto!("mvccpb");
    }

    /// Users and roles.
    pub mod authpb {
        tonic::include_proto!("authpb");
    }

    /// etcd's core gRPC services, such as KV, Watch and Lease.
    pub mod etcdserverpb {
        tonic::include_proto!("etcdserverpb");
    }

    /// etcd's lock service.
    pub mod v3lockpb {
        tonic::include_proto!("v3lockpb");
    }

    /// Elections.
    pub mod v3electionpb {
        tonic::include_proto!("v3electionpb");
    }
}

/// gRPC's health checks.
pub mod health {
    tonic::include_proto!("grpc.health.v1");
}
