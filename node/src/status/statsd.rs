//! Sends the metrics of `/metrics` to statsd, as `autoradio.NODE.NAME.LABEL`.
//!
//! statsd repeats a gauge's last value forever. A node therefore sends zeroes for its gauges that no longer exist, for
//! the listeners of a node that has become unreachable, and for its own listeners when it stops.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket},
    sync::Arc,
    time::Duration,
};

use cadence::{BufferedUdpMetricSink, Counted, Gauged, MetricResult, StatsdClient, Timed};
use tokio::{
    task::spawn_blocking,
    time::{MissedTickBehavior, interval, timeout},
};

use super::{
    ByLabel,
    exposition::{self, Metric, Sample},
    router::MetricsPage,
};
use crate::{config::Statsd, context::Context};

/// statsd's default flush interval.
const FLUSH_INTERVAL: Duration = Duration::from_secs(10);
/// The largest payload that avoids IP fragmentation on any path.
const DATAGRAM_BYTES: usize = 1_232;
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// How many times a zero is sent, because a datagram can be lost.
const ZERO_REPEATS: u8 = 3;
/// The gauges that count a node's own listeners.
const LISTENER_GAUGES: [&str; 3] = ["autoradio_listeners", "autoradio_mount_listeners", "autoradio_icecast_listeners"];

/// The result of the last send. Metric names begin with the node's name.
#[derive(Default)]
struct Sent {
    /// The counters' values. statsd expects increments.
    counters: BTreeMap<String, u64>,
    gauges: BTreeSet<String>,
    /// The nodes that were unreachable. `None` before the first send.
    unreachable: Option<BTreeSet<String>>,
    /// The gauges that still get a zero, with the number of sends left.
    zeroes: BTreeMap<String, u8>,
}

/// Starts the task that sends metrics to statsd until the node stops. Does nothing if statsd is turned off.
pub(crate) fn start(context: &Context) {
    let Statsd::At(address) = context.config.reporting.statsd.clone() else { return };
    context.supervisor.supervise("statsd sender", (context.clone(), address), |(context, address), stop| {
        Box::pin(async move {
            let page = MetricsPage::new(context, ByLabel::of(context));
            stop.run_until_cancelled(run(context, &page, address)).await;
            if let Ok(Err(error)) = timeout(SEND_TIMEOUT, send_last_zeroes(context, &page, address)).await {
                tracing::debug!(address, %error, "cannot reset the listener gauges in statsd");
            }
        })
    });
}

async fn run(context: &Context, page: &MetricsPage, address: &str) {
    let (mut sent, mut has_failed) = (Arc::new(Sent::default()), false);
    let mut ticks = interval(FLUSH_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let (text, context, to, before) = (page.text().await, context.clone(), address.to_owned(), sent.clone());
        let sending =
            spawn_blocking(move || send(&connect(&to)?, &context.config.name, &text, &context.metrics.events, &before));
        match sending.await.unwrap_or_else(|error| Err(io::Error::other(error).into())) {
            Ok(now) => (sent, has_failed) = (Arc::new(now), false),
            Err(_) if has_failed => {}
            Err(error) => {
                tracing::warn!(address, %error, "metrics cannot be sent to statsd; correct --statsd, or set it to off");
                has_failed = true;
            }
        }
    }
}

/// Resets this node's listener gauges. The other nodes cannot do that if each node has its own collector.
async fn send_last_zeroes(context: &Context, page: &MetricsPage, address: &str) -> MetricResult<()> {
    let (text, node, address) = (page.text().await, context.config.name.clone(), address.to_owned());
    let sending = spawn_blocking(move || {
        let client = connect(&address)?;
        for name in listener_gauges(&node, &exposition::read(&text)) {
            client.gauge(&name, 0_u64)?;
        }
        client.flush()
    });
    sending.await.map_err(io::Error::other)?
}

/// Creates the client for one send. The name is resolved each time, because a collector's address can change. IPv4 is
/// preferred, because most collectors listen only on IPv4, even on `localhost`.
fn connect(address: &str) -> MetricResult<StatsdClient> {
    let to = address.to_socket_addrs()?.min_by_key(SocketAddr::is_ipv6);
    let to = to.ok_or_else(|| io::Error::other("the statsd host name does not resolve to any address"))?;
    let any: IpAddr = if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0))?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    let sink = BufferedUdpMetricSink::with_capacity(to, socket, DATAGRAM_BYTES)?;
    Ok(StatsdClient::from_sink("autoradio", sink))
}

fn send(
    client: &StatsdClient,
    node: &str,
    text: &str,
    events: &autoradio_events::Metrics,
    before: &Sent,
) -> MetricResult<Sent> {
    let (metrics, mut sent) = (exposition::read(text), Sent::default());
    for metric in metrics.iter().filter(|metric| metric.kind != "histogram") {
        for sample in &metric.samples {
            let name = statsd_name(node, metric, sample);
            if metric.kind == "gauge" {
                client.gauge(&name, sample.value)?;
                sent.gauges.insert(name);
                continue;
            }
            // Send the increment. If the counter has decreased, it was reset, so send its whole value.
            let grown = before.counters.get(&name).and_then(|before| sample.value.checked_sub(*before));
            client.count(&name, grown.unwrap_or(sample.value))?;
            sent.counters.insert(name, sample.value);
        }
    }
    plan_zeroes(node, &metrics, before, &mut sent);
    for name in sent.zeroes.keys() {
        client.gauge(name, 0_u64)?;
    }
    for (name, _, timer) in events.timers() {
        let (name, samples) = (format!("{}.{name}", segment(node)), timer.take());
        let rate = samples.kept.len() as f64 / f64::from(samples.count);
        for duration in samples.kept {
            let timing = client.time_with_tags(&name, duration);
            if rate < 1.0 { timing.with_sampling_rate(rate) } else { timing }.try_send()?;
        }
    }
    client.flush()?;
    Ok(sent)
}

/// Fills in `sent.zeroes` and `sent.unreachable`. The zeroes end after a few sends, because an unreachable node may be
/// alive and still send its own values.
fn plan_zeroes(node: &str, metrics: &[Metric<'_>], before: &Sent, sent: &mut Sent) {
    let down = members(metrics).into_iter().filter(|(_, is_up)| !is_up).map(|(name, _)| name);
    // Ignore the first send: a node that has just started has not received the other nodes' load reports yet.
    let unreachable: BTreeSet<String> =
        down.filter(|other| before.unreachable.is_some() && *other != node).map(Into::into).collect();
    let none = BTreeSet::new();
    let were_unreachable = before.unreachable.as_ref().unwrap_or(&none);
    let repeats = before.zeroes.iter().filter(|(_, left)| **left > 1);
    let mut zeroes: BTreeMap<String, u8> = repeats.map(|(name, left)| (name.clone(), left - 1)).collect();
    let lost = unreachable.difference(were_unreachable).flat_map(|other| listener_gauges(other, metrics));
    zeroes.extend(before.gauges.difference(&sent.gauges).cloned().chain(lost).map(|name| (name, ZERO_REPEATS)));
    let recovered: BTreeSet<String> =
        were_unreachable.difference(&unreachable).flat_map(|other| listener_gauges(other, metrics)).collect();
    zeroes.retain(|name, _| !sent.gauges.contains(name) && !recovered.contains(name));
    (sent.zeroes, sent.unreachable) = (zeroes, Some(unreachable));
}

/// The names of the cluster's members, and whether each is up.
fn members<'a>(metrics: &[Metric<'a>]) -> Vec<(&'a str, bool)> {
    let states = metrics.iter().filter(|metric| metric.name == "autoradio_node_up").flat_map(|metric| &metric.samples);
    states.filter_map(|state| Some((state.labels.first()?.1, state.value != 0))).collect()
}

/// The names of a node's listener gauges. All nodes have the same mounts and members, so any node's metrics give the
/// names.
fn listener_gauges(node: &str, metrics: &[Metric<'_>]) -> Vec<String> {
    let gauges = metrics.iter().filter(|metric| LISTENER_GAUGES.contains(&metric.name));
    let own = gauges.flat_map(|metric| metric.samples.iter().map(move |sample| statsd_name(node, metric, sample)));
    // `autoradio_node_listeners` has no sample for a dead member, so its names cannot be taken from the metrics.
    let of_member = |(member, _): (&str, bool)| format!("{}.node_listeners.{}", segment(node), segment(member));
    own.chain(members(metrics).into_iter().map(of_member)).collect()
}

fn statsd_name(node: &str, metric: &Metric<'_>, sample: &Sample<'_>) -> String {
    let name = format!("{}.{}", segment(node), metric.name.trim_start_matches("autoradio_"));
    sample.labels.iter().fold(name, |name, (_, value)| format!("{name}.{}", segment(value)))
}

/// Escapes a name as one segment of a Graphite path: `/live.ogg` becomes `live_ogg`.
fn segment(name: &str) -> String {
    let mut part = String::with_capacity(name.len());
    for byte in name.trim_start_matches('/').bytes() {
        match byte {
            b'.' => part.push('_'),
            plain if plain.is_ascii_alphanumeric() || plain == b'-' => part.push(plain.into()),
            other => part += &format!("__{other:02x}"),
        }
    }
    part
}

#[cfg(test)]
mod tests {
    use cadence::SpyMetricSink;

    use super::*;
    use crate::metrics::Metrics;

    #[test]
    fn counters_are_sent_as_they_grow_and_timers_once() {
        let ((lines, sink), metrics, mut sent) = (SpyMetricSink::new(), Metrics::default(), Sent::default());
        let client = StatsdClient::from_sink("", sink);
        let mut round = || {
            let odd = "# HELP autoradio_m M.\n# TYPE autoradio_m gauge\nautoradio_m{mount=\"/b,}:|.ogg\"} 4\n";
            sent =
                send(&client, "a", &metrics.render(|_| {}, odd, &Default::default()), &metrics.events, &sent).unwrap();
            lines.try_iter().map(|line| String::from_utf8(line).unwrap() + "\n").collect::<String>()
        };
        metrics.dns.queries_total.inc_by(7);
        metrics.events.listener_wait.observe(Duration::from_millis(12));
        (0..512).for_each(|_| metrics.events.listener_session.observe(Duration::from_secs(1)));
        let first = round();
        for line in
            ["dns_queries:7|c", "m.b__2c__7d__3a__7c_ogg:4|g", "listener_wait:12|ms", "listener_session:1000|ms|@0.5"]
        {
            assert!(first.contains(&format!("a.{line}\n")), "{line} in {first}");
        }
        metrics.dns.queries_total.inc_by(2);
        let second = round();
        assert!(second.contains("a.dns_queries:2|c") && !second.contains("|ms"), "{second}");
    }

    #[test]
    fn dead_nodes_listeners_are_reset_to_zero() {
        let ((lines, sink), events, mut sent) = (SpyMetricSink::new(), Metrics::default().events, Sent::default());
        let client = StatsdClient::from_sink("", sink);
        let gauge = |name: &str, rest: &str| format!("# HELP {name} G.\n# TYPE {name} gauge\n{name}{rest}\n");
        let mut zeroes = |is_up: bool| {
            let mut text = gauge("autoradio_listeners", " 1") + &gauge("autoradio_mount_listeners", "{mount=\"/m\"} 1");
            text += &gauge("autoradio_node_up", &format!("{{node=\"b\"}} {}", u8::from(is_up)));
            text += &gauge("autoradio_icecast_listeners", " 1");
            if is_up {
                text += &gauge("autoradio_node_listeners", "{node=\"b\"} 7");
            }
            sent = send(&client, "a", &text, &events, &sent).unwrap();
            let lines = lines.try_iter().map(|line| String::from_utf8(line).unwrap());
            lines.filter(|line| line.ends_with(":0|g") && !line.contains("node_up")).collect::<Vec<_>>()
        };
        let reset = [
            "a.node_listeners.b:0|g",
            "b.icecast_listeners:0|g",
            "b.listeners:0|g",
            "b.mount_listeners.m:0|g",
            "b.node_listeners.b:0|g",
        ];
        assert!(zeroes(false).is_empty(), "no load reports have arrived yet");
        assert!(zeroes(true).is_empty());
        assert_eq!(zeroes(false), reset);
        assert!(zeroes(true).is_empty(), "the node is back");
        (0..ZERO_REPEATS).for_each(|_| assert_eq!(zeroes(false), reset));
        assert!(zeroes(false).is_empty());
    }
}
