//! The routes for users and API tokens, one module for each kind of resource.

mod accounts;
mod api_tokens;
mod bans;
mod change;
mod cluster;
mod djs;
mod events;
mod files;
mod history;
mod hooks;
mod listeners;
mod mount_list;
mod mount_settings;
mod mounts;
mod params;
mod people;
mod playlists;
mod queue;
mod recordings;
mod reports;
mod settings;
mod sources;
mod track_audio;
mod tracks;

pub(crate) use recordings::{AudioQuery, audio_file};
use utoipa_axum::router::OpenApiRouter;

use crate::web::Api;

pub(crate) fn routes() -> OpenApiRouter<Api> {
    let all = [
        accounts::routes(),
        api_tokens::routes(),
        bans::routes(),
        cluster::routes(),
        djs::routes(),
        events::routes(),
        files::routes(),
        history::routes(),
        hooks::routes(),
        listeners::routes(),
        mount_list::routes(),
        mount_settings::routes(),
        mounts::routes(),
        people::routes(),
        playlists::routes(),
        queue::routes(),
        recordings::routes(),
        reports::routes(),
        settings::routes(),
        sources::routes(),
        track_audio::routes(),
        tracks::routes(),
    ];
    all.into_iter().fold(OpenApiRouter::default(), OpenApiRouter::merge)
}
