//! Sends the metrics of `/metrics` to statsd, as `autoradio.NODE.NAME.LABEL`.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket},
    sync::Arc,
    time::Duration,
};

use cadence::{BufferedUdpMetricSink, Counted, Gauged, MetricResult, StatsdClient, Timed};
use tokio::{
    task::spawn_blocking,
    time::{MissedTickBehavior, interval},
};

use super::{ByLabel, exposition, router::MetricsPage};
use crate::{config::Statsd, context::Context};

/// statsd's default flush interval.
const FLUSH_INTERVAL: Duration = Duration::from_secs(10);
/// The largest payload that avoids IP fragmentation on any path.
const DATAGRAM_BYTES: usize = 1_232;
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// The counter values at the last send. statsd expects increments.
type LastCounters = BTreeMap<String, u64>;

/// Starts the task that sends metrics to statsd until the node stops. Does nothing if statsd is turned off.
pub(crate) fn start(context: &Context) {
    let Statsd::At(address) = context.config.reporting.statsd.clone() else { return };
    context.supervisor.supervise("statsd sender", (context.clone(), address), |(context, address), stop| {
        Box::pin(async move {
            stop.run_until_cancelled(run(context, address)).await;
        })
    });
}

async fn run(context: &Context, address: &str) {
    let page = MetricsPage::new(context, ByLabel::of(context));
    let (mut sent, mut has_failed) = (Arc::new(LastCounters::new()), false);
    let mut ticks = interval(FLUSH_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let (text, context, to, before) = (page.text().await, context.clone(), address.to_owned(), sent.clone());
        let sending = spawn_blocking(move || {
            let client = connect(&to, &context.config.name)?;
            send(&client, &text, &context.metrics.events, &before)
        });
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

/// Creates the client for one send. The name is resolved each time, because a collector's address can change. IPv4 is
/// preferred, because most collectors listen only on IPv4, even on `localhost`.
fn connect(address: &str, node: &str) -> MetricResult<StatsdClient> {
    let to = address.to_socket_addrs()?.min_by_key(SocketAddr::is_ipv6);
    let to = to.ok_or_else(|| io::Error::other("the statsd host name does not resolve to any address"))?;
    let any: IpAddr = if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0))?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    let sink = BufferedUdpMetricSink::with_capacity(to, socket, DATAGRAM_BYTES)?;
    Ok(StatsdClient::from_sink(&format!("autoradio.{}", segment(node)), sink))
}

fn send(
    client: &StatsdClient,
    text: &str,
    events: &autoradio_events::Metrics,
    before: &LastCounters,
) -> MetricResult<LastCounters> {
    let mut sent = LastCounters::new();
    for metric in exposition::read(text).iter().filter(|metric| metric.kind != "histogram") {
        for sample in &metric.samples {
            let name = metric.name.trim_start_matches("autoradio_").to_owned();
            let name = sample.labels.iter().fold(name, |name, (_, value)| format!("{name}.{}", segment(value)));
            if metric.kind == "gauge" {
                client.gauge(&name, sample.value)?;
                continue;
            }
            // Send the increment. If the counter has decreased, it was reset, so send its whole value.
            let grown = before.get(&name).and_then(|before| sample.value.checked_sub(*before));
            client.count(&name, grown.unwrap_or(sample.value))?;
            sent.insert(name, sample.value);
        }
    }
    for (name, _, timer) in events.timers() {
        let samples = timer.take();
        let rate = samples.kept.len() as f64 / f64::from(samples.count);
        for duration in samples.kept {
            let timing = client.time_with_tags(name, duration);
            if rate < 1.0 { timing.with_sampling_rate(rate) } else { timing }.try_send()?;
        }
    }
    client.flush()?;
    Ok(sent)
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
        let ((lines, sink), metrics, mut sent) = (SpyMetricSink::new(), Metrics::default(), LastCounters::new());
        let client = StatsdClient::from_sink("a", sink);
        let mut round = || {
            let odd = "# HELP autoradio_m M.\n# TYPE autoradio_m gauge\nautoradio_m{mount=\"/b,}:|.ogg\"} 4\n";
            sent = send(&client, &metrics.render(|_| {}, odd, &Default::default()), &metrics.events, &sent).unwrap();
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
}
