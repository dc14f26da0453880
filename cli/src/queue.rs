//! The `queue` command.

use autoradio_proto::admin::{EditQueueRequest, GetQueueRequest, QueueEntry, QueueReply, edit_queue_request::Edit};
use clap::{Args, Subcommand};
use tonic::Status;

use crate::{
    command::{Outcome, Session},
    error::{CliError, Effect},
    json,
    library::Library,
    render, sanitize,
};

/// The arguments of `queue`.
#[derive(Debug, Args)]
#[command(disable_help_subcommand = true)]
pub(crate) struct QueueArgs {
    /// The mount's path
    mount: String,
    #[command(subcommand)]
    command: Option<QueueCommand>,
}

#[derive(Debug, Subcommand)]
enum QueueCommand {
    /// Fade out the track that is playing, and play the next one
    #[command(after_help = "Example: radioctl queue /live.mp3 skip")]
    Skip,
    /// Play a track after the current one, and after those that were added earlier
    #[command(after_help = "Example: radioctl queue /live.mp3 add Jazz/One.flac")]
    Add {
        /// The track's id or path, as shown by library list
        track: String,
    },
    /// Remove an upcoming entry from the queue; its track stays in the playlist
    #[command(aliases = ["delete", "rm", "del"], after_help = "Example: radioctl queue /live.mp3 remove 2")]
    Remove {
        /// The entry's position or id, as shown by radioctl queue MOUNT
        entry: String,
    },
}

/// Finds an upcoming entry by its id, or else by its position from 1.
fn find<'a>(queue: &'a QueueReply, entry: &str) -> Option<&'a QueueEntry> {
    // An id can consist of digits, so the id of an entry that has just left must not pass as a position.
    let position = entry.parse::<usize>().ok().filter(|position| position.to_string() == entry);
    let by_id = queue.upcoming.iter().find(|it| it.id.eq_ignore_ascii_case(entry));
    by_id.or_else(|| queue.upcoming.get(position?.checked_sub(1)?))
}

impl Session {
    pub(crate) async fn queue(&self, QueueArgs { mount, command }: &QueueArgs) -> Result<Outcome, CliError> {
        let what = format!("queue {mount}");
        let call = async |mut library: Library| library.get_queue(GetQueueRequest { mount: mount.clone() }).await;
        let mut queue = self.call(&what, Effect::Reads, call).await?;
        let mut headline = String::new();
        if let Some(command) = command {
            let (edit, done) =
                plan(command, &queue).map_err(|status| CliError::Rejected { what: what.clone(), status })?;
            let request = EditQueueRequest { mount: mount.clone(), edit: Some(edit) };
            let call = async |mut library: Library| library.edit_queue(request).await;
            queue = self.call(&what, Effect::Changes, call).await?;
            headline = format!("{}.\n\n", sanitize::line(&done));
        }
        Ok(self.format_outcome(|| headline + &render::queue(mount, &queue, self.style), || json::queue(&queue)))
    }
}

/// Returns the edit, and the sentence that reports it.
fn plan(command: &QueueCommand, queue: &QueueReply) -> Result<(Edit, String), Status> {
    Ok(match command {
        QueueCommand::Skip => {
            let current = queue.current.clone().unwrap_or_default();
            (Edit::Skip(current.id.clone()), format!("Skipped {}", render::song(&current)))
        }
        QueueCommand::Add { track } => (Edit::Add(track.clone()), format!("Added {track}")),
        QueueCommand::Remove { entry } => {
            let missing = || Status::not_found(format!("no upcoming entry has the position or id {entry:?}"));
            let entry = find(queue, entry).ok_or_else(missing)?;
            (Edit::Remove(entry.id.clone()), format!("Removed {}", render::song(entry)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_is_found_by_id_or_position() {
        let upcoming = ["00000002", "0000abcd"].map(|id| QueueEntry { id: id.into(), ..QueueEntry::default() });
        let queue = QueueReply { upcoming: upcoming.into(), ..QueueReply::default() };
        let found = ["00000002", "2", "0000ABCD", "0", "3", "00000001"].map(|it| find(&queue, it).map(|it| &*it.id));
        assert_eq!(found, [Some("00000002"), Some("0000abcd"), Some("0000abcd"), None, None, None]);
    }
}
