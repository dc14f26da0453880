//! Reads memory size and network device data from `/proc` and `/sys` (`proc(5)`). These reads never wait for a disk.

use std::{fs, path::Path};

fn text(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// The machine's memory, or the limit of this process' control group where that is lower.
#[must_use]
pub fn memory_bytes() -> Option<u64> {
    let total = |line: &str| line.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse::<u64>().ok();
    let machine = text("/proc/meminfo").lines().find_map(total).map(|kib| kib.saturating_mul(1_024));
    let groups = text("/proc/self/cgroup");
    let own = Path::new(groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default());
    let limit = |group| text(Path::new("/sys/fs/cgroup").join(group).join("memory.max")).trim().parse().ok();
    own.ancestors().filter_map(limit).chain(machine).min()
}

/// The device that carries the default route: IPv4's, else IPv6's.
#[must_use]
pub fn default_device() -> Option<String> {
    default_of(&text("/proc/net/route"), &text("/proc/net/ipv6_route"))
}

fn default_of(four: &str, six: &str) -> Option<String> {
    let route = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        // Skip reject routes.
        ["*", ..] | [.., "lo"] => None,
        [device, "00000000", _, _, _, _, metric, "00000000", ..] => Some((metric.parse().ok()?, device.to_owned())),
        [_, "00", _, _, _, metric, _, _, _, device] => Some((u32::from_str_radix(metric, 16).ok()?, device.to_owned())),
        _ => None,
    };
    [four, six].into_iter().find_map(|table| table.lines().filter_map(route).min()).map(|(_, device)| device)
}

/// Returns the link speed of a device. Most virtual devices report none.
#[must_use]
pub fn speed_mbit_per_s(device: &str) -> Option<u32> {
    text(format!("/sys/class/net/{device}/speed")).trim().parse().ok().filter(|speed| (1..u32::MAX).contains(speed))
}

/// Returns the total bytes sent by a device, or `None` if the device does not exist.
#[must_use]
pub fn sent_bytes(device: &str) -> Option<u64> {
    sent_of(&text("/proc/net/dev"), device)
}

fn sent_of(table: &str, device: &str) -> Option<u64> {
    let counters = table.lines().find_map(|line| line.trim_start().strip_prefix(device)?.strip_prefix(':'))?;
    // The first eight columns are receive counters.
    counters.split_whitespace().nth(8)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_route_with_the_least_metric_counts() {
        let four = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
            tun0 00000000 0100080A 0003 0 0 0 00000080 0 0 0\n\
            wlan0 00000000 0100A8C0 0003 0 0 600 00000000 0 0 0\n\
            eth0 00000000 010200C0 0003 0 0 90 00000000 0 0 0\n";
        let any = "0".repeat(32);
        let six = |device| format!("{any} 00 {any} 00 {any} 00000400 00000001 00000000 00000003 {device}\n");
        assert_eq!(default_of(four, &six("eth1")).as_deref(), Some("eth0"));
        assert_eq!(default_of("", &six("eth1")).as_deref(), Some("eth1"));
        assert_eq!(default_of("", &six("lo")), None);
    }

    #[test]
    fn a_device_is_found_by_its_whole_name() {
        let table = " eth10: 1 2 3 4 5 6 7 8 9 10\n  eth1:11 2 3 4 5 6 7 8 4711 10\n";
        assert_eq!((sent_of(table, "eth1"), sent_of(table, "eth")), (Some(4_711), None));
    }
}

//~ text>read_or_empty default_of>parse_default_device sent_of>parse_sent_bytes four>ipv4_routes six>ipv6_routes the_default_route_with_the_least_metric_counts>default_route_with_lowest_metric_is_chosen
