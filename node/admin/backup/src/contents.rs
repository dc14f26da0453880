//! Lists the items of a run, and finds those that a user has chosen. This module does no IO.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::{
    ALERTS_KEY, Catalog, HOOKS_KEY, LINK_KEY, Machine, Mount, MountName, RangeRequest, Setting, Settings,
    bin::{Item, MountItem},
    dns,
};
use autoradio_placement::mounts::aac_sibling::is_sibling;
use bytes::Bytes;

use crate::{
    BackupError, import_record,
    items::{Candidate, Content, Kind, Selection, State, parts_of_playlists},
};

/// The key by which the history recognizes returning listeners.
const HISTORY_SECRET_KEY: &str = "autoradio/jobs/history/secret";
/// These settings delete data, write to another cluster's places, or weaken logins, so they need a decision.
const MANUAL_SETTINGS: [Setting; 8] = [
    Setting::HistoryRetention,
    Setting::HistoryTotalsRetention,
    Setting::BinRetention,
    Setting::BackupKeep,
    Setting::Archive,
    Setting::ArchiveEndpoint,
    Setting::Backup,
    Setting::InsecureLogins,
];
const NOT_RESTORED: &str =
    "a restore never brings it back, because it may have been revoked; create it again if you want it";

/// The cluster into which a run is restored.
pub(crate) struct Target {
    pub machine: Machine,
    /// The settings that the node's options give.
    pub options: Settings,
}

fn key_item(saved: &Machine, kind: Kind, name: &str, key: Bytes) -> Option<Candidate> {
    let pair = saved.range(&RangeRequest { key: key.clone(), ..RangeRequest::default() }).ok()?.kvs.pop()?;
    (!pair.value.is_empty()).then(|| Candidate::new(kind, name, Content::Key(key, pair.value)))
}

fn settings(saved: &Machine, target: Option<&Target>) -> Vec<Candidate> {
    let (catalog, running) = (saved.catalog(), target.map(|it| (it.machine.catalog().settings, &it.options)));
    let item = |(setting, value): (&Setting, &String)| {
        // It describes the cluster that made the backup, not the station.
        if *setting == Setting::Trial {
            return None;
        }
        let mut item = key_item(saved, Kind::Setting, setting.name(), setting.key())?;
        let needs_decision = running.as_ref().is_some_and(|(stored, options)| {
            !stored.contains_key(setting) && (MANUAL_SETTINGS.contains(setting) || options.contains_key(setting))
        });
        if needs_decision {
            let value = setting.shown(value);
            item.end(State::Skipped, format!("it was {value}; change the cluster setting if you want that value"));
        }
        Some(item)
    };
    let others = [
        ("alerts", ALERTS_KEY),
        ("webhooks", HOOKS_KEY),
        ("link-secret", LINK_KEY),
        ("history-key", HISTORY_SECRET_KEY),
    ];
    let others = others.into_iter().filter_map(|(name, key)| key_item(saved, Kind::Setting, name, key.into()));
    let record = Some(import_record::entries(saved)).filter(|entries| !entries.is_empty());
    let record = record.map(|it| Candidate::new(Kind::Setting, "import-record", Content::ImportRecord(it.into())));
    catalog.settings.iter().filter_map(item).chain(others).chain(record).collect()
}

/// The users, API tokens and bans.
fn access(saved: &Machine, target: Option<&Target>) -> Vec<Candidate> {
    let (catalog, running) = (saved.catalog(), target.map(|it| (&it.machine, it.machine.catalog())));
    let item = |kind, name: String, is_present: &dyn Fn(&Machine, &Catalog) -> bool| {
        let mut item = Candidate::new(kind, name, Content::None);
        match &running {
            Some((machine, catalog)) if is_present(machine, catalog) => item.end(State::Present, ""),
            Some(_) => item.end(State::Skipped, NOT_RESTORED),
            None => {}
        }
        item
    };
    let users =
        saved.auth_users().map(|(name, _)| item(Kind::User, name.clone(), &|it, _| it.auth_user(name).is_some()));
    let tokens = catalog.logins.tokens.iter().map(|(hash, token)| {
        let name = if token.name.is_empty() { format!("of {}", token.created_by) } else { token.name.clone() };
        item(Kind::ApiToken, name, &|_, it| it.logins.tokens.contains_key(hash))
    });
    let bans = catalog.bans.keys().map(|ban| item(Kind::Ban, ban.to_string(), &|_, it| it.bans.contains_key(ban)));
    users.chain(tokens).chain(bans).collect()
}

/// A mount's DJs and shows are items of their own, so that each can be left out.
fn without_parts(item: Item) -> Item {
    let Item::Mount(whole) = item else { return item };
    let mount = Arc::new(Mount { djs: Default::default(), shows: Vec::new(), ..Mount::clone(&whole.mount) });
    Item::Mount(Arc::new(MountItem { mount, ..MountItem::clone(&whole) }))
}

/// The items in a run's bin, apart from those that have the id of one of its `others`.
fn in_bin(catalog: &Catalog, others: &[Candidate]) -> Vec<Candidate> {
    let mut ids = BTreeSet::from_iter(others.iter().filter(|_| !catalog.bin.entries.is_empty()).map(Candidate::id));
    let deleted = catalog.bin.entries.values().map(|entry| Candidate::of_item(entry.item.clone()));
    let skipped = deleted.filter(|item| ids.insert(item.id())).map(|mut item| {
        item.end(State::Skipped, "it was in the bin at this run; restore it from the bin, or from an earlier run");
        item
    });
    skipped.collect()
}

/// All items of a snapshot. `target` is `None` if the snapshot is to become a new cluster.
pub(crate) fn all(saved: &Machine, target: Option<&Target>) -> Vec<Candidate> {
    let (catalog, mut all) = (saved.catalog(), settings(saved, target));
    // The cluster creates the siblings itself.
    let mounts = catalog.mounts.iter().filter(|(_, mount)| !is_sibling(mount));
    let mounts = mounts.flat_map(|(name, _)| catalog.items_of_mount(name)).map(without_parts);
    let library = &catalog.library;
    let playlists =
        library.playlists.iter().map(|(name, it)| Item::Playlist { name: name.clone(), playlist: it.clone() });
    let tracks = library.tracks.iter().map(|(id, track)| Item::Track { id: *id, track: track.clone() });
    all.extend(mounts.chain(playlists).chain(tracks).map(Candidate::of_item));
    all.extend(Candidate::of_broadcasts(&catalog));
    all.extend(library.downloads.iter().map(|(id, it)| Candidate {
        mount: it.mount.clone(),
        ..Candidate::new(Kind::Download, &it.path, Content::Download(*id, it.clone()))
    }));
    let file = |(name, file): (autoradio_machine::FileName, _)| {
        Candidate::new(Kind::File, name.to_string(), Content::File(name, file))
    };
    all.extend(saved.files().into_iter().map(file));
    let names = catalog.dns_records.keys().map(ToString::to_string);
    all.extend(names.filter_map(|name| key_item(saved, Kind::Dns, &name, format!("{}{name}", dns::PREFIX).into())));
    all.extend(catalog.aliases.iter().filter_map(|(address, alias)| {
        let item = key_item(saved, Kind::Alias, &address.to_string(), address.key())?;
        Some(Candidate { mount: Some(alias.mount.clone()), ..item })
    }));
    all.extend(access(saved, target));
    // A new cluster gets the run's bin as it is.
    if target.is_some() {
        let deleted = in_bin(&catalog, &all);
        all.extend(deleted);
    }
    all.extend([Kind::History, Kind::Recordings].map(|kind| Candidate::new(kind, kind.name(), Content::None)));
    all.sort_by(|one, other| (one.kind, &one.mount, &one.name).cmp(&(other.kind, &other.mount, &other.name)));
    all
}

/// The positions of the items that some texts name, and of their parts: all that belongs to a mount, and the episodes of
/// a show.
fn with_parts(items: &[Candidate], texts: &[String], place: &str) -> Result<BTreeSet<usize>, BackupError> {
    let mut chosen = Selection::of(items, texts, place)?.all;
    let wholes = || chosen.iter().map(|at| &items[*at].content);
    let mounts = BTreeSet::from_iter(wholes().filter_map(|it| match it {
        Content::Item(Item::Mount(item)) => Some(&item.name),
        _ => None,
    }));
    let shows = BTreeSet::from_iter(wholes().filter_map(|it| match it {
        Content::Item(Item::Show(item)) => Some(item.show.id),
        _ => None,
    }));
    let is_part = |item: &Candidate| {
        item.mount.as_ref().is_some_and(|mount| mounts.contains(mount))
            || matches!(&item.content, Content::Episode(key, _) | Content::Upload(key, _) if shows.contains(&key.show))
    };
    chosen.extend((0..items.len()).filter(|at| is_part(&items[*at])));
    Ok(chosen)
}

/// Skips the mounts and DJs that were deleted from this cluster, unless `only` names them. Their passwords would work
/// again. The parts of such a mount are skipped with it.
pub(crate) fn skip_deleted_logins(items: &mut [Candidate], only: &[String], saved: &Machine, target: &Target) {
    let (running, named) = (target.machine.catalog(), Selection::named(items, only));
    // A cluster that is being rebuilt has deleted nothing. One that was made from a backup has its mounts' ids.
    let saved_catalog = saved.catalog();
    let is_same_cluster = saved.cluster_id() == target.machine.cluster_id()
        || running.mounts.keys().any(|name| {
            saved_catalog.mounts.contains_key(name) && running.is_same_mount(name, saved_catalog.mount_id(name))
        });
    let as_deleted = |name: &MountName| {
        let mounts = running.bin.entries.values().filter_map(|entry| match &entry.item {
            Item::Mount(it) if it.name == *name => Some((entry.deleted_ms, it)),
            _ => None,
        });
        mounts.max_by_key(|(deleted_ms, _)| *deleted_ms).map(|(_, it)| it)
    };
    // A listener whose account was deleted before their mount does not return with it.
    for item in items.iter_mut() {
        if let Content::Item(Item::Mount(it)) = &mut item.content
            && let Some(last) = as_deleted(&it.name).filter(|_| !running.mounts.contains_key(&it.name))
        {
            Arc::make_mut(it).accounts.retain(|name, _| last.accounts.contains_key(name));
        }
    }
    let is_deleted = |item: &Candidate| match &item.content {
        Content::Item(Item::Mount(it)) => is_same_cluster && !running.mounts.contains_key(&it.name),
        Content::Item(Item::Dj(it)) => {
            let last = running.mounts.get(&it.mount).or_else(|| as_deleted(&it.mount).map(|it| &it.mount));
            last.is_some_and(|mount| !mount.djs.contains_key(&it.name))
        }
        _ => false,
    };
    let mut mounts = BTreeSet::new();
    for (_, item) in items
        .iter_mut()
        .enumerate()
        .filter(|(at, it)| it.state == State::Pending && !named.contains(at) && is_deleted(it))
    {
        mounts.extend((item.kind == Kind::Mount).then(|| item.name.clone()));
        item.skip_unnamed_login();
    }
    let is_part = |item: &&mut Candidate| item.mount.as_ref().is_some_and(|mount| mounts.contains(mount.as_str()));
    for item in items.iter_mut().filter(|item| item.state == State::Pending && item.kind != Kind::Track).filter(is_part)
    {
        item.end(State::Skipped, "its mount was deleted; restore that by its name");
    }
}

/// Splits the items that `only` names, or all, into those to restore and those that `except` names.
pub(crate) fn choose(
    items: Vec<Candidate>,
    only: &[String],
    except: &[String],
    run: u64,
) -> Result<(Vec<Candidate>, Vec<Candidate>), BackupError> {
    let place = format!("run {run} of the backup");
    let (mut included, excluded) = (with_parts(&items, only, &place)?, with_parts(&items, except, &place)?);
    included.extend(parts_of_playlists(&items, &included));
    let (mut chosen, mut left_out) = (Vec::new(), Vec::new());
    for (at, item) in items.into_iter().enumerate().filter(|(at, _)| only.is_empty() || included.contains(at)) {
        if excluded.contains(&at) { left_out.push(item) } else { chosen.push(item) }
    }
    Ok((chosen, left_out))
}
