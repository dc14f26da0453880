//! Seeded property tests.

use bytes::BytesMut;
use proptest::{collection::vec, prelude::*, sample::Index, test_runner::RngSeed};
use rml_rtmp::{chunk_io::ChunkSerializer, messages::MessagePayload, time::RtmpTimestamp};

use super::*;
use crate::chunks::ChunkReader;

fn read_all(mut reader: ChunkReader, bytes: &[u8], read_bytes: usize) -> Vec<MessagePayload> {
    let (mut input, mut messages) = (BytesMut::new(), Vec::new());
    for read in bytes.chunks(read_bytes) {
        input.extend_from_slice(read);
        messages.extend(std::iter::from_fn(|| reader.next(&mut input, MESSAGE_BYTES_MAX).unwrap()));
    }
    messages
}

fn payload(type_id: u8, time_ms: u32, length: usize) -> MessagePayload {
    let data = vec![type_id; length].into();
    MessagePayload { timestamp: RtmpTimestamp::new(time_ms), type_id, message_stream_id: 1, data }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1935), ..ProptestConfig::default() })]

    #[test]
    fn key_carries_any_mount_and_login(mount in "(/[^/]{1,6}){1,3}", user in ".*", password in ".*") {
        let key = StreamKey::parse("live", &StreamKey::format(&mount, &user, &password)).unwrap();
        prop_assert_eq!((key.passwords().remove(0), key.user, key.mount), (password, Some(user), mount));
    }

    #[test]
    fn compressed_headers_are_read(
        steps in vec((8..10_u8, prop_oneof![Just(20), Just(1 << 24), any::<u32>()], 200..202_usize), 1..12),
        chunk_bytes in 8..300_u32,
        read_bytes in 1..200_usize,
    ) {
        let (mut serializer, mut reader, mut time_ms) = (ChunkSerializer::new(), ChunkReader::default(), 0_u32);
        serializer.set_max_chunk_size(chunk_bytes, RtmpTimestamp::new(0)).unwrap();
        reader.set_chunk_size(chunk_bytes).unwrap();
        let (mut sent, mut bytes) = (Vec::new(), Vec::new());
        for (type_id, step_ms, length) in steps {
            time_ms = time_ms.wrapping_add(step_ms);
            let message = payload(type_id, time_ms, length);
            bytes.extend(serializer.serialize(&message, false, false).unwrap().bytes);
            sent.push(message);
        }
        prop_assert_eq!(read_all(reader, &bytes, read_bytes), sent);
    }

    #[test]
    fn interleaved_messages_are_reassembled(time_ms: u32, repeats_time: bool, read_bytes in 1..200_usize) {
        let streams = [(3, 1), (70, 2), (4_000, 3)];
        let all = streams.map(|(id, type_id)| chunks(id, type_id, time_ms, &[type_id; 300], repeats_time));
        let bytes: Vec<_> = (0..9).flat_map(|turn| all[turn % 3][turn / 3].clone()).collect();
        let expected = streams.map(|(_, type_id)| payload(type_id, time_ms, 300));
        prop_assert_eq!(read_all(ChunkReader::default(), &bytes, read_bytes), expected);
    }

    #[test]
    fn handover_at_any_byte_changes_nothing(start_ms: u32, at: Index) {
        let (mut session, input) = (publishing(), show(start_ms));
        let (before, after) = input.split_at(at.index(input.len()));
        session.receive(before).unwrap();
        let mut restored = rmp_serde::from_slice(&rmp_serde::to_vec_named(&session).unwrap()).unwrap();
        prop_assert_eq!(feed(&mut restored, after).unwrap(), expected_show(start_ms));
    }

    #[test]
    fn damaged_input_has_the_same_result_however_it_is_split(
        damage in vec(any::<(Index, u8)>(), 1..12),
        read_bytes in 1..200_usize,
    ) {
        let mut input = [login("live", KEY), metadata(&["width"]), show(0)].concat();
        for (at, byte) in damage {
            *at.get_mut(&mut input[handshake().len()..]) = byte;
        }
        let result = |read_bytes| {
            let mut session = Session::default();
            let media: Result<Vec<_>, _> = input.chunks(read_bytes).map(|read| feed(&mut session, read)).collect();
            media.map(|media| media.concat()).map_err(|error| error.to_string())
        };
        prop_assert_eq!(result(read_bytes), result(input.len()));
    }
}
