//! The registry of this node's transcoders. It is used to authenticate transcoders at the HTTP server, and to describe
//! them in load reports.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use autoradio_icy::head::RequestHead;
use autoradio_machine::MountName;
use autoradio_media::Position;
use autoradio_placement::failover::transcode::TranscoderLoad;
use autoradio_runtime::child::Password;
use autoradio_stream::origin::TRANSCODER_BURST;
use tokio_util::sync::CancellationToken;

/// The user that transcoders log in as.
pub(crate) const USER: &str = "autoradio";

/// The past audio that a new process gets. It covers the longest takeover that the default buffers outlast.
const FIRST_BURST: Duration = Duration::from_secs(9);

const UNPOISONED: &str = "the transcoder locks are never poisoned";

/// The transcoders that this node runs. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Transcoders {
    running: Arc<Mutex<Vec<Arc<Transcoder>>>>,
    load: Arc<Mutex<TranscoderLoad>>,
}

/// The credentials and permissions of one liquidsoap process. They are valid only on this node's HTTP server.
#[derive(Debug)]
pub(crate) struct Transcoder {
    password: Password,
    source: MountName,
    /// A cancellation token for each output mount. It is cancelled when the transcoder must stop feeding that mount.
    outputs: BTreeMap<MountName, CancellationToken>,
    sending: AtomicU32,
    /// The outputs that have not connected yet. Each has the frame at which the process began to read, once it has.
    starts: Mutex<BTreeMap<MountName, Option<Position>>>,
}

/// A transcoder's request for its input.
#[derive(Debug)]
pub struct TranscoderReader(Arc<Transcoder>);

/// Guard for a registered transcoder. Dropping it revokes the transcoder's password.
#[derive(Debug)]
pub struct Registration {
    all: Transcoders,
    transcoder: Arc<Transcoder>,
}

/// Guard for a transcoder's source connection to one output mount.
#[derive(Debug)]
pub struct TranscoderOutput {
    transcoder: Arc<Transcoder>,
    retired: CancellationToken,
}

impl Transcoders {
    /// The transcoding part of this node's load report.
    #[must_use]
    pub fn load(&self) -> TranscoderLoad {
        self.load.lock().expect(UNPOISONED).clone()
    }

    /// Edits the transcoding part of the load report.
    pub fn update_load(&self, change: impl FnOnce(&mut TranscoderLoad)) {
        change(&mut self.load.lock().expect(UNPOISONED));
    }

    /// Registers a transcoder. With this password it may listen to `source` and send to `outputs`.
    pub fn register(
        &self,
        password: Password,
        source: MountName,
        outputs: BTreeMap<MountName, CancellationToken>,
    ) -> Registration {
        let starts = Mutex::new(outputs.keys().map(|mount| (mount.clone(), None)).collect());
        let transcoder = Arc::new(Transcoder { password, source, outputs, sending: AtomicU32::new(0), starts });
        self.running.lock().expect(UNPOISONED).push(transcoder.clone());
        Registration { all: self.clone(), transcoder }
    }

    fn find(&self, password: &str) -> Option<Arc<Transcoder>> {
        self.running.lock().expect(UNPOISONED).iter().find(|one| one.password.matches(password)).cloned()
    }

    /// Authenticates a source request as a local transcoder that may send to `mount`.
    pub fn sender(
        &self,
        http_listen: &[SocketAddr],
        mount: &MountName,
        head: &RequestHead,
        from: IpAddr,
    ) -> Option<TranscoderOutput> {
        let (_, password) = head.basic_auth().filter(|(user, _)| user == USER && is_local(http_listen, from))?;
        let transcoder = self.find(&password)?;
        let retired = transcoder.outputs.get(mount)?.clone();
        transcoder.sending.fetch_add(1, Ordering::Relaxed);
        Some(TranscoderOutput { transcoder, retired })
    }

    /// Authenticates a listener request as a local transcoder whose source is `mount`.
    pub fn reader(
        &self,
        http_listen: &[SocketAddr],
        mount: &MountName,
        head: &RequestHead,
        from: IpAddr,
    ) -> Option<TranscoderReader> {
        let found = is_local(http_listen, from).then(|| self.find(head.user_agent()))?;
        found.filter(|found| found.source == *mount).map(TranscoderReader)
    }
}

impl TranscoderReader {
    /// The past audio that the transcoder gets. A new process may have to continue another one, and its outputs leave
    /// out what has already played. Outputs that have connected before would repeat that audio.
    pub fn burst(&self) -> Duration {
        if self.0.starts.lock().expect(UNPOISONED).is_empty() { TRANSCODER_BURST } else { FIRST_BURST }
    }

    /// Records the first frame of the burst.
    pub fn note_start(&self, first: Position) {
        self.0.starts.lock().expect(UNPOISONED).values_mut().for_each(|start| *start = Some(first));
    }
}

/// Whether a connection comes from this machine.
fn is_local(http_listen: &[SocketAddr], from: IpAddr) -> bool {
    let from = from.to_canonical();
    from.is_loopback() || http_listen.iter().any(|listen| listen.ip().to_canonical() == from)
}

impl TranscoderOutput {
    /// The mount that the output is transcoded from.
    pub fn source(&self) -> &MountName {
        &self.transcoder.source
    }

    /// The frame of the input with which the audio for `mount` begins. It is known only for the first connection.
    pub fn take_start(&self, mount: &MountName) -> Option<Position> {
        self.transcoder.starts.lock().expect(UNPOISONED).remove(mount)?
    }

    /// Whether the mount was edited, deleted or taken over since the transcoder started.
    pub fn is_retired(&self) -> bool {
        self.retired.is_cancelled()
    }

    /// A cancellation token that stops the source when this transcoder output is retired or the node stops.
    pub fn stop_token(&self) -> CancellationToken {
        self.retired.child_token()
    }
}

impl Drop for TranscoderOutput {
    fn drop(&mut self) {
        self.transcoder.sending.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Registration {
    /// The number of outputs that are connected, whether on air or waiting.
    pub fn sending(&self) -> u32 {
        self.transcoder.sending.load(Ordering::Relaxed)
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.all.running.lock().expect(UNPOISONED).retain(|one| !Arc::ptr_eq(one, &self.transcoder));
    }
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};

    use super::*;

    fn head(user: &str, password: &str) -> RequestHead {
        let both = autoradio_icy::head::basic_authorization(user, password);
        let text = format!("SOURCE /a HTTP/1.0\r\nAuthorization: {both}\r\nUser-Agent: {password}\r\n\r\n");
        let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
        head
    }

    #[test]
    fn transcoder_is_limited_to_its_mounts_and_this_machine() {
        let listen = [([192, 0, 2, 1], 80).into()];
        let name = |path: &str| MountName::parse(path).unwrap();
        let (all, password) = (Transcoders::default(), Password::random().unwrap());
        let outputs = BTreeMap::from(["/a", "/b"].map(|path| (name(path), CancellationToken::new())));
        let registration = all.register(password.clone(), name("/live"), outputs.clone());
        let right = head(USER, password.reveal());
        let here: IpAddr = [127, 0, 0, 1].into();
        let may = |mount: &str, head: &RequestHead, from| all.sender(&listen, &name(mount), head, from).is_some();
        assert!(may("/a", &right, here) && may("/a", &right, "::ffff:192.0.2.1".parse().unwrap()));
        assert!(!may("/a", &right, [192, 0, 2, 2].into()), "from another machine");
        assert!(!may("/live", &right, here), "a transcoder may not send to its source");
        assert!(!may("/a", &head("source", password.reveal()), here) && !may("/a", &head(USER, "wrong"), here));
        assert!(all.reader(&listen, &name("/a"), &right, here).is_none());
        let (reader, first) =
            (all.reader(&listen, &name("/live"), &right, here).unwrap(), Position { epoch: 3, seq: 7 });
        assert_eq!(reader.burst(), FIRST_BURST);
        reader.note_start(first);
        for (mount, start) in [("/a", Some(first)), ("/a", None), ("/b", Some(first))] {
            assert_eq!(all.sender(&listen, &name(mount), &right, here).unwrap().take_start(&name(mount)), start);
        }
        assert_eq!(reader.burst(), TRANSCODER_BURST);
        assert_eq!(registration.sending(), 0);
        let sending = all.sender(&listen, &name("/a"), &right, here);
        assert_eq!(registration.sending(), 1);
        let sibling = all.sender(&listen, &name("/b"), &right, here).unwrap();
        let stop = sibling.stop_token();
        outputs[&name("/b")].cancel();
        assert!(stop.is_cancelled() && sibling.is_retired() && !sending.unwrap().is_retired());
        drop(registration);
        assert!(!may("/a", &right, here), "the registration was dropped");
    }
}
