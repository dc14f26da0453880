//! Real sources that never reconnect. Every node has one listener for each source.

use std::{collections::BTreeMap, path::PathBuf};

use autoradio_system::{
    Cluster, Credentials, Encoding, Host, Job, Recording, TIMEOUT, packets, release::shell_ok, wait_until,
};

/// The length of each source's audio file. It must outlast any test, because a source that ends fails the test.
const FILE_SECONDS: u32 = 600;

/// The bytes that a listener must receive to show progress: more than one second of each stream.
const PROGRESS_BYTES: u64 = 17_000;

struct Stream {
    mount: &'static str,
    encoding: Encoding,
    file: PathBuf,
    source: Job,
    listeners: Vec<Recording>,
}

/// The mount that a DJ sends to. It is private and recorded.
const DJ_MOUNT: &str = "/dj.mp3";

pub(crate) struct Broadcast(Vec<Stream>);

/// Creates a mount. Returns the source's login, and the query that its listeners need.
fn create(cluster: &Cluster, mount: &str) -> (Credentials, String) {
    let login = cluster.create_mount(1, mount);
    if mount != DJ_MOUNT {
        return (login, String::new());
    }
    shell_ok(cluster, 1, &format!("radioctl edit-mount {mount} --private --record 1d"));
    let query = cluster.link_query(1, mount);
    (cluster.create_dj(1, mount, "anna"), query)
}

impl Broadcast {
    /// Starts four sources: ffmpeg sending to the first host, ffmpeg sending to the last host, the first host's version
    /// of `radioctl send` sending to the first host, and a DJ's ffmpeg sending to the last host.
    pub(crate) fn start(cluster: &Cluster, hosts: usize) -> Self {
        let studio = cluster.testbed.folder("studio");
        let [mp3, opus] = [Encoding::Mp3, Encoding::Opus].map(|encoding| encoding.make_file(&studio, FILE_SECONDS));
        let ffmpeg = |n: usize, format: &str, encoding: Encoding| {
            format!(
                "ffmpeg -v error -nostdin -re -i $FILE -c copy {format} -content_type {} -flush_packets 1 \
                 icecast://$LOGIN:$AUTORADIO_PASSWORD@host{n}$MOUNT",
                encoding.mime()
            )
        };
        let send = format!("{} send $MOUNT $FILE --to host1", cluster.program(1, "radioctl").display());
        let ffmpeg_mp3 = |n: usize| ffmpeg(n, "-write_xing 0 -id3v2_version 0 -f mp3", Encoding::Mp3);
        let streams = [
            ("/ffmpeg.mp3", Encoding::Mp3, &mp3, ffmpeg_mp3(1)),
            ("/ffmpeg.opus", Encoding::Opus, &opus, ffmpeg(hosts, "-page_duration 100000 -f ogg", Encoding::Opus)),
            ("/send.mp3", Encoding::Mp3, &mp3, send),
            (DJ_MOUNT, Encoding::Mp3, &mp3, ffmpeg_mp3(hosts)),
        ];
        let start = |(mount, encoding, file, command): (&'static str, Encoding, &PathBuf, String)| {
            let ((Credentials { username, password, .. }, query), name) = (create(cluster, mount), &mount[1..]);
            let login = format!("LOGIN={username} AUTORADIO_PASSWORD={password}");
            let script = format!("export {login} MOUNT={mount} FILE={}; exec {command}", file.display());
            let source = cluster.testbed.spawn(Host::Client, &format!("source-{name}.log"), &["bash", "-c", &script]);
            let listen = |n: usize| {
                wait_until(&format!("{mount} is on air at host{n}"), TIMEOUT, || cluster.origin(n, mount));
                Recording::start(&cluster.testbed, &format!("at{n}-{name}"), Host::Node(n), &format!("{mount}{query}"))
            };
            Stream { mount, encoding, file: file.clone(), source, listeners: (1..=hosts).map(listen).collect() }
        };
        let mut broadcast = Self(streams.into_iter().map(start).collect());
        broadcast.assert_playing();
        broadcast
    }

    /// Asserts that every source and listener is still on its first connection, and that audio flows.
    pub(crate) fn assert_playing(&mut self) {
        Recording::wait_more_of_each(self.0.iter().flat_map(|stream| &stream.listeners), PROGRESS_BYTES, TIMEOUT);
        for Stream { mount, source, listeners, .. } in &mut self.0 {
            assert!(source.running(), "the source of {mount} ended");
            assert!(listeners.iter_mut().all(Recording::connected), "a listener of {mount} was disconnected");
        }
    }

    /// Asserts that each listener received consecutive packets of the source's file: none lost, doubled or changed.
    pub(crate) fn assert_lossless(mut self) {
        self.assert_playing();
        for Stream { mount, encoding, file, listeners, .. } in self.0 {
            let recordings: Vec<_> = listeners.into_iter().map(|listener| listener.finish(encoding)).collect();
            let sent = packets(&file);
            let numbers: BTreeMap<_, _> = sent.iter().enumerate().map(|(number, it)| (&it.hash, number)).collect();
            for (recording, n) in recordings.iter().zip(1..) {
                let received: Vec<usize> = packets(recording).iter().map(|packet| numbers[&packet.hash]).collect();
                let jumps: Vec<_> = received.windows(2).filter(|pair| pair[1] != pair[0] + 1).collect();
                assert!(!received.is_empty() && jumps.is_empty(), "{mount} at host{n} jumps between packets {jumps:?}");
                println!("{mount} at host{n}: {} consecutive packets", received.len());
            }
        }
    }
}
