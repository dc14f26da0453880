//! A restart with a converted source.

use autoradio_media::Parser;

use super::*;

#[tokio::test]
async fn converted_source_and_its_listener_stay_connected() {
    let mut services = Service::cluster(1);
    let settings = MountSettings { convert_sources: Some(true), hold_ms: Some(60_000), ..Default::default() };
    let login = basic_authorization("source", services[0].create_mount("/a.mp3", settings).await);
    let mut source =
        connect(services[0].http, &format!("SOURCE /a.mp3 HTTP/1.0\r\nAuthorization: {login}\r\n\r\n")).await;
    assert!(is_ok(&mut source).await);
    let cuts = Parser::new("audio/ogg").push(&Bytes::from_static(SONG));
    let ends_us = cuts.iter().scan(0, |total_us, cut| {
        *total_us += cut.duration_us;
        Some(*total_us)
    });
    let (before, after) = cuts.split_at(ends_us.take_while(|end_us| *end_us <= 2_000_000).count());
    let joined = |cuts: &[autoradio_media::Cut]| cuts.iter().flat_map(|cut| cut.data.to_vec()).collect::<Vec<u8>>();
    source.write_all(&joined(before)).await.unwrap();
    let (mut listener, _) = wait_for_stream(services[0].http, "/a.mp3", "").await;
    restart_all(&mut services, &mut []).await;
    source.write_all(&joined(after)).await.unwrap();
    // Three seconds at 128 kbit/s, so more than the first process has converted.
    let mut received = vec![0; 48_000];
    timeout(TIMEOUT, listener.read_exact(&mut received)).await.unwrap().unwrap();
    let mut parser = Parser::new("audio/mpeg");
    parser.push(&received.into());
    assert_eq!((parser.describe().to_string().as_str(), parser.skipped_bytes()), ("mp3 44100 Hz stereo 128 kbit/s", 0));
}
