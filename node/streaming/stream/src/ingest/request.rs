//! The request that a protocol extracts from a source's handshake.

use std::{collections::BTreeMap, net::SocketAddr};

use autoradio_icy::sender_messages::SenderOptions;
use autoradio_machine::{MountName, SenderTurn};
use tokio_util::sync::CancellationToken;

/// A source's proof that it may send to a mount. It has no `Debug` implementation, so that no password is logged.
#[derive(Clone)]
pub enum Credentials {
    /// The client sent no credentials.
    Missing,
    /// The login of the mount's own user or of a DJ. In every variant, the password may be `name:password` or
    /// `name,password`, which overrides the user name.
    User {
        /// The mount's user name, or the name of a DJ.
        user: String,
        /// The password of that user.
        password: String,
    },
    /// The mount's password without a user name, as in SHOUTcast.
    Password(String),
    /// A login under a conventional name such as `admin`. It counts as [`Credentials::User`] if the mount has a user or
    /// a DJ with that name, and otherwise as [`Credentials::Password`].
    GenericUser {
        /// The generic user name, such as `admin`.
        user: String,
        /// The password that came with the name.
        password: String,
    },
    /// A DJ who is logged in to the console. The caller has already verified the session.
    Session {
        /// The DJ's name.
        dj: String,
    },
    /// A transcoder that this node started. The caller has already checked its password against the node's list of
    /// transcoders.
    Transcoder {
        /// The mount that the transcoder reads.
        input: MountName,
        /// Disconnects the source when cancelled.
        stop: CancellationToken,
    },
}

impl Credentials {
    pub(super) fn is_transcoder(&self) -> bool {
        matches!(self, Self::Transcoder { .. })
    }
}

/// A source's request to send to a mount.
pub struct PublishRequest {
    /// The mount to send to.
    pub mount: MountName,
    /// The client's address. Behind a trusted proxy, this is the address that the proxy reports.
    pub from: SocketAddr,
    /// The source's login.
    pub credentials: Credentials,
    /// The declared MIME type. It applies only until the format is detected from the stream.
    pub content_type: Option<String>,
    /// The encoder's name and version, as received.
    pub user_agent: String,
    /// The stream's description, under Icecast's keys such as `name`, `genre` and `bitrate`. The protocol handler must
    /// already have limited the length of the values and removed control characters.
    pub stream_info: BTreeMap<String, String>,
    /// Identifies a sender (`radioctl send`) across its connections. `None` for an ordinary encoder.
    pub sender: Option<SenderTurn>,
    /// The options of a sender. An ordinary encoder has the default options.
    pub sender_options: SenderOptions,
}

impl PublishRequest {
    /// The request of an ordinary encoder that declares nothing about its stream.
    pub fn new(mount: MountName, from: SocketAddr, credentials: Credentials) -> Self {
        Self {
            mount,
            from,
            credentials,
            content_type: None,
            user_agent: String::new(),
            stream_info: BTreeMap::new(),
            sender: None,
            sender_options: SenderOptions::default(),
        }
    }
}
