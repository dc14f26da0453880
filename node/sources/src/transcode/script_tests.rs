//! Tests the generated liquidsoap scripts, including with hostile mount names.

use std::{
    collections::BTreeMap,
    io::Write as _,
    process::{Command, Stdio},
};

use proptest::prelude::*;

use super::*;

fn made(codec: Codec) -> Transcode {
    Transcode::new(probe_source(), codec)
}

fn script_of(source: &str, outputs: impl IntoIterator<Item = (MountName, Transcode)>) -> String {
    let endpoint = Endpoint { address: ([127, 0, 0, 1], 80).into(), password: "5ec2e7" };
    script(&endpoint, &Job { source: MountName::parse(source).unwrap(), outputs: outputs.into_iter().collect() })
}

#[test]
fn each_codec_and_channel_has_what_it_needs() {
    let name = |path: &str| MountName::parse(path).unwrap();
    let outputs = [
        ("/a.mp3", Transcode { bitrate_kbit_per_s: Some(60), samplerate_hz: Some(22_050), ..made(Codec::Mp3) }),
        ("/b.mp3", Transcode { quality: Some(4), stereo_mode: Some(StereoMode::JointStereo), ..made(Codec::Mp3) }),
        ("/c.ogg", Transcode { quality: Some(-1), channels: Some(1), ..made(Codec::Vorbis) }),
        ("/d.ogg", Transcode { bitrate_kbit_per_s: Some(96), ..made(Codec::Vorbis) }),
        ("/e.opus", made(Codec::Opus)),
        ("/f.flac", made(Codec::Flac)),
        ("/g.aac", made(Codec::Aac)),
    ];
    insta::assert_snapshot!(script_of("/live.ogg", outputs.map(|(path, made)| (name(path), made))), @r#"
    in_stereo = input.http(self_sync=true, timeout=86400., poll_delay=0.5, user_agent="5ec2e7", "http://127.0.0.1:80/_stream/live.ogg")
    in_mono = input.http(self_sync=true, timeout=86400., poll_delay=0.5, user_agent="5ec2e7", "http://127.0.0.1:80/_stream/live.ogg")
    output.icecast(%mp3(bitrate=56, samplerate=22050, stereo), fallible=true, host="127.0.0.1", port=80, user="autoradio", password="5ec2e7", mount="/a.mp3", format="audio/mpeg", in_stereo)
    output.icecast(%mp3.vbr(quality=4, samplerate=44100, stereo, stereo_mode="joint_stereo"), fallible=true, host="127.0.0.1", port=80, user="autoradio", password="5ec2e7", mount="/b.mp3", format="audio/mpeg", in_stereo)
    output.icecast(%vorbis(samplerate=44100, channels=1, quality=-0.1), fallible=true, host="127.0.0.1", port=80, user="autoradio", password="5ec2e7", mount="/c.ogg", format="application/ogg", in_mono)
    output.icecast(%vorbis.abr(samplerate=44100, channels=2, bitrate=96), fallible=true, host="127.0.0.1", port=80, user="autoradio", password="5ec2e7", mount="/d.ogg", format="application/ogg", in_stereo)
    output.icecast(%opus(samplerate=48000, channels=2, bitrate=96), fallible=true, host="127.0.0.1", port=80, user="autoradio", password="5ec2e7", mount="/e.opus", format="application/ogg", in_stereo)
    output.icecast(%ogg(%flac(samplerate=44100, channels=2, compression=5, bits_per_sample=16)), fallible=true, host="127.0.0.1", port=80, user="autoradio", password="5ec2e7", mount="/f.flac", format="application/ogg", in_stereo)
    output.icecast(%ffmpeg(format="adts", %audio(codec="aac", samplerate=44100, channels=2, b="128k")), fallible=true, host="127.0.0.1", port=80, user="autoradio", password="5ec2e7", mount="/g.aac", format="audio/aac", in_stereo)
    "#);
}

/// Generates mount names from arbitrary characters and script injection attempts.
fn names() -> impl Strategy<Value = MountName> {
    let piece = prop_oneof!["\\PC{1,12}", Just("#{shutdown()}".to_owned()), Just("^\"\\x23{1}".to_owned())];
    prop::collection::vec(piece, 1..4)
        .prop_filter_map("invalid mount name", |pieces| MountName::parse(&format!("/{}", pieces.concat())).ok())
}

/// Splits a script into its string literals and the remaining code.
fn split_literals(script: &str) -> (Vec<&str>, String) {
    let all: Vec<&str> = script.split('"').collect();
    (all.iter().skip(1).step_by(2).copied().collect(), all.iter().step_by(2).copied().collect())
}

proptest! {
    /// Mount names affect only string literals, and those contain only safe characters.
    #[test]
    fn no_name_becomes_code(source in names(), output in names()) {
        let script = script_of(source.as_str(), [(output, made(Codec::Mp3))]);
        let (literals, code) = split_literals(&script);
        prop_assert!(literals.iter().all(|literal| literal.chars().all(|c| c.is_ascii_alphanumeric() || "/-._~%:".contains(c))));
        let (_, plain) = split_literals(&script_of("/a", [(MountName::parse("/b").unwrap(), made(Codec::Mp3))])).clone();
        prop_assert_eq!(code, plain);
    }
}

/// Checks scripts with hostile names against the real liquidsoap, if it is installed.
#[test]
fn liquidsoap_accepts_the_scripts() {
    let names = ["/a;shutdown()", "/${HOME}", "/(*", "/ü{1+1}", "/'|`id`", "/a&b=c,d"];
    let outputs = |codec| names.map(|name| (MountName::parse(name).unwrap(), made(codec)));
    if !autoradio_skip::require_program("liquidsoap") {
        return;
    }
    for codec in Codec::ALL {
        assert_eq!(check_script(&script_of("/a'+b@c", BTreeMap::from(outputs(codec)))), Ok(()), "{codec:?}");
    }
}

/// Runs `liquidsoap --check` on a script. liquidsoap refuses to run as root, so root switches user first.
fn check_script(script: &str) -> Result<(), String> {
    let is_root = std::fs::metadata("/proc/self").is_ok_and(|me| std::os::unix::fs::MetadataExt::uid(&me) == 0);
    let mut command = Command::new(if is_root { "setpriv" } else { "liquidsoap" });
    if is_root {
        command.args(["--reuid", "liquidsoap", "--regid", "liquidsoap", "--init-groups", "liquidsoap"]);
    }
    command.args(["--no-stdlib", "--check", "-"]).current_dir("/").stdin(Stdio::piped());
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("liquidsoap starts");
    child.stdin.take().expect("stdin is piped").write_all(script.as_bytes()).expect("liquidsoap reads the script");
    let ended = child.wait_with_output().expect("liquidsoap ends");
    let output = [ended.stdout, ended.stderr].concat();
    if ended.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output).into_owned()) }
}
