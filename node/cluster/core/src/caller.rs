//! Extracts the caller's credentials from a request and its connection. The services on the client port and on the
//! admin socket share this code.

use autoradio_machine::{Caller, CallerIdentity, Credentials, LogIndex, MountName, login::SecretHash};
use autoradio_proto::consent::Consent;
use autoradio_runtime::accounts;
use axum::http::{
    Extensions, HeaderMap,
    header::{AUTHORIZATION, HeaderName},
};
use sha2::{Digest, Sha256};

use crate::tls::{PeerAddress, PeerCommonName};

/// The header in which etcd clients send their token (etcd's `rpctypes.TokenFieldName…`). The JSON gateway uses
/// `Authorization`.
const TOKEN: HeaderName = HeaderName::from_static("token");
/// Marks requests forwarded by the JSON gateway, as in etcd. A client certificate does not authenticate such a request.
const GATEWAY: HeaderName = HeaderName::from_static("grpcgateway-accept");
/// Maximum length of an auth token. Longer tokens are truncated. The tokens that nodes issue are far shorter.
const TOKEN_BYTES_MAX: usize = 256;

/// Request extension that names the system user connected to the admin socket, as reported by the kernel. Any user who
/// can open the socket administers the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SocketUser(pub String);

impl SocketUser {
    /// Looks up the name for `uid`. Falls back to the number if the user has no name.
    #[must_use]
    pub fn of(uid: u32) -> Self {
        Self(accounts::user_name(uid).unwrap_or_else(|| format!("uid {uid}")))
    }
}

/// The credentials and address of a caller, before they are checked against the store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requester {
    /// The credentials that the request presents.
    pub credentials: Credentials,
    /// The log entry that issued the token. The token is unknown on this node until that entry is applied.
    pub(crate) token_index: LogIndex,
    pub(crate) from: String,
    /// Their position on the consequences of a change. Only the admin service checks those.
    pub consent: Consent,
}

impl Requester {
    /// Extracts the credentials of a gRPC request.
    #[must_use]
    pub fn of<T>(request: &tonic::Request<T>) -> Self {
        Self::from_parts(request.extensions(), request.metadata().as_ref())
    }

    /// Extracts the credentials of an HTTP request. A `Requester` in the extensions takes precedence: the HTTP API
    /// passes its authenticated caller to the services in this way.
    #[must_use]
    pub fn from_parts(extensions: &Extensions, headers: &HeaderMap) -> Self {
        if let Some(requester) = extensions.get::<Self>() {
            return requester.clone();
        }
        let consent = headers.get(Consent::HEADER).and_then(|value| Consent::named(value.as_bytes()));
        Self { consent: consent.unwrap_or_default(), ..Self::of_credentials(extensions, headers) }
    }

    fn of_credentials(extensions: &Extensions, headers: &HeaderMap) -> Self {
        if let Some(SocketUser(user)) = extensions.get() {
            // A user who can open the admin socket has all rights, regardless of other credentials.
            return Self::trusted(user, "admin socket");
        }
        let from = extensions.get::<PeerAddress>().map(|address| address.0.to_string()).unwrap_or_default();
        if let Some(token) = token(headers) {
            return Self { from, ..Self::by_token(token) };
        }
        let by_gateway = headers.contains_key(GATEWAY);
        let name = extensions.get::<PeerCommonName>().filter(|_| !by_gateway);
        let credentials = name.map_or(Credentials::None, |name| Credentials::CommonName(name.0.clone()));
        Self { credentials, from, ..Self::default() }
    }

    /// A caller who presents `token`.
    #[must_use]
    pub fn by_token(token: &str) -> Self {
        let (secret, index) = token.rsplit_once('.').unwrap_or((token, ""));
        let token_index = index.parse().unwrap_or(0);
        let credentials = Credentials::Token(Sha256::digest(secret).into());
        Self { credentials, token_index, ..Self::default() }
    }

    /// A caller at the address `from` who holds a console session or an API token.
    #[must_use]
    pub fn by_login(hash: SecretHash, from: impl Into<String>) -> Self {
        Self { credentials: Credentials::Login(hash), from: from.into(), ..Self::default() }
    }

    /// Authenticates this one request as a user whose password has been verified.
    #[must_use]
    pub fn as_user(self, name: &str) -> Self {
        Self { credentials: Credentials::Password(name.to_owned()), ..self }
    }

    /// This caller, if they present an auth token. That token then applies even while auth is disabled.
    #[must_use]
    pub fn with_required_token(self) -> Option<Self> {
        let Credentials::Token(hash) = self.credentials else { return None };
        Some(Self { credentials: Credentials::RequiredToken(hash), ..self })
    }

    /// This caller with another position on consequences.
    #[must_use]
    pub fn with_consent(&self, consent: Consent) -> Self {
        Self { consent, ..self.clone() }
    }

    /// An anonymous caller at the address `from`.
    #[must_use]
    pub fn at(from: impl Into<String>) -> Self {
        Self { from: from.into(), ..Self::default() }
    }

    /// The node itself, or a caller that the node has authenticated, such as the holder of a join token.
    #[must_use]
    pub fn trusted(name: impl Into<String>, from: impl Into<String>) -> Self {
        Self { credentials: Credentials::Trusted(name.into()), from: from.into(), ..Self::default() }
    }

    /// A control panel at the address `from` that has presented the password of `mount`. It has no way to confirm.
    #[must_use]
    pub fn panel(mount: MountName, from: impl Into<String>) -> Self {
        Self { credentials: Credentials::Panel(mount), from: from.into(), consent: Consent::Yes, ..Self::default() }
    }

    /// Combines the verified identity with the caller's address and the current time.
    #[must_use]
    pub fn caller(&self, who: CallerIdentity) -> Caller {
        let now_ms = jiff::Timestamp::now().as_millisecond();
        Caller { who, from: self.from.clone(), at_ms: u64::try_from(now_ms).unwrap_or(0) }
    }
}

fn token(headers: &HeaderMap) -> Option<&str> {
    let value = headers.get(TOKEN).or_else(|| headers.get(AUTHORIZATION))?.to_str().ok()?;
    let token = value.strip_prefix("Bearer ").unwrap_or(value);
    // Ignore a Basic authentication header here, because etcd's v2 API checks that header separately.
    (!token.starts_with("Basic ")).then(|| token.get(..TOKEN_BYTES_MAX).unwrap_or(token))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requester(headers: &[(HeaderName, &'static str)], extensions: &Extensions) -> Requester {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.insert(name.clone(), axum::http::HeaderValue::from_static(value));
        }
        Requester::from_parts(extensions, &map)
    }

    #[test]
    fn admin_socket_overrides_token_and_token_overrides_certificate() {
        let mut extensions = Extensions::new();
        assert_eq!(requester(&[], &extensions).credentials, Credentials::None);
        extensions.insert(PeerCommonName("anna".into()));
        extensions.insert(PeerAddress(([10, 0, 0, 9], 7).into()));
        let by_name = requester(&[], &extensions);
        assert_eq!(
            (by_name.credentials, by_name.from.as_str()),
            (Credentials::CommonName("anna".into()), "10.0.0.9:7")
        );
        let by_token = requester(&[(TOKEN, "abc.17")], &extensions);
        assert_eq!((&by_token.credentials, by_token.token_index), (&Requester::by_token("abc.17").credentials, 17));
        assert_eq!(requester(&[(AUTHORIZATION, "Bearer abc.17")], &extensions), by_token);
        assert_eq!(requester(&[(AUTHORIZATION, "abc.17")], &extensions), by_token);
        assert_eq!(
            requester(&[(AUTHORIZATION, "Basic YTpi")], &extensions).credentials,
            Credentials::CommonName("anna".into())
        );
        extensions.insert(SocketUser("root".into()));
        assert_eq!(requester(&[(TOKEN, "abc.17")], &extensions).credentials, Credentials::Trusted("root".into()));
    }

    #[test]
    fn requester_in_the_extensions_overrides_other_credentials() {
        let (mut extensions, login) = (Extensions::new(), Requester::by_login(SecretHash::of("a"), "192.0.2.1"));
        extensions.insert(SocketUser("root".into()));
        extensions.insert(login.clone());
        assert_eq!(requester(&[(TOKEN, "abc.17")], &extensions), login);
    }

    /// In etcd's CVE-2018-16886, gateway requests carried the server's certificate, and its common name was accepted as
    /// a user name.
    #[test]
    fn cve_2018_16886_certificate_does_not_authenticate_gateway_requests() {
        let mut extensions = Extensions::new();
        extensions.insert(PeerCommonName("root".into()));
        assert_eq!(requester(&[(GATEWAY, "x")], &extensions).credentials, Credentials::None);
        let with_token = requester(&[(GATEWAY, "x"), (TOKEN, "t")], &extensions);
        assert_eq!(with_token.credentials, Requester::by_token("t").credentials);
    }

    #[test]
    fn user_is_named_by_the_system_or_by_number() {
        assert_eq!(SocketUser::of(0).0, "root");
        assert!(SocketUser::of(u32::MAX - 1).0.starts_with("uid "));
    }
}
