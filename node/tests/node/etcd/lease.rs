//! The Lease service.

use autoradio_proto::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseLeasesRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest,
    PutRequest,
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;

use super::{WatchStream, bytes, error_of, kv, lease, put, range, watch};
use crate::support::{Cluster, TIMEOUT};

#[tokio::test(flavor = "multi_thread")]
async fn leases_are_granted_renewed_queried_and_revoked_through_a_follower() {
    let cluster = Cluster::start_without_elections(3).await;
    let follower = cluster.follower().await;
    let mut client = lease(&cluster, follower);
    let began = std::time::Instant::now();
    let granted = client.lease_grant(LeaseGrantRequest { ttl: 60, id: 0 }).await.unwrap().into_inner();
    assert!(granted.id > 0 && granted.ttl == 60);
    let exists = (Code::FailedPrecondition, "etcdserver: lease already exists".to_owned());
    assert_eq!(error_of(client.lease_grant(LeaseGrantRequest { ttl: 60, id: granted.id }).await), exists);
    let large = (Code::OutOfRange, "etcdserver: too large lease TTL".to_owned());
    assert_eq!(error_of(client.lease_grant(LeaseGrantRequest { ttl: 9_999_999_999, id: 0 }).await), large);
    assert_eq!(client.lease_grant(LeaseGrantRequest { ttl: -1, id: 4_711 }).await.unwrap().into_inner().ttl, 2);
    kv(&cluster, follower).put(PutRequest { lease: granted.id, ..put("lk", "v") }).await.unwrap();
    let ask = LeaseTimeToLiveRequest { id: granted.id, keys: true };
    let remaining = client.lease_time_to_live(ask).await.unwrap().into_inner();
    assert_eq!((remaining.granted_ttl, remaining.keys), (60, vec![bytes("lk")]));
    let least = 58 - began.elapsed().as_secs().cast_signed();
    assert!((least..=60).contains(&remaining.ttl), "{}", remaining.ttl);
    let (sender, receiver) = mpsc::channel(4);
    let mut kept = client.lease_keep_alive(ReceiverStream::new(receiver)).await.unwrap().into_inner();
    for (id, ttl) in [(granted.id, 60), (granted.id, 60), (99, 0)] {
        sender.send(LeaseKeepAliveRequest { id }).await.unwrap();
        let answer = timeout(TIMEOUT, kept.message()).await.unwrap().unwrap().unwrap();
        assert_eq!((answer.id, answer.ttl), (id, ttl));
    }
    let all = client.lease_leases(LeaseLeasesRequest {}).await.unwrap().into_inner().leases;
    assert!(all.iter().any(|lease| lease.id == granted.id));
    client.lease_revoke(LeaseRevokeRequest { id: granted.id }).await.unwrap();
    assert_eq!(kv(&cluster, follower).range(range("lk", "")).await.unwrap().into_inner().count, 0);
    let gone = (Code::NotFound, "etcdserver: requested lease not found".to_owned());
    assert_eq!(error_of(client.lease_revoke(LeaseRevokeRequest { id: granted.id }).await), gone);
    let remaining = client.lease_time_to_live(LeaseTimeToLiveRequest { id: granted.id, keys: true }).await.unwrap();
    assert_eq!((remaining.get_ref().ttl, remaining.get_ref().granted_ttl), (-1, 0));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_lease_deletes_its_keys_and_notifies_watches() {
    let cluster = Cluster::start(1).await;
    let granted = lease(&cluster, 0).lease_grant(LeaseGrantRequest { ttl: 2, id: 0 }).await.unwrap().into_inner();
    let mut watching = WatchStream::watching(&cluster, 0, watch("x", "", 0)).await;
    kv(&cluster, 0).put(PutRequest { lease: granted.id, ..put("x", "1") }).await.unwrap();
    let events = watching.events(2).await;
    assert_eq!(events.iter().map(|event| event.1).collect::<Vec<_>>(), [0, 1]);
    cluster.shutdown().await;
}
