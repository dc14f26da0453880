//! The routes for users and API tokens, one module for each kind of resource.

mod accounts;
mod alerts;
mod aliases;
mod api_tokens;
mod backups;
mod bans;
mod bin;
mod change;
mod chosen_password;
mod cluster;
mod dj_tracks;
mod djs;
mod domain;
mod downloads;
mod episodes;
mod events;
mod files;
mod history;
mod hooks;
mod invitations;
mod listeners;
mod mount_list;
mod mounts;
mod params;
mod people;
mod playlists;
mod programme;
mod queue;
mod recordings;
mod reports;
mod servers;
mod setting_tables;
mod settings;
mod shows;
mod sources;
mod spots;
mod timeline;
mod track_audio;
mod track_edits;
mod tracks;

pub(crate) use recordings::{AudioQuery, audio_file};
use utoipa_axum::router::OpenApiRouter;

use crate::web::Api;

pub(crate) fn routes() -> OpenApiRouter<Api> {
    let all = [
        accounts::routes(),
        alerts::routes(),
        aliases::routes(),
        api_tokens::routes(),
        backups::routes(),
        bans::routes(),
        bin::routes(),
        cluster::routes(),
        dj_tracks::routes(),
        djs::routes(),
        domain::routes(),
        downloads::routes(),
        episodes::routes(),
        events::routes(),
        files::routes(),
        history::routes(),
        hooks::routes(),
        invitations::routes(),
        listeners::routes(),
        mount_list::routes(),
        setting_tables::routes(),
        mounts::routes(),
        people::routes(),
        playlists::routes(),
        programme::routes(),
        queue::routes(),
        recordings::routes(),
        reports::routes(),
        servers::routes(),
        settings::routes(),
        shows::routes(),
        sources::routes(),
        spots::routes(),
        timeline::routes(),
        track_audio::routes(),
        tracks::routes(),
        track_edits::routes(),
    ];
    all.into_iter().fold(OpenApiRouter::default(), OpenApiRouter::merge)
}
