//! Starts the nodes of a plan, creates its mounts, and starts its sources.

use std::fs;

use anyhow::Context;
use serde_json::Value;

use super::{JOIN_MS, START_MS, World};
use crate::{
    machine::links::ip,
    media::Format,
    plan::{FALLBACK_FILE, Fallback, MountPlan, SHOW_LEAD_MS, SourcePlan},
    station::{
        nodes::RADIOCTL,
        source::{self, SENDER_PORT, Source},
    },
};

/// The time of day at this minute of the run.
fn time_of_day(minute: u64) -> String {
    let minutes = crate::machine::START_WALL_MS / 60_000 + minute;
    format!("{:02}:{:02}", minutes / 60 % 24, minutes % 60)
}

impl World<'_> {
    pub(super) fn set_up(&mut self) -> anyhow::Result<()> {
        self.nodes.transcodes = self.plan.mounts.iter().any(|mount| mount.is_transcoded);
        for node in 1..=self.plan.nodes {
            self.nodes.start(&mut self.machines, node)?;
        }
        self.run_until(START_MS)?;
        for mount in &self.plan.mounts {
            self.create(mount)?;
        }
        self.run_until(self.machines.now_ms() + JOIN_MS)?;
        for mount in &self.plan.mounts {
            self.set_fallback(mount)?;
            mount.playout.map_or(Ok(()), |seed| self.start_playout(mount, seed))?;
        }
        Ok(())
    }

    /// Sets a mount's fallback. The source is on air by now, so a file is converted only once.
    fn set_fallback(&mut self, mount: &MountPlan) -> anyhow::Result<()> {
        let fallback = match mount.fallback {
            Fallback::None => return Ok(()),
            Fallback::Silence => "silence".into(),
            Fallback::FirstMount => format!("{},silence", self.plan.mounts[0].name),
            Fallback::TranscodedMount => format!("{},silence", self.plan.mounts[1].name),
            Fallback::File => {
                let (file, mut encoder) =
                    (format!("{FALLBACK_FILE}.{}", mount.format.extension()), mount.format.encoder(1));
                let frames = (0..4_000 / mount.format.frame_ms()).flat_map(|number| encoder.encode('F', number));
                fs::write(self.machines.folder.join(&file), Vec::from_iter(frames))?;
                self.radioctl(&["put-file", &file])?;
                format!("file:{file}")
            }
        };
        let after = mount.fallback_after_s.map(|seconds| format!("--fallback-after={seconds}s"));
        let arguments = ["edit-mount", &mount.name, "--fallback", &fallback];
        self.radioctl(&Vec::from_iter(arguments.into_iter().chain(after.as_deref()))).map(drop)
    }

    /// Creates a mount and its DJ, and starts its sources.
    fn create(&mut self, mount: &MountPlan) -> anyhow::Result<()> {
        let burst = mount.burst_s.map(|seconds| format!("--burst={seconds}s"));
        let settings = burst.as_deref().into_iter().chain(mount.is_recorded.then_some("--record=1d"));
        let settings = settings.chain(mount.has_low_latency.then_some("--latency=low"));
        // The sound of the simulated video is silence.
        let settings = settings.chain(matches!(mount.format, Format::Video(_)).then_some("--silence-after=off"));
        let relayed = mount.sources.iter().filter(|it| it.is_relayed);
        let relays = Vec::from_iter(relayed.map(|it| format!("--relay=http://{}/live", ip(source::host(it)))));
        let settings = settings.chain(relays.iter().flat_map(|relay| [relay, "--allow-private"]));
        if mount.is_transcoded {
            return self.create_copy(mount, settings);
        }
        let created = self.radioctl_json(&Vec::from_iter(["create-mount", &mount.name].into_iter().chain(settings)))?;
        let connect_at_ms = self.machines.now_ms() + 2_000;
        for plan in &mount.sources {
            let (user, host) = (source::user(plan), source::host(plan));
            let login = match plan.slot_end_minute {
                Some(minute) => self.create_dj(&mount.name, plan, minute)?,
                None => created.clone(),
            };
            let password = login["password"].as_str().context("radioctl printed no password")?;
            if plan.is_sender {
                let nodes = if plan.nodes.is_empty() { (1..=self.plan.nodes).collect() } else { plan.nodes.clone() };
                let to = Vec::from_iter(nodes.into_iter().map(|node| ip(node).to_string())).join(",");
                let arguments =
                    format!("send {} --user {user} --to {to} --listen {}:{SENDER_PORT}", mount.name, ip(host));
                let mut command = self.nodes.command(RADIOCTL, &arguments);
                self.machines.start(
                    &format!("send {}", plan.letter),
                    host,
                    command.env("AUTORADIO_PASSWORD", password),
                    None,
                )?;
            }
            let connect_at_ms = match plan.show_start_minute {
                _ if self.plan.has_playout() => u64::MAX,
                Some(minute) => (minute * 60_000).saturating_sub(SHOW_LEAD_MS),
                None => connect_at_ms + self.rng.u64(..300),
            };
            self.sources.push(Source::new(mount, plan, password, connect_at_ms));
        }
        Ok(())
    }

    /// At a lower bit rate, the burst's minimum in bytes would make it longer than the checks expect.
    fn create_copy<'s>(&mut self, mount: &MountPlan, settings: impl Iterator<Item = &'s str>) -> anyhow::Result<()> {
        let encoding = match mount.format {
            Format::Mp3(rate_hz) => format!("--codec=mp3 --samplerate={rate_hz}"),
            _ => "--codec=opus".into(),
        };
        let source = &self.plan.mounts[0].name;
        let command = format!("create-transcoding-mount {} --source={source} --bitrate=112 {encoding}", mount.name);
        let mut arguments = Vec::from_iter(command.split(' '));
        settings.for_each(|setting| arguments.push(setting));
        self.radioctl(&arguments).map(drop)
    }

    /// Creates a DJ with their slot or their show, and returns their login.
    fn create_dj(&mut self, mount: &str, plan: &SourcePlan, end_minute: u64) -> anyhow::Result<Value> {
        let (user, start) = (source::user(plan), plan.show_start_minute.map_or("20:00".into(), time_of_day));
        let slot = format!("--slot=daily {start}-{}", time_of_day(end_minute));
        if plan.show_start_minute.is_none() {
            return Ok(self.radioctl_json(&["dj", "create", mount, &user, "--priority=10", &slot])?["dj"].take());
        }
        let login = self.radioctl_json(&["dj", "create", mount, &user])?["dj"].take();
        self.radioctl(&["show", "create", mount, &format!("Show {}", plan.letter), &slot, "--dj", &user])?;
        Ok(login)
    }
}
