//! Decides which mounts a caller sees. Every listing passes through here (invariant 12).
//!
//! An operator of some mounts sees only those. Owners, viewers and operators of all mounts see every mount.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{AuthRefusal, CallerIdentity, Catalog, Machine, MountName, OperatorScope, Refusal};
use autoradio_proto::{
    admin::{FileInfo, StatusReply},
    failure,
};
use autoradio_text::invalid;
use tonic::Status;

use crate::{AdminService, Context, error::from_refusal, roles};

/// The mounts that one caller sees.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct VisibleMounts {
    /// `None` stands for all mounts.
    scopes: Option<Vec<OperatorScope>>,
}

/// # Errors
/// The caller may not view the cluster.
pub async fn sees_all_mounts(raft: &RaftHandle, asker: &Requester) -> Result<bool, Status> {
    Ok(VisibleMounts::of(raft, asker).await?.scopes.is_none())
}

impl VisibleMounts {
    /// Fails if the caller may not view the cluster.
    fn of_caller(machine: &Machine, who: &CallerIdentity) -> Result<Self, Refusal> {
        roles::permit_view(machine, who)?;
        Ok(Self { scopes: machine.roles_of(who)?.and_then(|roles| roles::station_scopes(machine, &roles)) })
    }

    /// Uses local state, so it also works without a majority.
    pub(crate) async fn of(raft: &RaftHandle, asker: &Requester) -> Result<Self, Status> {
        raft.read_as(asker, Self::of_caller).await.map_err(|refusal| from_refusal(&refusal))
    }

    pub(crate) fn is_all(&self) -> bool {
        self.scopes.is_none()
    }

    pub(crate) fn includes(&self, mount: &str) -> bool {
        self.scopes.as_ref().is_none_or(|scopes| scopes.iter().any(|scope| scope.includes(mount)))
    }

    /// The error is the same whether or not the mount exists.
    pub(crate) fn check(&self, mount: &MountName) -> Result<(), Status> {
        if self.includes(mount.as_str()) { Ok(()) } else { Err(from_refusal(&AuthRefusal::Denied.into())) }
    }

    /// The mount of a query in which an empty one stands for all. Totals exist only for one mount and for the whole
    /// cluster, because distinct listeners and peaks cannot be added up.
    pub(crate) fn mount_of_query(&self, catalog: &Catalog, mount: &str) -> Result<String, Status> {
        if self.scopes.is_none() {
            return Ok(mount.to_owned());
        } else if !mount.is_empty() {
            return self.check(&crate::service::parse(mount)?).map(|()| mount.to_owned());
        }
        match Vec::from_iter(catalog.mounts.keys().filter(|name| self.includes(name.as_str())))[..] {
            [only] => Ok(only.to_string()),
            ref all if !all.is_empty() && all.len() == catalog.mounts.len() => Ok(String::new()),
            _ => Err(failure::invalid(
                invalid!("the totals include other stations; choose one of your mounts").in_field("mount"),
            )),
        }
    }

    /// The mount of an upload that names none. An operator of one station cannot share music, so it is that station's.
    pub(crate) fn only_station(&self, catalog: &Catalog) -> Option<MountName> {
        let mut stations = self.scopes.iter().flat_map(|_| self.stations(catalog));
        stations.next().filter(|_| stations.next().is_none()).cloned()
    }

    /// The visible mounts that have their own programme.
    fn stations<'a>(&self, catalog: &'a Catalog) -> impl Iterator<Item = &'a MountName> {
        let own = catalog.mounts.iter().filter(|(name, it)| it.transcode.is_none() && self.includes(name.as_str()));
        own.map(|(name, _)| name)
    }

    /// Drops a message that is only about other mounts. In any other, it replaces their names.
    fn censor(&self, catalog: &Catalog, text: &str) -> Option<String> {
        let (mut has_own, mut has_other) = (false, false);
        let words = text.split(' ').map(|word| {
            let start = word.trim_start_matches(['(', '"']);
            let mut names =
                [start, start.trim_end_matches([',', '.', ':', ';', ')', '"']).trim_end_matches("'s")].into_iter();
            match names.find(|name| MountName::parse(name).is_ok_and(|name| catalog.mounts.contains_key(&name))) {
                Some(name) if !self.includes(name) => {
                    has_other = true;
                    word.replace(name, "another mount")
                }
                found => {
                    has_own |= found.is_some();
                    word.to_owned()
                }
            }
        });
        let text = Vec::from_iter(words).join(" ");
        (has_own || !has_other).then_some(text)
    }

    pub(crate) fn filter_status(&self, catalog: &Catalog, status: &mut StatusReply) {
        if self.scopes.is_some() {
            status.mounts.retain(|mount| self.includes(&mount.name));
            for texts in [&mut status.problems, &mut status.rejected_sources] {
                *texts = texts.iter().filter_map(|text| self.censor(catalog, text)).collect();
            }
        }
    }

    /// Only an owner uploads files. One that no mount uses yet is offered to all, so that an operator can choose it.
    pub(crate) fn filter_files(&self, files: &mut Vec<FileInfo>) {
        files.retain(|file| file.mounts.is_empty() || file.mounts.iter().any(|mount| self.includes(mount)));
        for file in files {
            file.mounts.retain(|mount| self.includes(mount));
            file.ready.retain(|mount| self.includes(mount));
        }
    }

    /// Whether the caller may receive an event, given as JSON. The events of nodes have no mount.
    pub(crate) fn includes_event(&self, json: &str) -> bool {
        let is_included = |event: serde_json::Value| event["mount"].as_str().is_none_or(|mount| self.includes(mount));
        self.scopes.is_none() || serde_json::from_str(json).is_ok_and(is_included)
    }
}

/// The station that a user of the console works for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HomeStation {
    /// The mount that new music belongs to by default. `None` unless some mounts have their own staff.
    pub mount: Option<MountName>,
    /// That mount's name for listeners, if the user sees only their own mounts.
    pub name: Option<String>,
}

impl HomeStation {
    /// Selects the main mount, or else the oldest that the caller sees. A DJ has none.
    #[must_use]
    pub fn of(raft: &RaftHandle, asker: &Requester) -> Self {
        let main = raft.settings().main_mount.clone();
        raft.read(|machine| {
            let visible = machine.identify(&asker.credentials).and_then(|who| VisibleMounts::of_caller(machine, &who));
            let has_separate_staff =
                machine.auth_users().any(|(_, user)| roles::station_prefixes(&user.roles).is_some());
            let Some(visible) = visible.ok().filter(|it| has_separate_staff || it.scopes.is_some()) else {
                return Self::default();
            };
            let catalog = machine.catalog();
            let rank = |name: &&MountName| (Some(*name) != main.as_ref(), catalog.created.get(*name).copied());
            let mount = visible.stations(&catalog).min_by_key(rank).cloned();
            let own = mount.as_ref().filter(|_| visible.scopes.is_some());
            Self { name: own.and_then(|name| catalog.mounts.get(name)?.title.clone()), mount }
        })
    }
}

impl AdminService {
    /// Returns the node's context and the mounts that the caller sees, if they may view the cluster.
    pub(crate) async fn for_listing(&self, asker: &Requester) -> Result<(Context, VisibleMounts), Status> {
        let context = self.context()?;
        let visible = VisibleMounts::of(&context.raft, asker).await?;
        Ok((context, visible))
    }

    /// Returns the node's context if the caller may view this mount.
    pub(crate) async fn for_viewer_of(&self, asker: &Requester, mount: &MountName) -> Result<Context, Status> {
        let (context, visible) = self.for_listing(asker).await?;
        visible.check(mount).map(|()| context)
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Mount;

    use super::*;

    fn catalog(mounts: &[&str]) -> Catalog {
        let mut catalog = Catalog::default();
        for name in mounts {
            catalog.mounts.insert(MountName::parse(name).unwrap(), Mount::default().into());
        }
        catalog
    }

    fn visible(roles: &[&str]) -> VisibleMounts {
        let roles = Vec::from_iter(roles.iter().map(ToString::to_string));
        VisibleMounts { scopes: roles::station_scopes(&Machine::default(), &roles) }
    }

    #[test]
    fn any_further_role_shows_all_mounts() {
        let both = visible(&["operator:/jazz/", "operator:/news.mp3"]);
        assert_eq!(["/jazz/a", "/news.mp3.aac", "/jazzy"].map(|it| both.includes(it)), [true, true, false]);
        for roles in [&["operator:/"][..], &["viewer"], &["operator:/jazz/", "viewer"], &["operator:/jazz/", "own"]] {
            assert!(visible(roles).includes("/rock"), "{roles:?}");
        }
    }

    #[test]
    fn query_for_all_mounts_never_counts_another_station() {
        let query = |mounts, mount| visible(&["operator:/j"]).mount_of_query(&catalog(mounts), mount).ok();
        assert_eq!(query(&["/j1", "/rock"], "").as_deref(), Some("/j1"));
        assert_eq!(query(&["/j1", "/j2"], "").as_deref(), Some(""));
        assert_eq!(
            [query(&["/j1", "/j2", "/rock"], ""), query(&["/rock"], "/rock"), query(&[], "")],
            [None, None, None]
        );
    }

    #[test]
    fn messages_and_events_name_no_other_mount() {
        let (jazz, catalog) = (visible(&["operator:/jazz"]), catalog(&["/jazz", "/rock.mp3"]));
        let censor = |text| jazz.censor(&catalog, text);
        assert_eq!(censor("/rock.mp3: no source."), None);
        assert_eq!(censor("Silent: /jazz, /rock.mp3.").as_deref(), Some("Silent: /jazz, another mount."));
        assert_eq!(censor("The disk at /var is full.").as_deref(), Some("The disk at /var is full."));
        let events = [r#"{"mount":"/jazz"}"#, r#"{"node":"a"}"#, r#"{"mount":"/rock.mp3"}"#, "{"];
        assert_eq!(events.map(|json| jazz.includes_event(json)), [true, true, false, false]);
    }
}
