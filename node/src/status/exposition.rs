//! Parses this node's own `/metrics` page. The statsd output and `docs/reference/metrics.md` are derived from that
//! page, so each metric is defined only once. This module does no IO.

/// A metric, with its values.
#[derive(Debug, Default)]
pub struct Metric<'a> {
    /// The name, without a counter's `_total` suffix.
    pub name: &'a str,
    /// `counter`, `gauge` or `histogram`.
    pub kind: &'a str,
    /// The help text.
    pub help: &'a str,
    /// The integer samples. All counters and gauges are integers.
    pub samples: Vec<Sample<'a>>,
}

/// One value.
#[derive(Debug)]
pub struct Sample<'a> {
    /// Label names and values.
    pub labels: Vec<(&'a str, &'a str)>,
    /// The value.
    pub value: u64,
}

/// Parses the Prometheus text format.
#[must_use]
pub fn read(text: &str) -> Vec<Metric<'_>> {
    let mut metrics: Vec<Metric<'_>> = Vec::new();
    for line in text.lines() {
        let after = |prefix| line.strip_prefix(prefix)?.split_once(' ');
        match (after("# HELP "), after("# TYPE "), metrics.last_mut()) {
            (Some((name, help)), ..) => metrics.push(Metric { name, help, ..Metric::default() }),
            (_, Some((_, kind)), Some(metric)) => metric.kind = kind,
            (_, _, Some(metric)) => metric.samples.extend(sample(line)),
            _ => {}
        }
    }
    metrics
}

/// Parses one sample. Mount and node names contain no quotes, so labels need no unescaping.
fn sample(line: &str) -> Option<Sample<'_>> {
    let (series, value) = line.rsplit_once(' ')?;
    let labels = series.split_once('{').and_then(|(_, labels)| labels.strip_suffix("\"}")).unwrap_or_default();
    let labels = labels.split("\",").filter_map(|label| label.split_once("=\"")).collect();
    Some(Sample { labels, value: value.parse().ok()? })
}
