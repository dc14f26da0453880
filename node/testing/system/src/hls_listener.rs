//! A listener of HLS on the testbed's client host.

use std::{path::PathBuf, time::Duration};

use crate::{
    testbed::{Host, Job, Testbed},
    wait_until,
};

/// A host name that resolves to the three hosts, in order.
const NAME: &str = "radio.test";

/// An ffmpeg process that logs the hash of each packet it receives.
#[derive(Debug)]
pub struct HlsListener {
    _job: Job,
    path: PathBuf,
}

impl HlsListener {
    /// Plays a mount through the hosts' shared name, starting at the oldest segment.
    #[must_use]
    pub fn start(testbed: &Testbed, mount: &str) -> Self {
        let name = format!("hls{}", mount.replace('/', "_"));
        let path = testbed.folder("recordings").join(&name);
        let line = format!(
            "grep -q {NAME} /etc/hosts || printf '10.77.0.%s {NAME}\\n' 1 2 3 >>/etc/hosts; exec ffmpeg -v warning -nostdin \
             -live_start_index 0 -i http://{NAME}{mount}.m3u8 -map 0:a -c copy -flush_packets 1 -f framemd5 {}",
            path.display()
        );
        Self { _job: testbed.spawn(Host::Client, &format!("{name}.log"), &["sh", "-c", &line]), path }
    }

    /// The hashes of the packets received so far, in the format of [`crate::Packet`].
    #[must_use]
    pub fn received(&self) -> Vec<String> {
        let text = std::fs::read_to_string(&self.path).unwrap_or_default();
        let whole = text.split_inclusive('\n').filter(|line| line.ends_with('\n') && !line.starts_with('#'));
        whole.filter_map(|line| Some(format!("MD5:{}", line.split(',').nth(5)?.trim()))).collect()
    }

    /// Waits until the packet with this hash has been received.
    pub fn wait_for(&self, hash: &str, limit: Duration) {
        let has_it = || self.received().iter().any(|received| received == hash).then_some(());
        wait_until(&format!("a packet in {}", self.path.display()), limit, has_it);
    }
}
