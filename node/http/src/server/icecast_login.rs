//! Sources at the local Icecast. It asks here who may send (its URL authentication); who may is then heard there, and served as if he
//! had come to the front. When that ends, for whatever reason, Icecast is told to cut him off.

use std::{
    io,
    net::{Shutdown, SocketAddr},
    time::Duration,
};

use autoradio_icecast::{
    Answered, Inlet, Inlets,
    rules::{Login, Verdict},
};
use autoradio_icy::{
    head::{RequestHead, basic_authorization},
    response_heads::Refuse,
};
use autoradio_machine::MountName;
use autoradio_placement::takeover::{HolderAnswer, SOURCE_STALLED_MS};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, timeout},
};

use super::{
    FrontError,
    connection::{Front, Request},
    liveness,
    socket::Socket,
    source,
    transport::Transport,
};

/// The longest form: Icecast's own bound for a request, three times for its escapes.
const FORM_BYTES_MAX: u64 = 3 * 4_096;
/// How long form and answer may take; it is on this machine.
const IO_LIMIT: Duration = Duration::from_secs(5);
/// How long the encoder before may take to turn out dead and to go, and how often that is looked at.
const INLET_LIMIT: Duration = Duration::from_millis(SOURCE_STALLED_MS + 3_000);
const INLET_EVERY: Duration = Duration::from_millis(50);
/// Icecast hands on an encoder's last bytes up to so much later.
const TRAILING: Duration = Duration::from_millis(500);
/// What Icecast says in the place of a source that said nothing.
const UNSAID: [&str; 4] = ["no name", "Unspecified name", "Unspecified description", "various"];

/// Answers Icecast's question, and serves the source that it was about.
pub(crate) async fn serve(front: Front, mut request: Request) -> Result<(), FrontError> {
    let (user, password) = request.head.basic_auth().unwrap_or_default();
    let Some(inlets) = front.redirects().inlets.clone().filter(|inlets| inlets.is_icecast(&user, &password)) else {
        return request.refuse(&Refuse::Unauthorized).await;
    };
    let (mut form, length) = (Vec::new(), request.head.content_length().unwrap_or(0).min(FORM_BYTES_MAX));
    let mut body = request.rest.chain(&mut request.stream).take(length);
    timeout(IO_LIMIT, body.read_to_end(&mut form)).await.map_err(io::Error::from)??;
    let Some(login) = Login::parse(&request.head, &form) else {
        return request.refuse(&Refuse::Other(400, "this is no question of Icecast's about a source".into())).await;
    };
    if inlets.is_feed(&login.password) {
        return request.answer(Verdict::Granted.answer().as_bytes()).await;
    }
    (request.head.headers, request.from) = (headers(&login), SocketAddr::new(login.from, 0));
    let (mount, _works) = (&login.mount, request.guest.work());
    let inlet = match admit(&front, &inlets, &request, &login).await {
        Ok(Some(inlet)) => inlet,
        Ok(None) => return request.answer(Verdict::Granted.answer().as_bytes()).await,
        Err(refuse) => {
            front.context().metrics.sources_refused_total.inc();
            tracing::info!(%mount, from = %login.from, "source refused at Icecast: {}", refuse.text());
            return request.answer(Verdict::Refused.answer().as_bytes()).await;
        }
    };
    let served = async {
        let answer = Verdict::Source(mount).answer();
        timeout(IO_LIMIT, request.stream.write_all(answer.as_bytes())).await.map_err(io::Error::from)??;
        let answered = inlet.listen().await?;
        describe(&mut request.head, &answered);
        (request.stream, request.rest) = (Transport::Plain(Socket::Registered(answered.stream)), answered.rest);
        source::serve(front.clone(), request, mount.clone()).await
    };
    let served = served.await;
    if let Some(Err(error)) = front.context().stop.run_until_cancelled(inlet.clear()).await {
        tracing::warn!(%mount, %error, "the local Icecast could not be told to cut a source off; nobody hears it");
    }
    served
}

/// What the encoder would have said to the front.
fn headers(login: &Login) -> Vec<(String, String)> {
    let basic = basic_authorization(&login.user, &login.password);
    let agent = login.agent.clone().unwrap_or_else(|| "an encoder at Icecast".into());
    vec![("authorization".into(), basic), ("user-agent".into(), agent)]
}

/// Adds what it said of its stream.
fn describe(head: &mut RequestHead, answered: &Answered) {
    let said = answered.head.ice().into_iter().filter(|(_, text)| !UNSAID.contains(&text.as_str()));
    head.headers.extend(said.map(|(name, text)| (format!("ice-{name}"), text)));
    head.headers.push(("content-type".into(), answered.head.content_type()));
    head.headers.extend(answered.head.metaint_bytes().map(|bytes| ("icy-metaint".into(), bytes.to_string())));
}

/// The way in for a source; `None` for a title that may be set. The claim decides in the end: this is so that an encoder which has no
/// chance is told so, and not let in first.
async fn admit(front: &Front, inlets: &Inlets, request: &Request, login: &Login) -> Result<Option<Inlet>, Refuse> {
    let (ctx, mount) = (front.context(), &login.mount);
    let settings = front.mount(mount).await.ok_or(Refuse::UnknownMount)?;
    let sender = front.authorized(mount, &settings, request).await?;
    let present = inlets.holder(mount);
    if login.is_title.unwrap_or(present.is_some()) {
        return if present.is_some_and(|holder| holder.user != login.user) {
            Err(Refuse::MountInUse)
        } else {
            Ok(None)
        };
    }
    let catalog = ctx.raft.catalog();
    let live = ctx.on_air.open(mount, &catalog);
    // Who is at the same address may be this encoder, back after its line broke.
    let rival = catalog.origins.get(mount).map(|claim| &claim.origin);
    if let Some(rival) =
        rival.filter(|rival| rival.priority == sender.priority && rival.source != login.from.to_string())
        && rival.node != ctx.raft.node_id()
        && let HolderAnswer::Answered { has_source: true, source_idle_ms: ..SOURCE_STALLED_MS, .. } =
            front.claims().elsewhere().ask_holder(rival.node, &live).await
    {
        return Err(Refuse::MountInUse);
    }
    let inlet =
        timeout(INLET_LIMIT, free_inlet(inlets, mount, &login.user)).await.ok().flatten().ok_or(Refuse::MountInUse)?;
    // One that could not be cut off in its time must not be heard under this one's name.
    inlet.clear().await.map_err(|error| Refuse::Busy(format!("Icecast does not answer: {error}")))?;
    Ok(Some(inlet))
}

/// Waits until the encoder before has gone; one that has stalled is cut off. `None` as soon as that one turns out to live: 2.4 asks one
/// question at a time, and the daemon's own listening waits behind this one.
async fn free_inlet(inlets: &Inlets, mount: &MountName, user: &str) -> Option<Inlet> {
    let came = Instant::now();
    loop {
        if let Some(inlet) = inlets.take(mount, user) {
            return Some(inlet);
        }
        if let Some(holder) = inlets.holder(mount) {
            let socket = holder.socket?;
            let idle = liveness::idle(&*socket).filter(|idle| *idle + TRAILING >= came.elapsed())?;
            if idle >= Duration::from_millis(SOURCE_STALLED_MS) {
                let _or_has_ended = socket.shutdown(Shutdown::Both);
            }
        }
        sleep(INLET_EVERY).await;
    }
}
