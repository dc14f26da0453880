//! The ffmpeg filters that bring a live source to the loudness of the playlists.
//!
//! ffmpeg's own levellers delay the audio by one to three seconds, and raise their gain in pauses. This one is an
//! `aeval` expression. It follows the loudness only while there is speech or music, and does not amplify pauses.

use autoradio_media::Encoding;

/// The loudness of the playlists.
const TARGET_LUFS: f64 = -16.0;
/// The range of the gain, as factors: -14 dB to +18 dB.
const GAIN: (f64, f64) = (0.2, 8.0);
/// Audio is a pause if it has less than this share of the programme's RMS, which is 20 dB below it.
const PAUSE_SHARE: f64 = 0.1;
/// The range of that threshold. The upper end lets a quiet voice through after loud music.
const PAUSE_LUFS: (f64, f64) = (-45.0, -30.0);
/// The time constants of three averages, in seconds. The first finds pauses, and the last sets the gain.
const INSTANT_S: f64 = 0.03;
const RECENT_S: f64 = 0.4;
const PROGRAMME_S: f64 = 2.0;
/// The gain falls at once if the recent audio is louder than the programme by this factor, which is 6 dB.
const EXCESS_MAX: f64 = 2.0;
/// The time constant of the gain's fall in a pause.
const RELEASE_S: f64 = 0.1;
/// A shorter gap is no pause, so that the ends of words do not fade.
const HOLD_S: f64 = 0.25;
/// The time constant that smooths each change of the gain, so that it does not click.
const SMOOTHING_S: f64 = 0.005;
/// The gain is computed once per this many samples, which saves most of the CPU time.
const BLOCK_SAMPLES: u32 = 128;
/// The highest sample: -2.5 dBFS, because lossy encoders overshoot.
const CEILING: f64 = 0.75;

/// The numbers of the expression's variables. `st` stores one, and `ld` loads it.
const BLOCK_ENERGY: u8 = 0;
const INSTANT_POWER: u8 = 1;
const RECENT_POWER: u8 = 2;
const PROGRAMME_RMS: u8 = 3;
const HOLD_LEFT_S: u8 = 4;
const PROGRAMME_GAIN: u8 = 5;
const WANTED_GAIN: u8 = 6;
const SMOOTH_GAIN: u8 = 7;

/// The same encoding with levelling. It follows the other filters, because resampling and mixing change the peaks.
pub(super) fn levelled(encoding: &Encoding) -> Encoding {
    Encoding { options: encoding.options.replacen(" -c:a ", &format!(",{} -c:a ", filters()), 1), ..*encoding }
}

/// The first two filters approximate the K-weighting of ITU-R BS.1770, and the second shelf undoes the first.
fn filters() -> String {
    let shelf = |gain_db: i32| format!("highshelf=f=1500:g={gain_db}:t=q:w=0.707");
    format!("highpass=f=20,{},aeval='{}':c=same,{},alimiter=limit={CEILING}:level=0", shelf(4), per_sample(), shelf(-4))
}

/// The RMS of weighted audio with this loudness. The powers of the channels add up.
fn rms(lufs: f64) -> f64 {
    10_f64.powf((lufs + 0.691) / 20.0)
}

/// Moves a variable by a share of its distance from `goal`.
fn approach(variable: u8, goal: &str, share: &str) -> String {
    format!("st({variable},ld({variable})+({goal}-ld({variable}))*{share})")
}

/// Each channel has its own variables. All measure the first two channels, so they get the same gain. `n` is the
/// sample's number, and `s` the sample rate.
fn per_sample() -> String {
    let start = format!("st({PROGRAMME_RMS},{});st({WANTED_GAIN},1);st({SMOOTH_GAIN},1)", rms(TARGET_LUFS));
    let energy = "val(0)*val(0)+if(nb_in_channels-1,val(1)*val(1))";
    let gain = approach(SMOOTH_GAIN, &format!("ld({WANTED_GAIN})"), &format!("{}/s", 1.0 / SMOOTHING_S));
    [
        format!("if(n,0,{start})"),
        format!("st({BLOCK_ENERGY},ld({BLOCK_ENERGY})+{energy})"),
        format!("if(mod(n,{BLOCK_SAMPLES}),0,{})", per_block()),
        format!("val(ch)*{gain}"),
    ]
    .join(";")
}

fn per_block() -> String {
    let share = |time_constant_s: f64| format!("{BLOCK_SAMPLES}/s/{time_constant_s}");
    // The limit keeps one damaged frame from turning the gain down for long.
    let block_power = format!("min(ld({BLOCK_ENERGY})/{BLOCK_SAMPLES},4)");
    let threshold = format!("clip(ld({PROGRAMME_RMS})*{PAUSE_SHARE},{},{})", rms(PAUSE_LUFS.0), rms(PAUSE_LUFS.1));
    let is_audible = format!("gt(sqrt(ld({INSTANT_POWER})),{threshold})");
    let recent_rms = format!("sqrt(ld({RECENT_POWER}))");
    let follow = [
        approach(RECENT_POWER, &format!("ld({INSTANT_POWER})"), &share(RECENT_S)),
        approach(PROGRAMME_RMS, &recent_rms, &share(PROGRAMME_S)),
        format!("st({PROGRAMME_RMS},max(ld({PROGRAMME_RMS}),{recent_rms}/{EXCESS_MAX}))"),
    ]
    .join(";");
    let pause_gain = format!("min(ld({PROGRAMME_GAIN}),max(1,ld({WANTED_GAIN})*(1-{})))", share(RELEASE_S));
    [
        approach(INSTANT_POWER, &block_power, &share(INSTANT_S)),
        format!("st({BLOCK_ENERGY},0)"),
        format!("st({HOLD_LEFT_S},if({is_audible},{HOLD_S},ld({HOLD_LEFT_S})-{BLOCK_SAMPLES}/s))"),
        format!("if(gt(ld({HOLD_LEFT_S}),0),{follow})"),
        format!("st({PROGRAMME_GAIN},clip({}/ld({PROGRAMME_RMS}),{},{}))", rms(TARGET_LUFS), GAIN.0, GAIN.1),
        format!("st({WANTED_GAIN},if(gt(ld({HOLD_LEFT_S}),0),ld({PROGRAMME_GAIN}),{pause_gain}))"),
    ]
    .join(";")
}

#[cfg(test)]
mod tests;
