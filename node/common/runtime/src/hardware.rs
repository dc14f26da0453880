//! Reads memory size and network device data from `/proc` and `/sys` (`proc(5)`). These reads never wait for a disk.

use std::{fs, path::Path};

fn read_or_empty(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// The machine's memory, or the limit of this process' control group where that is lower.
#[must_use]
pub fn memory_bytes() -> Option<u64> {
    let total = |line: &str| line.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse::<u64>().ok();
    let machine = read_or_empty("/proc/meminfo").lines().find_map(total).map(|kib| kib.saturating_mul(1_024));
    let groups = read_or_empty("/proc/self/cgroup");
    let own = Path::new(groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default());
    let limit = |group| read_or_empty(Path::new("/sys/fs/cgroup").join(group).join("memory.max")).trim().parse().ok();
    own.ancestors().filter_map(limit).chain(machine).min()
}

/// The network device of the IPv4 default route, or of the IPv6 default route if there is no IPv4 one.
#[must_use]
pub fn default_device() -> Option<String> {
    parse_default_device(&read_or_empty("/proc/net/route"), &read_or_empty("/proc/net/ipv6_route"))
}

fn parse_default_device(ipv4_routes: &str, ipv6_routes: &str) -> Option<String> {
    let route = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        // Skip reject routes.
        ["*", ..] | [.., "lo"] => None,
        [device, "00000000", _, _, _, _, metric, "00000000", ..] => Some((metric.parse().ok()?, device.to_owned())),
        [_, "00", _, _, _, metric, _, _, _, device] => Some((u32::from_str_radix(metric, 16).ok()?, device.to_owned())),
        _ => None,
    };
    [ipv4_routes, ipv6_routes]
        .into_iter()
        .find_map(|table| table.lines().filter_map(route).min())
        .map(|(_, device)| device)
}

/// Returns the link speed of a device. Most virtual devices report none.
#[must_use]
pub fn speed_mbit_per_s(device: &str) -> Option<u32> {
    read_or_empty(format!("/sys/class/net/{device}/speed"))
        .trim()
        .parse()
        .ok()
        .filter(|speed| (1..u32::MAX).contains(speed))
}

/// Returns the total bytes sent by a device, or `None` if the device does not exist.
#[must_use]
pub fn sent_bytes(device: &str) -> Option<u64> {
    parse_sent_bytes(&read_or_empty("/proc/net/dev"), device)
}

fn parse_sent_bytes(table: &str, device: &str) -> Option<u64> {
    let counters = table.lines().find_map(|line| line.trim_start().strip_prefix(device)?.strip_prefix(':'))?;
    // Read the ninth column, the bytes sent. The first eight columns are receive counters.
    counters.split_whitespace().nth(8)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_route_with_lowest_metric_is_chosen() {
        let ipv4_routes = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
            tun0 00000000 0100080A 0003 0 0 0 00000080 0 0 0\n\
            wlan0 00000000 0100A8C0 0003 0 0 600 00000000 0 0 0\n\
            eth0 00000000 010200C0 0003 0 0 90 00000000 0 0 0\n";
        let any = "0".repeat(32);
        let ipv6_routes = |device| format!("{any} 00 {any} 00 {any} 00000400 00000001 00000000 00000003 {device}\n");
        assert_eq!(parse_default_device(ipv4_routes, &ipv6_routes("eth1")).as_deref(), Some("eth0"));
        assert_eq!(parse_default_device("", &ipv6_routes("eth1")).as_deref(), Some("eth1"));
        assert_eq!(parse_default_device("", &ipv6_routes("lo")), None);
    }

    #[test]
    fn a_device_is_found_by_its_whole_name() {
        let table = " eth10: 1 2 3 4 5 6 7 8 9 10\n  eth1:11 2 3 4 5 6 7 8 4711 10\n";
        assert_eq!((parse_sent_bytes(table, "eth1"), parse_sent_bytes(table, "eth")), (Some(4_711), None));
    }
}
