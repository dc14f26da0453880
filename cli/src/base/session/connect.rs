//! Connects to a daemon through its admin socket or a node's client port.

use std::{error::Error, io, path::PathBuf, time::Duration};

use autoradio_http_client::tls;
use hyper_util::rt::TokioIo;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, UnixStream},
    time::{Instant, timeout_at},
};
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::service_fn;

use crate::base::{error::CliError, session::tls::TlsFiles};

/// Path of the admin socket in the Debian package.
const SOCKET: &str = "/run/autoradio/admin.sock";

/// Default client port, the same as etcd's.
const PORT: u16 = 2379;

/// Connect timeout for each server, so that a dead server does not use up the command's whole deadline.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Interval of HTTP/2 pings. Without them, `events` would wait forever on a dead server.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// The reason reported when connecting times out.
const TIMED_OUT: &str = "timed out";

/// Which daemon to talk to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// The local admin socket.
    Socket(PathBuf),
    /// Client ports, tried in order until one accepts the connection.
    Servers(Vec<Server>, TlsFiles),
}

/// A node's client port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Server {
    /// `host:port`.
    pub(crate) address: String,
    pub(crate) tls: bool,
}

impl Target {
    /// Chooses the target. Options take precedence over environment variables.
    pub(crate) fn choose(
        socket: Option<PathBuf>,
        server: Option<&str>,
        files: TlsFiles,
        env: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, CliError> {
        let env = |name| env(name).filter(|value| !value.is_empty());
        if let Some(socket) = socket {
            return Ok(Self::Socket(socket));
        }
        if let Some(servers) = server.map(str::to_owned).or_else(|| env("AUTORADIO_SERVER")) {
            let parse = |given| parse_server(given, files.ca.is_some());
            let servers = servers.split(',').map(parse).collect::<Result<_, _>>()?;
            return Ok(Self::Servers(servers, files));
        }
        Ok(Self::Socket(env("AUTORADIO_ADMIN_SOCKET").unwrap_or_else(|| SOCKET.into()).into()))
    }

    /// Like [`Target::connect`], for commands that are only available on the admin socket.
    pub(crate) async fn connect_to_socket(&self, what: &str, deadline: Instant) -> Result<Channel, CliError> {
        match self {
            Self::Socket(path) => connect_socket(path.clone(), deadline).await,
            Self::Servers(..) => Err(CliError::Usage(format!(
                "{what} only works over the admin socket: run it on a cluster node, without --server or AUTORADIO_SERVER"
            ))),
        }
    }

    /// Connects, giving up at `deadline`.
    pub(crate) async fn connect(&self, deadline: Instant) -> Result<Channel, CliError> {
        match self {
            Self::Socket(path) => connect_socket(path.clone(), deadline).await,
            Self::Servers(servers, files) => {
                let tls = servers.iter().any(|server| server.tls).then(|| files.connector()).transpose()?;
                connect_any(servers, tls.as_ref(), deadline).await
            }
        }
    }
}

/// Parses `host`, `host:port`, `[::1]:port`, `::1`, `http://host:port/` or `https://…`. Without a scheme, TLS is used
/// if a CA is configured.
fn parse_server(given: &str, ca_known: bool) -> Result<Server, CliError> {
    let given = given.trim();
    let (tls, host) = match (given.strip_prefix("https://"), given.strip_prefix("http://")) {
        (Some(host), _) => (true, host),
        (_, Some(host)) => (false, host),
        _ => (ca_known, given),
    };
    let host = host.trim_end_matches('/');
    let address = match host.parse::<std::net::Ipv6Addr>() {
        Ok(ip) => format!("[{ip}]:{PORT}"),
        Err(_) if host.ends_with(']') || !host.contains(':') => format!("{host}:{PORT}"),
        Err(_) => host.to_owned(),
    };
    let is_valid = format!("http://{address}").parse::<Uri>().is_ok_and(|uri| {
        let host = uri.host().unwrap_or_default();
        !host.is_empty() && uri.port_u16().is_some() && !address.contains(['/', '@', '?'])
    });
    if is_valid {
        Ok(Server { address, tls })
    } else {
        Err(CliError::Usage(format!("invalid --server {given:?}: expected HOST or HOST:PORT")))
    }
}

async fn connect_socket(path: PathBuf, deadline: Instant) -> Result<Channel, CliError> {
    // Use a placeholder host name: a Unix socket has none, but HTTP/2 requires one.
    let endpoint = Endpoint::from_static("http://localhost");
    let dial = {
        let path = path.clone();
        service_fn(move |_: Uri| {
            let path = path.clone();
            async move { UnixStream::connect(path).await.map(TokioIo::new) }
        })
    };
    let error = match timeout_at(deadline, endpoint.connect_with_connector(dial)).await {
        Ok(Ok(channel)) => return Ok(channel),
        Ok(Err(error)) => error,
        Err(_) => return Err(CliError::Connect { address: path.display().to_string(), reason: TIMED_OUT.into() }),
    };
    Err(match io_kind(&error) {
        Some(io::ErrorKind::NotFound) => CliError::NoSocket(path),
        Some(io::ErrorKind::ConnectionRefused) => CliError::StaleSocket(path),
        Some(io::ErrorKind::PermissionDenied) => CliError::SocketDenied(path),
        _ => CliError::Connect { address: path.display().to_string(), reason: root_cause(&error) },
    })
}

async fn connect_any(servers: &[Server], tls: Option<&TlsConnector>, deadline: Instant) -> Result<Channel, CliError> {
    let mut failed = Vec::new();
    for Server { address, tls: wanted } in servers {
        let tls = tls.filter(|_| *wanted).cloned();
        match connect_server(address, tls, deadline.min(Instant::now() + CONNECT_TIMEOUT)).await {
            Ok(channel) => return Ok(channel),
            Err(reason) if servers.len() == 1 => {
                return Err(CliError::NoServer { address: address.clone(), reason });
            }
            Err(reason) => failed.push(format!("{address}: {reason}")),
        }
    }
    Err(CliError::NoServer { address: "any of the servers".into(), reason: failed.join(", ") })
}

async fn connect_server(address: &str, tls: Option<TlsConnector>, deadline: Instant) -> Result<Channel, String> {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|error| error.to_string())?;
    let endpoint = endpoint.http2_keep_alive_interval(KEEP_ALIVE);
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).to_owned();
    let to = address.to_owned();
    let dial = service_fn(move |_: Uri| {
        let (to, host, tls) = (to.clone(), host.clone(), tls.clone());
        async move {
            let stream = TcpStream::connect(to).await?;
            stream.set_nodelay(true)?;
            let stream: Box<dyn Stream> = match tls {
                Some(connector) => Box::new(tls::handshake(&connector, &host, stream).await?),
                None => Box::new(stream),
            };
            Ok::<_, io::Error>(TokioIo::new(stream))
        }
    });
    match timeout_at(deadline, endpoint.connect_with_connector(dial)).await {
        Ok(connected) => connected.map_err(|error| root_cause(&error)),
        Err(_) => Err(TIMED_OUT.into()),
    }
}

/// A plain or TLS connection.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The kind of the innermost I/O error in the chain of sources.
fn io_kind(error: &(dyn Error + 'static)) -> Option<io::ErrorKind> {
    let below = std::iter::successors(Some(error), |error| (*error).source());
    below.filter_map(|error| error.downcast_ref::<io::Error>()).map(io::Error::kind).last()
}

/// The message of the innermost error. The outer errors are generic wrappers.
fn root_cause(error: &(dyn Error + 'static)) -> String {
    std::iter::successors(Some(error), |error| (*error).source()).last().map_or_else(String::new, ToString::to_string)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(5)
    }

    fn plain(address: &str) -> Server {
        Server { address: address.into(), tls: false }
    }

    #[test]
    fn options_override_the_environment() {
        let env = |set: &'static str| move |name: &str| (name == set).then(|| String::from("/of/env"));
        let none = |_: &str| None;
        assert_eq!(Target::choose(None, None, TlsFiles::default(), none).unwrap(), Target::Socket(SOCKET.into()));
        let socket = Target::choose(None, None, TlsFiles::default(), env("AUTORADIO_ADMIN_SOCKET")).unwrap();
        assert_eq!(socket, Target::Socket("/of/env".into()));
        let servers =
            Target::choose(None, Some("host1, host2:99"), TlsFiles::default(), env("AUTORADIO_ADMIN_SOCKET")).unwrap();
        assert_eq!(servers, Target::Servers(vec![plain("host1:2379"), plain("host2:99")], TlsFiles::default()));
        let socket = Target::choose(Some("/given".into()), None, TlsFiles::default(), env("AUTORADIO_SERVER")).unwrap();
        assert_eq!(socket, Target::Socket("/given".into()));
    }

    #[test]
    fn server_address_forms_are_parsed() {
        let ways = [
            ("host1", "host1:2379"),
            ("http://host1:1/", "host1:1"),
            ("::1", "[::1]:2379"),
            ("[::1]", "[::1]:2379"),
            ("[::1]:5", "[::1]:5"),
        ];
        for (given, meant) in ways {
            assert_eq!(parse_server(given, false).unwrap(), plain(meant));
        }
        assert!(parse_server("https://host1", false).unwrap().tls, "https:// selects TLS");
        assert!(parse_server("host1", true).unwrap().tls, "a configured CA selects TLS");
        assert!(!parse_server("http://host1", true).unwrap().tls, "http:// overrides a configured CA");
        for bad in ["", "host1:port", "host1/path", "a b", "host:99999"] {
            assert!(parse_server(bad, false).is_err(), "{bad}");
        }
    }

    #[tokio::test]
    async fn missing_socket_is_distinguished_from_stale_socket() {
        let missing = Target::Socket("/nonexistent/admin.sock".into()).connect(soon()).await;
        assert!(matches!(missing, Err(CliError::NoSocket(_))), "{missing:?}");
        let path = std::env::temp_dir().join(format!("radioctl-test-{}.sock", std::process::id()));
        drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
        let dead = Target::Socket(path.clone()).connect(soon()).await;
        std::fs::remove_file(path).unwrap();
        assert!(matches!(dead, Err(CliError::StaleSocket(_))), "{dead:?}");
    }

    #[tokio::test]
    async fn error_names_the_closed_port() {
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let refused = Target::Servers(vec![plain(&free)], TlsFiles::default()).connect(soon()).await.unwrap_err();
        assert!(refused.to_string().contains(&free) && refused.to_string().contains("refused"), "{refused}");
        assert!(refused.to_string().contains("listens on loopback"), "{refused}");
    }
}
