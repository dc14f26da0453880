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
    songs::Songs,
};

/// The public page and the now-playing API of one node. Cheap to clone.
#[derive(Clone)]
pub struct Public {
    site: Arc<Site>,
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

    /// The response to a request for `/player.html`.
    #[must_use]
    pub fn player_frame(&self, head: &RequestHead) -> Response {
        http::player_frame(&self.site, head)
    }
}
