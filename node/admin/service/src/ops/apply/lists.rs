//! Plans and writes the playlists and the alerts of a request.

use std::sync::Arc;

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    ALERTS_KEY, Alert, Catalog,
    library::{LibraryWrite, PLAYLISTS_MAX, Playlist, PlaylistName},
};
use autoradio_proto::{
    admin::{
        AlertSettings, MountChange, PlaylistContent, PlaylistSettings, PutPlaylistRequest, SettingChange, WantedAlert,
        WantedPlaylist,
    },
    failure,
};
use autoradio_schedule::Clock;
use autoradio_settings::{Resource, omitted};
use autoradio_text::{plural, redact};
use tonic::Status;

use super::{
    difference,
    report::{Report, Subject, check_unique},
};
use crate::{
    compute::check_caller,
    context::Context,
    library::{self, Visible, clocks, playlist_warnings, playlists},
    ops::{alerts, receivers::edit_list},
};

/// The planned change to one playlist.
#[derive(Clone)]
pub(super) struct PlaylistStep {
    name: PlaylistName,
    before: Option<Arc<Playlist>>,
    /// `None` deletes the playlist.
    after: Option<Playlist>,
    pub(super) change: MountChange,
}

impl PlaylistStep {
    /// Whether it can be written before the mounts, which may need it.
    pub(super) fn precedes_mounts(&self, catalog: &Catalog) -> bool {
        self.after.as_ref().is_some_and(|it| it.mount.as_ref().is_none_or(|mount| catalog.mounts.contains_key(mount)))
    }

    /// Orders the writes so that a clock is written after its steps, and deleted before them.
    fn rank(&self) -> i8 {
        let depth = |playlist: &Playlist| match (playlist.clock.is_empty(), playlist.is_insert()) {
            (true, _) => 0,
            (false, true) => 1,
            (false, false) => 2,
        };
        self.after.as_ref().map_or_else(|| 5 - self.before.as_deref().map_or(0, depth), depth)
    }

    pub(super) async fn write(&self, context: &Context, caller: &Requester) -> Result<(), Status> {
        let Self { name, before, after, .. } = self.clone();
        let build = move |visible: &Visible| {
            if visible.catalog.library.playlists.get(&name) != before.as_ref() {
                return Err(Status::aborted(format!("the playlist {name} was changed concurrently; try again")));
            }
            let owner = after.as_ref().or(before.as_deref()).and_then(|playlist| playlist.mount.clone());
            Ok((LibraryWrite::new(owner, visible.catalog.revision).playlist(&name, after.as_ref()), ()))
        };
        library::change(context, caller, build).await
    }
}

fn playlist_subject(name: &str) -> Subject<'_> {
    Subject { mount: "", kind: "playlist", name }
}

/// The ids of the tracks, and the folders. Tracks in the bin keep their places, but a file cannot name them.
fn content(catalog: &Catalog, playlist: &Playlist) -> (Vec<String>, Vec<String>) {
    let present = playlist.tracks.iter().filter(|id| catalog.library.tracks.contains_key(*id));
    (present.map(ToString::to_string).collect(), playlist.folders.clone())
}

fn playlist_difference(catalog: &Catalog, before: Option<&Playlist>, after: &Playlist) -> Vec<SettingChange> {
    let mut changes =
        difference::of_settings(&before.map_or_else(PlaylistSettings::default, Playlist::read), &after.read());
    let (old, new) = (before.map(|it| content(catalog, it)).unwrap_or_default(), content(catalog, after));
    if old.1 != new.1 {
        let [old, new] =
            [&old.1, &new.1].map(|all| all.iter().map(|it| format!("{it}/")).collect::<Vec<_>>().join(", "));
        changes.push(SettingChange { name: "folder".into(), old, new });
    }
    if old.0 != new.0 {
        let [old, new] =
            [&old.0, &new.0].map(|all| if all.is_empty() { String::new() } else { plural(all.len(), "track") });
        changes.push(SettingChange { name: "track".into(), old, new });
    }
    changes
}

/// Plans the playlists, and changes `catalog` accordingly. It must already have the request's mounts.
pub(super) fn plan_playlists(
    catalog: &mut Catalog,
    wanted: &[WantedPlaylist],
    prune: bool,
    clock: &Clock,
    report: &mut Report,
) -> Result<Vec<PlaylistStep>, Status> {
    check_unique(wanted.iter().map(|playlist| playlist_subject(&playlist.name)), str::to_owned)?;
    if let Some(excess) = wanted.get(PLAYLISTS_MAX) {
        return Err(playlist_subject(&excess.name).rejected(format!("there may be at most {PLAYLISTS_MAX} playlists")));
    }
    let (visible, mut steps) = (Visible::all(catalog.clone()), Vec::new());
    for WantedPlaylist { name, mount, content, settings } in wanted.iter().cloned() {
        check_caller()?;
        let (subject, settings) = (playlist_subject(&name), settings.unwrap_or_default());
        let parsed: PlaylistName = name.parse().map_err(|reason| subject.rejected(reason))?;
        let before = catalog.library.playlists.get(&parsed).cloned();
        if before.as_ref().is_some_and(|it| it.mount.as_ref().map_or("", |mount| mount.as_str()) != mount) {
            return Err(subject.rejected("a playlist cannot move to another mount by a file; use radioctl playlist edit with --give-to or --share"));
        }
        let folders = Vec::from_iter(settings.clock.is_empty().then(String::new));
        let content = content.unwrap_or(PlaylistContent { folders, ..PlaylistContent::default() });
        // The export of a playlist whose tracks are all deleted has an empty list.
        let is_still_empty = content == PlaylistContent::default()
            && settings.clock.is_empty()
            && before.as_ref().is_some_and(|it| self::content(catalog, it) == (Vec::new(), Vec::new()));
        let content = (!is_still_empty).then_some(content);
        let (create, clear) = (before.is_none(), omitted(&settings));
        let settings = Some(settings);
        let request = PutPlaylistRequest { name: name.clone(), create, mount, content, settings, clear, give_to: None };
        let seed = getrandom::u32().map_err(|error| Status::internal(error.to_string()))?;
        let (after, warnings) =
            playlists::wanted(&visible, &request, seed, clock).map_err(|it| subject.rejected(failure::message(&it)))?;
        let changes = playlist_difference(catalog, before.as_deref(), &after);
        if changes.is_empty() {
            report.unchanged += 1;
            continue;
        }
        report.warnings.extend(warnings.iter().map(|warning| subject.about(warning)));
        catalog.library.playlists.insert(parsed.clone(), Arc::new(after.clone()));
        steps.push(PlaylistStep { name: parsed, change: subject.saved(!create, changes), before, after: Some(after) });
    }
    let is_unlisted = |name: &PlaylistName| prune && wanted.iter().all(|it| it.name != name.as_str());
    for (name, playlist) in visible.catalog.library.playlists.iter().filter(|(name, _)| is_unlisted(name)) {
        catalog.library.playlists.remove(name);
        let change = playlist_subject(name.as_str()).deleted();
        steps.push(PlaylistStep { name: name.clone(), before: Some(playlist.clone()), after: None, change });
    }
    steps.sort_by_key(PlaylistStep::rank);
    check_references(&Visible::all(catalog.clone()), &steps, clock, report)?;
    Ok(steps)
}

/// Checks the playlists against each other in their final state, so that a file may list them in any order.
fn check_references(after: &Visible, steps: &[PlaylistStep], clock: &Clock, report: &mut Report) -> Result<(), Status> {
    for PlaylistStep { name, after: playlist, .. } in steps {
        let subject = playlist_subject(name.as_str());
        let Some(playlist) = playlist else {
            playlists::check_unused(&after.catalog, name).map_err(|it| subject.rejected(failure::message(&it)))?;
            continue;
        };
        clocks::check_steps(after, name, playlist).map_err(|reason| subject.rejected(reason))?;
        let warnings = playlist_warnings::warnings(&after.catalog.library, playlist, clock);
        report.warnings.extend(warnings.iter().map(|warning| subject.about(warning)));
    }
    Ok(())
}

/// The position of the stored alert that `settings` describes best. Its channel and its URL must match.
fn find_alert(stored: &[Alert], settings: &AlertSettings) -> Result<Option<usize>, &'static str> {
    let likeness = |alert: &Alert| {
        let shown = alert.read();
        let complete = || autoradio_alerts::prepare(Alert { url: settings.url.clone(), ..alert.clone() });
        let has_url = shown.url == settings.url || complete().is_ok_and(|it| it.url == alert.url);
        let differences =
            difference::of_settings(&AlertSettings { url: settings.url.clone(), ..shown }, settings).len();
        (alert.channel.name() == settings.channel && has_url).then_some(differences)
    };
    let matches = Vec::from_iter(stored.iter().enumerate().filter_map(|(at, alert)| Some((likeness(alert)?, at))));
    if matches.iter().any(|(_, at)| stored[*at].url != stored[matches[0].1].url) {
        return Err("its URL is redacted, and several alerts have that server; give its id or the complete URL");
    }
    Ok(matches.into_iter().min().map(|(_, at)| at))
}

/// Plans the alerts, and returns the new list. `catalog` must already have the request's mounts.
pub(super) fn plan_alerts(
    catalog: &Catalog,
    wanted: &[WantedAlert],
    prune: bool,
) -> Result<(Vec<Alert>, Report), Status> {
    let (mut unmatched, mut after, mut report) = (catalog.alerts.to_vec(), catalog.clone(), Report::default());
    let name = |channel: &str, url: &str| format!("{channel} to {}", redact::origin(url));
    let is_named = |it: &WantedAlert, alert: &Alert| {
        it.id == Some(alert.id) && it.settings.as_ref().is_some_and(|it| it.channel == alert.channel.name())
    };
    let mut take_named = |it| unmatched.iter().position(|alert| is_named(it, alert)).map(|at| unmatched.remove(at));
    let named = Vec::from_iter(wanted.iter().map(&mut take_named));
    for (wanted, named) in wanted.iter().zip(named) {
        let settings = &wanted.settings.clone().unwrap_or_default();
        let name = name(&settings.channel, &settings.url);
        let subject = Subject { mount: "", kind: "alert", name: &name };
        let before = match named {
            Some(alert) => Some(alert),
            None => find_alert(&unmatched, settings)
                .map_err(|reason| subject.rejected(reason))?
                .map(|at| unmatched.remove(at)),
        };
        let base = before.clone().unwrap_or_else(|| {
            let blank = alerts::blank(&after);
            // Keep the file's id, so that the file still names this alert when its URL is redacted.
            let id = wanted.id.filter(|id| after.alerts.iter().all(|other| other.id != *id));
            Alert { id: id.unwrap_or(blank.id), ..blank }
        });
        let alert = alerts::changed(&after, &base, settings, &omitted(settings));
        let alert = alert.map_err(|status| subject.rejected(failure::message(&status)))?;
        if alert == base {
            report.unchanged += 1;
            continue;
        }
        let old = before.as_ref().map_or_else(AlertSettings::default, Alert::read);
        report.changes.push(subject.saved(before.is_some(), difference::of_settings(&old, &alert.read())));
        let mut all = after.alerts.to_vec();
        match all.iter_mut().find(|other| other.id == alert.id) {
            Some(stored) => *stored = alert,
            None => all.push(alert),
        }
        if all.len() > Alert::COUNT_MAX + if prune { unmatched.len() } else { 0 } {
            return Err(subject.rejected(format!("there may be at most {} alerts", Alert::COUNT_MAX)));
        }
        after.alerts = all.into();
    }
    let mut all = after.alerts.to_vec();
    for alert in &unmatched {
        let name = name(alert.channel.name(), &alert.url);
        let subject = Subject { mount: "", kind: "alert", name: &name };
        if prune {
            report.changes.push(subject.deleted());
            all.retain(|other| other.id != alert.id);
        } else if report.changes.iter().any(|change| change.action == "create" && change.item == name) {
            report.warnings.push(subject.about(&super::report::stays_beside(alert.id)));
        }
    }
    Ok((all, report))
}

/// Replaces the list of alerts, provided that it is still `before`.
pub(super) async fn write_alerts(
    context: &Context,
    caller: &Requester,
    before: &[Alert],
    after: &[Alert],
) -> Result<(), Status> {
    let replace = |catalog: &Catalog| match catalog.alerts[..] == *before {
        true => Ok((Alert::list_to_json(after), ())),
        false => Err(Status::aborted("the alerts were changed concurrently; try again")),
    };
    edit_list(&context.raft, caller, ALERTS_KEY, replace).await
}
