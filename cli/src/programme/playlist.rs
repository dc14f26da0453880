//! The `playlist` commands.

mod content;

use autoradio_machine::{MountName, library::PlaylistName};
use autoradio_proto::admin::{
    DeletePlaylistRequest, ListPlaylistsRequest, ListTracksRequest, PlaylistInfo, PlaylistSettings, PutPlaylistRequest,
};
use autoradio_text::sanitize;
use clap::{Args, Subcommand};
use serde_json::json;
use tonic::Status;

use self::content::ContentArgs;
use super::{json, library::Library, render};
use crate::{
    base::{
        consent,
        error::{CliError, Effect},
        options::{Clear, Options},
        output::json::Deletion,
        session::{Outcome, Session, check_supported},
    },
    undo::Purge,
};

/// Subcommands of `playlist`.
#[derive(Debug, Subcommand)]
pub(crate) enum PlaylistCommand {
    /// Create a playlist from folders, tracks, or M3U and PLS files; without any, it has the whole library, unless it is a clock
    #[command(args = consent::options())]
    #[command(visible_alias = "add")]
    Create {
        #[command(flatten)]
        playlist: PlaylistArgs,
        /// The mount that the playlist belongs to; it can then also have that mount's tracks [default: all mounts share
        /// it]
        #[arg(long)]
        mount: Option<String>,
    },
    /// Change a playlist; omitted settings keep their values, and any folders, tracks or files replace all its content
    #[command(args = consent::options())]
    Edit {
        #[command(flatten)]
        playlist: PlaylistArgs,
        #[command(flatten)]
        clear: Clear<PlaylistSettings>,
        /// Give the playlist to this mount and its operators
        #[arg(long, value_name = "MOUNT", value_parser = MountName::parse, conflicts_with = "share")]
        give_to: Option<MountName>,
        /// Share the playlist with all mounts
        #[arg(long)]
        share: bool,
    },
    /// List the playlists and the mounts that play them
    List,
    /// Show a playlist's settings and tracks
    Show {
        /// The playlist's name
        name: String,
    },
    /// Move a playlist that no mount or clock lists to the bin; its tracks stay in the library
    #[command(arg = consent::dry_run())]
    Delete {
        /// The playlist's name
        name: String,
        #[command(flatten)]
        purge: Purge,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The arguments that `playlist create` and `playlist edit` share.
#[derive(Debug, Args)]
pub(crate) struct PlaylistArgs {
    /// The playlist's name
    name: PlaylistName,
    #[command(flatten)]
    content: ContentArgs,
    #[command(flatten)]
    settings: Options<PlaylistSettings>,
}

impl Session {
    pub(crate) async fn playlist(&self, command: &PlaylistCommand) -> Result<Outcome, CliError> {
        match command {
            PlaylistCommand::Create { playlist, mount } => self.put_playlist(playlist, mount.as_deref(), None).await,
            PlaylistCommand::Edit { playlist, clear, give_to, share } => {
                let mount = give_to.as_ref().map(MountName::as_str).or(share.then_some(""));
                self.put_playlist(playlist, mount, Some(clear.names())).await
            }
            PlaylistCommand::List => {
                let playlists = self.playlists("playlist list", Vec::new()).await?;
                let to_json = || json!({"playlists": playlists.iter().map(json::playlist).collect::<Vec<_>>()});
                Ok(self.format_outcome(|| render::playlists(&playlists, self.style), to_json))
            }
            PlaylistCommand::Show { name } => {
                let what = format!("playlist show {name}");
                let Some(playlist) =
                    self.playlists(&what, vec![name.clone()]).await?.into_iter().find(|it| it.name == *name)
                else {
                    let status = Status::not_found("no such playlist; see radioctl playlist list");
                    return Err(CliError::Rejected { what, status });
                };
                let request = ListTracksRequest { playlist: name.clone(), ..ListTracksRequest::default() };
                let tracks = self.list_tracks(&what, request).await?;
                let to_json = || json!({"playlist": json::playlist(&playlist), "tracks": json::tracks(&tracks)});
                Ok(self.format_outcome(|| render::playlist(&playlist, &tracks, self.style), to_json))
            }
            PlaylistCommand::Delete { name, purge, .. } => {
                let request = DeletePlaylistRequest { name: name.clone() };
                let call = async |mut library: Library| library.delete_playlist(request).await;
                let reply = self.call(&format!("playlist delete {name}"), Effect::Changes, call).await?;
                let undo = self.after_deletion(&reply.bin_ids, *purge).await?;
                let to_text = || format!("Deleted the playlist {}.\n{undo}", sanitize::line(name));
                Ok(self.format_outcome(to_text, || Deletion { deleted: name.clone() }))
            }
        }
    }

    async fn playlists(&self, what: &str, names: Vec<String>) -> Result<Vec<PlaylistInfo>, CliError> {
        let call = async |mut library: Library| {
            library.list_playlists(ListPlaylistsRequest { names, omits_totals: false }).await
        };
        Ok(self.call(what, Effect::Reads, call).await?.playlists)
    }

    /// Without `clear`, it creates the playlist. An empty `mount` shares it.
    async fn put_playlist(
        &self,
        args: &PlaylistArgs,
        mount: Option<&str>,
        clear: Option<Vec<String>>,
    ) -> Result<Outcome, CliError> {
        let (create, clear) = (clear.is_none(), clear.unwrap_or_default());
        let what = format!("playlist {} {}", if create { "create" } else { "edit" }, args.name);
        let mut warnings = Vec::new();
        let content = self.playlist_content(&what, &args.content, &mut warnings).await?;
        args.settings.check_edit(create || content.is_some() || mount.is_some(), &clear).map_err(CliError::Usage)?;
        let settings = args.settings.resolve(self).await?;
        // A rule of 0 songs removes the rule.
        let sent = PlaylistSettings { jingle_every_songs: None, ..settings.clone() };
        let give_to = mount.filter(|_| !create).map(String::from);
        let (name, mount, settings) = (args.name.to_string(), mount.unwrap_or_default().into(), Some(settings));
        let request = PutPlaylistRequest { name, create, mount, content, settings, clear, give_to: give_to.clone() };
        let call = async |mut library: Library| library.put_playlist(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        check_supported(&what, "playlist", &sent, reply.playlist.as_ref().and_then(|it| it.settings.as_ref()))?;
        let playlist = reply.playlist.ok_or(CliError::Incomplete { what, lacks: "the changed playlist" })?;
        if give_to.is_some_and(|mount| mount != playlist.mount) {
            return Err(CliError::Usage("this node's release cannot change a playlist's mount; upgrade it".into()));
        }
        warnings.extend(reply.warnings);
        self.warn(&warnings)?;
        let to_json = || json!({"playlist": json::playlist(&playlist), "warnings": warnings});
        Ok(self.format_outcome(|| render::saved_playlist(&playlist), to_json))
    }
}
