//! Decides whether a fetched file is too damaged to replace the previous one. Nobody listens to it before it airs.

use std::io::{self, Read, Seek, SeekFrom};

use autoradio_media::{Container, Cut, Detector};
use bytes::Bytes;

const READ_BYTES: u64 = 64 << 10;
/// The share of an MP3 or AAC file that may lie outside its frames although the decoder complains. Podcast hosts join
/// advertisements to an episode together with their tags, which is harmless.
const JUNK_PERCENT_MAX: u64 = 2;
/// The share of the size in an MP3 file's own header that may be missing.
const MISSING_PERCENT_MAX: u64 = 2;

/// Returns the reason to reject a file that ffmpeg has read. `decoder_error` is empty if it had no complaint.
pub(crate) fn find(mut file: impl Read + Seek, decoder_error: &str) -> io::Result<Option<String>> {
    let total_bytes = file.seek(SeekFrom::End(0))?;
    file.rewind()?;
    let tag_bytes = id3_bytes(&read(&mut file)?).min(total_bytes);
    file.seek(SeekFrom::Start(tag_bytes))?;
    let (audio_bytes, start) = (total_bytes - tag_bytes, read(&mut file)?);
    // A server sends such a file while its publisher is still uploading it.
    if declared_bytes(&start).is_some_and(|declared| audio_bytes * 100 < declared * (100 - MISSING_PERCENT_MAX)) {
        return Ok(Some("it is incomplete, because it is shorter than its own header says".into()));
    }
    let is_playable =
        decoder_error.is_empty() || frame_bytes(start, file)? * 100 >= audio_bytes * (100 - JUNK_PERCENT_MAX);
    Ok((!is_playable).then(|| format!("it is damaged ({})", decoder_error.rsplit("] ").next().unwrap_or_default())))
}

fn read(file: &mut impl Read) -> io::Result<Bytes> {
    let mut data = Vec::new();
    file.take(READ_BYTES).read_to_end(&mut data).map(|_| data.into())
}

/// The size of the ID3v2 tag at the start.
fn id3_bytes(start: &[u8]) -> u64 {
    let size = start.get(6..10).filter(|_| start.starts_with(b"ID3"));
    size.map_or(0, |size| 10 + size.iter().fold(0, |sum, byte| sum << 7 | u64::from(byte & 0x7f)))
}

/// The size of the audio according to the Xing header in an MP3 file's first frame.
fn declared_bytes(frame: &[u8]) -> Option<u64> {
    let is_at = |at: &usize| frame.get(*at..at + 4).is_some_and(|name| name == b"Xing" || name == b"Info");
    // The header follows the side information, whose size depends on the version and the channels.
    let at = [13, 21, 36].into_iter().find(is_at).filter(|_| frame.first() == Some(&0xff))?;
    let number = |at: usize| Some(u32::from_be_bytes(*frame.get(at..)?.first_chunk()?));
    let flags = number(at + 4).filter(|flags| flags & 2 != 0)?;
    number(at + if flags & 1 == 0 { 8 } else { 12 }).map(u64::from)
}

/// The size of all frames of an MP3 or AAC file. It is 0 for other formats, which nobody joins like that.
fn frame_bytes(mut data: Bytes, mut rest: impl Read) -> io::Result<u64> {
    let size = |cuts: &[Cut]| cuts.iter().map(|cut| cut.data.len() as u64).sum::<u64>();
    let mut detector = Detector::new("audio/mpeg");
    let mut found = loop {
        match detector.push(&data) {
            Some(found) => break found,
            None if data.is_empty() => break detector.finish(),
            None if detector.unplayable().is_some() => return Ok(0),
            None => data = read(&mut rest)?,
        }
    };
    if !matches!(Container::of_mime(&found.content_type), Container::Mp3 | Container::Adts) {
        return Ok(0);
    }
    let mut bytes = size(&found.cuts);
    while !data.is_empty() {
        data = read(&mut rest)?;
        bytes += size(&found.parser.push(&data));
    }
    Ok(bytes + size(&found.parser.finish()))
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    const COMPLAINT: &str = "[mp3float @ 0x1] Header missing";

    fn frames(count: usize) -> Vec<u8> {
        [&[0xff, 0xfb, 0x90, 0x44][..], &[0; 413]].concat().repeat(count)
    }

    fn reason(parts: &[&[u8]], decoder_error: &str) -> Option<String> {
        find(Cursor::new(parts.concat()), decoder_error).unwrap()
    }

    #[test]
    fn joined_advertisement_is_harmless_but_a_hole_is_not() {
        let cover = [&b"ID3\x03\0\0\0\x08\0\0"[..], &vec![7; 8 << 14]].concat();
        assert_eq!(reason(&[&cover, &frames(400), b"TAG", &[b' '; 125], &frames(400)], COMPLAINT), None);
        let hole = reason(&[&frames(400), &vec![0; 40_000], &frames(400)], COMPLAINT);
        assert_eq!(hole.as_deref(), Some("it is damaged (Header missing)"));
    }

    #[test]
    fn other_formats_must_decode_without_an_error() {
        let wave = [&b"RIFF\0\0\0\0WAVEfmt "[..], &[0; 9_000]].concat();
        assert_eq!(reason(&[&wave], ""), None);
        assert!(reason(&[&wave], "Invalid data").is_some());
    }

    #[test]
    fn file_that_is_still_being_uploaded_to_its_server_is_incomplete() {
        let mut first = frames(1);
        let header =
            [&b"Info"[..], &3_u32.to_be_bytes(), &100_u32.to_be_bytes(), &(101 * 417_u32).to_be_bytes()].concat();
        first[36..52].copy_from_slice(&header);
        assert_eq!(reason(&[&first, &frames(100)], ""), None);
        assert!(reason(&[&first, &frames(60)], "").unwrap().contains("incomplete"));
    }
}
