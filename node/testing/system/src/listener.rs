//! Listeners on the testbed's client host.

use std::{path::PathBuf, time::Duration};

use crate::{
    encoder::Encoding,
    testbed::{Host, Job, Testbed},
    wait_until,
    whole::whole_frames_len,
};

/// A listener that saves its stream to a file. It uses curl, which neither reconnects nor alters the data.
#[derive(Debug)]
pub struct Recording {
    job: Job,
    path: PathBuf,
}

impl Recording {
    /// Listens to `mount` at a host, at once.
    #[must_use]
    pub fn start(testbed: &Testbed, name: &str, host: Host, mount: &str) -> Self {
        Self::at(testbed, name, &format!("http://{}{mount}", host.ip()))
    }

    /// Listens at a URL.
    #[must_use]
    pub fn at(testbed: &Testbed, name: &str, url: &str) -> Self {
        Self::with_options(testbed, name, url, &[])
    }

    /// Listens at a URL, with further options for curl.
    #[must_use]
    pub fn with_options(testbed: &Testbed, name: &str, url: &str, options: &[&str]) -> Self {
        let path = testbed.folder("recordings").join(name);
        let file = path.display().to_string();
        let line = ["curl", "--silent", "--show-error", "--fail", "--no-buffer", "--output", &file, url];
        Self { job: testbed.spawn(Host::Client, &format!("listener-{name}.log"), &[&line[..], options].concat()), path }
    }

    /// The number of bytes received.
    #[must_use]
    pub fn len(&self) -> u64 {
        std::fs::metadata(&self.path).map_or(0, |m| m.len())
    }

    /// Whether nothing has been received.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the listener is still connected.
    pub fn connected(&mut self) -> bool {
        self.job.running()
    }

    /// Waits for `more` further bytes.
    pub fn wait_more(&self, more: u64, limit: Duration) {
        Self::wait_more_of_each([self], more, limit);
    }

    /// Waits until each listener has received `more` bytes, counted from now.
    pub fn wait_more_of_each<'a>(listeners: impl IntoIterator<Item = &'a Self>, more: u64, limit: Duration) {
        let wants: Vec<_> = listeners.into_iter().map(|listener| (listener, listener.len() + more)).collect();
        for (listener, want) in wants {
            let what = format!("{more} further bytes in {}", listener.path.display());
            wait_until(&what, limit, || (listener.len() >= want).then_some(()));
        }
    }

    /// Disconnects, truncates the file to whole frames for decoders, and returns its path.
    ///
    /// # Panics
    /// If the recording contains anything but frames.
    #[must_use]
    pub fn finish(mut self, encoding: Encoding) -> PathBuf {
        self.job.terminate();
        let mut bytes = std::fs::read(&self.path).unwrap_or_default();
        bytes.truncate(whole_frames_len(encoding, &bytes));
        std::fs::write(&self.path, bytes).expect("the recording can be written");
        self.path.clone()
    }
}
