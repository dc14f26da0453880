use super::*;

const PEER: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1));

fn resolved(change: impl FnOnce(&mut Options), own: OwnFiles) -> Result<Clients, String> {
    let mut options = Options::default();
    change(&mut options);
    let facts = HostFacts { own_files: own, ..HostFacts::default() };
    resolve(&options, &facts, PEER).map_err(|error| error.to_string())
}

fn listen(options: &mut Options, urls: &[&str]) {
    options.listen_client_urls = urls.iter().map(|url| (*url).to_owned()).collect();
}

fn pair(options: &mut Options) {
    (options.cert_file, options.key_file) = (Some("/c".into()), Some("/k".into()));
}

fn own() -> OwnFiles {
    OwnFiles { ca: Some("/own/ca".into()), pair: Some(("/own/c".into(), "/own/k".into())) }
}

#[test]
fn plain_on_loopback_by_default() {
    let clients = resolved(|_| {}, OwnFiles::default()).unwrap();
    assert_eq!(clients.plain, ["127.0.0.1:2379".parse().unwrap()]);
    assert_eq!(clients.tls, ClientTls::default());
    assert_eq!(clients.advertised, ["http://127.0.0.1:2379"]);
}

#[test]
fn urls_are_split_by_scheme_and_wildcards_advertise_the_peer_ip() {
    let clients = resolved(
        |options| {
            listen(options, &["http://127.0.0.1:2379", "https://0.0.0.0:2400/"]);
            pair(options);
            options.trusted_ca_file = Some("/ca".into());
        },
        OwnFiles::default(),
    );
    let clients = clients.unwrap();
    assert_eq!(clients.plain, ["127.0.0.1:2379".parse().unwrap()]);
    assert_eq!(clients.tls.listen, ["0.0.0.0:2400".parse().unwrap()]);
    let files = TlsFiles { cert: "/c".into(), key: "/k".into(), trusted_ca: Some("/ca".into()) };
    assert_eq!(clients.tls.files, Some(files));
    assert_eq!(clients.advertised, ["http://127.0.0.1:2379", "https://203.0.113.1:2400"]);
}

#[test]
fn detected_files_are_used_and_require_client_certificates() {
    let clients = resolved(|_| {}, own()).unwrap();
    assert_eq!((clients.plain.len(), clients.tls.listen.len()), (0, 1));
    assert_eq!(clients.advertised, ["https://127.0.0.1:2379"]);
    let files = TlsFiles { cert: "/own/c".into(), key: "/own/k".into(), trusted_ca: Some("/own/ca".into()) };
    assert_eq!(clients.tls.files, Some(files));
    let given = resolved(
        |options| {
            pair(options);
            listen(options, &["https://127.0.0.1:1"]);
        },
        own(),
    );
    let files = given.unwrap().tls.files.unwrap();
    assert_eq!((files.cert, files.trusted_ca), ("/c".into(), Some("/own/ca".into())));
    let plain = resolved(|options| listen(options, &["http://127.0.0.1:1"]), own()).unwrap();
    assert_eq!(plain.tls, ClientTls::default(), "an explicit http:// URL disables TLS");
}

#[test]
fn cluster_ca_is_used_without_files() {
    let clients = resolved(|options| listen(options, &["https://192.0.2.1:2379"]), OwnFiles::default()).unwrap();
    assert_eq!(clients.tls, ClientTls { listen: vec!["192.0.2.1:2379".parse().unwrap()], files: None });
}

#[test]
fn inconsistent_options_are_rejected() {
    let none = OwnFiles::default;
    let error = |change: &dyn Fn(&mut Options)| resolved(change, none()).unwrap_err();
    insta::assert_snapshot!(
        error(&|options| options.cert_file = Some("/c".into())),
        @r#"--cert-file "/c": --key-file is also required"#
    );
    insta::assert_snapshot!(
        error(&|options| options.key_file = Some("/k".into())),
        @r#"--key-file "/k": --cert-file is also required"#
    );
    insta::assert_snapshot!(
        error(&|options| options.client_cert_auth = true),
        @r#"--client-cert-auth "true": --trusted-ca-file is required to verify client certificates"#
    );
    insta::assert_snapshot!(
        error(&|options| options.trusted_ca_file = Some("/ca".into())),
        @r#"--trusted-ca-file "/ca": client certificates need TLS: also set --cert-file and --key-file"#
    );
    insta::assert_snapshot!(
        error(&|options| listen(options, &["https://host:2379"])),
        @r#"--listen-client-urls "https://host:2379": expected https://ADDR:PORT with one of this machine's IP addresses"#
    );
}
