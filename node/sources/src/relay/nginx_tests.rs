//! Tests the relay's HTTP client against nginx, configured like a CDN.

use std::{net::TcpListener, process::Stdio, time::Duration};

use tokio::{
    io::AsyncReadExt,
    net::TcpStream,
    process::Command,
    time::{sleep, timeout},
};

use super::mock::{client, mp3, open};

const TIMEOUT: Duration = Duration::from_secs(30);
const CONFIGURATION: &str = r#"
    daemon off; master_process off; pid nginx.pid; error_log stderr;
    events {}
    http {
        access_log off;
        client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
        gzip on; gzip_types *; gzip_min_length 1;
        server {
            listen ADDRESS; root .;
            location = /start { add_header Set-Cookie "ticket=1; Path=/"; return 302 /list.m3u8; }
            location / {
                if ($cookie_ticket != 1) { return 403; }
                auth_basic radio; auth_basic_user_file users;
            }
        }
    }"#;

#[tokio::test]
async fn cookies_credentials_gzip_and_ranges_work_with_nginx() {
    if !autoradio_skip::require_program("nginx") {
        return;
    }
    // No other test uses this address, so the port stays free until nginx binds it.
    let address = TcpListener::bind("127.0.37.3:0").unwrap().local_addr().unwrap();
    let (folder, audio) = (tempfile::tempdir().unwrap(), mp3(1));
    let write = |name: &str, bytes: &[u8]| std::fs::write(folder.path().join(name), bytes).unwrap();
    write("nginx.conf", CONFIGURATION.replace("ADDRESS", &address.to_string()).as_bytes());
    write("users", b"anna:{PLAIN}secret\n");
    write("list.m3u8", b"#EXTM3U\nshow\n");
    write("show", &audio);
    let mut nginx = Command::new("nginx");
    nginx.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(folder.path()).stdin(Stdio::null());
    let _nginx = nginx.kill_on_drop(true).spawn().unwrap();
    let listens = async {
        while TcpStream::connect(address).await.is_err() {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, listens).await.expect("nginx starts");

    let start = format!("http://anna:secret@{address}/start");
    let mut received = vec![0; audio.len()];
    open(&client(), &start).await.unwrap().bytes.read_exact(&mut received).await.unwrap();
    assert!(received == audio);

    let (client, start) = (client(), start.parse().unwrap());
    let client = client.for_attempt(&start);
    let list = client.get(&start).await.unwrap();
    assert_eq!((list.head.header("content-encoding"), list.head.is_chunked()), (Some("gzip"), true));
    let mut range = client.get_range(&list.url.join("show").unwrap(), 417..425).await.unwrap();
    assert_eq!(range.head.status, 206);
    assert_eq!(range.read_all(8, "the range").await.unwrap(), audio[417..425]);
}
