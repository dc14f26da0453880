//! Certificates by ACME, from pebble: the short form of `scripts/try-https`.

use std::process::{Command, Stdio};

#[test]
#[ignore = "needs root and network namespaces"]
fn a_certificate_comes_by_itself_whatever_goes_wrong_and_is_renewed_under_listeners() {
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/try-https"));
    let status = script.args(["--renewals=2", "--listeners=12", "--strangers=20"]).stdin(Stdio::null()).status();
    assert!(status.expect("python3 is installed").success());
}
