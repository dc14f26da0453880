use std::io::{self, Read, Seek, SeekFrom};

use super::*;
use crate::{Cover, TagError, source::READ_BYTES_MAX};

/// A file of 4 GiB that repeats `filler` after its head. Reading fails if there is no filler.
struct HugeFile {
    head: Vec<u8>,
    filler: Vec<u8>,
    position: u64,
    bytes_read: usize,
}

impl HugeFile {
    const BYTES: u64 = 4 << 30;

    fn new(head: &[u8], filler: &[u8]) -> Self {
        Self { head: head.to_vec(), filler: filler.repeat(1_000), position: 0, bytes_read: 0 }
    }
}

impl Read for HugeFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let data = match (self.position as usize).checked_sub(self.head.len()) {
            None => &self.head[self.position as usize..],
            Some(offset) => &self.filler[offset.checked_rem(self.filler.len()).ok_or(io::ErrorKind::TimedOut)?..],
        };
        let count = data.take(Self::BYTES.saturating_sub(self.position)).read(buffer)?;
        self.position += count as u64;
        self.bytes_read += count;
        Ok(count)
    }
}

impl Seek for HugeFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = match to {
            SeekFrom::Start(offset) => offset,
            SeekFrom::End(offset) => Self::BYTES.saturating_add_signed(offset),
            SeekFrom::Current(offset) => self.position.saturating_add_signed(offset),
        };
        Ok(self.position)
    }
}

#[test]
fn endless_structures_are_not_read_to_their_end() {
    let full_page = [&padded(b"OggS", 26)[..], &[255; 256], &[0; 255 * 255]].concat();
    for (head, filler) in [
        (b"ID3\x03\0\0\x7f\x7f\x7f\x7f".to_vec(), frame(3, "TPE1", b"\0Ann")),
        (Vec::new(), id3v2(3, &[])),
        (Vec::new(), vec![0]),
        (wav(&[]), info(b"Ann", b"One")),
        (flac(&[], &[])[..42].to_vec(), vec![1, 0, 0, 0]),
        (atom(b"ftyp", b"M4A \0\0\0\0"), atom(b"free", b"")),
        (ogg(&[&padded(b"OpusHead", 19)]), full_page),
        (ogg(&[b"\x7fFLAC\x01\0\0\x01fLaC"]), ogg(&[b"a"])),
    ] {
        let mut file = HugeFile::new(&head, &filler);
        assert!(!matches!(crate::read(&mut file), Err(TagError::Io(_))));
        assert!(file.bytes_read <= READ_BYTES_MAX);
    }
}

#[test]
fn failing_disk_is_not_taken_for_a_file_without_tags() {
    assert!(matches!(crate::read(HugeFile::new(&mp3(), b"")), Err(TagError::Io(_))));
}

#[test]
fn large_pictures_do_not_cost_the_texts() {
    let (too_large, large) = (padded(JPEG, Cover::BYTES_MAX + 1), padded(JPEG, 15 << 20));
    for file in [
        [id3v2(3, &[("APIC", &apic(3, &too_large)), ("TIT2", b"\0One")]), mp3()].concat(),
        mp4(&[atom(b"covr", &mp4_data(13, &too_large)), atom(b"\xa9nam", &mp4_data(1, b"One"))]),
        ogg(&[b"Speex", &comments(&[&format!("COVERART={}", "/9j/".repeat(6 << 20)), "TITLE=One"])]),
    ] {
        assert_eq!(read(&[&file]), FileTags { title: "One".into(), ..FileTags::default() });
    }
    let picture = apic(4, &large);
    let tags =
        read(&[&id3v2(3, &[("APIC", &picture), ("APIC", &picture), ("APIC", &picture), ("TIT2", b"\0One")]), &mp3()]);
    assert!(tags.title == "One" && tags.cover.is_some());
}

#[test]
fn damaged_tag_costs_no_other_tag() {
    let damaged = &flac(&["TITLE=New"], &[])[..50];
    assert!(matches!(crate::read(Cursor::new(&mp4(&[])[..40])), Err(TagError::Damaged)));
    assert_eq!(read(&[&id3v2(3, &[("TIT2", b"\0Old")]), damaged]).title, "Old");
    assert_eq!(read(&[b"ID3\x03\0\0\x7f\x7f\x7f\x7f", &mp3(), &id3v1(b"", b"Old")]).title, "Old");
}

#[test]
fn no_changed_byte_and_no_truncation_causes_a_panic() {
    let id3 = |version| id3v2(version, &[("TPE1", b"\x01\xff\xfeA\0"), ("TXXX", b"\0a\0b"), ("APIC", &apic(3, JPEG))]);
    for file in [
        [id3(4), b"\xff\xfb".to_vec(), ape(&[("Title", b"One")]), id3v1(b"Ann", b"One")].concat(),
        wav(&[info(b"Ann", b"One"), chunk("id3 ", &id3(3))]),
        flac(&["TITLE=One"], &[(3, JPEG)]),
        ogg(&[&padded(b"OpusHead", 19), &[b"OpusTags", &comments(&["TITLE=One"])[..]].concat()]),
        mp4(&[atom(b"\xa9nam", &mp4_data(1, b"One")), atom(b"trkn", &mp4_data(0, &[0; 8]))]),
    ] {
        for at in 0..file.len() {
            let _any_result = crate::read(Cursor::new(&file[..at]));
            for byte in [0, 1, 2, 0x7f, 0xff] {
                let _any_result = crate::read(Cursor::new([&file[..at], &[byte], &file[at + 1..]].concat()));
            }
        }
    }
}
