//! Looks for a yes or no on a standard input that may belong to the calling script.
//!
//! In `while read m; do radioctl delete-mount "$m"; done <list`, standard input is the rest of the list. This module
//! therefore peeks at the first line, and consumes that line only if it is an answer.

use std::{
    fs::File,
    io::{self, Read, Seek},
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd},
        unix::fs::{FileExt, FileTypeExt},
    },
    time::Duration,
};

use autoradio_text::file::TextFile;
use nix::{
    fcntl::{SpliceFFlags, tee},
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::socket::{MsgFlags, recv},
};

/// How much of the first line is examined. Only its first word counts.
const PEEK_BYTES: usize = 1_024;

/// Returns `Some(true)` for a yes and `Some(false)` for a no. Returns `None`, and consumes nothing, if the input has ended,
/// starts with other text, or stays empty for `timeout`.
pub(crate) fn take(input: BorrowedFd<'_>, timeout: Duration) -> io::Result<Option<bool>> {
    let mut input = File::from(input.try_clone_to_owned()?);
    let mut buffer = [0; PEEK_BYTES];
    let peeked = peek(&mut input, &mut buffer, timeout)?;
    let line = buffer[..peeked].split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
    let (answer, length) = (parse(TextFile::decode(line).text()), line.len());
    if answer.is_some() {
        input.read_exact(&mut buffer[..length])?;
    }
    Ok(answer)
}

fn parse(line: &str) -> Option<bool> {
    let word = line.split_whitespace().next()?.trim_end_matches(['.', ',', '!']).to_ascii_lowercase();
    match word.as_str() {
        "y" | "yes" => Some(true),
        "n" | "no" | "nope" => Some(false),
        _ => None,
    }
}

/// Copies the start of the input without consuming it, and returns its length.
fn peek(input: &mut File, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
    let kind = input.metadata()?.file_type();
    if kind.is_file() {
        let position = input.stream_position()?;
        input.read_at(buffer, position)
    } else if kind.is_fifo() && has_data(input, timeout)? {
        let (mut copy, writer) = io::pipe()?;
        let length = tee(&*input, writer, buffer.len(), SpliceFFlags::SPLICE_F_NONBLOCK)?;
        copy.read_exact(&mut buffer[..length])?;
        Ok(length)
    } else if kind.is_socket() && has_data(input, timeout)? {
        Ok(recv(input.as_raw_fd(), buffer, MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT)?)
    } else {
        Ok(0)
    }
}

fn has_data(input: &File, timeout: Duration) -> io::Result<bool> {
    let timeout = PollTimeout::try_from(timeout).map_err(io::Error::other)?;
    let mut inputs = [PollFd::new(input.as_fd(), PollFlags::POLLIN)];
    poll(&mut inputs, timeout)?;
    Ok(inputs[0].revents().is_some_and(|events| events.contains(PollFlags::POLLIN)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_word_can_be_an_answer() {
        for yes in ["y\n", " Yes", "YES\r\n"] {
            assert_eq!(parse(yes), Some(true), "{yes:?}");
        }
        for no in ["n\n", "N", "no\r\n", "No, thanks\n", "nope!"] {
            assert_eq!(parse(no), Some(false), "{no:?}");
        }
        for other in ["", "\n", "/no.mp3\n", "nora\n", "yves\n", "echo n\n"] {
            assert_eq!(parse(other), None, "{other:?}");
        }
    }
}
