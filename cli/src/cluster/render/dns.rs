//! The text output of the `dns` command.

use std::time::Duration;

use autoradio_proto::admin::DnsRecord;
use autoradio_text::sanitize;

use crate::base::{
    duration,
    output::{
        OutputStyle,
        table::{Column, table},
    },
};

pub(crate) fn dns_records(records: &[DnsRecord], style: OutputStyle) -> String {
    if records.is_empty() {
        return "No DNS records were added. To add one: radioctl dns add www A 192.0.2.80\n".into();
    }
    let columns =
        [("NAME", Column::Text), ("TTL", Column::Number), ("TYPE", Column::Text), ("VALUE", Column::Truncated)];
    let rows = records.iter().map(|it| vec![it.name.clone(), ttl(it), it.r#type.clone(), it.value.clone()]).collect();
    table(style, &columns, rows) + &records.iter().map(warning).collect::<String>()
}

pub(crate) fn added_dns_record(record: &DnsRecord) -> String {
    line("Added", record) + &warning(record)
}

pub(crate) fn deleted_dns_records(records: &[DnsRecord]) -> String {
    records.iter().map(|record| line("Deleted", record)).collect()
}

fn ttl(record: &DnsRecord) -> String {
    duration::show(Duration::from_secs(record.ttl_s.into()))
}

fn line(action: &str, record: &DnsRecord) -> String {
    sanitize::line(&format!("{action}: {} {} {} (TTL {})", record.name, record.r#type, record.value, ttl(record)))
        + "\n"
}

fn warning(record: &DnsRecord) -> String {
    if record.problem.is_empty() {
        return String::new();
    }
    let state = if record.served { "will not work yet" } else { "is not served" };
    sanitize::line(&format!("Warning: the {} record of {} {state}: {}", record.r#type, record.name, record.problem))
        + "\n"
}
