//! Viewers of a video mount stay connected when its origin dies.

use std::{path::Path, process::Command};

use autoradio_system::{Cluster, Host, Recording, wait_until};

use super::sender::{LOG, STEP_TIMEOUT, listen, origin, send};

/// A picture shows the low bits of its number as eight bars. Filler data makes the stream about 60 kB per second.
const ENCODER: &str = "ffmpeg -v error -nostdin -re -f lavfi \
    -i \"color=s=32x32:r=25,geq=lum='16+219*mod(floor(N/pow(2,floor(X/4))),2)':cb=128:cr=128\" \
    -f lavfi -i sine -c:v libx264 -preset veryfast -g 25 -b:v 300k -maxrate 300k -bufsize 300k -nal-hrd cbr -c:a aac";
/// More than a node can have queued for a viewer, so some of it comes from the new origin.
const PROGRESS_BYTES: u64 = 180_000;

/// Decodes what the viewer has received, and returns the steps between the numbers of consecutive pictures.
fn picture_steps(received: &Path) -> Vec<u8> {
    let mut stream = std::fs::read(received).expect("the viewer has a file");
    // End before the last key frame, which has the random access indicator.
    let is_key_frame =
        |packet: &[u8; 188]| packet[1..3] == [0x41, 0] && packet[3] & 0x20 != 0 && packet[4] > 0 && packet[5] == 0x40;
    stream.truncate(188 * stream.as_chunks::<188>().0.iter().rposition(is_key_frame).expect("a key frame"));
    let whole = received.with_extension("whole.ts");
    std::fs::write(&whole, stream).expect("the file is written");
    // A wrong continuity counter or a time stamp that goes back causes a warning.
    let outputs = "-c copy -f null - -vf setpts=N/TB -fps_mode passthrough -f rawvideo -";
    let output = Command::new("ffmpeg")
        .args(["-v", "warning", "-i"])
        .arg(whole)
        .args(outputs.split(' '))
        .output()
        .expect("ffmpeg runs");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    let number = |picture: &[u8]| (0..8).map(|bit| u8::from(picture[4 * bit + 2] > 127) << bit).sum();
    let numbers: Vec<u8> = output.stdout.chunks(32 * 32 * 3 / 2).map(number).collect();
    assert!(numbers.len() > 50, "{numbers:?}");
    numbers.windows(2).map(|two| two[1].wrapping_sub(two[0])).collect()
}

#[test]
#[ignore = "needs root and network namespaces"]
fn viewers_continue_when_the_origin_of_two_nodes_dies() {
    let mut cluster = Cluster::up(2);
    let _sender = send(&cluster, "/sent.ts", LOG, &format!("{ENCODER} -f mpegts - | SEND"));
    let password = cluster.create_mount(2, "/direct.ts").password;
    let to =
        |host| format!("{ENCODER} -content_type video/mp2t -f mpegts icecast://source:{password}@{host}:80/direct.ts");
    let reconnecting = format!("{}; until {}; do sleep 0.5; done", to("host1"), to("host2"));
    let _encoder = cluster.testbed.spawn(Host::Client, "encoder.log", &["bash", "-c", &reconnecting]);
    assert_eq!(origin(&cluster, LOG), 1);
    let mut viewers = ["sent.ts", "direct.ts"].map(|name| listen(&cluster, name, 2, &format!("/{name}")));
    Recording::wait_more_of_each(&viewers, PROGRESS_BYTES / 3, STEP_TIMEOUT);

    cluster.kill(1);
    let have_moved = || (cluster.log(2).matches("the stream goes on").count() >= 2).then_some(());
    wait_until("both mounts continue at host2", STEP_TIMEOUT, have_moved);
    Recording::wait_more_of_each(&viewers, PROGRESS_BYTES, STEP_TIMEOUT);
    assert!(viewers.iter_mut().all(Recording::connected));

    let [sent, direct] =
        ["sent.ts", "direct.ts"].map(|name| picture_steps(&cluster.testbed.folder("recordings").join(name)));
    assert!(sent.iter().all(|step| *step == 1), "the sender loses and repeats no picture: {sent:?}");
    // The encoder starts to count again, and up to three reordered pictures were lost with its connection.
    assert!(direct.iter().filter(|step| **step != 1).count() <= 3, "{direct:?}");
}
