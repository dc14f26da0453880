//! Checks each node's machine: clock, open files, programs, certificates and disk.

use std::collections::BTreeMap;

use autoradio_machine::NodeId;

use super::{Certificate, Diagnostics, DiagnosticsResult, Finding};
use crate::{
    ClusterView,
    label::{compare_names, node_label},
};

/// The largest clock offset that counts as synchronized. NTP keeps clocks within milliseconds of each other.
const CLOCK_OFF_MAX_MS: u64 = 2_000;
/// The free space required beyond the store's minimum, for a week of snapshots and logs.
const DISK_SPARE_BYTES: u64 = 512 << 20;
/// The longest advance warning of a certificate's expiry, in seconds. Within this limit, the warning starts in the last
/// fifth of the certificate's lifetime, when renewal is overdue.
const EXPIRY_NOTICE_S: i64 = 30 * DAY_S;
const DAY_S: i64 = 86_400;
/// The oldest tested versions, which are those of Debian 12.
const ICECAST_MIN: [u32; 3] = [2, 4, 4];
const LIQUIDSOAP_MIN: [u32; 3] = [2, 1, 0];

pub(super) fn check(view: &ClusterView, nodes: &BTreeMap<NodeId, DiagnosticsResult>) -> Vec<Finding> {
    let responses = || nodes.iter().filter_map(|(id, it)| Some((*id, it.request_times_ms, it.response.as_ref().ok()?)));
    let mut offsets: Vec<i64> =
        responses().map(|(_, request_times_ms, found)| offset_ms(request_times_ms, found).0).collect();
    offsets.sort_unstable();
    let median_ms = offsets.get(offsets.len() / 2).copied().unwrap_or(0);
    let mut all = Vec::new();
    for (id, request_times_ms, found) in responses() {
        let mut findings = vec![files(found), disk(found), icecast(found), liquidsoap(view, id)];
        findings.extend(found.missing_confinement.as_deref().map(confinement));
        let (offset_ms, error_ms) = offset_ms(request_times_ms, found);
        findings.extend((offsets.len() > 1).then(|| clock(offset_ms.saturating_sub(median_ms), error_ms)));
        let now_s = request_times_ms.1.cast_signed().saturating_add(median_ms) / 1_000;
        findings.extend(found.certificates.iter().map(|it| certificate(it, now_s)));
        all.extend(findings.into_iter().map(|finding| (node_label(view, id), finding)));
    }
    for member in view.catalog.members.values().filter(|it| !it.uses_tls()) {
        let fix = "Start and upgrade these nodes, or remove them. Until then, the others accept plaintext from their addresses.";
        all.push((node_label(view, member.id), Finding::problem("certificates", "no TLS between nodes", fix)));
    }
    all.sort_by(|(a, one), (b, other)| {
        (one.topic, &one.text).cmp(&(other.topic, &other.text)).then_with(|| compare_names(a, b))
    });
    // Merge identical findings of several nodes.
    let merge = |same: &[(String, Finding)]| {
        let names: Vec<&str> = same.iter().map(|(name, _)| name.as_str()).collect();
        let (_, finding) = same.first()?;
        Some(Finding { text: format!("{}: {}.", names.join(", "), finding.text), ..finding.clone() })
    };
    all.chunk_by(|(_, one), (_, other)| one == other).filter_map(merge).collect()
}

/// The offset of a node's clock from this node's, and its error bound, computed as in NTP (RFC 5905 §8).
fn offset_ms((sent, received): (u64, u64), found: &Diagnostics) -> (i64, u64) {
    let there = found.clock_ms.0.wrapping_sub(sent).cast_signed();
    let back = found.clock_ms.1.wrapping_sub(received).cast_signed();
    (there.midpoint(back), there.abs_diff(back) / 2)
}

fn clock(off_ms: i64, error_ms: u64) -> Finding {
    if off_ms.unsigned_abs() <= CLOCK_OFF_MAX_MS + error_ms {
        return Finding::ok("clock", "in sync with the other nodes");
    }
    let direction = if off_ms > 0 { "ahead of" } else { "behind" };
    let text = format!("{} s {direction} the other nodes", (off_ms.unsigned_abs() + 500) / 1_000);
    Finding::problem("clock", text, "Enable time synchronization: timedatectl set-ntp true.")
}

fn files(found: &Diagnostics) -> Finding {
    let Diagnostics { open_files: open, open_files_max: most, open_files_wanted: wanted, .. } = *found;
    let fix = |limit: u64| format!("Set LimitNOFILE={limit} (systemctl edit autoradio-node), or lower --max-clients.");
    if most < wanted {
        Finding::problem("files", format!("the open-file limit is {most}, and the node needs {wanted}"), fix(wanted))
    } else if open > most / 10 * 9 {
        Finding::problem(
            "files",
            format!("has {open} files open, and the limit is {most}"),
            fix(most.saturating_mul(2)),
        )
    } else {
        Finding::ok("files", format!("the open-file limit is {most}, and the node needs {wanted}"))
    }
}

fn disk(found: &Diagnostics) -> Finding {
    let (free, needed) = (found.disk_available_bytes, found.disk_needed_bytes);
    if free >= needed.saturating_add(DISK_SPARE_BYTES) {
        return Finding::ok("disk", format!("{} MiB free", free >> 20));
    }
    let text = format!("{} MiB free; changes are refused below {} MiB", free >> 20, needed >> 20);
    Finding::problem("disk", text, "Free up space in the node's --data-dir, or keep fewer --nightly-snapshots.")
}

fn icecast(found: &Diagnostics) -> Finding {
    match &found.icecast {
        None => {
            Finding::note("icecast", "not installed, or turned off", "Needed only for port 8000: apt install icecast2.")
        }
        Some(Ok(reported)) => version("icecast", reported, ICECAST_MIN),
        Some(Err(why)) => Finding::problem("icecast", why, "apt reinstall icecast2, or correct --icecast."),
    }
}

/// A missing feature is only a note, because the operator of a container cannot change its kernel.
fn confinement(missing: &[String]) -> Finding {
    if missing.is_empty() {
        return Finding::ok("ffmpeg", "confined by Landlock and seccomp");
    }
    Finding::note(
        "ffmpeg",
        format!("not fully confined, because {} cannot be used here", missing.join(" and ")),
        "Use Linux 5.13 or later with landlock in /sys/kernel/security/lsm, the package util-linux, and an ffmpeg that \
         is not a snap. A container must allow these system calls.",
    )
}

fn liquidsoap(view: &ClusterView, node: NodeId) -> Finding {
    match view.loads.get(&node).map(|report| &report.load.transcoder).filter(|it| !it.program.is_empty()) {
        None => Finding::note(
            "liquidsoap",
            "not installed, or turned off",
            "Transcoding needs liquidsoap or ffmpeg, on a node that runs without --liquidsoap off.",
        ),
        Some(load) if load.uses_ffmpeg => Finding::ok("liquidsoap", format!("not needed: {} transcodes", load.program)),
        Some(load) => version("liquidsoap", &load.program, LIQUIDSOAP_MIN),
    }
}

/// Checks a version string such as `Icecast 2.4.4` against the oldest tested version.
fn version(topic: &'static str, reported: &str, minimum: [u32; 3]) -> Finding {
    let mut numbers = reported.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok());
    if minimum.map(|_| numbers.next().unwrap_or(0)) >= minimum {
        return Finding::ok(topic, reported);
    }
    let fix = format!("Upgrade it to {} or later.", minimum.map(|number| number.to_string()).join("."));
    Finding::problem(topic, format!("{reported} is older than the oldest tested version"), fix)
}

fn certificate(Certificate { name, valid_s, renewal }: &Certificate, now_s: i64) -> Finding {
    let problem = |what: &str| Finding::problem("certificates", format!("{name} {what}"), renewal);
    let Some((from_s, until_s)) = *valid_s else { return problem("cannot be read") };
    let notice_s = EXPIRY_NOTICE_S.min(until_s.saturating_sub(from_s) / 5);
    match until_s.saturating_sub(now_s) {
        ..0 => problem("has expired"),
        _ if now_s < from_s => problem("is not valid yet"),
        left_s if left_s < notice_s => problem(&format!("expires in {} days", left_s / DAY_S)),
        left_s => Finding::ok("certificates", format!("{name} is valid for {} days", left_s / DAY_S)),
    }
}
