//! Parses this node's own `/metrics` page. The statsd output and `docs/reference/metrics.md` are derived from that
//! page, so each metric is defined only once. Also converts the page to Prometheus' older format. This module does no IO.

/// A metric, with its values.
#[derive(Debug, Default)]
pub struct Metric<'a> {
    /// The declared name. In OpenMetrics, it lacks a counter's `_total` suffix.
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

/// Parses the OpenMetrics text format.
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

/// Converts OpenMetrics text to Prometheus' text format 0.0.4. In that format, a counter's `HELP` and `TYPE` lines use
/// the name of its samples, which ends in `_total`, and there is no end marker.
#[must_use]
pub fn to_prometheus_text(open_metrics: &str) -> String {
    let counter = |line: &'_ str| Some(line.strip_prefix("# TYPE ")?.strip_suffix(" counter")?.to_owned());
    let mut text = String::with_capacity(open_metrics.len());
    let mut lines = open_metrics.lines().filter(|line| *line != "# EOF" && !line.starts_with("# UNIT ")).peekable();
    while let Some(line) = lines.next() {
        // A metric's `HELP` line directly precedes its `TYPE` line.
        let type_line = if line.starts_with("# HELP ") { lines.peek().copied().unwrap_or_default() } else { line };
        match counter(type_line) {
            Some(name) => text.push_str(&line.replacen(&format!(" {name} "), &format!(" {name}_total "), 1)),
            None => text.push_str(line),
        }
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_declared_under_their_sample_names() {
        let gauge = "# HELP b_total A counter\n# TYPE b_total gauge\nb_total 2\n";
        let open_metrics = format!("# HELP a Is a count.\n# TYPE a counter\na_total{{x=\"y\"}} 1\n{gauge}# EOF\n");
        let expected = format!("# HELP a_total Is a count.\n# TYPE a_total counter\na_total{{x=\"y\"}} 1\n{gauge}");
        assert_eq!(to_prometheus_text(&open_metrics), expected);
    }
}
