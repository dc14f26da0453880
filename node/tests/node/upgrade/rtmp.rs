//! A restart with an RTMP source.

use std::process::Stdio;

use super::*;

#[tokio::test]
async fn rtmp_source_stays_connected_and_its_port_stays_open() {
    let mut services = Service::cluster(1);
    let request = CreateMountRequest { name: "/a.mp3".into(), ..Default::default() };
    let mut admin = AdminClient::connect(format!("http://{}", services[0].clients)).await.unwrap();
    let (password, port) = (admin.create_mount(request).await.unwrap().into_inner().password, services[0].rtmp);
    let options = format!("-v fatal -probesize 32 -f mp3 -i - -c copy -f flv rtmp://{port}/live/a.mp3?pass={password}");
    let mut command = tokio::process::Command::new("ffmpeg");
    let mut encoder = command.args(options.split(' ')).stdin(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    // Send less than a burst, so that the listener receives the stream from its start.
    let (mut input, audio, sent) = (encoder.stdin.take().unwrap(), numbered_frames(), 30_000);
    input.write_all(&audio[..sent]).await.unwrap();
    let mut listener = eventually("the mount plays", async || {
        let mut stream = send(services[0].http, "GET /a.mp3 HTTP/1.0\r\n\r\n").await.ok()?;
        is_ok(&mut stream).await.then_some(stream)
    })
    .await;
    restart_all(&mut services, &mut []).await;
    input.write_all(&audio[sent..]).await.unwrap();
    let mut received = vec![0; 2 * sent];
    timeout(TIMEOUT, listener.read_exact(&mut received)).await.unwrap().unwrap();
    assert!(audio.starts_with(&received), "no byte is lost or repeated");
    let mut second = send(port, "\x03").await.unwrap();
    assert_eq!(timeout(TIMEOUT, second.read_u8()).await.unwrap().unwrap(), 3);
}
