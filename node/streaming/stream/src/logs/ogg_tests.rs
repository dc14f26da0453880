//! Tests of what listeners receive when one Ogg chain follows another.

use std::{sync::Arc, time::Duration};

use autoradio_machine::MountName;
use autoradio_media::{Change, EpochStart, Frame, FrameKind, Position};
use bytes::Bytes;
use tokio::time::timeout;

use super::{Burst, ListenerStart, LiveMount, awake_clock::AwakeClock};

/// An Ogg page with one packet. The checksum is left at zero, because nothing here verifies it.
fn page(flags: u8, granule: u64, sequence: u32, packet: &[u8]) -> Vec<u8> {
    let length = u8::try_from(packet.len()).unwrap();
    let head =
        [&b"OggS\0"[..], &[flags], &granule.to_le_bytes(), &7u32.to_le_bytes(), &sequence.to_le_bytes(), &[0; 4]];
    [&head.concat()[..], &[1, length], packet].concat()
}

/// A song's headers and one second of audio. A different `gain` simulates a different encoder.
fn song(title: &str, gain: u8) -> [(FrameKind, Vec<u8>); 2] {
    let head = [&b"OpusHead\x01\x02\x38\x01\x80\xbb\0\0"[..], &[gain, 0, 0]].concat();
    let comment = format!("TITLE={title}");
    let length = |text: &str| u32::try_from(text.len()).unwrap().to_le_bytes();
    let tags = [b"OpusTags", &length("")[..], &1u32.to_le_bytes(), &length(&comment), comment.as_bytes()].concat();
    let headers = [page(2, 0, 0, &head), page(0, 0, 1, &tags)].concat();
    [(FrameKind::Header, headers), (FrameKind::Join, page(0, 48_000, 2, &[0xfc; 9]))]
}

fn append(live: &LiveMount, first: u64, song: [(FrameKind, Vec<u8>); 2]) {
    let frame = |(seq, (kind, data)): (u64, (FrameKind, Vec<u8>))| Frame {
        position: Position { epoch: 1, seq },
        kind,
        duration_us: if kind == FrameKind::Join { 1_000_000 } else { 0 },
        data: data.into(),
    };
    live.append((first..).zip(song).map(frame).collect(), None).unwrap();
}

fn count(bytes: &Bytes, needle: &[u8]) -> usize {
    bytes.windows(needle.len()).filter(|window| *window == needle).count()
}

/// Plays `songs` to a player and a browser that both joined during the first song.
/// Returns, for each listener, the number of headers and the format change in each chunk.
async fn received(songs: &[(&str, u8)]) -> [Vec<(usize, Option<Change>)>; 2] {
    let live = Arc::new(LiveMount::new(MountName::parse("/live").unwrap(), 1, AwakeClock::default()));
    live.begin_epoch(EpochStart::new(1, "audio/ogg", None)).unwrap();
    append(&live, 0, song("First", 0));
    let mut listeners = [live.listen(), live.listen().with_one_chain(true)];
    let (mut received, mut numbers) = ([Vec::new(), Vec::new()], [0; 2]);
    for ((listening, received), upto) in listeners.iter_mut().zip(&mut received).zip(&mut numbers) {
        let ListenerStart { burst, number, .. } = listening.join(Burst::Fixed(Duration::from_secs(5))).await.unwrap();
        received.push((count(&burst.bytes, b"OpusHead"), burst.change));
        *upto = number;
    }
    for (at, (title, gain)) in (1..).zip(songs) {
        append(&live, 2 * at, song(title, *gain));
    }
    live.feeds().seal(Duration::from_secs(1));
    for ((listening, received), number) in listeners.iter_mut().zip(&mut received).zip(&mut numbers) {
        while let Ok(Ok(Some(chunk))) = timeout(Duration::ZERO, listening.chunk_after(*number)).await {
            *number += 1;
            received.push((count(&chunk.bytes, b"OpusHead"), chunk.change));
        }
    }
    assert_eq!(live.feeds().listeners(), 2);
    drop(listeners);
    assert_eq!(live.feeds().listeners(), 0);
    received
}

/// Browsers stop playing at the second chain.
#[tokio::test]
async fn browsers_receive_one_chain_and_players_one_per_song() {
    let [player, browser] = received(&[("Second", 0), ("Third", 0)]).await;
    assert_eq!(player, [(1, None), (2, None)]);
    assert_eq!(browser, [(1, None), (0, None)]);
}

#[tokio::test]
async fn decoder_setup_change_starts_a_flagged_chunk() {
    for received in received(&[("Second", 0), ("Third", 9)]).await {
        assert_eq!(received.last(), Some(&(1, Some(Change::Setup))));
        assert_eq!(received.len(), 3);
    }
}
