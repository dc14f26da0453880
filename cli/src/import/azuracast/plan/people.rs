//! Translates DJs with their times, users and bans.

use autoradio_azuracast::{Database, Schedule, Station, User};
use autoradio_machine::BanTarget;
use autoradio_proto::admin::{AddUserRequest, BanInfo, DjSettings, ShowSettings};
use serde_json::Value;

use super::{Addition, PlannedAddition, Planner, mounts, text, times};
use crate::import::azuracast::{
    item::{Fields, Id, Item, Kind, PASSWORD, Scope, fields_of, sha256},
    notes::Notes,
};

/// In AzuraCast, a DJ replaces everything else. The mount's own encoder and the shows have priority 0.
const DJ_PRIORITY: i32 = 10;
/// The end of a disabled DJ's access: the start of the year 2000, in milliseconds since 1970.
pub(in super::super) const LONG_AGO_MS: u64 = 946_684_800_000;
/// Leaves room for a number after the name.
pub(super) const SHOW_NAME_BYTES_MAX: usize = 190;
const DJS_MAX: usize = 200;
const ADMINISTER_ALL: &str = "administer all";

impl Planner<'_> {
    pub(super) fn add_djs(&mut self) {
        let station = self.station;
        let mut djs = Vec::from_iter(&station.broadcasters);
        djs.sort_by_key(|dj| !dj.is_active);
        for dj in djs.split_off(djs.len().min(DJS_MAX)) {
            self.note(
                &format!("DJ {}", dj.username),
                format!(
                    "A mount has at most {DJS_MAX} DJs, so this \
                    one is left out. Delete unused DJs in AzuraCast, and import again."
                ),
            );
        }
        for dj in djs {
            let (part, is_active) = (format!("DJ {}", dj.username), dj.is_active && station.enable_streamers);
            // A DJ without a show may send at any time here.
            let has_no_time = dj.enforce_schedule && dj.schedules.is_empty();
            let until_ms = (!is_active || has_no_time).then_some(LONG_AGO_MS);
            let mut fields = fields_of(&DjSettings { priority: Some(DJ_PRIORITY), until_ms, ..DjSettings::default() });
            fields.insert(PASSWORD.into(), sha256(&dj.password_hash).into());
            let id = Id::of_mount(Kind::Dj, &self.main, &dj.username);
            let item = Item::new(self.key(Kind::Dj, format!("{} {}", self.main, dj.username)), id, fields);
            self.plan.items.push(Item { secret: dj.password_hash.clone(), ..item });
            if !is_active {
                self.note(
                    &part,
                    "The DJ is disabled in AzuraCast, so their access has ended. To restore \
                    it, run radioctl dj edit MOUNT NAME --clear until.",
                );
            }
            if has_no_time && is_active {
                self.note(
                    &part,
                    "AzuraCast limits the DJ to their times, and they have none, so their access has ended. To \
                    restore it, run radioctl dj edit MOUNT NAME --clear until.",
                );
            }
            if !dj.enforce_schedule && !dj.schedules.is_empty() && is_active {
                self.note(
                    &part,
                    "Their times are only announced, as a show without a DJ, so they may send \
                    at any time. To restrict them, add them to that show.",
                );
            }
            if is_active || dj.enforce_schedule {
                let djs = Vec::from_iter(dj.enforce_schedule.then(|| dj.username.clone()));
                let name = if dj.display_name.trim().is_empty() { &dj.username } else { &dj.display_name };
                self.add_shows(
                    &format!("dj {}", dj.id),
                    name,
                    &dj.schedules,
                    &ShowSettings { djs, ..Default::default() },
                );
            }
        }
    }

    /// Ends the access of the DJs whom an earlier import has brought, and who are no longer in AzuraCast.
    pub(super) fn end_removed_djs(&mut self, prefix: &str) {
        let (record, cluster) = (self.context.record, self.context.cluster);
        for (key, entry) in
            record.below(prefix).filter(|(_, it)| it.id.kind == Kind::Dj && cluster.items.contains_key(&it.id))
        {
            if self.plan.items.iter().any(|item| item.id == entry.id) {
                continue;
            }
            // The other settings stay as they are.
            let mut fields = Fields::from_iter(entry.settings().map(|name| (name.clone(), Value::Null)));
            fields.insert("until_ms".into(), LONG_AGO_MS.into());
            self.notes.about(
                &entry.id,
                "The DJ is no longer in AzuraCast, so their access has ended. To restore it, run radioctl dj edit MOUNT \
                NAME --clear until.",
            );
            self.plan.items.push(Item::new(key.into(), entry.id, fields));
        }
    }

    /// Adds one show for each range of dates in `schedules`.
    pub(super) fn add_shows(&mut self, identity: &str, name: &str, schedules: &[Schedule], settings: &ShowSettings) {
        let name = text::clip(&text::one_line(name), SHOW_NAME_BYTES_MAX).to_owned();
        for (index, (dates, windows)) in times::by_dates(schedules, self.shift_minutes).into_iter().enumerate() {
            let key = self.key(Kind::Show, format!("{} {identity} {index}", self.main));
            let id = self.claim_name(&key, Id::of_mount(Kind::Show, &self.main, &name));
            let show = ShowSettings {
                name: Some(id.name.clone()),
                slots: times::slots(&windows),
                // A show starts today by default, which may be after its last date.
                from: dates.first.or_else(|| dates.last.as_ref().map(|_| "2000-01-01".into())),
                until: dates.last,
                ..settings.clone()
            };
            self.plan.items.push(Item::new(key, id, fields_of(&show)));
        }
    }

    pub(super) fn add_bans(&mut self) {
        let frontend = &self.station.frontend;
        let ban = BanInfo { reason: "imported from AzuraCast".into(), ..BanInfo::default() };
        for network in frontend.list("banned_ips") {
            match BanTarget::network(&network) {
                Ok(target) => self.add_ban(&target, BanInfo { network, ..ban.clone() }),
                Err(_) => self.note(
                    &format!("ban {network}"),
                    "This is no address or network, so it is left out. Add it with radioctl ban add.",
                ),
            }
        }
        // A user agent may have commas.
        for pattern in frontend.text("banned_user_agents").lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (part, user_agent) = (format!("ban {pattern}"), pattern.trim_matches('*').to_owned());
            match BanTarget::user_agent(&user_agent).ok().filter(|_| !user_agent.contains(['*', '?'])) {
                Some(target) => {
                    if !pattern.starts_with('*') || !pattern.ends_with('*') {
                        self.note(
                            &part,
                            "Here it applies to every user agent that contains the text. Check \
                            it with radioctl ban list.",
                        );
                    }
                    self.add_ban(&target, BanInfo { user_agent, ..ban.clone() });
                }
                None => self.note(
                    &part,
                    "A ban here has plain text without wildcards, so this one is left \
                    out. Add a part of it with radioctl ban add --user-agent TEXT.",
                ),
            }
        }
    }

    fn add_ban(&mut self, target: &BanTarget, ban: BanInfo) {
        let Self { context, station, .. } = &*self;
        let own = mounts::path(station, "/");
        if context.database.stations.len() > 1
            || context.cluster.of_kind(Kind::Mount).any(|(id, _)| !id.name.starts_with(&own))
        {
            self.note("", "Its bans apply to all mounts here, also to those of other stations.");
        }
        let (key, id) = (self.key(Kind::Ban, target), Id::new(Kind::Ban, target.to_string()));
        self.plan.additions.push(PlannedAddition { key, id, addition: Addition::Ban(ban) });
    }
}

/// The users for whom a role here allows no more than they had in AzuraCast.
pub(in super::super) fn users(database: &Database, stations: &[&Station], notes: &mut Notes) -> Vec<PlannedAddition> {
    let is_whole = stations.len() == database.stations.len();
    let mut additions = Vec::new();
    for user in &database.users {
        if !is_whole && stations.iter().all(|station| !user.permissions.contains_key(&Some(station.id))) {
            continue;
        }
        let id = Id::new(Kind::User, &user.email);
        match role(user, stations, is_whole) {
            Some(_) if user.has_second_factor => notes.about(
                &id,
                "The user is left out, because their \
                password alone would log them in here. Invite them with radioctl user invite.",
            ),
            Some((role, prefix)) => {
                let (name, password_hash) = (user.email.clone(), user.password_hash.clone());
                let addition = Addition::User(AddUserRequest {
                    name,
                    role: role.into(),
                    prefix,
                    password_hash,
                    password: String::new(),
                });
                additions.push(PlannedAddition { key: Scope::Installation.key(Kind::User, &user.email), id, addition });
            }
            None => notes.about(
                &id,
                "The user is left out, because no role here matches their permissions. \
                Invite them with radioctl user invite.",
            ),
        }
    }
    additions
}

/// The role, and the prefix of an operator's mounts.
fn role(user: &User, stations: &[&Station], is_whole: bool) -> Option<(&'static str, String)> {
    let administers =
        |station| user.permissions.get(&station).is_some_and(|all| all.iter().any(|it| it == ADMINISTER_ALL));
    match Vec::from_iter(stations.iter().filter(|station| administers(Some(station.id))))[..] {
        _ if is_whole && administers(None) => Some(("owner", String::new())),
        [station] => Some(("operator", mounts::path(station, "/"))),
        _ => None,
    }
}
