//! Mail by SMTP.

use std::{net::IpAddr, time::Duration};

use autoradio_machine::Alert;
use autoradio_placement::{ClusterView, nodes::host::node_host};
use autoradio_text::{InvalidValue, invalid, redact::HIDDEN};
use lettre::{
    AsyncSmtpTransport, AsyncTransport, Tokio1Executor,
    message::{Mailbox, header::ContentType},
    transport::smtp::{
        authentication::Credentials,
        client::{Tls, TlsParameters},
        extension::ClientId,
    },
};
use percent_encoding::percent_decode_str;
use tokio::{task::spawn_blocking, time::timeout};
use url::Url;

use super::{SendError, TIMEOUT};
use crate::rules::{Message, Phase};

/// The timeout for each of the server's addresses. A host may drop mail over IPv6 only.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The port of mail over TLS (RFC 8314).
const TLS_PORT: u16 = 465;

/// The name with which a node greets a mail server. Some servers hang up on `localhost` (RFC 5321 §4.1.4).
pub(crate) struct Greeting(ClientId);

impl Greeting {
    /// The node's name below the domain, or else its public address.
    pub(crate) fn of(view: &ClusterView) -> Self {
        let me = view.catalog.members.get(&view.me);
        let address = me.and_then(|me| me.public.ips.iter().find(|ip| !ip.is_loopback()));
        Self(match (me.and_then(|me| node_host(me, &view.settings.domain)), address) {
            (Some(host), _) => ClientId::Domain(host),
            (None, Some(IpAddr::V4(ip))) => ClientId::Ipv4(*ip),
            (None, Some(IpAddr::V6(ip))) => ClientId::Ipv6(*ip),
            (None, None) => ClientId::Domain("autoradio".into()),
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encryption {
    Implicit,
    StartTls,
    None,
}

/// A mail server, as its URL describes it.
struct Server {
    host: String,
    port: u16,
    encryption: Encryption,
    user: String,
    password: String,
}

impl Server {
    fn of(url: &Url) -> Result<Self, InvalidValue> {
        let host = url.host_str().map(|host| host.trim_matches(['[', ']'])).filter(|_| matches!(url.path(), "" | "/"));
        let host = host.filter(|host| !host.is_empty() && url.fragment().is_none());
        let host = host.ok_or("the URL must end after the host or port; write / ? # in a password as %2F %3F %23")?;
        let is_local = host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback());
        let encryption = match (url.scheme(), url.query()) {
            ("smtps", None) => Encryption::Implicit,
            ("smtp", None | Some("tls=required")) if url.port() == Some(TLS_PORT) => Encryption::Implicit,
            ("smtp", None) if is_local => Encryption::None,
            ("smtp", None | Some("tls=required")) => Encryption::StartTls,
            ("smtp", Some("tls=none")) => Encryption::None,
            _ => return Err("the only options are ?tls=none and ?tls=required, after an smtp:// URL".into()),
        };
        let decode = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let (user, password) = (decode(url.username()), decode(url.password().unwrap_or_default()));
        let port = url.port().unwrap_or(if encryption == Encryption::Implicit { TLS_PORT } else { 587 });
        Ok(Self { host: host.into(), port, encryption, user, password })
    }

    /// Blocks while it loads the system's CA certificates.
    fn transport(
        self,
        greeting: Greeting,
        phase: Phase,
    ) -> Result<AsyncSmtpTransport<Tokio1Executor>, lettre::transport::smtp::Error> {
        let tls = match self.encryption {
            Encryption::Implicit => Tls::Wrapper(TlsParameters::new(self.host.clone())?),
            Encryption::StartTls => Tls::Required(TlsParameters::new(self.host.clone())?),
            Encryption::None => Tls::None,
        };
        let builder = AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(self.host).port(self.port).tls(tls);
        let builder = builder.hello_name(greeting.0).timeout(Some(CONNECT_TIMEOUT));
        // A deleted mailbox must not keep a message from the other recipients. A test fails, to reveal that address.
        let builder = builder.allow_partial_recipients(phase != Phase::Test);
        Ok(if self.user.is_empty() { builder } else { builder.credentials(Credentials::new(self.user, self.password)) }
            .build())
    }
}

fn compose(alert: &Alert, server: &Server, subject: &str, text: &str) -> Result<lettre::Message, InvalidValue> {
    let mailbox = |address: &String| {
        address
            .parse::<Mailbox>()
            .map_err(|_| invalid!("{address:?} is not a mail address; write it as name@example.org"))
    };
    // Providers accept only the account's own address as the sender.
    let account = Some(&server.user).filter(|user| mailbox(user).is_ok());
    let from = mailbox(alert.from.as_ref().or(account).or(alert.to.first()).ok_or("the mail has no recipient")?)?;
    let id = format!("<{:x}.{}@{}>", jiff::Timestamp::now().as_nanosecond(), alert.id, from.email.domain());
    // Mail programs decode `=?utf-8?q?…?=` (RFC 2047). With a word joiner, it stays text, and is encoded as such.
    let subject = subject.replace("=?", "=\u{2060}?");
    let builder = lettre::Message::builder().from(from).subject(subject).message_id(Some(id));
    let builder = alert.to.iter().try_fold(builder, |builder, to| mailbox(to).map(|to| builder.to(to)))?;
    builder.header(ContentType::TEXT_PLAIN).body(format!("{text}\n")).map_err(|error| invalid!("{error}"))
}

/// Checks the server's URL and the addresses.
pub(super) fn check(alert: &Alert, url: &Url) -> Result<(), InvalidValue> {
    compose(alert, &Server::of(url)?, "", "").map(drop)
}

pub(super) async fn send(alert: &Alert, greeting: Greeting, url: &Url, message: &Message) -> Result<(), SendError> {
    let server = Server::of(url)?;
    let (mail, password) = (compose(alert, &server, &message.title, &message.text)?, server.password.clone());
    // The server's response is a part of the error, and may repeat what it was sent.
    let failed = |error: &dyn std::error::Error| match error.to_string() {
        text if password.is_empty() => SendError::Mail(text),
        text => SendError::Mail(text.replace(&password, HIDDEN)),
    };
    let submit = async {
        let phase = message.phase;
        let transport =
            spawn_blocking(move || server.transport(greeting, phase)).await.map_err(|error| failed(&error))?;
        transport.map_err(|error| failed(&error))?.send(mail).await.map(drop).map_err(|error| failed(&error))
    };
    timeout(TIMEOUT, submit).await.map_err(|_| SendError::Mail(format!("no response within {TIMEOUT:?}")))?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(url: &str) -> Result<Server, InvalidValue> {
        Server::of(&Url::parse(url).unwrap())
    }

    #[test]
    fn password_leaves_the_machine_only_encrypted_unless_the_url_says_otherwise() {
        for (url, port, encryption) in [
            ("smtp://a.test", 587, Encryption::StartTls),
            ("smtps://a.test", 465, Encryption::Implicit),
            ("smtp://a.test:465", 465, Encryption::Implicit),
            ("smtp://a.test:25?tls=none", 25, Encryption::None),
            ("smtp://[::1]:25", 25, Encryption::None),
            ("smtp://localhost?tls=required", 587, Encryption::StartTls),
        ] {
            assert_eq!(server(url).map(|it| (it.port, it.encryption)).ok(), Some((port, encryption)), "{url}");
        }
        for url in
            ["smtp://a.test?tls=maybe", "smtps://a.test?tls=none", "smtp://me:12/3@a.test", "smtp://me:12#3@a.test"]
        {
            assert!(server(url).is_err(), "{url}");
        }
    }

    #[test]
    fn subject_cannot_add_a_header_and_the_account_is_the_default_sender() {
        let (alert, server) =
            (Alert { to: vec!["b@a.test".into()], ..Alert::default() }, server("smtp://me%40a.test:p@a.test"));
        let mail = compose(&alert, &server.unwrap(), "x\r\nBcc: c@a.test", "text").unwrap().formatted();
        let mail = String::from_utf8(mail).unwrap();
        assert!(mail.starts_with("From: me@a.test\r\n") && !mail.contains("\nBcc"), "{mail}");
    }

    #[test]
    fn subject_that_looks_encoded_stays_text() {
        let (alert, server) =
            (Alert { to: vec!["b@a.test".into()], ..Alert::default() }, server("smtp://a.test").unwrap());
        let mail = compose(&alert, &server, "a =?utf-8?q?other?= b", "text").unwrap().formatted();
        let mail = String::from_utf8(mail).unwrap();
        assert!(mail.contains("Subject: a =?utf-8?b?") && !mail.contains("?q?other"), "{mail}");
    }
}
