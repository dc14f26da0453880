//! The interface of this crate.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_icy::{forwarded::Client, head::RequestHead};
use autoradio_machine::MountName;
use autoradio_placement::MountLoad;
use autoradio_proto::peer::{SongsReply, SongsRequest};
use axum::{Router, response::Response};
use tonic::Status;

use crate::{
    Context,
    http::{self, Site},
    rules::cover::Cover,
    songs::Songs,
};

/// The public page and the now-playing API of one node. Cheap to clone.
#[derive(Clone)]
pub struct Public {
    site: Arc<Site>,
}

/// The attributes with which `/player.html` starts its player.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlayerDefaults {
    /// The mount to play.
    pub mount: MountName,
    /// The URL of the mount's cover, if it has one.
    pub cover: Option<String>,
}

impl Public {
    /// Creates the handle. It does not touch the disk.
    #[must_use]
    pub fn new(context: Context) -> Self {
        Self { site: Arc::new(Site::new(context.clone(), Songs::new(context))) }
    }

    /// Starts the tasks that collect and save the recent songs. They run until the node stops.
    pub fn start(&self) {
        self.site.songs.start();
    }

    /// Adds the current song of each listed mount whose origin is this node to the node's load report.
    pub fn add_songs(&self, loads: &mut BTreeMap<MountName, MountLoad>) {
        self.site.songs.add_to_report(loads);
    }

    /// Handles another node's `Songs` RPC.
    ///
    /// # Errors
    /// The lists cannot be serialized.
    pub fn serve_peer(&self, request: &SongsRequest) -> Result<SongsReply, Status> {
        self.site.songs.serve_peer(request).map_err(|error| Status::internal(error.to_string()))
    }

    /// The routes of the now-playing API, the covers and the page's static files.
    pub fn router(&self) -> Router {
        http::router(self.site.clone())
    }

    /// The response to a request for `/`.
    #[must_use]
    pub fn page(&self, client: &Client, head: &RequestHead) -> Response {
        http::front_page(&self.site, client, head)
    }

    /// The player's attributes for the mount `requested`, or for the main mount if none is requested. Returns `None` if
    /// that mount is not listed.
    #[must_use]
    pub fn player_defaults(&self, requested: Option<&str>) -> Option<PlayerDefaults> {
        let snapshot = self.site.snapshot();
        let (_, mount) = match requested {
            Some(requested) => snapshot.stations.with_mount(requested)?,
            None => snapshot.stations.main()?,
        };
        let cover = Cover::of_mount(&snapshot.view.catalog, mount);
        Some(PlayerDefaults { mount: mount.clone(), cover: (cover != Cover::Default).then(|| cover.url("")) })
    }
}
