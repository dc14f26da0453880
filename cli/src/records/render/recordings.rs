//! Text output of the `recording` commands.

use std::time::Duration;

use autoradio_proto::admin::RecordingGap;
use autoradio_recording_file::Written;
use autoradio_text::{sanitize, shell};

use crate::{
    base::{
        calendar::Calendar,
        duration,
        output::{
            OutputStyle,
            table::{Column, table},
        },
    },
    records::recording::{Interval, Listing, Reassigned, Show, Span},
};

/// Formats a play time in whole seconds.
fn length(ms: u64) -> String {
    duration::show(Duration::from_secs(ms.saturating_add(500) / 1_000))
}

/// The tables of recorded times, gaps and shows.
pub(crate) fn recordings(listing: &Listing, calendar: &Calendar, style: OutputStyle) -> String {
    let mount = sanitize::line(&listing.mount);
    let state = match listing.keep_s {
        Some(seconds) => {
            format!("Recordings of {mount} are kept for {}.\n", duration::show(Duration::from_secs(seconds)))
        }
        None => format!("To record this mount: radioctl edit-mount {} --record 42d\n", shell::quote(&mount)),
    };
    if listing.spans.is_empty() {
        return format!("No recordings in this time.\n{state}");
    }
    let row = |Interval { from_ms, until_ms, .. }: &Interval, [second_last, last]: [String; 2]| {
        let length = length(until_ms.saturating_sub(*from_ms));
        vec![calendar.local(*from_ms), calendar.local(*until_ms), length, second_last, last]
    };
    let span = |span: &Span| {
        let places: Vec<_> =
            span.nodes.iter().map(String::as_str).chain(span.is_archived.then_some("archive")).collect();
        (span.interval.from_ms, row(&span.interval, [span.bytes.div_ceil(1_000_000).to_string(), places.join(", ")]))
    };
    let gap = |gap: &Interval| (gap.from_ms, row(gap, [String::new(), "GAP: no audio".into()]));
    let mut rows: Vec<_> = listing.spans.iter().map(span).chain(listing.gaps.iter().map(gap)).collect();
    rows.sort_by_key(|(from_ms, _)| *from_ms);
    let columns = |second_last, last| {
        let times = [("FROM", Column::Text), ("UNTIL", Column::Text), ("LENGTH", Column::Number)];
        [&times[..], &[(second_last, Column::Number), (last, Column::Truncated)]].concat()
    };
    let mut text = table(style, &columns("MB", "STORED ON"), rows.into_iter().map(|(_, row)| row).collect());
    if !listing.shows.is_empty() {
        let show = |show: &Show| {
            row(&show.interval, [length(show.recorded_ms), show.dj.clone().unwrap_or_else(|| "(mount's login)".into())])
        };
        text += &format!("\n{}", table(style, &columns("RECORDED", "DJ"), listing.shows.iter().map(show).collect()));
    }
    format!("{text}\n{}{state}", earlier_owners(listing, calendar))
}

/// For each deleted mount or DJ: the times of their recordings, and the command that reassigns them.
fn earlier_owners(listing: &Listing, calendar: &Calendar) -> String {
    let spans = listing.spans.iter().map(|span| (&span.earlier_mount_id, None, &span.interval));
    let shows = listing.shows.iter().map(|show| (&show.earlier_dj_id, show.dj.as_deref(), &show.interval));
    let mut earlier: Vec<(&String, Option<&str>, u64, u64)> = Vec::new();
    for (id, dj, time) in spans.chain(shows).filter_map(|(id, dj, time)| Some((id.as_ref()?, dj, time))) {
        match earlier.iter_mut().find(|(known, ..)| *known == id) {
            Some((.., until_ms)) => *until_ms = time.until_ms.max(*until_ms),
            None => earlier.push((id, dj, time.from_ms, time.until_ms)),
        }
    }
    let describe = |(id, dj, from_ms, until_ms): (&String, Option<&str>, u64, u64)| {
        let times = format!("from {} to {}", calendar.local(from_ms), calendar.local(until_ms));
        let command = format!("radioctl recording reassign {} {}", shell::quote(&listing.mount), shell::quote(id));
        match dj {
            Some(dj) => format!(
                "The shows of {} {times} belong to a deleted DJ. To give them to a DJ: {command} --dj NAME\n",
                sanitize::line(dj)
            ),
            None => format!(
                "The recordings {times} belong to an earlier mount, so only owners can get them. To give them to the \
                 mount that has this name: {command}\n"
            ),
        }
    };
    earlier.into_iter().map(describe).collect()
}

pub(crate) fn reassigned(Reassigned { mount, id, dj, undo }: &Reassigned) -> String {
    let (what, holder) = dj.as_ref().map_or(("recordings", mount), |dj| ("shows", dj));
    let verb = if *undo { "no longer belong" } else { "now belong" };
    format!("The {what} with the id {} {verb} to {}.\n", sanitize::line(id), sanitize::line(holder))
}

pub(crate) fn recording_warning(warning: &str) -> String {
    format!("The result may be incomplete: {}\n", sanitize::line(warning))
}

pub(crate) fn recording_gap(gap: &RecordingGap, calendar: &Calendar) -> String {
    let length = length(gap.until_ms.saturating_sub(gap.from_ms));
    format!("The file skips a gap of {length} at {}, for which no audio is stored.\n", calendar.local(gap.from_ms))
}

/// Describes the file that `recording get` has written.
pub(crate) fn written_recording(written: &Written, requested: Duration, calendar: &Calendar) -> String {
    let Written { duration, extension, is_video, format_changed_ms } = written;
    let converted = format_changed_ms.map(|changed_ms| {
        let time = calendar.local(changed_ms);
        if *is_video {
            return format!(
                "The format changes at {time}, so parts were re-encoded. --raw gives the original stream.\n"
            );
        }
        format!("The audio format changes at {time}, so the file was re-encoded. --raw gives the original stream.\n")
    });
    let has_lead_in = *is_video && *duration > requested;
    let [written, requested] = [duration, &requested].map(|it| length(it.as_millis().try_into().unwrap_or(u64::MAX)));
    let shortfall = if written == requested { String::new() } else { format!(" of the requested {requested}") };
    let shortfall = if has_lead_in { ", from the key frame before the requested start,".into() } else { shortfall };
    format!("{}Wrote {written}{shortfall} in the format .{extension}\n", converted.unwrap_or_default())
}
