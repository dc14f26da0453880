//! Formats replies as human-readable text. Performs no I/O.

mod aliases;
mod api_tokens;
mod certificate;
mod cluster_settings;
mod dj;
mod dns;
mod downloads;
mod episodes;
mod files;
mod format;
mod history;
mod import;
mod items;
mod library;
mod library_sync;
mod links;
mod listener_urls;
mod listening;
mod members_and_backups;
mod mount;
mod ops;
mod playing;
mod playlist_rules;
mod playlists;
mod programme;
mod queue;
mod recordings;
mod route;
mod settings;
mod shows;
mod spots;
mod status;
mod table;
mod timeline;
mod token;
mod units;
mod users;

#[cfg(test)]
pub(crate) mod example;

pub(crate) use aliases::{alias, aliases};
pub(crate) use api_tokens::{api_tokens, console_link_notes, new_api_token};
pub(crate) use certificate::certificate;
pub(crate) use cluster_settings::{setting, settings};
pub(crate) use dj::{djs, new_dj};
pub(crate) use dns::{added_dns_record, deleted_dns_records, dns_records};
pub(crate) use downloads::{download, downloads};
pub(crate) use episodes::{episode, episodes, upload, uploads};
pub(crate) use files::files;
pub(crate) use history::{incomplete_result, plays, report_summary, stats};
pub(crate) use import::{ImportReport, imported};
pub(crate) use items::{bin, emptied, emptying_question, missing_audio, restored_items};
pub(crate) use library::{
    changed_tracks, deleted_tracks, deletion_question, discarded, folders, track, tracks, unfinished, uploaded,
};
pub(crate) use library_sync::{removal_question, synchronized};
pub(crate) use listening::{added_bans, bans, deleted_bans, imported_listeners, listeners, new_listener, signed_link};
pub(crate) use members_and_backups::{backup_runs, expired, left, nodes, recovery, removed, restored, transferred};
pub(crate) use mount::{created, list, reset, show};
pub(crate) use ops::{alerts, applied, event, findings, hooks};
pub(crate) use playing::{impaired_mounts, playing_sentence};
pub(crate) use playlists::{playlist, playlists, saved_playlist};
pub(crate) use programme::programme;
pub(crate) use queue::{queue, song};
pub(crate) use recordings::{reassigned, recording_gap, recording_warning, recordings, written_recording};
pub(crate) use route::route;
pub(crate) use shows::{broadcasts, show_details, shows};
pub(crate) use spots::spots;
pub(crate) use status::status;
pub(crate) use timeline::{months_on_air, timeline};
pub(crate) use token::tokens;
pub(crate) use users::{added, audit, deleted_user, invitation_notes, password_reset, users};

/// Width and colour support of the output.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OutputStyle {
    /// Terminal width in columns. With `None`, nothing is truncated or wrapped.
    pub(crate) width: Option<u16>,
    /// Whether colours may be used.
    pub(crate) colour: bool,
}

/// Text styles, named by meaning.
#[derive(Clone, Copy, Debug)]
enum Colour {
    Good,
    Warning,
    Bad,
    Bold,
}

impl OutputStyle {
    fn paint(self, colour: Colour, text: &str) -> String {
        let code = match colour {
            Colour::Good => 32,
            Colour::Warning => 33,
            Colour::Bad => 31,
            Colour::Bold => 1,
        };
        if self.colour { format!("\u{1b}[{code}m{text}\u{1b}[0m") } else { text.to_owned() }
    }

    /// Wraps text between words, indenting continuation lines by `indent` spaces.
    pub(crate) fn wrap(self, text: &str, indent: usize) -> String {
        let Some(width) = self.width.map(usize::from) else { return text.to_owned() };
        let (mut out, mut column) = (String::new(), indent);
        for (n, word) in text.split(' ').enumerate() {
            let length = word.chars().count();
            if n > 0 && column + 1 + length > width {
                out.push('\n');
                out.push_str(&" ".repeat(indent));
                column = indent;
            } else if n > 0 {
                out.push(' ');
                column += 1;
            }
            out.push_str(word);
            column += length;
        }
        out
    }
}
