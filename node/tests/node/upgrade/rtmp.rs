//! A restart with an RTMP source.

use std::process::Stdio;

use super::*;

#[tokio::test]
async fn rtmp_source_stays_connected_and_its_port_stays_open() {
    let mut services = Service::cluster(1);
    let (password, port) = (services[0].create_mount("/a.mp3", MountSettings::default()).await, services[0].rtmp);
    let options = format!("-v fatal -probesize 32 -f mp3 -i - -c copy -f flv rtmp://{port}/live/a.mp3?pass={password}");
    let mut command = tokio::process::Command::new("ffmpeg");
    let mut encoder = command.args(options.split(' ')).stdin(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    // Send less than a burst, so that the listener receives the stream from its start.
    let (mut input, audio, sent) = (encoder.stdin.take().unwrap(), numbered_frames(), 30_000);
    input.write_all(&audio[..sent]).await.unwrap();
    let (mut listener, _) = wait_for_stream(services[0].http, "/a.mp3", "").await;
    restart_all(&mut services, &mut []).await;
    input.write_all(&audio[sent..]).await.unwrap();
    let mut received = vec![0; 2 * sent];
    timeout(TIMEOUT, listener.read_exact(&mut received)).await.unwrap().unwrap();
    assert!(audio.starts_with(&received), "no byte is lost or repeated");
    let mut second = connect(port, "\x03").await;
    assert_eq!(timeout(TIMEOUT, second.read_u8()).await.unwrap().unwrap(), 3);
}
