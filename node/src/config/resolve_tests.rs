use clap::Parser;

use super::*;
use crate::config::{
    args::{Cli, CliCommand},
    environment::with_environment,
};

fn facts() -> HostFacts {
    HostFacts {
        host_name: "host1.example".into(),
        host_ips: vec!["203.0.113.1".parse().unwrap()],
        route_ips: vec!["203.0.113.9".parse().unwrap()],
        local_ips: vec!["203.0.113.1".parse().unwrap(), "203.0.113.9".parse().unwrap()],
        ipv6: true,
        own_files: Default::default(),
        open_files: 20_000,
        ..HostFacts::default()
    }
}

fn options(arguments: &[&str]) -> Options {
    let words = ["autoradio-node", "run"].iter().chain(arguments);
    let CliCommand::Run(options) = Cli::try_parse_from(words).unwrap().command else {
        panic!("expected the run command")
    };
    options
}

fn config_with(arguments: &[&str], variables: &[(&str, &str)]) -> Result<Config, String> {
    let words = ["autoradio-node", "run"].iter().chain(arguments).map(|word| (*word).to_owned()).collect();
    let find = |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
    let cli = Cli::try_parse_from(with_environment(words, find)).map_err(|error| error.to_string())?;
    let CliCommand::Run(options) = cli.command else { panic!("expected the run command") };
    resolve(&options, &facts()).map_err(|error| error.to_string())
}

fn config(arguments: &[&str]) -> Result<Config, String> {
    config_with(arguments, &[])
}

#[test]
fn defaults_are_sufficient() {
    let config = config(&[]).unwrap();
    assert_eq!(config.name, "host1");
    assert_eq!(config.peer_urls, ["https://203.0.113.1:2380"]);
    assert_eq!(config.client_urls, ["http://127.0.0.1:2379"]);
    // IPv6-only machines must be able to reach each other.
    assert_eq!(config.peer_listen, ["0.0.0.0:2380", "[::]:2380"].map(|at| at.parse().unwrap()));
    assert_eq!(config.http_listen.len(), 2);
    assert_eq!(config.dns_listen, ["203.0.113.1:53".parse().unwrap()], "the domain may come later");
    assert!(config.given.is_empty(), "cluster-wide settings have no local default");
    assert_eq!(config.data_dir, Path::new("/var/lib/autoradio"));
    assert!(config.admin_socket.is_some());
}

#[test]
fn activated_sockets_override_addresses_of_their_ports() {
    let activated = ["[::]:53", "[::]:80"].map(|at| at.parse().unwrap());
    let with =
        |words: &[&str]| resolve(&options(words), &HostFacts { activated: activated.into(), ..facts() }).unwrap();
    assert_eq!([with(&[]).dns_listen, with(&[]).http_listen].concat(), activated);
    let config = with(&["--http-listen=0.0.0.0:80,0.0.0.0:8080", "--dns-listen=none"]);
    assert_eq!(config.http_listen, [activated[1], "0.0.0.0:8080".parse().unwrap()]);
    assert_eq!(config.dns_listen, []);
}

#[test]
fn dns_listens_on_real_addresses() {
    let dns = |arguments: &[&str]| config(arguments).unwrap().dns_listen;
    assert_eq!(dns(&["--domain=Radio.Example."]), ["203.0.113.1:53".parse().unwrap()]);
    let translated = dns(&["--domain=radio.example", "--public-ip=198.51.100.7"]);
    assert_eq!(translated, ["203.0.113.9:53".parse().unwrap()], "the public address belongs to a NAT router");
    assert_eq!(dns(&["--dns-listen=127.0.0.5:5300"]), ["127.0.0.5:5300".parse().unwrap()]);
    assert_eq!(dns(&["--dns-listen=none"]), []);
}

#[test]
fn etcd_environment_determines_the_name() {
    let variables = [
        ("ETCD_LISTEN_PEER_URLS", "http://0.0.0.0:2380"),
        ("ETCD_INITIAL_ADVERTISE_PEER_URLS", "http://host1:2380"),
        ("ETCD_LISTEN_CLIENT_URLS", "http://127.0.0.1:2379"),
        ("ETCD_ADVERTISE_CLIENT_URLS", "http://host1:2379/"),
        ("ETCD_INITIAL_CLUSTER_STATE", "new"),
        ("ETCD_INITIAL_CLUSTER", "node1=http://host1:2380,node2=http://host2:2380"),
    ];
    let config = config_with(&[], &variables).unwrap();
    assert_eq!(config.name, "node1");
    assert_eq!(config.client_urls, ["http://host1:2379"]);
    assert_eq!(config.initial_cluster.len(), 2);
}

#[test]
fn etcd_file_configures_a_single_node_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("etcd");
    let text = "# See etcd --help\n\
        ETCD_LISTEN_PEER_URLS=\"http://0.0.0.0:2380\"\n\
        ETCD_INITIAL_ADVERTISE_PEER_URLS=\"http://host1:2380\"\n\
        ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379\n\
        ETCD_ADVERTISE_CLIENT_URLS='http://host1:2379'\n\
        ETCD_INITIAL_CLUSTER_STATE=new\n\
        ETCD_INITIAL_CLUSTER=node1=http://host1:2380\n";
    std::fs::write(&path, text).unwrap();
    let files = crate::config::EnvironmentFiles::read(|_| Some(path.display().to_string()));
    let words = ["autoradio-node", "run"].map(str::to_owned).to_vec();
    let cli = Cli::try_parse_from(with_environment(words, |name| files.get(name))).unwrap();
    let CliCommand::Run(options) = cli.command else { panic!("expected the run command") };
    let config = resolve(&options, &facts()).unwrap();
    assert_eq!(config.name, "node1");
    assert_eq!(config.initial_cluster, [("node1".into(), "http://host1:2380".into())]);
    assert_eq!(config.peer_urls, ["http://host1:2380"]);
    assert_eq!(config.initial_cluster_state, ClusterState::New);
}

#[test]
fn durations_and_sizes_may_have_units() {
    let with_units = ["--buffer-memory=2 GiB", "--quota-backend-bytes=8GB", "--election-timeout=2.5s", "--hold=1m30s"];
    let plain = ["--buffer-memory=2048", "--quota-backend-bytes=8000000000", "--election-timeout=2500", "--hold=90"];
    assert_eq!(format!("{:?}", config(&with_units).unwrap()), format!("{:?}", config(&plain).unwrap()));
    assert!(config(&["--buffer-memory=2G"]).unwrap_err().contains(r#""2GB" or "2GiB""#));
    assert!(config(&["--buffer-memory=5kB"]).is_err() && config(&["--auth-token-ttl=0"]).is_err());
}

#[test]
fn each_wrong_option_says_what_would_be_right() {
    let error = |argument: &str| config(&[argument]).unwrap_err();
    insta::assert_snapshot!(error("--https-cert-file=a"), @"--https-cert-file: --https-key-file is also required");
    insta::assert_snapshot!(error("--hold=soon"), @r#"--hold "soon": give a duration, such as 30s, 2m or 500ms"#);
    insta::assert_snapshot!(error("--icecast=icecast2"), @r#"--icecast "icecast2": expected auto, off, or the program's absolute path"#);
    assert!(error("--rtmp-listen=yes").contains("0.0.0.0:1935"));
    insta::assert_snapshot!(error("--http-listen=80"), @r#"--http-listen "80": expected ADDR:PORT, such as 0.0.0.0:80 or [::]:80"#);
    insta::assert_snapshot!(error("--initial-cluster=a"), @r#"--initial-cluster "a": give name=http://host:2380"#);
    insta::assert_snapshot!(error("--initial-cluster=a=http://a:1,a=http://b:1"), @r#"--initial-cluster "a=http://b:1": each name and each URL may appear only once"#);
    insta::assert_snapshot!(error("--name=a b"), @r#"--name "a b": use 1 to 63 letters, digits, dashes or dots, because the name is used in DNS"#);
    insta::assert_snapshot!(error("--domain=a..b"), @r#"--domain "a..b": give a domain name, such as radio.example.com"#);
    assert!(config(&["--enable-icecast-proxy=false", "--icecast=off"]).unwrap_err().contains("remove one of the two"));
    assert!(error("--max-clients=many").contains("max-clients"));
    assert!(config(&["--name=x", "--initial-cluster=a=http://a:1"]).unwrap_err().contains("not in --initial-cluster"));
}

#[test]
fn low_file_limit_reduces_listeners_or_fails() {
    let with = |open_files| {
        let options = Options { max_clients: Some(5_000), ..options(&[]) };
        resolve(&options, &HostFacts { open_files, ..facts() })
    };
    let config = with(1_024).unwrap();
    assert!(config.max_clients < 5_000 && config.places.shortage_warning().is_some());
    assert_eq!(with(20_000).unwrap().max_clients, 5_000);
    let error = with(256).unwrap_err().to_string();
    assert!(error.contains("--max-clients") && error.contains("256") && error.contains("LimitNOFILE"), "{error}");
}

#[test]
fn cluster_wide_options_are_normalized() {
    let given = |arguments: &[&str]| config(arguments).unwrap().given;
    let all = given(&["--domain=Radio.Example.", "--nameservers=host1,HOST2", "--hold=60", "--autopilot"]);
    let texts: Vec<_> = all.iter().map(|(setting, text)| format!("{setting}={text}")).collect();
    assert_eq!(texts, ["domain=radio.example", "nameservers=host1,host2", "hold=1m", "autopilot=true"]);
    assert_eq!(given(&["--sources-need-majority"]).values().collect::<Vec<_>>(), ["true"]);
    assert!(config(&["--sources-need-majority=perhaps"]).is_err());
    let by_environment = config_with(&[], &[("DOMAIN", "--domain=radio.example")]).unwrap().given;
    assert_eq!(by_environment, given(&["--domain=radio.example"]));
}
