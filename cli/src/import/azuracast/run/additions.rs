//! Adds bans, hooks, alerts and users. Each is added once, so that it stays as it is edited or deleted here.
//! `users` follows the changes of users.

use autoradio_proto::admin::{MountChange, alerts_client::AlertsClient, people_client::PeopleClient};
use tonic::Code;

use super::{Import, rejection};
use crate::{
    base::{
        error::{CliError, Effect::Changes},
        session::{Connection, Ops},
    },
    import::azuracast::{
        changes::DELETED_NOTE,
        cluster::Cluster,
        item::Id,
        plan::{Addition, PlannedAddition},
        record::Entry,
    },
};

impl Import<'_> {
    fn is_missing(&self, planned: &PlannedAddition, cluster: &Cluster) -> bool {
        let recorded = self.entry(&planned.key);
        let exists = cluster.items.contains_key(recorded.as_ref().map_or(&planned.id, |entry| &entry.id));
        if exists {
            self.report.borrow_mut().unchanged += 1;
        } else if recorded.is_some() && !self.job.overwrite {
            self.note(&planned.id, DELETED_NOTE);
            return false;
        }
        !exists
    }

    fn record_addition(&self, key: &str, id: Id) {
        let mut entry = Entry::new(id);
        entry.is_created = true;
        self.record.borrow_mut().put(key, &entry);
    }

    pub(super) async fn add_bans(&self, mut planned: Vec<PlannedAddition>, cluster: &Cluster) -> Result<(), CliError> {
        planned.sort_by(|a, b| a.id.cmp(&b.id));
        planned.dedup_by(|a, b| a.id == b.id);
        planned.retain(|ban| self.is_missing(ban, cluster));
        let bans = Vec::from_iter(planned.iter().filter_map(|it| match &it.addition {
            Addition::Ban(ban) => Some(ban.clone()),
            _ => None,
        }));
        if !self.job.dry_run {
            self.session.add_bans(bans, false).await.map_err(|error| error.about("import"))?;
        }
        for PlannedAddition { key, id, .. } in planned {
            self.report.borrow_mut().bans.push(id.name.clone());
            self.record_addition(&key, id);
        }
        Ok(())
    }

    pub(super) async fn add_each(&self, planned: Vec<PlannedAddition>, cluster: &Cluster) -> Result<(), CliError> {
        for PlannedAddition { key, id, addition } in planned.into_iter().filter(|it| self.is_missing(it, cluster)) {
            if !self.job.dry_run {
                match self.add(addition).await {
                    Ok(number) => {
                        let name = number.map_or_else(|| id.name.clone(), |number| number.to_string());
                        self.record_addition(&key, Id { name, ..id.clone() });
                        self.save_record().await?;
                    }
                    Err(CliError::Rejected { status, .. }) if status.code() == Code::AlreadyExists => {
                        self.report.borrow_mut().unchanged += 1;
                        continue;
                    }
                    Err(error) => {
                        self.note(&id, format!("It is not imported, because {}.", rejection(error)?));
                        self.report.borrow_mut().left_out.push(id);
                        continue;
                    }
                }
            }
            let (action, kind) = ("create".into(), id.kind.word().into());
            self.report.borrow_mut().changes.push(MountChange {
                action,
                kind,
                item: id.name,
                ..MountChange::default()
            });
        }
        Ok(())
    }

    /// Returns the id of a hook or an alert.
    async fn add(&self, addition: Addition) -> Result<Option<u64>, CliError> {
        match addition {
            Addition::Ban(ban) => self.session.add_bans(vec![ban], false).await.map(|_| None),
            Addition::Hook(hook) => Ok(Some(self.call(Changes, async |mut it: Ops| it.add_hook(hook).await).await?.id)),
            Addition::Alert(alert) => {
                let call = async |mut it: AlertsClient<Connection>| it.add_alert(alert).await;
                Ok(Some(self.call(Changes, call).await?.id))
            }
            Addition::User(user) => {
                self.call(Changes, async |mut it: PeopleClient<Connection>| it.add_user(user).await).await.map(|_| None)
            }
        }
    }
}
