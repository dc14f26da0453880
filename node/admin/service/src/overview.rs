//! Reads for the HTTP API that would take many RPCs, or that need more than an RPC returns.

use autoradio_cluster::caller::Requester;
use autoradio_proto::admin::{DjInfo, SettingInfo};
use autoradio_settings::ETag;
use tonic::Status;

use crate::{cluster_settings, djs, mounts, service::AdminService};

impl AdminService {
    /// Lists the DJs of all mounts that the caller sees, each with the name of its mount.
    ///
    /// # Errors
    /// The caller may not view the cluster.
    pub async fn all_djs(&self, caller: &Requester) -> Result<Vec<(String, DjInfo)>, Status> {
        let (context, visible) = self.for_listing(caller).await?;
        let catalog = mounts::latest(&context.raft).await;
        let mut all = Vec::new();
        for (name, mount) in
            catalog.mounts.iter().filter(|(name, it)| !it.djs.is_empty() && visible.includes(name.as_str()))
        {
            all.extend(djs::list(&context, name, mount).await.into_iter().map(|dj| (name.to_string(), dj)));
        }
        Ok(all)
    }

    /// Lists the cluster settings with their versions.
    ///
    /// # Errors
    /// The caller may not view the cluster.
    pub async fn settings_with_etags(&self, caller: &Requester) -> Result<Vec<(SettingInfo, ETag)>, Status> {
        cluster_settings::list_with_etags(&self.for_viewer(caller).await?.raft).await
    }

    /// Checks that the caller may view the cluster. Uses local state.
    ///
    /// # Errors
    /// The login has ended, or its role is too low.
    pub async fn check_viewer(&self, caller: &Requester) -> Result<(), Status> {
        self.for_viewer(caller).await.map(drop)
    }

    /// Checks that the caller is an owner. Uses local state.
    ///
    /// # Errors
    /// The login has ended, or its role is too low.
    pub async fn check_owner(&self, caller: &Requester) -> Result<(), Status> {
        self.for_owner(caller).await.map(drop)
    }
}
