//! The cluster's current items, in the form in which an import compares them.

use std::collections::BTreeMap;

use autoradio_machine::BanTarget;
use autoradio_proto::admin::{
    ApplyMountsRequest, ExportRequest, ListAlertsRequest, ListAliasesRequest, ListBansRequest, ListDjDigestsRequest,
    ListFilesRequest, ListHooksRequest, ListPlaylistsRequest, ListSettingsRequest, ListUsersRequest, PlaylistInfo,
    SettingInfo, alerts_client::AlertsClient, aliases_client::AliasesClient, people_client::PeopleClient,
};
use data_encoding::HEXLOWER;
use serde_json::json;

use super::{
    COMMAND,
    item::{CONTENT, FOREIGN_HASH, Fields, Id, Kind, PASSWORD, ROLE, fields_of},
};
use crate::{
    base::{
        error::{CliError, Effect::Reads},
        session::{Admin, Connection, Ops, Session},
    },
    programme::library::Library,
};

#[derive(Debug, Default)]
pub(super) struct Cluster {
    /// Everything other than tracks and episodes.
    pub(super) items: BTreeMap<Id, Fields>,
    pub(super) settings: BTreeMap<String, SettingInfo>,
    /// The names of the uploaded files.
    pub(super) files: Vec<String>,
    /// The user name of each mount's own source.
    pub(super) usernames: BTreeMap<String, String>,
    /// The mount to which each playlist and download belongs; empty if it is shared.
    pub(super) owners: BTreeMap<Id, String>,
    /// The reason why an alias does not work, by its address.
    pub(super) alias_problems: BTreeMap<String, String>,
}

impl Cluster {
    pub(super) async fn read(session: &Session) -> Result<Self, CliError> {
        let mut cluster = Self::default();
        cluster
            .add_exported(session.call(COMMAND, Reads, async |mut it: Ops| it.export(ExportRequest {}).await).await?);
        let call = async |mut it: Ops| it.list_dj_digests(ListDjDigestsRequest {}).await;
        for dj in session.call(COMMAND, Reads, call).await?.digests {
            let kind = if dj.mount.is_empty() { Kind::User } else { Kind::Dj };
            let fields = cluster.items.entry(Id::of_mount(kind, &dj.mount, dj.name)).or_default();
            fields.insert(PASSWORD.into(), HEXLOWER.encode(&dj.sha256).into());
            fields.extend((kind == Kind::User && dj.is_foreign).then(|| (FOREIGN_HASH.into(), true.into())));
        }
        let call = async |mut it: Library| {
            it.list_playlists(ListPlaylistsRequest { names: Vec::new(), omits_totals: true }).await
        };
        for playlist in session.call(COMMAND, Reads, call).await?.playlists {
            cluster.add_playlist(playlist);
        }
        let call = async |mut it: AliasesClient<Connection>| it.list_aliases(ListAliasesRequest::default()).await;
        for alias in session.call(COMMAND, Reads, call).await?.aliases {
            let target = json!({"mount": alias.mount, "kind": alias.kind, "show": alias.show});
            cluster.items.insert(Id::new(Kind::Alias, &alias.address), fields_of(&json!({"target": target})));
            cluster.alias_problems.extend((!alias.problem.is_empty()).then_some((alias.address, alias.problem)));
        }
        let call = async |mut it: Admin| it.list_settings(ListSettingsRequest {}).await;
        let settings = session.call(COMMAND, Reads, call).await?.settings;
        cluster.settings = settings.into_iter().map(|it| (it.name.clone(), it)).collect();
        let call = async |mut it: Admin| it.list_files(ListFilesRequest {}).await;
        cluster.files = session.call(COMMAND, Reads, call).await?.files.into_iter().map(|it| it.name).collect();
        let call = async |mut it: PeopleClient<Connection>| it.list_users(ListUsersRequest {}).await;
        for user in session.call(COMMAND, Reads, call).await?.users {
            let role = [user.roles, user.prefixes].concat().join(" ");
            cluster.items.entry(Id::new(Kind::User, user.name)).or_default().insert(ROLE.into(), role.into());
        }
        let others = Box::pin(Self::read_others(session)).await?;
        cluster.items.extend(others.into_iter().map(|id| (id, Fields::new())));
        Ok(cluster)
    }

    /// The items that an import only adds, so that their settings do not matter.
    async fn read_others(session: &Session) -> Result<Vec<Id>, CliError> {
        let bans = session.call(COMMAND, Reads, async |mut it: Admin| it.list_bans(ListBansRequest {}).await).await?;
        let targets = bans.bans.iter().filter_map(|ban| match ban.network.as_str() {
            "" => BanTarget::user_agent(&ban.user_agent).ok(),
            network => BanTarget::network(network).ok(),
        });
        let mut ids = Vec::from_iter(targets.map(|target| Id::new(Kind::Ban, target.to_string())));
        let hooks = session.call(COMMAND, Reads, async |mut it: Ops| it.list_hooks(ListHooksRequest {}).await).await?;
        ids.extend(hooks.hooks.iter().map(|hook| Id::new(Kind::Hook, hook.id.to_string())));
        let call = async |mut it: AlertsClient<Connection>| it.list_alerts(ListAlertsRequest {}).await;
        let alerts = session.call(COMMAND, Reads, call).await?.alerts;
        ids.extend(alerts.iter().map(|alert| Id::new(Kind::Alert, alert.id.to_string())));
        Ok(ids)
    }

    fn add_exported(&mut self, exported: ApplyMountsRequest) {
        for mount in exported.mounts {
            for dj in mount.djs.into_iter().flat_map(|djs| djs.items) {
                self.items.insert(Id::of_mount(Kind::Dj, &mount.name, dj.name), fields_of(&dj.settings));
            }
            for show in mount.shows.into_iter().flat_map(|shows| shows.items) {
                self.items.insert(Id::of_mount(Kind::Show, &mount.name, show.name()), fields_of(&show));
            }
            self.items.insert(Id::new(Kind::Mount, &mount.name), fields_of(&mount.settings));
            self.usernames.insert(mount.name, mount.username);
        }
        for download in exported.downloads.into_iter().flat_map(|all| all.items) {
            let Some(settings) = download.settings else { continue };
            let id = Id::new(Kind::Download, settings.path());
            self.items.insert(id.clone(), fields_of(&settings));
            self.owners.insert(id, download.mount);
        }
    }

    fn add_playlist(&mut self, playlist: PlaylistInfo) {
        let mut settings = playlist.settings.unwrap_or_default();
        // With segues, the reported crossfade is only a default, which differs between songs and inserts.
        settings.crossfade_ms = settings.crossfade_ms.filter(|_| settings.segue != Some(true));
        let mut fields = fields_of(&settings);
        if settings.clock.is_empty() {
            fields.insert(CONTENT.into(), json!({"tracks": playlist.tracks, "folders": playlist.folders}));
        }
        self.owners.insert(Id::new(Kind::Playlist, &playlist.name), playlist.mount);
        self.items.insert(Id::new(Kind::Playlist, playlist.name), fields);
    }

    pub(super) fn of_kind(&self, kind: Kind) -> impl Iterator<Item = (&Id, &Fields)> {
        self.items.iter().filter(move |(id, _)| id.kind == kind)
    }

    /// The value of a cluster setting, unless it has its default.
    pub(super) fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).filter(|it| !it.is_default).map(|it| it.value.as_str())
    }
}
