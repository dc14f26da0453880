//! Web pages must not reach the client port through a browser. These are regression tests: any page was able to write
//! to the local store. Only the JSON gateway checked the `Origin` header, and the gRPC paths accepted HTTP/1.1 with any
//! content type.

use super::{
    http::{call, get_with_host, request},
    kv, range,
};
use crate::support::Cluster;

/// A gRPC-framed put of `a` that a browser could send as text.
const PUT: &str = "\0\0\0\0\u{6}\n\u{1}a\u{12}\u{1}1";
const PUT_JSON: &str = r#"{"key":"YQ==","value":"MQ=="}"#;

#[tokio::test(flavor = "multi_thread")]
async fn web_page_cannot_write_through_any_path_or_content_type() {
    let cluster = Cluster::start(1).await;
    let at = cluster.configs[0].client_listen[0];
    for kind in ["text/plain", "application/grpc", "application/grpc-web-text", "application/x-www-form-urlencoded"] {
        for (origin, code) in [("Origin: http://evil.example\r\n", 403), ("Origin: null\r\n", 403), ("", 415)] {
            let headers = format!("{origin}Content-Type: {kind}\r\n");
            let refused = request(at, "POST", "/etcdserverpb.KV/Put", &headers, PUT).await;
            assert!(refused.code == code || refused.head.contains("grpc-status: 7"), "{headers}: {}", refused.head);
        }
    }
    for kind in ["text/plain", "multipart/form-data"] {
        let headers = format!("Content-Type: {kind}\r\n");
        assert_eq!(request(at, "POST", "/v3/kv/put", &headers, PUT_JSON).await.code, 415, "{kind}");
    }
    let json = "Origin: http://localhost:8080\r\nContent-Type: application/json\r\n";
    for path in ["/v3/kv/put", "/v2/members"] {
        assert_eq!(request(at, "POST", path, json, PUT_JSON).await.code, 403, "{path}");
    }
    assert_eq!(kv(&cluster, 0).range(range("a", "")).await.unwrap().into_inner().count, 0, "nothing was written");
    // A request with the headers that `curl -d` sends is accepted.
    let curls = "User-Agent: curl/8.5\r\nAccept: */*\r\nContent-Type: application/x-www-form-urlencoded\r\n";
    assert_eq!(request(at, "POST", "/v3/kv/put", curls, PUT_JSON).await.code, 200);
    assert_eq!(call(at, "/v3/kv/put", PUT_JSON).await.code, 200);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn web_page_cannot_read_through_dns_rebinding() {
    let cluster = Cluster::start(1).await;
    let at = cluster.configs[0].client_listen[0];
    let browser = "User-Agent: Mozilla/5.0\r\nAccept-Language: en\r\n";
    for path in ["/health", "/metrics", "/v2/members", "/nothing"] {
        assert_eq!(get_with_host(at, "evil.example:2379", path, browser).await.code, 421, "{path}");
        let image = "Sec-Fetch-Site: cross-site\r\nSec-Fetch-Mode: no-cors\r\nSec-Fetch-Dest: image\r\n";
        assert_eq!(get_with_host(at, "127.0.0.1:2379", path, image).await.code, 403, "{path}");
    }
    for (host, headers) in [("localhost:2379", browser), ("etcd.lan:2379", "User-Agent: Prometheus/3.1\r\n")] {
        assert_eq!(get_with_host(at, host, "/metrics", headers).await.code, 200, "{host}");
    }
    cluster.shutdown().await;
}
