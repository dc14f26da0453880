//! Plays a script, and compares what listeners heard with it and with the station's logs.

use std::{collections::BTreeSet, net::SocketAddrV4};

use anyhow::{Context, ensure};
use serde_json::Value;

use super::{WRITE_OUT_MS, World};
use crate::{
    machine::links::{FIRST_CLIENT, ip},
    scenario::encoder,
    script::{Event, Heard, Live, Logs, Reports, Script, Track, show_file},
    station::{recorder::Recorder, source::WRITE_INTERVAL_MS, split_response, status_of},
    week::RADIO,
};

/// The listeners do not read meanwhile, so this is less than their buffer.
const HTTP_TIMEOUT_MS: u64 = 3_000;
/// The events at second 0 follow the setup, and later ones may be late by this much.
const EVENT_DELAY_MS_MAX: u64 = 5_000;

impl World<'_> {
    pub(crate) fn run_script(&mut self, script: &Script) -> anyhow::Result<()> {
        self.start_week()?;
        self.create_programme(script)?;
        let mut recorders = Vec::new();
        for (second, event) in script.events.iter().copied() {
            let is_on_time = second == 0 || self.machines.now_ms() <= second * 1_000 + EVENT_DELAY_MS_MAX;
            ensure!(is_on_time, "the script has fallen behind before {event:?}");
            self.listen_until(second * 1_000, &mut recorders)?;
            self.apply(event, &mut recorders)?;
        }
        let end_ms = self.machines.now_ms();
        self.listen_until(end_ms + WRITE_OUT_MS, &mut recorders)?;
        if script.events.iter().any(|(_, event)| *event == Event::CompareOnlyReports) {
            return self.compare_reports(script, &recorders);
        }
        let (history, spots) = (self.radioctl_json(&["history", RADIO])?, self.radioctl_json(&["spots", RADIO])?);
        let logs = Logs::new(&history, &spots, self.preview.as_ref(), &self.results.webhooks)?;
        logs.describe(end_ms).for_each(|row| self.machines.note(RADIO, row));
        let (mut differences, mut listeners) = (logs.check(script, end_ms), Vec::new());
        for recorder in recorders {
            let blocks = recorder.blocks(&self.machines.folder).with_context(|| recorder.name.clone())?;
            let heard = Heard::new(script, &blocks);
            self.machines.note(&recorder.name, format_args!("heard {}", heard.describe()));
            let mut own = [heard.check(), logs.compare(&heard)].concat();
            if let Some(file) = script.show_file().filter(|file| heard.covers(file)) {
                own.extend(show_file::check(&file, &recorder.numbers()));
            }
            differences.extend(own.into_iter().map(|(at_ms, text)| (at_ms, format!("{text} ({})", recorder.name))));
            listeners.push(heard);
        }
        differences.extend(Heard::unchecked_orders(script, &listeners));
        differences.sort();
        differences.into_iter().for_each(|(at_ms, text)| self.report(at_ms, text));
        Ok(())
    }

    fn compare_reports(&mut self, script: &Script, recorders: &[Recorder]) -> anyhow::Result<()> {
        let reports = Reports {
            items: self.radioctl_json(&["history", RADIO, "--all"])?,
            stats: self.radioctl_json(&["stats"])?,
            timeline: self.radioctl_json(&["timeline", RADIO])?,
            royalties: self.radioctl_json(&["report", "plays", "--month=2027-03"])?,
        };
        reports.items["plays"].as_array().into_iter().flatten().for_each(|item| self.machines.note(RADIO, item));
        let listeners = recorders.iter().map(|recorder| recorder.blocks(&self.machines.folder));
        let differences = reports.compare(script, &listeners.collect::<anyhow::Result<Vec<_>>>()?)?;
        differences.into_iter().for_each(|(at_ms, text)| self.report(at_ms, text));
        Ok(())
    }

    fn create_programme(&mut self, script: &Script) -> anyhow::Result<()> {
        let created = self.radioctl_json(&["create-mount", RADIO])?;
        for Live { letter, is_dj, node, connected_s, .. } in &script.sources {
            self.add_encoder(RADIO, &created, encoder(*letter).on_nodes([*node]), *is_dj, connected_s.clone())?;
        }
        let mut folders = BTreeSet::new();
        for track in script.uploads() {
            self.write_tones(track.path, &[(track.tone_hz, track.seconds)])?;
            folders.extend(track.path.split('/').next());
        }
        self.radioctl(&Vec::from_iter(["library", "add"].into_iter().chain(folders)))?;
        for arguments in script.playlists {
            self.radioctl(&[&["playlist", "create"], *arguments].concat())?;
        }
        Ok(())
    }

    /// Uses AzuraCast's routes, as a listener's app does.
    pub(super) fn request_song(&mut self, track: &Track) -> anyhow::Result<()> {
        let found = self.http("GET", &format!("/api/station{RADIO}/requests?searchPhrase={}", track.title()))?;
        let url = found[0]["request_url"].as_str().with_context(|| format!("the search has found {found}"))?;
        self.http("POST", url).map(drop)
    }

    /// Sends a request to the first node that is running, and returns the JSON of its response.
    fn http(&mut self, method: &str, target: &str) -> anyhow::Result<Value> {
        let node = self.running_nodes().next().context("a request needs a node that is running")?;
        let socket = self.machines.tcp.connect(FIRST_CLIENT, SocketAddrV4::new(ip(node), 80));
        let head = format!(
            "{method} {target} HTTP/1.0\r\nHost: radio.test\r\nUser-Agent: player\r\nContent-Length: 0\r\n\r\n"
        );
        self.machines.tcp.write(socket, head.into_bytes());
        let (mut response, deadline_ms) = (Vec::new(), self.machines.now_ms() + HTTP_TIMEOUT_MS);
        loop {
            self.run_until(self.machines.now_ms() + WRITE_INTERVAL_MS)?;
            let (bytes, is_open) = self.machines.tcp.read(socket);
            response.extend(bytes);
            if !is_open {
                break;
            }
            ensure!(self.machines.now_ms() < deadline_ms, "{method} {target} has timed out");
        }
        self.machines.tcp.close(socket);
        let (head, body) = split_response(&response).with_context(|| format!("{method} {target} got no response"))?;
        let status = status_of(&head);
        ensure!(status == 200, "{method} {target} got status {status}: {}", String::from_utf8_lossy(body));
        Ok(serde_json::from_slice(body)?)
    }
}
