//! Plans the DJs and the shows of one mount.

use autoradio_cluster::password;
use autoradio_machine::{Dj, Mount, MountName, UniqueId, show::Show};
use autoradio_placement::ClusterView;
use autoradio_proto::admin::{
    DjSettings, MountChange, SettingChange, ShowSettings, WantedDj, WantedMount, WantedShows,
};
use autoradio_schedule::{self as schedule, Clock, Schedule, warnings};
use autoradio_settings::{Resource, Settings, omitted, restrictions};
use autoradio_timetable::OverlapFinder;
use tonic::Status;

use super::{
    difference,
    report::{Report, Subject, changed_password, check_unique},
};
use crate::{
    compute::check_caller,
    djs,
    settings::check_username,
    shows::{check_no_audio, with_track_id},
    users::check_given_hash,
};

/// The things that are needed to plan a mount's parts.
pub(super) struct Parts<'a> {
    pub(super) view: &'a ClusterView,
    pub(super) name: &'a MountName,
    /// `None` if the request lists neither shows nor playlists.
    pub(super) clock: Option<&'a Clock>,
    pub(super) prune: bool,
    pub(super) dry_run: bool,
}

/// The omitted settings, apart from the restrictions that `clear` does not name.
fn to_reset<S: Settings>(settings: &S, clear: &[String]) -> Vec<String> {
    let is_reset = |name: &String| clear.contains(name) || restrictions::<S>().all(|it| it != name);
    omitted(settings).into_iter().filter(is_reset).collect()
}

impl Parts<'_> {
    pub(super) fn plan(&self, mount: &mut Mount, wanted: &WantedMount, report: &mut Report) -> Result<(), Status> {
        let before = mount.clone();
        if let Some(djs) = &wanted.djs {
            self.plan_djs(mount, &djs.items, report)?;
        }
        if let Some((shows, clock)) = wanted.shows.as_ref().zip(self.clock) {
            self.plan_shows(mount, shows, clock, report)?;
        }
        mount.settle_dj_times(&before);
        self.require_accounts(mount, wanted, report);
        Ok(())
    }

    /// As with `listener add`, a new account closes the mount, unless the request says otherwise.
    fn require_accounts(&self, mount: &mut Mount, wanted: &WantedMount, report: &mut Report) {
        let mut accounts = wanted.listeners.iter().flat_map(|listeners| &listeners.items);
        let has_new = accounts.any(|account| self.view.catalog.account(self.name, &account.name).is_none());
        let is_stated = wanted.settings.as_ref().is_some_and(|settings| settings.require_account.is_some())
            || wanted.clear.iter().any(|name| name == "require-account");
        if has_new && !is_stated && !mount.require_account {
            mount.require_account = true;
            let setting = SettingChange { name: "require-account".into(), old: String::new(), new: "true".into() };
            report.change_mount(self.name, setting);
        }
    }

    fn subject<'a>(&'a self, kind: &'static str, name: &'a str) -> Subject<'a> {
        Subject { mount: self.name.as_str(), kind, name }
    }

    fn plan_djs(&self, mount: &mut Mount, wanted: &[WantedDj], report: &mut Report) -> Result<(), Status> {
        check_unique(wanted.iter().map(|dj| self.subject("dj", &dj.name)), str::to_owned)?;
        for WantedDj { name, settings, password_hash, clear, .. } in wanted {
            let (subject, settings) = (self.subject("dj", name), settings.clone().unwrap_or_default());
            check_username(name).map_err(|reason| subject.rejected(reason))?;
            if *name == mount.username {
                return Err(subject.rejected("the mount's own user has that name"));
            }
            let before = mount.djs.get(name).cloned();
            let (password, base) = match before.clone() {
                dj if !password_hash.is_empty() => {
                    check_given_hash(password_hash).map_err(|reason| subject.rejected(reason))?;
                    (String::new(), Dj { password_hash: password_hash.clone(), ..dj.unwrap_or_default() })
                }
                Some(dj) => (String::new(), dj),
                None => password::generate()
                    .map(|(password, password_hash)| (password, Dj { password_hash, ..Dj::default() }))?,
            };
            let reset = to_reset(&settings, clear);
            let dj = djs::changed(base, &settings, &reset).map_err(|reason| subject.rejected(reason))?;
            // Only `false` is stored, and only for a DJ without times.
            let has_times = !dj.slots.is_empty() || mount.shows.iter().any(|show| show.has_dj(name));
            let stored = Dj { any_time: dj.any_time.filter(|any_time| !any_time && !has_times), ..dj.clone() };
            if before.as_ref() == Some(&stored) {
                mount.djs.insert(name.clone(), dj);
                report.unchanged += 1;
                continue;
            }
            let old = before.as_ref().map_or_else(DjSettings::default, Dj::read);
            let mut changes = difference::of_settings(&old, &dj.read());
            if before.as_ref().is_some_and(|before| before.password_hash != dj.password_hash) {
                changes.push(changed_password());
                if self.view.catalog.origins.get(self.name).is_some_and(|claim| claim.origin.dj == *name) {
                    report.warnings.push(subject.about("the new password disconnects them, and they are on air"));
                }
            }
            let change = subject.saved(before.is_some(), changes);
            report
                .changes
                .push(MountChange { password: if self.dry_run { String::new() } else { password }, ..change });
            mount.djs.insert(name.clone(), dj);
        }
        let is_unlisted = |name: &&String| self.prune && wanted.iter().all(|dj| dj.name != **name);
        for name in mount.djs.keys().filter(is_unlisted).cloned().collect::<Vec<_>>() {
            report.changes.push(self.subject("dj", &name).deleted());
            mount.djs.remove(&name);
            for show in &mut mount.shows {
                show.djs.retain(|dj| *dj != name);
            }
        }
        Ok(())
    }

    fn plan_shows(
        &self,
        mount: &mut Mount,
        WantedShows { items: wanted, clear }: &WantedShows,
        clock: &Clock,
        report: &mut Report,
    ) -> Result<(), Status> {
        let fold = |name: &str| name.trim().to_lowercase();
        if let Some(excess) = wanted.get(Show::PER_MOUNT_MAX) {
            let reason = format!("a mount can have at most {} shows", Show::PER_MOUNT_MAX);
            return Err(self.subject("show", excess.name()).rejected(reason));
        }
        check_unique(wanted.iter().map(|show| self.subject("show", show.name())), fold)?;
        let earlier = mount.shows.clone();
        // A repeat needs the show that it repeats.
        let (repeats, originals): (Vec<_>, Vec<_>) = wanted.iter().partition(|show| show.repeat_of.is_some());
        for settings in originals.into_iter().chain(repeats) {
            check_caller()?;
            let subject = self.subject("show", settings.name());
            let at = mount.shows.iter().position(|show| fold(&show.name) == fold(settings.name()));
            let id = UniqueId(getrandom::u64().map_err(|error| Status::internal(error.to_string()))?);
            let before = at.map_or_else(|| Show { id, ..Show::default() }, |at| mount.shows[at].clone());
            let settings = with_track_id(&self.view.catalog, self.name, settings.clone());
            let settings = settings.map_err(|reason| subject.rejected(reason))?;
            let clear = clear.iter().find(|it| it.show == settings.name()).map_or(&[][..], |it| &it.settings);
            let show = schedule::apply(mount, &before, &settings, &to_reset(&settings, clear), clock);
            let show = show.map_err(|reason| subject.rejected(reason))?;
            // Replies state the defaults in force, so a file may set them without changing anything.
            if at.is_some() && (show.read(), show.relay()) == (before.read(), before.relay()) {
                report.unchanged += 1;
                continue;
            }
            let old = if at.is_some() { schedule::settings(mount, &before) } else { ShowSettings::default() };
            report
                .changes
                .push(subject.saved(at.is_some(), difference::of_settings(&old, &schedule::settings(mount, &show))));
            match at {
                Some(at) => mount.shows[at] = show,
                None => mount.shows.push(show),
            }
        }
        let is_kept = |show: &Show| !self.prune || wanted.iter().any(|it| fold(it.name()) == fold(&show.name));
        for show in mount.shows.iter().filter(|show| !is_kept(show)) {
            let subject = self.subject("show", &show.name);
            if check_no_audio(&self.view.catalog, self.name, show).is_err() {
                return Err(subject.rejected("it has episodes or uploaded files; list it, or delete it by itself"));
            }
            report.changes.push(subject.deleted());
        }
        mount.shows.retain(is_kept);
        self.warn_about_shows(mount, &earlier, clock, report);
        Ok(())
    }

    fn warn_about_shows(&self, mount: &Mount, earlier: &[Show], clock: &Clock, report: &mut Report) {
        let schedule = Schedule { view: self.view, name: self.name, mount, zone: &clock.zone, now_ms: clock.now_ms };
        let mut finder = OverlapFinder::new(mount, &clock.zone);
        let saved = mount.shows.iter().map(|show| (show, earlier.iter().find(|it| it.id == show.id)));
        for (show, before) in saved.filter(|(show, before)| *before != Some(show)) {
            let all = warnings::after_one_of_many(&schedule, &mut finder, before, show);
            report.warnings.extend(all.iter().map(|warning| self.subject("show", &show.name).about(warning)));
        }
    }
}
