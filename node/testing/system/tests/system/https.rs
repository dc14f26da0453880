//! Gets ACME certificates from Pebble, the test server of Let's Encrypt. This is a short run of `scripts/try-https`.

use std::process::{Command, Stdio};

/// The options for `scripts/try-https`. The certificate lifetime is long enough for a busy machine.
const OPTIONS: [&str; 4] = ["--renewals=2", "--life=18", "--listeners=12", "--strangers=20"];

fn try_https(options: &[&str]) {
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../scripts/try-https"));
    let status = script.args(options).stdin(Stdio::null()).status();
    assert!(status.expect("python3 is installed").success());
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_certificate_comes_by_itself_whatever_goes_wrong_and_is_renewed_under_listeners() {
    try_https(&OPTIONS);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn orders_follow_the_delegation_check_renewal_information_and_retry_after() {
    try_https(&["--renewal-rules"]);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn addresses_and_names_get_a_certificate_without_a_delegation() {
    try_https(&["--without-delegation"]);
}
