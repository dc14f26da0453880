//! The `queue` command.

use autoradio_proto::admin::{
    EditQueueRequest, GetQueueRequest, MoveEntry, PinTrack, QueueReply, edit_queue_request::Edit,
};
use autoradio_text::sanitize;
use clap::{Args, Subcommand};
use tonic::Status;

use super::{json, library::Library, render};
use crate::base::{
    calendar::{Calendar, check_future},
    error::{CliError, Effect},
    session::{Outcome, Session},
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
    /// Remove an upcoming entry, a pin or a listener's request; its track stays in the playlist
    #[command(after_help = "Example: radioctl queue /live.mp3 remove 2")]
    #[command(visible_alias = "delete")]
    Remove {
        /// The entry's position or id, as shown by radioctl queue MOUNT
        entry: String,
    },
    /// Move an upcoming song to another position; inserts keep their rules
    #[command(after_help = "Example: radioctl queue /live.mp3 move 4 1")]
    Move {
        /// The entry's position or id, as shown by radioctl queue MOUNT
        entry: String,
        /// Its new position, or the id of the entry that has that position
        to: String,
    },
    /// Play a track at a time, and fade out the song that is playing then
    #[command(after_help = "Example: radioctl queue /live.mp3 pin Jazz/One.flac --at \"tomorrow 18:00\"")]
    Pin {
        /// The track's id or path, as shown by library list
        track: String,
        /// A time in the cluster's time zone, such as 18:00 or "2027-01-05 18:00", or a delay such as 2h
        #[arg(long, value_name = "TIME", value_parser = check_future)]
        at: String,
        /// Wait for the end of the song, instead of starting on the second
        #[arg(long)]
        wait: bool,
    },
}

/// Finds the index of an upcoming entry by its id, or else by its position from 1.
fn find(queue: &QueueReply, entry: &str) -> Result<usize, Status> {
    // An id can consist of digits, so the id of an entry that has just left must not pass as a position.
    let position = entry.parse::<usize>().ok().filter(|position| position.to_string() == entry);
    let by_id = queue.upcoming.iter().position(|it| it.id.eq_ignore_ascii_case(entry));
    let found = by_id.or_else(|| position?.checked_sub(1)).filter(|at| *at < queue.upcoming.len());
    found.ok_or_else(|| Status::not_found(format!("no upcoming entry has the position or id {entry:?}")))
}

impl Session {
    pub(crate) async fn queue(&self, QueueArgs { mount, command }: &QueueArgs) -> Result<Outcome, CliError> {
        let what = format!("queue {mount}");
        let call = async |mut library: Library| library.get_queue(GetQueueRequest { mount: mount.clone() }).await;
        let mut queue = self.call(&what, Effect::Reads, call).await?;
        let mut headline = String::new();
        if let Some(command) = command {
            let calendar = self.calendar_if(matches!(command, QueueCommand::Pin { .. }), &what).await?;
            let (edit, done) = plan(&what, command, &queue, &calendar)?;
            let request = EditQueueRequest { mount: mount.clone(), edit: Some(edit) };
            let call = async |mut library: Library| library.edit_queue(request).await;
            queue = self.call(&what, Effect::Changes, call).await?;
            headline = format!("{}.\n\n", sanitize::line(&done));
        }
        let calendar = self.calendar_if(!queue.pins.is_empty() || !queue.listener_requests.is_empty(), &what).await?;
        let to_text = || headline + &render::queue(mount, &queue, &calendar, self.style);
        Ok(self.format_outcome(to_text, || json::queue(&queue)))
    }
}

/// Returns the edit, and the sentence that reports it.
fn plan(
    what: &str,
    command: &QueueCommand,
    queue: &QueueReply,
    calendar: &Calendar,
) -> Result<(Edit, String), CliError> {
    let index = |entry: &str| find(queue, entry).map_err(|status| CliError::Rejected { what: what.into(), status });
    Ok(match command {
        QueueCommand::Skip => {
            let current = queue.current.clone().unwrap_or_default();
            (Edit::Skip(current.id), format!("Skipped {}", render::song(&current.artist, &current.title)))
        }
        QueueCommand::Add { track } => (Edit::Add(track.clone()), format!("Added {track}")),
        QueueCommand::Remove { entry } => {
            let pins = queue.pins.iter().map(|it| (&it.id, &it.artist, &it.title));
            let mut waiting = pins.chain(queue.listener_requests.iter().map(|it| (&it.id, &it.artist, &it.title)));
            let (id, artist, title) = match waiting.find(|(id, ..)| id.eq_ignore_ascii_case(entry)) {
                Some(found) => found,
                None => index(entry).map(|at| &queue.upcoming[at]).map(|it| (&it.id, &it.artist, &it.title))?,
            };
            (Edit::Remove(id.clone()), format!("Removed {}", render::song(artist, title)))
        }
        QueueCommand::Move { entry, to } => {
            let (from, to) = (index(entry)?, index(to)?);
            let before = queue.upcoming.get(if to > from { to + 1 } else { to }).map(|it| it.id.clone());
            let entry = &queue.upcoming[from];
            let edit = MoveEntry { id: entry.id.clone(), before: before.unwrap_or_default() };
            (Edit::Move(edit), format!("Moved {}", render::song(&entry.artist, &entry.title)))
        }
        QueueCommand::Pin { track, at, wait } => {
            let time_ms = calendar.parse_future_ms(at)?;
            let edit = PinTrack { track: track.clone(), time_ms, waits: *wait };
            (Edit::Pin(edit), format!("Pinned {track} to {}", calendar.local(time_ms)))
        }
    })
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::{PinInfo, QueueEntry};

    use super::*;
    use crate::base::calendar::tests::berlin;

    fn queue() -> QueueReply {
        let upcoming = ["00000002", "0000abcd", "c"].map(|id| QueueEntry { id: id.into(), ..QueueEntry::default() });
        let pins = vec![PinInfo { id: "0000beef".into(), ..PinInfo::default() }];
        QueueReply { upcoming: upcoming.into(), pins, ..QueueReply::default() }
    }

    fn edit(command: &QueueCommand) -> Edit {
        plan("queue", command, &queue(), &berlin()).unwrap().0
    }

    #[test]
    fn entry_is_found_by_id_or_position() {
        let found = ["00000002", "2", "0000ABCD", "0", "4", "00000001"].map(|it| find(&queue(), it).ok());
        assert_eq!(found, [Some(0), Some(1), Some(1), None, None, None]);
        assert_eq!(edit(&QueueCommand::Remove { entry: "0000BEEF".into() }), Edit::Remove("0000beef".into()));
    }

    #[test]
    fn moved_entry_takes_the_given_position() {
        for (entry, to, id, before) in
            [("3", "1", "c", "00000002"), ("1", "2", "00000002", "c"), ("1", "3", "00000002", "")]
        {
            let expected = Edit::Move(MoveEntry { id: id.into(), before: before.into() });
            assert_eq!(edit(&QueueCommand::Move { entry: entry.into(), to: to.into() }), expected);
        }
    }

    #[test]
    fn pin_takes_the_next_such_time_in_the_cluster_time_zone() {
        let time_ms = berlin().parse_future_ms("2026-12-28T17:00Z").unwrap();
        let pinned = edit(&QueueCommand::Pin { track: "a".into(), at: "18:00".into(), wait: true });
        assert_eq!(pinned, Edit::Pin(PinTrack { track: "a".into(), time_ms, waits: true }));
    }
}
