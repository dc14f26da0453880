use super::*;

const DATE: &str = "Tue, 24 Nov 2026 09:00:00 GMT";

/// Converts a response to text with LF line endings, after checking that every line of its head ends in CRLF.
fn text(response: &Response) -> String {
    let text = String::from_utf8(response.to_bytes()).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    assert_eq!(head.matches('\n').count(), head.matches("\r\n").count());
    format!("{}\n\n{body}", head.replace("\r\n", "\n"))
}

fn listener(ice: &[(&str, &str)], is_public: bool, icy_metadata: bool) -> String {
    let ice = ice.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
    text(&listener_head(&ListenerResponse {
        bitrate_bits_per_s: 0,
        date: DATE,
        content_type: "audio/mpeg",
        ice: &ice,
        is_public,
        icy_metadata,
    }))
}

#[test]
fn listeners() {
    let ice = [
        ("name", "Radio X"),
        ("audio-info", "ice-samplerate=44100;ice-bitrate=128"),
        ("public", "0"),
        ("description", ""),
        ("genre", "talk"),
        ("url", "https://radio.test/"),
    ];
    insta::assert_snapshot!(listener(&ice, true, true), @r##"
    HTTP/1.0 200 OK
    Server: autoradio
    Connection: Close
    Date: Tue, 24 Nov 2026 09:00:00 GMT
    Content-Type: audio/mpeg
    Accept-Ranges: none
    X-Content-Type-Options: nosniff
    Content-Security-Policy: sandbox
    Cache-Control: no-cache, no-store
    Expires: Mon, 26 Jul 1997 05:00:00 GMT
    Pragma: no-cache
    Access-Control-Allow-Origin: *
    Access-Control-Expose-Headers: icy-br, icy-description, icy-genre, icy-metaint, icy-name, icy-pub, icy-url
    icy-br: 128
    icy-genre: talk
    icy-name: Radio X
    icy-pub: 1
    icy-url: https://radio.test/
    icy-metadata: 1
    icy-metaint: 16000
    "##);
    insta::assert_snapshot!(listener(&[], false, false), @r##"
    HTTP/1.0 200 OK
    Server: autoradio
    Connection: Close
    Date: Tue, 24 Nov 2026 09:00:00 GMT
    Content-Type: audio/mpeg
    Accept-Ranges: none
    X-Content-Type-Options: nosniff
    Content-Security-Policy: sandbox
    Cache-Control: no-cache, no-store
    Expires: Mon, 26 Jul 1997 05:00:00 GMT
    Pragma: no-cache
    Access-Control-Allow-Origin: *
    Access-Control-Expose-Headers: icy-br, icy-description, icy-genre, icy-metaint, icy-name, icy-pub, icy-url
    icy-pub: 0
    "##);
}

#[test]
fn header_injection_is_prevented() {
    let genre = "a\r\nX-Evil: 1\r\n\r\nbody";
    let long = "ü".repeat(2000);
    let head = listener(&[("name", "x\nX-Evil: 2"), ("description", &long), ("genre", genre)], false, false);
    assert!(!head.contains("\nX-Evil"), "{head}");
    assert!(head.contains("icy-genre: aX-Evil: 1body\n"));
    assert!(head.lines().all(|line| line.len() < 600));
    let refused = text(&refusal(&RefusalReason::Other(400, "a\r\n\r\nb".into()), "x\r\ny", true));
    assert!(refused.contains("Date: xy\n") && refused.ends_with("\n\nab\n"), "{refused}");
}

#[test]
fn sources() {
    assert_eq!(SOURCE_CONTINUE, [&b"HTTP/1.1 100 Continue\r\nContent-Length: 0\r\n\r\n"[..], SOURCE_OK].concat());
}

#[test]
fn refusals() {
    let found: Vec<String> = [
        RefusalReason::Unauthorized,
        RefusalReason::MountInUse,
        RefusalReason::UnknownMount,
        RefusalReason::NoSource,
        RefusalReason::Busy("this node has as many listeners as --max-clients allows".into()),
        RefusalReason::Other(405, "only GET".into()),
    ]
    .iter()
    .map(|r| {
        let whole = text(&refusal(r, DATE, true));
        let lines = whole.lines().filter(|l| {
            !l.is_empty()
                && !NO_CACHE_HEADERS.iter().any(|(name, value)| *l == format!("{name}: {value}"))
                && !["Server", "Date", "Content-", "X-Content-", "Connection"].iter().any(|n| l.starts_with(n))
        });
        lines.collect::<Vec<_>>().join(" | ")
    })
    .collect();
    insta::assert_snapshot!(found.join("\n"), @r##"
    HTTP/1.0 401 Authentication Required | WWW-Authenticate: Basic realm="autoradio" | You need to authenticate with the mount's username and password
    HTTP/1.0 403 Mountpoint in use | Mountpoint in use: another source is sending to it
    HTTP/1.0 404 File Not Found | The file you requested could not be found: there is no such mount
    HTTP/1.0 404 File Not Found | The mount exists, but no source is sending to it now; try again later
    HTTP/1.0 503 Service Unavailable | Retry-After: 5 | this node has as many listeners as --max-clients allows
    HTTP/1.0 405 Method Not Allowed | Allow: GET, HEAD, PUT, SOURCE, OPTIONS | only GET
    "##);
    assert!(text(&poke(DATE)).starts_with("HTTP/1.0 400 Bad Request\n"));
    assert!(text(&refusal(&RefusalReason::UnknownMount, DATE, false)).ends_with("Access-Control-Allow-Origin: *\n\n"));
}

#[test]
fn file_heads() {
    let head = |length, caching, is_private| text(&file_head(DATE, "audio/aac", length, caching, is_private));
    let start =
        format!("HTTP/1.0 200 OK\nServer: autoradio\nConnection: close\nDate: {DATE}\nContent-Type: audio/aac\n");
    let sandbox = "Accept-Ranges: none\nX-Content-Type-Options: nosniff\nContent-Security-Policy: sandbox\n";
    let end = "Access-Control-Allow-Origin: *\n\n";
    assert_eq!(
        head(Some(7), Caching::Immutable, true),
        format!("{start}Content-Length: 7\n{sandbox}Cache-Control: private, max-age=86400, immutable\n{end}")
    );
    assert_eq!(head(None, Caching::Briefly, false), format!("{start}{sandbox}Cache-Control: public, max-age=1\n{end}"));
    assert!(head(None, Caching::Never, false).contains("sandbox\nX-Accel-Buffering: no\nCache-Control: no-cache"));
}

#[test]
fn documents() {
    insta::assert_snapshot!(text(&metadata(METADATA_UPDATED, DATE)), @r##"
    HTTP/1.0 200 OK
    Server: autoradio
    Connection: Close
    Date: Tue, 24 Nov 2026 09:00:00 GMT
    Content-Type: text/xml; charset=utf-8
    Content-Length: 113
    X-Content-Type-Options: nosniff
    Content-Security-Policy: sandbox
    Cache-Control: no-cache, no-store
    Expires: Mon, 26 Jul 1997 05:00:00 GMT
    Pragma: no-cache
    Access-Control-Allow-Origin: *

    <?xml version="1.0"?>
    <iceresponse><message>Metadata update successful</message><return>1</return></iceresponse>
    "##);
    insta::assert_snapshot!(text(&options(DATE)), @r##"
    HTTP/1.0 200 OK
    Server: autoradio
    Connection: Close
    Date: Tue, 24 Nov 2026 09:00:00 GMT
    Allow: GET, HEAD, PUT, SOURCE, OPTIONS
    Access-Control-Allow-Methods: GET, HEAD, OPTIONS
    Access-Control-Allow-Headers: Origin, Accept, X-Requested-With, Content-Type, Icy-MetaData, Range, Authorization, X-API-Key
    Access-Control-Max-Age: 600
    Content-Type: text/plain; charset=utf-8
    Content-Length: 0
    X-Content-Type-Options: nosniff
    Content-Security-Policy: sandbox
    Cache-Control: no-cache, no-store
    Expires: Mon, 26 Jul 1997 05:00:00 GMT
    Pragma: no-cache
    Access-Control-Allow-Origin: *
    "##);
    assert!(text(&metadata("<a>&", DATE)).contains("<message>&lt;a&gt;&amp;</message>"));
    let head = text(&document(DATE, "audio/x-mpegurl", "http://x/\n", false));
    assert!(head.contains("Content-Length: 10\n") && head.ends_with("\n\n"));
}
