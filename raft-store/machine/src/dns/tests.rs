use super::*;
use crate::{AttributedCommand, Caller, CallerIdentity, InitRequest, Member};

const DOMAIN: &str = "radio.example.org";

fn record(kind: &str, value: &str) -> Record {
    Record { ttl_s: 60, data: Data::parse(kind.parse().unwrap(), value, DOMAIN).unwrap() }
}

fn put(key: Bytes, value: impl Into<Bytes>) -> Command {
    Command::Put(PutRequest { key, value: value.into(), ..PutRequest::default() })
}

/// A cluster with the member host1.
struct Cluster {
    machine: Machine,
    index: u64,
}

impl Cluster {
    fn new() -> Self {
        let url = |port| vec![format!("http://host1:{port}")];
        let member =
            Member { id: 1, name: "Host1".into(), peer_urls: url(2380), client_urls: url(2379), ..Member::default() };
        let mut cluster = Self { machine: Machine::default(), index: 0 };
        cluster.propose(&Command::Init(InitRequest { cluster_id: 7, members: vec![member] })).unwrap();
        cluster.propose(&put(Setting::Domain.key(), DOMAIN)).unwrap();
        cluster.propose(&Command::MemberLevel { id: 1, level: crate::Level::SIXTH }).unwrap();
        cluster.propose(&Command::Raise { to: crate::Level::SIXTH }).unwrap();
        cluster
    }

    fn propose(&mut self, command: &Command) -> Result<(), String> {
        self.machine.check_values(command).map_err(|refusal| refusal.to_string())?;
        self.index += 1;
        self.machine.apply(self.index, command).result.map(drop).map_err(|refusal| refusal.to_string())
    }

    fn write(&mut self, name: &str, records: &[(&str, &str)]) -> Result<(), String> {
        let records: Vec<_> = records.iter().map(|(kind, value)| record(kind, value)).collect();
        self.propose(&put(key(name), to_json(&records)))
    }

    #[track_caller]
    fn rejects(&mut self, name: &str, records: &[(&str, &str)], reason: &str) {
        let error = self.write(name, records).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn names_are_accepted_in_relative_and_full_form() {
    for (text, name) in [
        ("@", "@"),
        ("Radio.Example.org.", "@"),
        ("WWW", "www"),
        ("www.radio.example.org", "www"),
        ("s1._domainkey", "s1._domainkey"),
        ("*.radio.example.org.", "*"),
        ("*.shows", "*.shows"),
    ] {
        assert_eq!(parse_owner(text, DOMAIN).as_deref(), Ok(name), "{text}");
    }
    for outside in ["www.example.org", "www.", "xradio.example.org", "www.other.com"] {
        assert!(matches!(parse_owner(outside, DOMAIN), Err(Invalid::OutsideZone { .. })), "{outside}");
    }
    for invalid in ["", "a b", "a..b", "a.*", "w*", "*.@", "münchen", "a/b", &"x".repeat(64)] {
        assert!(matches!(parse_owner(invalid, DOMAIN), Err(Invalid::Name(_))), "{invalid}");
    }
}

#[test]
fn values_are_normalized_and_survive_storage() {
    for (kind, text, shown) in [
        ("aaaa", "2001:DB8:0::7", "2001:db8::7"),
        ("CNAME", "@", "radio.example.org."),
        ("CNAME", "Pages.Example.NET", "pages.example.net."),
        ("MX", " 10  mail ", "10 mail.radio.example.org."),
        ("MX", "0 .", "0 ."),
        ("SRV", "1 2 5060 sip.eu.radio.example.org.", "1 2 5060 sip.eu.radio.example.org."),
        ("TXT", "v=spf1  mx -all", "v=spf1  mx -all"),
        ("TXT", "( \"v=DKIM1\\; \"\n\t\"p=\\065\\\"\" )", "v=DKIM1; p=A\""),
        ("TXT", r#""\"quoted\"""#, "\"quoted\""),
        ("CAA", "0 ISSUE letsencrypt.org", "0 issue \"letsencrypt.org\""),
        ("CAA", "128 issuewild \";\"", "128 issuewild \";\""),
    ] {
        let records = vec![record(kind, text)];
        assert_eq!(records[0].data.display(DOMAIN), shown);
        assert_eq!(from_json("www", &to_json(&records)), Ok(records));
    }
}

#[test]
fn invalid_values_are_rejected() {
    for (kind, text) in [
        (Kind::A, "2001:db8::7"),
        (Kind::A, "192.0.2.1 192.0.2.2"),
        (Kind::Cname, "192.0.2.7"),
        (Kind::Cname, "https://example.org/"),
        (Kind::Cname, "."),
        (Kind::Mx, "mail.example.org"),
        (Kind::Mx, "65536 mail"),
        (Kind::Srv, "1 2 sip"),
        (Kind::Txt, ""),
        (Kind::Txt, "a\nb"),
        (Kind::Txt, "\"open"),
        (Kind::Txt, "\"a\" b"),
        (Kind::Txt, "\"\\999\""),
        (Kind::Txt, &"x".repeat(4_097)),
        (Kind::Caa, "issue letsencrypt.org"),
        (Kind::Caa, "0 issue https://letsencrypt.org"),
    ] {
        assert!(Data::parse(kind, text, DOMAIN).is_err(), "{kind} {text}");
    }
}

#[test]
fn first_stored_format_opens() {
    let stored = include_str!("../../tests/fixtures/dns-records-1.json").trim_end();
    let records = from_json(APEX, stored.as_bytes()).unwrap();
    assert_eq!(records[0], Record { ttl_s: 3_600, data: Data::Mx(10, "mail".into()) });
    assert_eq!(to_json(&records), stored);
    assert!(from_json(APEX, stored.replace("\"version\":1", "\"version\":2").as_bytes()).is_err());
}

#[test]
fn conflicts_are_rejected_with_the_reason() {
    let mut it = Cluster::new();
    it.rejects("@", &[("A", "192.0.2.7")], "healthy nodes");
    it.rejects("@", &[("CNAME", "example.net")], "cannot be an alias");
    it.rejects("host1", &[("AAAA", "2001:db8::7")], "the node Host1");
    it.rejects("_acme-challenge", &[("TXT", "x")], "HTTPS certificates");
    it.rejects("www", &[("CNAME", "example.net"), ("TXT", "x")], "no other record");
    it.rejects("www", &[("TXT", "x"), ("TXT", "x")], "twice");
    it.rejects("@", &[("MX", "0 ."), ("MX", "10 mail")], "refuses all mail");
    it.rejects("WWW", &[("TXT", "x")], "not a valid DNS name");
    it.rejects(&["x".repeat(60).as_str(); 4].join("."), &[("TXT", "x")], "longer than 253");
    it.write("host1", &[("TXT", "v=spf1 -all")]).unwrap();
    it.write("a", &[("CNAME", "b")]).unwrap();
    it.rejects("b", &[("CNAME", "a")], "loop");
    it.propose(&put(Setting::Nameservers.key(), "ns1.radio.example.org")).unwrap();
    it.rejects("ns1", &[("CNAME", "host1")], "name servers");
    it.write("ns1", &[("A", "192.0.2.1")]).unwrap();
    it.rejects("ns1", &[("TXT", "x")], "must keep an address");
    assert!(it.propose(&put(key("www"), "192.0.2.7")).unwrap_err().contains("expected {\"version\":1"));
}

#[test]
fn caa_records_must_allow_the_clusters_ca() {
    let (ours, other) = (("CAA", "0 issue letsencrypt.org"), ("CAA", "0 issue digicert.com"));
    let mut it = Cluster::new();
    it.propose(&put(Setting::AcmeEmail.key(), "dj@example.org")).unwrap();
    it.rejects("@", &[other], "CAA 0 issue letsencrypt.org");
    it.rejects("@", &[ours, ("CAA", "0 issuewild ;")], "CAA 0 issuewild letsencrypt.org");
    it.rejects("@", &[("CAA", "0 issue letsencrypt.org; validationmethods=http-01")], "must allow");
    it.rejects("@", &[ours, ("CAA", "128 future x")], "critical CAA tag future");
    it.write("www", &[other]).unwrap();
    it.write("@", &[ours, other]).unwrap();
    it.rejects("@", &[other], "must allow");
    it.propose(&put(Setting::AcmeDirectory.key(), "https://ca.example.net/dir")).unwrap();
    it.write("@", &[other]).unwrap();
    it.rejects("@", &[("CAA", "0 issue ;")], "must allow");
}

#[test]
fn number_of_names_is_limited() {
    let mut it = Cluster::new();
    (0..NAMES_MAX).for_each(|n| it.write(&format!("n{n}"), &[("TXT", "x")]).unwrap());
    it.rejects("more", &[("TXT", "x")], "limit of 500 names");
    it.write("n0", &[("TXT", "y")]).unwrap();
}

#[test]
fn changes_are_audited_and_kept_in_snapshots() {
    let mut it = Cluster::new();
    it.write("@", &[("TXT", "kept"), ("MX", "10 old")]).unwrap();
    let command = put(key(APEX), to_json(&[record("TXT", "kept"), record("MX", "10 new")]));
    let caller = Caller { who: CallerIdentity::Trusted { name: "root".into() }, from: String::new(), at_ms: 1 };
    it.propose(&Command::As(Box::new(AttributedCommand { caller, command }))).unwrap();
    let entry = it.machine.audit().next().unwrap();
    assert_eq!(
        [&entry.action, &entry.target, &entry.old, &entry.new],
        ["DNS records changed", "@", "MX 10 old (TTL 60 s)", "MX 10 new (TTL 60 s)"]
    );
    let restored = Machine::from_snapshot(&it.machine.to_snapshot()).unwrap();
    assert_eq!(restored.catalog().dns_records[APEX].len(), 2);
}
