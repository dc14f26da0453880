//! A restart with a SHOUTcast source.

use super::*;
use crate::support::free_port_pair;

#[tokio::test]
async fn shoutcast_source_stays_connected_and_its_port_stays_open() {
    let mut services = Service::cluster(1);
    let mut port = free_port_pair();
    port.set_port(port.port() + 1);
    let settings =
        MountSettings { shoutcast: Some(true), shoutcast_port: Some(port.port().into()), ..Default::default() };
    let password = services[0].create_mount("/a.mp3", settings).await;
    wait_until_open(port).await;
    let mut source = connect(port, &format!("{password}\nicy-name:A\n\n")).await;
    // Stop in the middle of a frame, and send less than a burst.
    let (audio, sent) = (numbered_frames(), 20_000);
    source.write_all(&audio[..sent]).await.unwrap();
    let (mut listener, _) = wait_for_stream(services[0].http, "/a.mp3", "").await;
    restart_all(&mut services, &mut []).await;
    source.write_all(&audio[sent..]).await.unwrap();
    let mut received = vec![0; 2 * sent];
    timeout(TIMEOUT, listener.read_exact(&mut received)).await.unwrap().unwrap();
    assert!(audio.starts_with(&received), "no byte is lost or repeated");
    assert_eq!(until_closed(connect(port, "wrong\n").await).await, "invalid password\r\n");
}
