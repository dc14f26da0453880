//! Plays the compressed week of shows, and checks its audio and its episodes. Scripts use the same start and events.

use std::{f64::consts::TAU, fs, ops::Range};

use anyhow::Context;
use serde_json::Value;

use super::{START_MS, World};
use crate::{
    machine::links::Host,
    music::{RATE_HZ, wav},
    plan::{MountPlan, SourcePlan},
    scenario,
    script::Event,
    station::{
        nodes::{self, Nodes},
        recorder::{FORMAT, Recorder},
        source::{self, Source, WRITE_INTERVAL_MS},
    },
    week::{self, AFFILIATE, DATE, ENCODERS, EVENTS, PARTNER, RADIO, SHOWS},
};

/// The time after the last show by which its episode must exist.
const EPISODE_TIMEOUT_MS: u64 = 180_000;
const EPISODE_POLL_MS: u64 = 5_000;
/// An episode may differ by this much from the time for which its show was on air.
const EPISODE_TOLERANCE_MS: u64 = 1_500;

fn tones(parts: &[(u32, u32)]) -> Vec<u8> {
    let tone = |(tone_hz, seconds): (u32, u32)| {
        let phase = move |at: u32| TAU * f64::from(tone_hz) * f64::from(at) / f64::from(RATE_HZ);
        (0..seconds * RATE_HZ).map(move |at| (8_000.0 * phase(at).sin()) as i16)
    };
    wav(&Vec::from_iter(parts.iter().copied().flat_map(tone)))
}

impl World<'_> {
    /// Starts the nodes at the week's time, and sets its time zone.
    pub(super) fn start_week(&mut self) -> anyhow::Result<()> {
        self.machines.start_wall_ms = week::START_WALL_MS;
        for node in 1..=self.plan.nodes {
            self.nodes.start(&mut self.machines, node)?;
        }
        self.run_until(START_MS)?;
        self.radioctl(&["cluster", "set", "timezone", week::TIME_ZONE]).map(drop)
    }

    /// `parts` has each tone in Hz, and its length in seconds.
    pub(super) fn write_tones(&self, path: &str, parts: &[(u32, u32)]) -> std::io::Result<()> {
        let path = self.machines.folder.join(path);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(path, tones(parts))
    }

    pub(crate) fn run_week(&mut self, mounts: &[&str]) -> anyhow::Result<()> {
        self.start_week()?;
        self.create_stations(mounts)?;
        self.create_shows(mounts)?;
        let mut recorders = Vec::new();
        for (second, event) in EVENTS.into_iter().filter(|(_, event)| mounts.contains(&week::mount_of(*event))) {
            self.listen_until(second * 1_000, &mut recorders)?;
            self.apply(event, &mut recorders)?;
        }
        for recorder in recorders {
            let blocks = recorder.blocks(&self.machines.folder).with_context(|| recorder.name.clone())?;
            self.machines.note(&recorder.name, format_args!("heard {}", week::describe(&blocks)));
            for (at_ms, text) in week::check(recorder.mount, &blocks) {
                self.report(at_ms, format!("{text} ({})", recorder.name));
            }
        }
        if mounts.contains(&RADIO) { self.check_episodes() } else { Ok(()) }
    }

    /// Creates the mounts and their encoders.
    fn create_stations(&mut self, mounts: &[&str]) -> anyhow::Result<()> {
        for mount in mounts.iter().copied() {
            let created = self.radioctl_json(&["create-mount", mount])?;
            for (letter, _, is_dj, seconds) in ENCODERS.into_iter().filter(|encoder| encoder.1 == mount) {
                self.add_encoder(mount, &created, scenario::encoder(letter), is_dj, seconds)?;
            }
        }
        Ok(())
    }

    /// Adds an encoder that is connected during `seconds`. `created` is the output of `radioctl create-mount`.
    pub(super) fn add_encoder(
        &mut self,
        mount: &str,
        created: &Value,
        plan: SourcePlan,
        is_dj: bool,
        seconds: Range<u64>,
    ) -> anyhow::Result<()> {
        let slot_end_minute = is_dj.then_some(seconds.end.div_ceil(60));
        let plan = SourcePlan { slot_end_minute, ..plan.without_titles() };
        let login = match is_dj {
            true => self.radioctl_json(&["dj", "create", mount, &source::user(&plan)])?["dj"].take(),
            false => created.clone(),
        };
        let mount = MountPlan { name: mount.into(), ..scenario::mount(FORMAT, plan.clone()) };
        let password = login["password"].as_str().context("radioctl printed no password")?;
        let connect_at_ms = if seconds.is_empty() { u64::MAX } else { seconds.start * 1_000 };
        let mut source = Source::new(&mount, &plan, password, connect_at_ms);
        source.leaves_at_ms = Some(seconds.end * 1_000);
        self.sources.push(source);
        Ok(())
    }

    fn create_shows(&mut self, mounts: &[&str]) -> anyhow::Result<()> {
        for (path, parts) in week::FILES {
            self.write_tones(path, parts)?;
        }
        for name in ["music", "jazz", "night"] {
            self.radioctl(&["library", "add", name])?;
            self.radioctl(&["playlist", "create", name, "--folder", name, "--crossfade=off"])?;
        }
        for (mount, name, times, options) in SHOWS.into_iter().filter(|show| mounts.contains(&show.0)) {
            let slot = format!("--slot=Sun {times}");
            let arguments = ["show", "create", mount, name, &slot];
            // A published show gets episodes.
            let options = options.split_whitespace().chain((mount == RADIO).then_some("--listen-again"));
            self.radioctl(&Vec::from_iter(arguments.into_iter().chain(options)))?;
            if name == "Uploaded" {
                self.radioctl(&["episode", "upload", mount, name, DATE, week::UPLOAD])?;
            }
        }
        if mounts.contains(&RADIO) {
            return self.radioctl(&["edit-mount", RADIO, "--playlist=music"]).map(drop);
        }
        let partner = format!("--relay=http://127.0.9.1/_stream{PARTNER}");
        self.radioctl(&["edit-mount", AFFILIATE, &partner, "--allow-private"]).map(drop)
    }

    pub(super) fn listen_until(&mut self, until_ms: u64, recorders: &mut [Recorder]) -> anyhow::Result<()> {
        while self.machines.now_ms() < until_ms {
            self.run_until((self.machines.now_ms() + 1).next_multiple_of(WRITE_INTERVAL_MS))?;
            let now_ms = self.machines.now_ms();
            for source in &mut self.sources {
                if source.leaves_at_ms.take_if(|at_ms| *at_ms <= now_ms).is_some() {
                    source.switch(&mut self.machines, false);
                }
            }
            for recorder in &mut *recorders {
                if let Err(error) = recorder.step(&mut self.machines) {
                    recorder.disconnect(&mut self.machines);
                    self.report(now_ms, format!("{error} ({})", recorder.name));
                }
            }
        }
        Ok(())
    }

    pub(super) fn apply(&mut self, event: Event, recorders: &mut Vec<Recorder>) -> anyhow::Result<()> {
        self.machines.note("EVENT", format_args!("{event:?}"));
        let all = 1..=self.plan.nodes;
        match event {
            Event::Listen(mount) => {
                let has_one =
                    |node: &Host| recorders.iter().any(|it| it.is_connected() && (it.node, it.mount) == (*node, mount));
                let nodes = Vec::from_iter(all.filter(|node| (mount == RADIO || *node == 1) && !has_one(node)));
                recorders.extend(nodes.into_iter().map(|node| Recorder::connect(&mut self.machines, node, mount)));
            }
            Event::StopListening(mount) => {
                recorders.iter_mut().filter(|it| it.mount == mount).for_each(|it| it.disconnect(&mut self.machines));
            }
            Event::Status(text) => {
                // The exit code depends on the mounts' health, so only the output counts.
                let output = self.radioctl(&["status"]).or_else(|_| Nodes::radioctl_output(&self.machines))?;
                let status = String::from_utf8(output)?;
                if !status.contains(text) {
                    self.report(self.machines.now_ms(), format!("the status lacks {text}: {status}"));
                }
            }
            Event::Command(arguments) => drop(self.radioctl(arguments)?),
            Event::Preview => self.preview = Some(self.radioctl_json(&["programme", RADIO])?),
            Event::Request(track) => self.request_song(track)?,
            Event::Publish(track) => {
                let wav = tones(&[(track.tone_hz, track.seconds)]);
                self.feed_server.publish(track.title(), wav, self.machines.now_ms());
                self.feed_server.step(&mut self.machines);
            }
            Event::ServeShowFile { seconds, .. } => self.feed_server.serve_show_file(seconds),
            Event::Mute(letter, is_muted) => {
                self.sources.iter_mut().filter(|it| it.plan.letter == letter).for_each(|it| it.is_muted = is_muted)
            }
            Event::SendTitles(letter) => {
                self.sources.iter_mut().for_each(|it| it.plan.has_titles |= it.plan.letter == letter)
            }
            Event::CompareOnlyReports => {}
            Event::BreakFeed => self.feed_server.is_broken = true,
            Event::CutPowerOfPlayingNode => {
                let node = self.playing_node(RADIO)?;
                self.machines.tcp.cut_power(node);
                self.kill(node, recorders)?;
            }
            Event::LoseMajority => all.skip(1).try_for_each(|node| self.kill(node, recorders))?,
            Event::StartDeadNodes => {
                for node in
                    Vec::from_iter(all.filter(|node| !self.machines.processes.contains_key(&nodes::name(*node))))
                {
                    self.nodes.start(&mut self.machines, node)?;
                }
            }
        }
        Ok(())
    }

    fn kill(&mut self, node: Host, recorders: &mut [Recorder]) -> anyhow::Result<()> {
        recorders.iter_mut().filter(|it| it.node == node).for_each(|it| it.disconnect(&mut self.machines));
        self.machines.kill(&nodes::name(node))
    }

    /// Each broadcast on [`RADIO`] must give one episode of its length.
    fn check_episodes(&mut self) -> anyhow::Result<()> {
        let aired = SHOWS.iter().filter(|(mount, name, ..)| *mount == RADIO && *name != week::SKIPPED);
        let (aired, deadline_ms) =
            (Vec::from_iter(aired.map(|show| show.1)), self.machines.now_ms() + EPISODE_TIMEOUT_MS);
        let episodes = loop {
            let listed = self.radioctl_json(&["episode", "list", RADIO])?;
            let episodes = listed["episodes"].as_array().context("radioctl listed no episodes")?;
            if episodes.len() >= aired.len() || self.machines.now_ms() >= deadline_ms {
                break episodes.clone();
            }
            self.run_until(self.machines.now_ms() + EPISODE_POLL_MS)?;
        };
        for name in aired.into_iter().chain([week::SKIPPED]) {
            let own = episodes.iter().filter(|episode| episode["show_name"] == name);
            let lengths_ms = Vec::from_iter(own.map(|episode| episode["length_ms"].as_u64().unwrap_or(0)));
            self.machines.note(name, format_args!("has episodes of {lengths_ms:?} ms"));
            let is_right = match lengths_ms[..] {
                [length_ms] => {
                    name != week::SKIPPED && length_ms.abs_diff(week::aired_ms(name)) <= EPISODE_TOLERANCE_MS
                }
                _ => name == week::SKIPPED && lengths_ms.is_empty(),
            };
            if !is_right {
                self.report(self.machines.now_ms(), format!("wrong episodes: {name} has {lengths_ms:?} ms"));
            }
        }
        Ok(())
    }
}
