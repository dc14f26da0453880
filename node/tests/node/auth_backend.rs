//! An authentication backend for Icecast's URL authentication.

use std::{collections::BTreeMap, time::Duration};

use autoradio_icy::head::{HeadResult, parse_head};
use autoradio_proto::admin::MountSettings;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinSet,
    time::timeout,
};
use tokio_util::task::AbortOnDropHandle;

use crate::support::TIMEOUT;

/// A request's form. The header `Authorization` is among the fields.
pub(crate) type Form = BTreeMap<String, String>;

/// Admits the password `secret` and the query `token=good`. The user `brief` gets a time limit of three seconds, the user
/// `crash` gets status 500, and the user `hang` gets no response.
pub(crate) struct Backend {
    pub(crate) url: String,
    forms: watch::Receiver<Vec<Form>>,
    _server: AbortOnDropHandle<()>,
}

impl Backend {
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
        let url = format!("http://{}/auth", listener.local_addr().expect("it is bound"));
        let (sender, forms) = watch::channel(Vec::new());
        let server = tokio::spawn(async move {
            let mut requests = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                requests.spawn(respond(stream, sender.clone()));
            }
        });
        Self { url, forms, _server: AbortOnDropHandle::new(server) }
    }

    pub(crate) fn settings(&self) -> MountSettings {
        MountSettings {
            auth_url: Some(self.url.clone()),
            auth_remove_url: Some(self.url.clone()),
            ..Default::default()
        }
    }

    /// The requests with this action so far.
    pub(crate) fn forms(&self, action: &str) -> Vec<Form> {
        self.forms.value().into_iter().filter(|form| form["action"] == action).collect()
    }

    /// Waits for `count` requests with this action. The timeout is long enough for an idle session to expire.
    pub(crate) async fn wait_for(&self, action: &str, count: usize) -> Vec<Form> {
        let mut forms = self.forms.clone();
        let arrived = forms.until(|forms| forms.iter().filter(|form| form["action"] == action).count() >= count);
        let arrived = timeout(TIMEOUT + Duration::from_secs(25), arrived).await;
        assert!(arrived.is_ok_and(|forms| forms.is_ok()), "fewer than {count} of {action}: {:?}", self.forms.value());
        self.forms(action)
    }
}

async fn respond(mut stream: TcpStream, forms: watch::Sender<Vec<Form>>) {
    let mut read = Vec::new();
    let form = loop {
        if stream.read_buf(&mut read).await.expect("the request is read") == 0 {
            return;
        }
        if let HeadResult::Head { head, body_offset } = parse_head(&read)
            && head.content_length() == Some((read.len() - body_offset) as u64)
        {
            let mut form: Form = url::form_urlencoded::parse(&read[body_offset..]).into_owned().collect();
            form.extend(head.header("authorization").map(|value| ("Authorization".into(), value.into())));
            break form;
        }
    };
    forms.send_modify(|forms| forms.push(form.clone()));
    let head = match form["user"].as_str() {
        "hang" => return std::future::pending().await,
        "crash" => "500 Internal Server Error",
        "spent" => "200 OK\r\nicecast-auth-user: 1\r\nicecast-auth-timelimit: 0",
        // Icecast counts whole seconds, and responds with 404 if the limit expires before its first write.
        "brief" => "200 OK\r\nicecast-auth-user: 1\r\nicecast-auth-timelimit: 3",
        _ if form["pass"] == "secret" || form["mount"].contains("token=good") => "200 OK\r\nicecast-auth-user: 1",
        _ => "200 OK\r\nicecast-auth-message: unknown",
    };
    let response = format!("HTTP/1.0 {head}\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(response.as_bytes()).await.expect("the response is sent");
}
