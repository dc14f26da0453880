//! The write-ahead journal. It holds the writes since the last checkpoint, in two files that are used alternately.
//!
//! A write to sled wakes all its threads several times and changes file system metadata. The journal's files are
//! preallocated with zeros and rarely change size, so one small write and one fdatasync make a frame durable. When the
//! active file is full, the journal rotates to the other file. If that file's checkpoint has not finished yet, the
//! active file grows instead.

mod frame;

use std::{
    fs::File,
    io::{self, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use crate::files;

pub(crate) use frame::Frame;

/// The preallocated size of a journal file. A frame that exceeds this size is the only frame in its file.
pub(crate) const FILE_BYTES: usize = 2 * 1024 * 1024;

/// The two open journal files.
pub(crate) struct Journal {
    id: u64,
    files: [File; 2],
    /// The index of the file being written.
    active: usize,
    /// The offset of the next frame in that file.
    at: usize,
}

/// The contents of a journal when it is opened.
pub(crate) struct Recovery {
    /// The frames after the last checkpoint, with consecutive numbers.
    pub(crate) frames: Vec<Frame>,
    /// The highest frame number used so far.
    pub(crate) last: u64,
    /// The last frame number in the inactive file. That file may be reused only after a checkpoint up to this frame.
    pub(crate) other: u64,
}

fn path(dir: &Path, which: usize) -> PathBuf {
    dir.join(["journal-a", "journal-b"][which])
}

fn open(dir: &Path, which: usize) -> io::Result<File> {
    File::options().read(true).write(true).open(path(dir, which))
}

/// Reads a file's frames and makes sure that they are durable.
fn read(mut file: &File, id: u64) -> io::Result<Vec<Frame>> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    // A killed process may have left frames that are only in the page cache. Sync them before new frames follow.
    file.sync_data()?;
    Ok(frame::find(id, &bytes))
}

impl Journal {
    /// Creates or resets both files. They are durable when this returns.
    pub(crate) fn create(dir: &Path) -> io::Result<()> {
        for which in 0..2 {
            files::replace(&path(dir, which), &vec![0; FILE_BYTES])?;
        }
        Ok(())
    }

    /// Opens the journal with this id and reads the frames after `checkpoint`.
    ///
    /// # Errors
    /// `InvalidData` if the frame numbers have a gap, `NotFound` if a file is missing, or any other IO error.
    pub(crate) fn open(dir: &Path, id: u64, checkpoint: u64) -> io::Result<(Self, Recovery)> {
        let files = [open(dir, 0)?, open(dir, 1)?];
        let [a, b] = files.each_ref().map(|file| read(file, id));
        let (a, b) = (a?, b?);
        let newest = |frames: &[Frame]| frames.iter().max_by_key(|frame| frame.number).map(|f| (f.number, f.end));
        let (of_a, of_b) = (newest(&a).unwrap_or_default(), newest(&b).unwrap_or_default());
        let active = usize::from(of_b > of_a);
        let ((last, at), (other, _)) = if active == 1 { (of_b, of_a) } else { (of_a, of_b) };
        let mut frames: Vec<_> = a.into_iter().chain(b).filter(|frame| frame.number > checkpoint).collect();
        frames.sort_unstable_by_key(|frame| frame.number);
        for (needed, frame) in (checkpoint + 1..).zip(&frames) {
            if frame.number != needed {
                let text = format!("journal frame {needed} is unreadable, but the later frame {} exists", frame.number);
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            }
        }
        // Continue numbering after the checkpoint if it is ahead of the journal. That happens when the last frames are
        // unreadable, but the database already holds their data.
        Ok((Self { id, files, active, at }, Recovery { frames, last: last.max(checkpoint), other }))
    }

    /// Whether a frame with this body fits into the active file.
    pub(crate) fn has_room(&self, body: &[u8]) -> bool {
        self.at == 0 || self.at + frame::length(body) <= FILE_BYTES
    }

    /// Continues at the start of the other file. All frames in that file must have been checkpointed.
    pub(crate) fn rotate(&mut self) {
        (self.active, self.at) = (1 - self.active, 0);
    }

    /// Overwrites the inactive file with zeros. Call this only when none of that file's frames is needed any more.
    pub(crate) fn erase_other(&mut self) -> io::Result<()> {
        let file = &self.files[1 - self.active];
        file.set_len(FILE_BYTES as u64)?;
        file.write_all_at(&vec![0; FILE_BYTES], 0)?;
        file.sync_data()
    }

    /// Writes a frame. It is durable when this returns.
    ///
    /// # Errors
    /// Any IO error. The file's contents are then undefined.
    pub(crate) fn append(&mut self, number: u64, body: &[u8]) -> io::Result<()> {
        let bytes =
            frame::encode(self.id, number, body).ok_or_else(|| io::Error::other("a journal frame is too long"))?;
        let file = &self.files[self.active];
        file.write_all_at(&bytes, self.at as u64)?;
        file.sync_data()?;
        self.at += bytes.len();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: u64 = 7;

    fn numbers(found: &Recovery) -> Vec<u64> {
        found.frames.iter().map(|frame| frame.number).collect()
    }

    /// A journal that has rotated twice: frames 1 to 3 in file a, 4 to 6 in file b, and 7 over the start of file a.
    fn written(dir: &Path) -> Journal {
        Journal::create(dir).unwrap();
        let (mut journal, found) = Journal::open(dir, ID, 0).unwrap();
        assert_eq!((found.last, found.other, found.frames.len()), (0, 0, 0));
        for number in 1..=7 {
            if number % 3 == 1 && number > 1 {
                journal.rotate();
            }
            journal.append(number, &[number as u8; 30]).unwrap();
        }
        journal
    }

    #[test]
    fn reopening_recovers_frames_after_the_checkpoint() {
        let dir = tempfile::tempdir().unwrap();
        let at = written(dir.path()).at;
        let (mut journal, found) = Journal::open(dir.path(), ID, 3).unwrap();
        assert_eq!((numbers(&found), found.last, found.other), (vec![4, 5, 6, 7], 7, 6));
        assert_eq!((journal.active, journal.at), (0, at));
        journal.append(8, b"eight").unwrap();
        let (_, found) = Journal::open(dir.path(), ID, 6).unwrap();
        assert_eq!(numbers(&found), [7, 8]);
        let (_, found) = Journal::open(dir.path(), ID, 9).unwrap();
        assert_eq!((numbers(&found), found.last), (vec![], 9));
    }

    #[test]
    fn torn_tail_is_ignored_but_gap_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        drop(written(dir.path()));
        // Frame 7 is the first of file a, frame 4 the first of b.
        let break_first = |which| open(dir.path(), which).unwrap().write_all_at(&[9], 30).unwrap();
        break_first(0);
        let (_, found) = Journal::open(dir.path(), ID, 3).unwrap();
        assert_eq!((numbers(&found), found.last), (vec![4, 5, 6], 6));
        break_first(1);
        let error = Journal::open(dir.path(), ID, 3).err().expect("a gap");
        assert!(error.kind() == io::ErrorKind::InvalidData && error.to_string().contains("frame 4"), "{error}");
        Journal::open(dir.path(), ID, 4).unwrap();
        std::fs::remove_file(path(dir.path(), 1)).unwrap();
        assert_eq!(Journal::open(dir.path(), ID, 4).err().map(|e| e.kind()), Some(io::ErrorKind::NotFound));
    }

    #[test]
    fn oversized_frame_gets_its_own_file() {
        let dir = tempfile::tempdir().unwrap();
        let mut journal = written(dir.path());
        let large = vec![1; FILE_BYTES * 2];
        assert!(!journal.has_room(&large));
        journal.rotate();
        assert!(journal.has_room(&large));
        journal.append(8, &large).unwrap();
        assert!(!journal.has_room(&[]));
        let (journal, found) = Journal::open(dir.path(), ID, 7).unwrap();
        assert_eq!((found.frames[0].body.len(), journal.active), (large.len(), 1));
    }
}
