//! Reads this node's own `/metrics`. statsd and `docs/metrics.md` are made of it, so that a metric is defined once. Pure.

/// A metric, with its values.
#[derive(Debug, Default)]
pub struct Metric<'a> {
    /// Without the `_total` of a counter.
    pub name: &'a str,
    /// `counter`, `gauge` or `histogram`.
    pub kind: &'a str,
    /// What it means.
    pub help: &'a str,
    /// Those that are whole numbers, as all counters and gauges are.
    pub samples: Vec<Sample<'a>>,
}

/// One value.
#[derive(Debug)]
pub struct Sample<'a> {
    /// Names and values.
    pub labels: Vec<(&'a str, &'a str)>,
    /// The value.
    pub value: u64,
}

/// The metrics in a text.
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

/// Names of mounts and nodes have no quotes, so that nothing is escaped.
fn sample(line: &str) -> Option<Sample<'_>> {
    let (series, value) = line.rsplit_once(' ')?;
    let labels = series.split_once('{').and_then(|(_, labels)| labels.strip_suffix("\"}")).unwrap_or_default();
    let labels = labels.split("\",").filter_map(|label| label.split_once("=\"")).collect();
    Some(Sample { labels, value: value.parse().ok()? })
}
