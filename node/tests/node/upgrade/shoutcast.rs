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
    let request = CreateMountRequest { name: "/a.mp3".into(), settings: Some(settings), ..Default::default() };
    let mut admin = AdminClient::connect(format!("http://{}", services[0].clients)).await.unwrap();
    let password = admin.create_mount(request).await.unwrap().into_inner().password;
    let handshake = format!("{password}\nicy-name:A\n\n");
    let mut source = eventually("the port is open", async || send(port, &handshake).await.ok()).await;
    // Stop in the middle of a frame, and send less than a burst.
    let (audio, sent) = (numbered_frames(), 20_000);
    source.write_all(&audio[..sent]).await.unwrap();
    let mut listener = eventually("the mount plays", async || {
        let mut stream = send(services[0].http, "GET /a.mp3 HTTP/1.0\r\n\r\n").await.ok()?;
        is_ok(&mut stream).await.then_some(stream)
    })
    .await;
    restart_all(&mut services, &mut []).await;
    source.write_all(&audio[sent..]).await.unwrap();
    let mut received = vec![0; 2 * sent];
    timeout(TIMEOUT, listener.read_exact(&mut received)).await.unwrap().unwrap();
    assert!(audio.starts_with(&received), "no byte is lost or repeated");
    let (mut second, mut response) = (send(port, "wrong\n").await.unwrap(), String::new());
    timeout(TIMEOUT, second.read_to_string(&mut response)).await.unwrap().unwrap();
    assert_eq!(response, "invalid password\r\n");
}
