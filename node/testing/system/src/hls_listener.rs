//! A listener of HLS on the testbed's client host.

use std::{path::PathBuf, process::Command, time::Duration};

use crate::{
    TIMEOUT,
    testbed::{Host, Job, Testbed},
    wait_until,
};

/// A host name that resolves to the three hosts, in order.
const NAME: &str = "radio.test";

/// An ffmpeg process that logs the hash of each packet it receives.
#[derive(Debug)]
pub struct HlsListener {
    job: Job,
    path: PathBuf,
}

/// Guard for a suspended [`HlsListener`]. Dropping it resumes the listener.
#[derive(Debug)]
pub struct Suspension<'a>(&'a Job);

impl Drop for Suspension<'_> {
    fn drop(&mut self) {
        self.0.signal("-CONT");
    }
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
        Self { job: testbed.spawn(Host::Client, &format!("{name}.log"), &["sh", "-c", &line]), path }
    }

    /// Suspends the listener between two requests, so that a test can end its node.
    ///
    /// ffmpeg does not repeat a request that a node's death interrupts: it hangs, exits or loses the rest of the segment.
    #[must_use]
    pub fn suspend(&self) -> Suspension<'_> {
        let suspend_if_idle = || {
            self.job.signal("-STOP");
            let suspension = Suspension(&self.job);
            (!self.has_open_request()).then_some(suspension)
        };
        wait_until("the end of an HLS request", TIMEOUT, suspend_if_idle).0
    }

    /// A node closes the connection after each HLS response.
    fn has_open_request(&self) -> bool {
        let pid = self.job.pid();
        let options = format!("--target {pid} --net ss --tcp --numeric --processes state established state syn-sent");
        let output = Command::new("nsenter").args(options.split(' ')).output().expect("nsenter runs");
        assert!(output.status.success(), "cannot list the connections of ffmpeg, which may have exited: {output:?}");
        String::from_utf8_lossy(&output.stdout).contains(&format!("pid={pid},"))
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
