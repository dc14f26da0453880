//! Displays a plan as the Rust code that builds it with [`crate::scenario`].

use std::fmt::{self, Display, Formatter};

use super::{Episode, Fallback, Fault, FaultKind, MountPlan, Plan, SourcePlan, Visit};

/// Writes a call without arguments, if it is needed.
fn flag(f: &mut Formatter<'_>, method: &str, is_set: bool) -> fmt::Result {
    setting(f, method, is_set.then_some(""))
}

/// Writes a call with one argument, if there is one.
fn setting(f: &mut Formatter<'_>, method: &str, value: Option<impl Display>) -> fmt::Result {
    value.map_or(Ok(()), |value| write!(f, ".{method}({value})"))
}

/// A time with its seconds set apart, as in `46_500`.
fn time(ms: u64) -> String {
    format!("{}_{:03}", ms / 1_000, ms % 1_000)
}

impl Display for SourcePlan {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.is_relayed {
            return write!(f, "relayed({:?})", self.letter);
        }
        write!(f, "{}({:?})", if self.is_sender { "sender" } else { "encoder" }, self.letter)?;
        setting(f, "in_format", self.other_format.map(|format| format!("{format:?}")))?;
        setting(f, "on_nodes", (!self.nodes.is_empty()).then(|| format!("{:?}", self.nodes)))?;
        match self.show_start_minute.zip(self.slot_end_minute) {
            Some((start, end)) => write!(f, ".show_in_minutes({start}..{end})")?,
            None => setting(f, "dj_until_minute", self.slot_end_minute)?,
        }
        flag(f, "without_titles", !self.has_titles)
    }
}

impl Display for MountPlan {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.is_transcoded {
            true => write!(f, "transcoded({:?}, {:?})", self.format, self.sources[0].letter)?,
            false => write!(f, "mount({:?}, {})", self.format, self.sources[0])?,
        }
        self.sources[1..].iter().try_for_each(|source| write!(f, ".standby({source})"))?;
        setting(f, "fallback", (self.fallback != Fallback::None).then(|| format!("Fallback::{:?}", self.fallback)))?;
        setting(f, "fallback_after_s", self.fallback_after_s)?;
        setting(f, "burst_s", self.burst_s)?;
        flag(f, "low_latency", self.has_low_latency)?;
        flag(f, "recorded", self.is_recorded)?;
        flag(f, "hls_players", self.has_hls_players)?;
        setting(f, "playout", self.playout)?;
        flag(f, "in_order", self.plays_in_order)?;
        flag(f, "segues", self.has_segues)
    }
}

impl Display for Fault {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let kind = match &self.kind {
            FaultKind::Partition(side) => format!("Partition(vec!{side:?})"),
            other => format!("{other:?}"),
        };
        write!(f, "({kind}, {}..{})", time(self.from_ms), time(self.until_ms))
    }
}

impl Display for Episode {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, ".episode([{}])", Vec::from_iter(self.faults.iter().map(Fault::to_string)).join(", "))?;
        flag(f, "at_origin", self.aims_at_origin)?;
        let has_usual_end = self.end_ms == Self::new(self.faults.clone()).end_ms;
        setting(f, "healed_by_ms", (!has_usual_end).then(|| time(self.end_ms)))
    }
}

impl Display for Plan {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "cluster({})", self.nodes)?;
        for (method, value) in
            [("seed", self.seed), ("round_trip_ms", self.round_trip_ms), ("loss_per_mille", self.loss_per_mille)]
        {
            setting(f, method, (value != 0).then_some(value))?;
        }
        flag(f, "check_records", self.checks_records)?;
        self.mounts.iter().try_for_each(|mount| write!(f, "\n    .mount({mount})"))?;
        for Visit { agent, is_hls, node, during_ms } in &self.visits {
            let fields = format!("agent: {agent:?}.into(), is_hls: {is_hls}, node: {node}, during_ms: {during_ms:?}");
            write!(f, "\n    .visits([Visit {{ {fields} }}])")?;
        }
        self.commands.iter().try_for_each(|it| write!(f, "\n    .command({}, &{:?})", time(it.at_ms), it.arguments))?;
        self.episodes.iter().try_for_each(|episode| write!(f, "\n    {episode}"))
    }
}

#[cfg(test)]
mod tests {
    use crate::scenario::*;

    macro_rules! assert_displayed_as_written {
        ($($code:tt)*) => {
            let compact = |text: &str| text.split_whitespace().collect::<String>();
            assert_eq!(compact(&$($code)*.to_string()), compact(stringify!($($code)*)));
        };
    }

    #[test]
    fn plan_is_displayed_as_the_code_that_builds_it() {
        assert_displayed_as_written! {
            cluster(3).seed(7).round_trip_ms(80).loss_per_mille(10).check_records()
                .mount(mount(Opus(25), sender('A').on_nodes([2, 1]).dj_until_minute(3)).standby(encoder('B').without_titles())
                    .fallback(Fallback::File).fallback_after_s(10).burst_s(15).recorded().hls_players())
                .mount(mount(Mp3(44100), encoder('C').in_format(Opus(10)).show_in_minutes(1..2)).low_latency().playout(5).in_order().segues())
                .mount(mount(Mp3(48000), relayed('D')))
                .mount(transcoded(Opus(10), 'E').hls_players())
                .visits([Visit { agent: "VLC".into(), is_hls: true, node: 2, during_ms: 50000..60000 }])
                .command(40_000, &["drain", "n3"])
                .episode([(Partition(vec![2, 1]), 46_050..50_000), (Stall('A', true), 47_000..48_000)])
                .episode([(WrongClock(1, -3600), 80_000..81_000), (Edit(Request(2)), 80_000..80_000)]).at_origin().healed_by_ms(120_000)
        }
    }
}
