//! Derives the defaults of `--max-clients`, `--bwlimit` and `--buffer-memory` from the machine.

use autoradio_runtime::{
    hardware,
    open_files::{self, ConnectionLimits, DEFAULT_MAX_CLIENTS},
};

use super::args::Options;

/// Upper bound on the default of `--max-clients`. The systemd unit's `LimitNOFILE=` is sized for it.
const CLIENTS_MAX: u64 = 100_000;
/// Memory budget per listener. A listener that keeps up with the stream needs a tenth of this. A stalled listener needs
/// four times the budget, in the kernel's send buffer.
const LISTENER_BYTES: u64 = 128 << 10;
/// Bitrate assumed per listener: the lowest in common use. At higher bitrates, `--bwlimit` is reached first.
const LISTENER_KBIT_PER_S: u64 = 32;
/// Link speed assumed when the network device reports none. Most virtual servers have this speed.
const ASSUMED_MBIT_PER_S: u32 = 1_000;
/// Stream buffers may use one part in this many of the memory. Listeners may use half of it.
const BUFFER_MEMORY_DIVISOR: u64 = 4;
/// The memory that is assumed when the system reports none: that of a small virtual server.
const ASSUMED_MEMORY_BYTES: u64 = 2 << 30;

/// The machine's network, memory and file descriptor resources.
#[derive(Clone, Debug, Default)]
pub struct Capacity {
    /// The network device that serves listeners.
    pub(super) device: Option<String>,
    speed_mbit_per_s: Option<u32>,
    memory_bytes: Option<u64>,
    files: u64,
}

/// A limit. If it was not set by an option, it comes with a log message that explains the value.
pub(super) struct Limit {
    pub(super) value: u32,
    pub(super) note: Option<String>,
}

impl Limit {
    fn of(option: &str, given: Option<u32>, (own, why): (u32, String)) -> Self {
        Self { value: given.unwrap_or(own), note: given.is_none().then(|| format!("using --{option} {own}: {why}")) }
    }
}

impl Capacity {
    /// Reads the resources from the system.
    pub(super) fn detect(options: &Options) -> Self {
        let device = options.interface.clone().or_else(hardware::default_device);
        if let Some(missing) = device.as_ref().filter(|device| hardware::sent_bytes(device).is_none()) {
            tracing::warn!("--interface {missing}: no such device; list devices with: ip link");
        }
        let speed_mbit_per_s = device.as_deref().and_then(hardware::speed_mbit_per_s);
        Self { device, speed_mbit_per_s, memory_bytes: hardware::memory_bytes(), files: open_files::hard_limit() }
    }

    /// The effective `--bwlimit`.
    pub(super) fn bandwidth(&self, options: &Options) -> Limit {
        let own = match (&self.device, self.speed_mbit_per_s) {
            (Some(device), Some(speed)) => (speed, format!("the speed of {device} in Mbit/s")),
            (Some(device), None) => (ASSUMED_MBIT_PER_S, format!("a guess, since {device} reports no speed")),
            (None, _) => (ASSUMED_MBIT_PER_S, "a guess, since there is no default route and no --interface".into()),
        };
        Limit::of("bwlimit", options.bwlimit, own)
    }

    /// The effective `--buffer-memory`.
    pub(super) fn buffer_memory_mib(&self, options: &Options) -> u32 {
        let own = (self.memory_bytes.unwrap_or(ASSUMED_MEMORY_BYTES) / BUFFER_MEMORY_DIVISOR) >> 20;
        options.buffer_memory.unwrap_or(u32::try_from(own).unwrap_or(u32::MAX))
    }

    /// Whether [`Self::bandwidth`] is a guess.
    pub(super) fn is_bandwidth_guessed(&self, options: &Options) -> bool {
        options.bwlimit.or(self.speed_mbit_per_s).is_none()
    }

    /// The effective value of `--max-clients`. Its default is derived from the scarcest resource: open files, memory or
    /// bandwidth.
    pub(super) fn clients(&self, options: &Options) -> Limit {
        let mbit_per_s = u64::from(self.bandwidth(options).value);
        // Never go below `DEFAULT_MAX_CLIENTS` for lack of file descriptors. In that case `ConnectionLimits` reduces
        // the limits of the other ports and logs a warning.
        let by_files = self.files.saturating_sub(ConnectionLimits::files_wanted(0)).max(DEFAULT_MAX_CLIENTS.into());
        let by_memory = |bytes| {
            (bytes / 2 / LISTENER_BYTES, format!("limited by memory: listeners may use half of {} MiB", bytes >> 20))
        };
        let by_speed = format!("limited by {mbit_per_s} Mbit/s, at {LISTENER_KBIT_PER_S} kbit/s per listener");
        let bounds = [
            Some((by_files, format!("limited by {} open files", self.files))),
            self.memory_bytes.map(by_memory),
            (mbit_per_s > 0).then_some((mbit_per_s * 1_000 / LISTENER_KBIT_PER_S, by_speed)),
        ];
        let (most, why) =
            bounds.into_iter().flatten().fold((CLIENTS_MAX, "upper limit of the default value".into()), Ord::min);
        // Round down, so that the default stays the same when a kernel reserves a few more pages.
        let round = if most >= 1_000 { most / 100 * 100 } else { most.max(1) };
        Limit::of("max-clients", options.max_clients, (u32::try_from(round).unwrap_or(u32::MAX), why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(speed_mbit_per_s: Option<u32>, memory_gib: u64, files: u64) -> Capacity {
        Capacity { device: Some("eth0".into()), speed_mbit_per_s, memory_bytes: Some(memory_gib << 30), files }
    }

    #[test]
    fn scarcest_resource_sets_the_limit_and_is_named() {
        for (machine, note) in [
            (machine(Some(100), 8, 1 << 20), "3100: limited by 100 Mbit/s"),
            (machine(None, 1, 1 << 20), "4000: limited by memory: listeners may use half of 1024 MiB"),
            (machine(None, 8, 4_096), "1000: limited by 4096 open files"),
            (machine(Some(40_000), 64, u64::MAX), "100000: upper limit of the default value"),
        ] {
            let message = machine.clients(&Options::default()).note.unwrap();
            assert!(message.starts_with(&format!("using --max-clients {note}")), "{message}");
        }
    }

    #[test]
    fn bandwidth_is_guessed_only_without_a_speed_and_an_option() {
        let is_guessed =
            |(speed, bwlimit)| machine(speed, 1, 1).is_bandwidth_guessed(&Options { bwlimit, ..Options::default() });
        assert_eq!([(None, None), (Some(100), None), (None, Some(100))].map(is_guessed), [true, false, false]);
    }

    #[test]
    fn options_override_the_defaults() {
        let machine = machine(Some(1_000), 1, 1 << 20);
        let with = |max_clients, bwlimit| machine.clients(&Options { max_clients, bwlimit, ..Options::default() });
        assert_eq!((with(Some(50_000), None).value, with(Some(50_000), None).note), (50_000, None));
        assert_eq!(with(None, Some(16)).value, 500);
        assert_eq!(with(None, Some(0)).value, 4_000, "0 is no limit");
    }
}
