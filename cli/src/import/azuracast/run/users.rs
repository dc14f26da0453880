//! Adds the users, follows their passwords and roles, and locks out those who have lost their access in AzuraCast.

use autoradio_proto::admin::{
    AddUserRequest, EditUserRequest, MountChange, ResetUserPasswordRequest, SettingChange, people_client::PeopleClient,
};

use super::{Import, rejection};
use crate::{
    base::{
        error::{CliError, Effect::Changes},
        session::Connection,
    },
    import::azuracast::{
        changes::note_conflicts,
        cluster::Cluster,
        item::{FOREIGN_HASH, Fields, Id, Kind, PASSWORD, ROLE, Scope, sha256},
        plan::{Addition, PlannedAddition},
        record::Entry,
    },
};

type People = PeopleClient<Connection>;

/// Stands for the password of a user who is locked out. It is no digest.
const LOCKED: &str = "locked";

fn fields(password: String, role: Option<String>) -> Fields {
    Fields::from_iter([(PASSWORD.into(), password.into()), (ROLE.into(), role.into())])
}

impl Import<'_> {
    pub(super) async fn bring_users(&self, planned: Vec<PlannedAddition>, cluster: &Cluster) -> Result<(), CliError> {
        let database = &self.job.backup.database;
        // A user's role depends on all stations.
        let is_whole = self.job.stations.len() == database.stations.len();
        self.add_each(planned.clone(), cluster).await?;
        let cluster = Box::pin(Cluster::read(self.session)).await?;
        let prefix = Scope::Installation.prefix();
        let recorded = Vec::from_iter(self.record.borrow().below(&prefix).map(|(key, entry)| (key.to_owned(), entry)));
        let mut written = Vec::new();
        for (key, entry) in recorded.into_iter().filter(|(_, entry)| entry.id.kind == Kind::User) {
            let Some(current) = cluster.items.get(&entry.id) else { continue };
            let (wanted, names) = match planned.iter().find(|it| it.key == key).map(|it| &it.addition) {
                Some(Addition::User(user)) => self.follow_user(&entry, user, current, is_whole).await?,
                _ if is_whole || database.users.iter().all(|user| user.email != entry.id.name) => {
                    self.planned.borrow_mut().insert(key.clone());
                    self.lock_out(&entry, current).await?
                }
                _ => continue,
            };
            written.push((key, entry, wanted, names));
        }
        let cluster = Box::pin(Cluster::read(self.session)).await?;
        for (key, mut entry, wanted, names) in written {
            entry.settle(&names, &wanted, cluster.items.get(&entry.id).unwrap_or(&Fields::new()));
            self.remember(&key, &entry).await?;
        }
        Ok(())
    }

    /// Returns the wanted fields, and the names of those that the cluster now has.
    async fn follow_user(
        &self,
        entry: &Entry,
        user: &AddUserRequest,
        current: &Fields,
        is_whole: bool,
    ) -> Result<(Fields, Vec<String>), CliError> {
        let role = format!("{} {}", user.role, user.prefix).trim_end().to_owned();
        let wanted = fields(sha256(&user.password_hash), is_whole.then_some(role));
        let mut comparison = entry.compare(&wanted, current, self.job.overwrite);
        // The record of an earlier release does not tell whether the password was changed here.
        if !entry.has_setting(PASSWORD) && current.contains_key(FOREIGN_HASH) {
            comparison.take_theirs(PASSWORD);
        }
        note_conflicts(&entry.id.to_string(), &comparison.conflicts, &mut self.notes.borrow_mut());
        let mut names = comparison.agreed;
        for name in comparison.changed {
            let change = async |mut people: People| match name.as_str() {
                ROLE => {
                    let prefixes = Vec::from_iter(Some(user.prefix.clone()).filter(|prefix| !prefix.is_empty()));
                    people
                        .edit_user(EditUserRequest { name: user.name.clone(), role: user.role.clone(), prefixes })
                        .await
                }
                _ => {
                    let (name, password_hash) = (user.name.clone(), user.password_hash.clone());
                    people
                        .reset_user_password(ResetUserPasswordRequest {
                            name,
                            password_hash,
                            keep_tokens: true,
                            password: String::new(),
                        })
                        .await
                }
            };
            let result = if self.job.dry_run { Ok(()) } else { self.call(Changes, change).await.map(drop) };
            match result {
                Ok(()) => {
                    self.report_change(&entry.id, &name, "(changed)");
                    names.push(name);
                }
                Err(error) => {
                    self.note(&entry.id, format!("Their new {name} is not imported, because {}.", rejection(error)?))
                }
            }
        }
        Ok((wanted, names))
    }

    /// Replaces the password by one that nobody knows. That happens once, so that an owner can invite the user again.
    async fn lock_out(&self, entry: &Entry, current: &Fields) -> Result<(Fields, Vec<String>), CliError> {
        let wanted = fields(LOCKED.into(), None);
        let comparison = entry.compare(&wanted, current, false);
        if comparison.changed.is_empty() && comparison.conflicts.is_empty() {
            return Ok((wanted, Vec::new()));
        }
        if !self.job.dry_run {
            let request = ResetUserPasswordRequest { name: entry.id.name.clone(), ..Default::default() };
            self.call(Changes, async |mut people: People| people.reset_user_password(request).await).await?;
        }
        self.report_change(&entry.id, PASSWORD, "(locked)");
        self.note(
            &entry.id,
            "The user no longer has this access in AzuraCast, so they are locked out. To let them in again, run radioctl \
            user invite NAME.",
        );
        Ok((wanted, vec![PASSWORD.into()]))
    }

    fn report_change(&self, user: &Id, setting: &str, new: &str) {
        let mut report = self.report.borrow_mut();
        report.changes.push(MountChange {
            action: "change".into(),
            kind: user.kind.word().into(),
            item: user.name.clone(),
            settings: vec![SettingChange { name: setting.into(), old: String::new(), new: new.into() }],
            ..MountChange::default()
        });
    }
}
