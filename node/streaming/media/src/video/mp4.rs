//! Writes video as fragmented MP4, for HLS and for browsers' Media Source Extensions.

use mp4_atom::{
    Codec, Decode, Dinf, Dref, DrefEntry, Encode, Ftyp, Hdlr, Mdhd, Mdia, Mfhd, Minf, Moof, Moov, Mvex, Mvhd, Stbl,
    Stco, Stsd, Tfdt, Tfhd, Tkhd, Traf, Trak, Trex, Trun, TrunEntry, TrunSamples, Url,
};

use super::{Sample, Tracks, layout::flicks_of_us};
use crate::track::rescale;

/// The time scale of the video track.
pub(crate) const VIDEO_TICKS_PER_S: u32 = 90_000;
const VIDEO_ID: u32 = 1;
const AUDIO_ID: u32 = 2;
/// Sample flags (ISO 14496-12 §8.8.3.1) for a sample that depends on no other, and for one that does.
const KEY_FLAGS: u32 = 0x0200_0000;
const DEPENDENT_FLAGS: u32 = 0x0101_0000;
const BOX_HEAD_BYTES: usize = 8;
/// How far decoding runs ahead of presentation. It covers two reordered pictures at 10 per second. Without it, the
/// composition offsets would be negative, and ffmpeg would then show the picture late.
const DECODE_AHEAD_FLICKS: i64 = flicks_of_us(200_000);
/// An audio packet's duration is adjusted only if the next packet's time is off by more than this.
const AUDIO_JITTER_FLICKS: i64 = flicks_of_us(10_000);

/// Builds the initialization segment. Returns `None` unless [`Tracks::fit_mp4`] is true.
#[must_use]
pub fn init(tracks: &Tracks) -> Option<Vec<u8>> {
    let mut video =
        track(VIDEO_ID, b"vide", VIDEO_TICKS_PER_S, tracks.video.entry.clone().filter(|_| tracks.fit_mp4())?);
    (video.tkhd.width, video.tkhd.height) = (tracks.video.width.into(), tracks.video.height.into());
    video.mdia.minf.vmhd.get_or_insert_default();
    let mut trak = vec![video];
    if let Some(audio) = &tracks.audio {
        let entry = Codec::decode(&mut &crate::mp4::sample_entry(audio)?[..]).ok()?;
        let mut audio = track(AUDIO_ID, b"soun", audio.rate_hz, entry);
        audio.tkhd.volume = 1.into();
        audio.mdia.minf.smhd.get_or_insert_default();
        trak.push(audio);
    }
    let defaults =
        |it: &Trak| Trex { track_id: it.tkhd.track_id, default_sample_description_index: 1, ..Trex::default() };
    let mvex = Some(Mvex { mehd: None, trex: trak.iter().map(defaults).collect() });
    let mvhd =
        Mvhd { timescale: 1_000, rate: 1.into(), volume: 1.into(), next_track_id: AUDIO_ID + 1, ..Mvhd::default() };
    let (mut out, compatible_brands) = (Vec::new(), vec![b"iso6".into(), b"mp41".into()]);
    Ftyp { major_brand: b"iso6".into(), minor_version: 0, compatible_brands }.encode(&mut out).ok()?;
    Moov { mvhd, mvex, trak, ..Moov::default() }.encode(&mut out).ok()?;
    Some(out)
}

fn track(track_id: u32, handler: &[u8; 4], timescale: u32, entry: Codec) -> Trak {
    let stbl = Stbl { stsd: Stsd { codecs: vec![entry] }, stco: Some(Stco::default()), ..Stbl::default() };
    let dinf = Dinf { dref: Dref { entries: vec![DrefEntry::Url(Url::default())] } };
    let mdia = Mdia {
        mdhd: Mdhd { timescale, language: "und".into(), ..Mdhd::default() },
        hdlr: Hdlr { handler: handler.into(), name: String::new() },
        minf: Minf { dinf, stbl, ..Minf::default() },
    };
    Trak { tkhd: Tkhd { track_id, enabled: true, in_movie: true, ..Tkhd::default() }, mdia, ..Trak::default() }
}

/// Builds a fragment from whole groups of pictures. `number` must increase with each fragment.
///
/// The first sample, a key frame, is shown at `start_flicks`. That must be at least a second, because decoding and the
/// audio start a little earlier. The next fragment's key frame is shown `duration_flicks` later.
#[must_use]
pub fn fragment(
    tracks: &Tracks,
    number: u64,
    start_flicks: u64,
    duration_flicks: u64,
    samples: &[Sample],
) -> Option<Vec<u8>> {
    let first = samples.first()?.time_flicks;
    // Round to the nearest tick, so that a duration of whole audio samples stays whole.
    let ticks = |flicks: i64, per_s: u32| {
        rescale(start_flicks.saturating_add_signed(flicks.saturating_sub(first)), per_s.saturating_mul(2)).div_ceil(2)
    };
    let (pictures, packets): (Vec<_>, Vec<_>) = samples.iter().partition(|sample| sample.is_video);
    let end = first.saturating_add_unsigned(duration_flicks);
    let mut traf = vec![video_run(&pictures, end, |flicks| ticks(flicks, VIDEO_TICKS_PER_S))?];
    traf.extend(tracks.audio.as_ref().and_then(|audio| audio_run(&packets, |flicks| ticks(flicks, audio.rate_hz))));

    let bytes = |samples: &[&Sample]| samples.iter().map(|sample| sample.data.len()).sum::<usize>();
    let (mut moof, mut out) = (Moof { mfhd: Mfhd { sequence_number: number as u32 }, traf }, Vec::new());
    moof.encode(&mut out).ok()?;
    let (data_at, data_bytes) = (out.len() + BOX_HEAD_BYTES, bytes(&pictures) + bytes(&packets));
    for (run, offset) in moof.traf.iter_mut().flat_map(|traf| &mut traf.trun).zip([0, bytes(&pictures)]) {
        run.data_offset = Some(i32::try_from(data_at + offset).ok()?);
    }
    let mut out = Vec::with_capacity(data_at + data_bytes);
    moof.encode(&mut out).ok()?;
    out.extend(u32::try_from(BOX_HEAD_BYTES + data_bytes).ok()?.to_be_bytes());
    out.extend(b"mdat");
    pictures.iter().chain(&packets).for_each(|sample| out.extend_from_slice(&sample.data));
    Some(out)
}

/// Matroska has no decoding times, so they are derived: the nth picture is decoded shortly before the nth is shown.
fn video_run(pictures: &[&Sample], end: i64, ticks: impl Fn(i64) -> u64) -> Option<Traf> {
    let shown = pictures.iter().map(|picture| picture.time_flicks).chain([end]);
    let mut decoded: Vec<_> = shown.map(|time| ticks(time.saturating_sub(DECODE_AHEAD_FLICKS))).collect();
    decoded.sort_unstable();
    let entries = pictures.iter().zip(decoded.windows(2)).map(|(picture, times)| {
        let offset = i128::from(ticks(picture.time_flicks)) - i128::from(times[0]);
        Some(TrunEntry {
            duration: Some(u32::try_from(times[1] - times[0]).ok()?),
            size: Some(u32::try_from(picture.data.len()).ok()?),
            flags: Some(if picture.is_key { KEY_FLAGS } else { DEPENDENT_FLAGS }),
            cts: Some(i32::try_from(offset).ok()?.into()),
        })
    });
    Some(run(VIDEO_ID, *decoded.first()?, entries.collect::<Option<_>>()?))
}

fn audio_run(packets: &[&Sample], ticks: impl Fn(i64) -> u64) -> Option<Traf> {
    let start = packets.first()?.time_flicks;
    let (mut time, mut entries) = (start, Vec::with_capacity(packets.len()));
    for (index, packet) in packets.iter().enumerate() {
        let end = time.saturating_add(packet.duration_flicks);
        let next = packets.get(index + 1).map(|next| next.time_flicks);
        let end = next.filter(|next| next.abs_diff(end) > AUDIO_JITTER_FLICKS as u64 && *next > time).unwrap_or(end);
        let (duration, size) = (u32::try_from(ticks(end) - ticks(time)).ok()?, u32::try_from(packet.data.len()).ok()?);
        entries.push(TrunEntry { duration: Some(duration), size: Some(size), flags: None, cts: None });
        time = end;
    }
    Some(run(AUDIO_ID, ticks(start), entries))
}

fn run(track_id: u32, base_media_decode_time: u64, entries: Vec<TrunEntry>) -> Traf {
    Traf {
        tfhd: Tfhd { track_id, default_sample_flags: Some(KEY_FLAGS), default_base_is_moof: true, ..Tfhd::default() },
        tfdt: Some(Tfdt { base_media_decode_time }),
        trun: vec![Trun { data_offset: Some(0), samples: TrunSamples::Explicit(entries) }],
        ..Traf::default()
    }
}
