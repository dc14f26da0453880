//! A typed view of the keys below `autoradio/`.

use std::sync::Arc;

use crate::{
    ACME_CHALLENGE_KEY, ALERTS_KEY, Accounts, Alert, Ban, Bans, Event, EventKind, HOOKS_KEY, Hook, KeyValue, LinkKey,
    ListenerAccount, Member, Mount, MountIdentity, MountName, NodeId, Origin, Revision, Settings, Transcoding,
    alias::{self, Address, Aliases},
    bin::{Bin, BinId},
    dns, identity,
    library::{Library, LibraryKey},
    listening::ListeningKey,
    login::{self, Logins},
    mvcc::{Mvcc, Pair},
    schema::{self, KeyKind},
    span::Span,
    zone::{ZONE_RULES_KEY, ZoneRules},
};

/// A persistent ordered map. Clones share structure, so cloning is free and a change does not copy the whole map.
pub type SharedMap<K, V> = imbl::OrdMap<K, V>;

/// Mounts, members, origins and settings at one revision. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Catalog {
    /// The store revision that this catalog reflects.
    pub revision: Revision,
    /// Mounts by name.
    pub mounts: SharedMap<MountName, Arc<Mount>>,
    /// Members by id.
    pub members: SharedMap<NodeId, Arc<Member>>,
    /// The current claim of each mount that has one.
    pub origins: SharedMap<MountName, Claim>,
    /// The revision at which each mount was created, or last got a new id. It distinguishes a mount and its audio from
    /// an earlier mount of the same name.
    pub created: SharedMap<MountName, u64>,
    /// Read these through [`Catalog::identity`].
    pub identities: SharedMap<MountName, Arc<MountIdentity>>,
    /// The configured webhooks.
    pub hooks: Arc<[Hook]>,
    /// The configured alerts.
    pub alerts: Arc<[Alert]>,
    /// The node that transcodes each transcoded mount.
    pub transcoders: SharedMap<MountName, Transcoding>,
    /// The cluster-wide settings that have been set.
    pub settings: Arc<Settings>,
    /// The value of [`ACME_CHALLENGE_KEY`].
    pub acme_challenge: Option<Arc<str>>,
    /// The rules of the time zone that was set when they were stored.
    pub zone_rules: Option<Arc<ZoneRules>>,
    /// The listener accounts of each mount that has any.
    pub accounts: SharedMap<MountName, Accounts>,
    /// The banned networks and user agents.
    pub bans: Bans,
    /// The secret that signs links; `None` until it is first needed.
    pub link_key: Option<LinkKey>,
    /// The station's own DNS records.
    pub dns_records: dns::Records,
    /// The further addresses of mounts.
    pub aliases: Aliases,
    /// The console sessions, login links and API tokens.
    pub logins: Logins,
    /// The tracks and playlists.
    pub library: Library,
    /// The deleted items.
    pub bin: Bin,
}

/// A node's claim to be a mount's origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The claim's fencing number. It is [`Origin::epoch`] if that is set, and otherwise the mod revision of the
    /// claim's key.
    pub epoch: u64,
    /// The holder of the claim.
    pub origin: Arc<Origin>,
}

impl Catalog {
    /// The value of [`Catalog::created`](Self#structfield.created) for a mount; 0 if there is no such mount.
    #[must_use]
    pub fn created(&self, mount: &MountName) -> u64 {
        self.created.get(mount).copied().unwrap_or(0)
    }

    /// Updates the catalog from a command's events.
    pub(crate) fn apply_events(&mut self, revision: Revision, events: &[Event]) {
        self.revision = revision;
        for event in events {
            // Internal keys were validated when they were written, so an invalid key can be skipped.
            let Ok(kind) = schema::kind(&event.kv.key) else { continue };
            let put = (event.kind == EventKind::Put).then_some(&event.kv);
            if let Some(key) = LibraryKey::of(&event.kv.key) {
                self.library.apply(key, put.map(|kv| &kv.value[..]));
                continue;
            }
            if let Some(id) = BinId::of(&event.kv.key) {
                self.bin.apply(id, put.map(|kv| &kv.value[..]));
                continue;
            }
            if let Some(address) = Address::from_key(&event.kv.key) {
                alias::apply(&mut self.aliases, address, put.map(|kv| &kv.value[..]));
                continue;
            }
            match kind {
                KeyKind::Mount(name) => self.apply_mount_event(name, put),
                KeyKind::Origin(name) => {
                    let origins = &mut self.origins;
                    match put.and_then(Claim::of) {
                        Some(claim) => origins.insert(name, claim),
                        None => origins.remove(&name),
                    };
                }
                KeyKind::Member => self.apply_member_event(event),
                KeyKind::Setting(Some(setting)) => {
                    let settings = Arc::make_mut(&mut self.settings);
                    match put.and_then(|kv| setting.parse_value(&kv.value).ok()) {
                        Some(value) => settings.insert(setting, value),
                        None => settings.remove(&setting),
                    };
                }
                KeyKind::Setting(None) if event.kv.key == HOOKS_KEY => {
                    self.hooks = put.and_then(|kv| Hook::list_from_json(&kv.value).ok()).unwrap_or_default().into();
                }
                KeyKind::Setting(None) if event.kv.key == ALERTS_KEY => {
                    self.alerts = put.and_then(|kv| Alert::list_from_json(&kv.value).ok()).unwrap_or_default().into();
                }
                KeyKind::Job(Some(name)) => {
                    match put.and_then(Transcoding::of) {
                        Some(transcoding) => self.transcoders.insert(name, transcoding),
                        None => self.transcoders.remove(&name),
                    };
                }
                KeyKind::Job(None) => self.apply_job_event(&event.kv.key, put),
                KeyKind::Setting(None) if dns::name_in(&event.kv.key).is_some() => {
                    dns::apply(&mut self.dns_records, &event.kv.key, put.map(|kv| &kv.value[..]));
                }
                KeyKind::Setting(None) if login::is_login_key(&event.kv.key) => {
                    self.logins.apply(&event.kv.key, put.map(|kv| &kv.value[..]));
                }
                KeyKind::Setting(None) => match identity::mount_in(&event.kv.key) {
                    Some(name) => self.apply_identity_event(name, put.map(|kv| &kv.value[..])),
                    None => self.apply_listening_event(&event.kv.key, put.map(|kv| &kv.value[..])),
                },
                KeyKind::Foreign => {}
            }
        }
    }

    fn apply_mount_event(&mut self, name: MountName, put: Option<&KeyValue>) {
        match put.and_then(|kv| Some((Mount::from_json(&kv.value).ok()?, kv.create_revision))) {
            Some((mount, revision)) => {
                let started = self.identities.get(&name).map_or(0, |identity| identity.started);
                self.created.insert(name.clone(), revision.unsigned_abs().max(started));
                self.mounts.insert(name, Arc::new(mount));
            }
            None => {
                self.created.remove(&name);
                self.mounts.remove(&name);
            }
        }
    }

    fn apply_job_event(&mut self, key: &[u8], put: Option<&KeyValue>) {
        if key == ACME_CHALLENGE_KEY.as_bytes() {
            self.acme_challenge = put.map(|kv| String::from_utf8_lossy(&kv.value).into());
        } else if key == ZONE_RULES_KEY.as_bytes() {
            self.zone_rules = put.and_then(ZoneRules::of).map(Arc::new);
        }
    }

    fn apply_identity_event(&mut self, name: MountName, value: Option<&[u8]>) {
        let Some(identity) = value.and_then(|value| MountIdentity::from_json(value).ok()) else {
            self.identities.remove(&name);
            return;
        };
        if self.created.get(&name).is_some_and(|created| *created < identity.started) {
            self.created.insert(name.clone(), identity.started);
        }
        self.identities.insert(name, Arc::new(identity));
    }

    /// Applies a change of a listener account, a ban or the link secret. `value` is `None` if the key was deleted.
    fn apply_listening_event(&mut self, key: &[u8], value: Option<&[u8]>) {
        match ListeningKey::of(key) {
            Some(ListeningKey::Account(mount, name)) => {
                let mut accounts = self.accounts.remove(&mount).unwrap_or_default();
                match value.and_then(|value| ListenerAccount::from_json(value).ok()) {
                    Some(account) => accounts.insert(name, Arc::new(account)),
                    None => accounts.remove(&name),
                };
                if !accounts.is_empty() {
                    self.accounts.insert(mount, accounts);
                }
            }
            Some(ListeningKey::Ban(target)) => {
                match value.and_then(|value| Ban::from_json(value).ok()) {
                    Some(ban) => self.bans.insert(target, Arc::new(ban)),
                    None => self.bans.remove(&target),
                };
            }
            Some(ListeningKey::LinkKey) => self.link_key = value.and_then(|value| LinkKey::from_value(value).ok()),
            None => {}
        }
    }

    fn apply_member_event(&mut self, event: &Event) {
        let members = &mut self.members;
        if event.kind == EventKind::Put {
            if let Some(member) = Member::from_json(&event.kv.value) {
                members.insert(member.id, Arc::new(member));
            }
        } else if let Some(gone) = event.prev_kv.as_ref().and_then(|kv| Member::from_json(&kv.value)) {
            // Removing by id is safe when a member is renamed: the old key is deleted first, and the put of the new key
            // adds the member again in the same revision.
            members.remove(&gone.id);
        }
    }

    /// Rebuilds the catalog from the store.
    pub(crate) fn rebuild(&mut self, store: &Mvcc) {
        let span = Span { start: schema::ROOT.as_bytes(), end: schema::ROOT_END };
        let put = |pair: Pair<'_>| Event { kind: EventKind::Put, kv: pair.to_kv(), prev_kv: None };
        let puts: Vec<_> = store.newest(span).map(put).collect();
        *self = Self::default();
        self.apply_events(store.current(), &puts);
    }
}

impl Claim {
    fn of(kv: &KeyValue) -> Option<Self> {
        let origin = Arc::new(Origin::from_json(&kv.value).ok()?);
        Some(Self { epoch: origin.epoch.or(u64::try_from(kv.mod_revision).ok())?, origin })
    }
}
