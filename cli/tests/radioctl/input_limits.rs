//! radioctl rejects endless input. It runs with 1 GB of address space here, so an unbounded read would crash it.

use std::{fs::File, process::Command};

#[test]
fn endless_input_is_refused_with_its_limit() {
    for (arguments, code, expected) in [
        ("apply -f /dev/zero", 2, "limit of 16 MiB"),
        ("apply -f -", 2, "limit of 16 MiB"),
        ("import /dev/zero", 2, "limit of 16 MiB"),
        ("import -", 2, "limit of 16 MiB"),
        ("restore /dev/zero", 1, "no socket"),
        ("status --server 127.0.0.1:1 --cacert /dev/zero", 1, "limit of 1 MiB"),
        ("status --server 127.0.0.1:1 --user anna --password-file /dev/zero", 5, "limit of 64 KiB"),
    ] {
        let output = Command::new("/bin/sh")
            .args(["-c", r#"ulimit -v 1000000 && exec "$0" "$@""#, env!("CARGO_BIN_EXE_radioctl")])
            .args(arguments.split(' '))
            .env_clear()
            .env("AUTORADIO_ADMIN_SOCKET", "/nonexistent/admin.sock")
            .stdin(File::open("/dev/zero").expect("the device exists"))
            .output()
            .expect("radioctl runs");
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(code) && text.contains(expected), "{arguments}: {} {text}", output.status);
    }
}
