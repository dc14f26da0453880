//! The `dns` command, which manages a station's own DNS records.

use autoradio_proto::admin::{
    AddDnsRecordRequest, DeleteDnsRecordsRequest, DnsRecord, ListDnsRecordsRequest, dns_client::DnsClient,
};
use clap::Subcommand;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::render;
use crate::base::{
    duration,
    error::{CliError, Effect},
    session::{Outcome, RESPONSE_BYTES_MAX, Session},
};

#[derive(Debug, Subcommand)]
pub(crate) enum DnsCommand {
    /// Add a record to the cluster's zone
    Add {
        /// A name inside the domain, such as www or *.shows, or @ for the domain itself
        name: String,
        /// A, AAAA, CNAME, MX, TXT, SRV or CAA
        #[arg(value_name = "TYPE")]
        kind: String,
        /// The value. MX: PREFERENCE HOST. SRV: PRIORITY WEIGHT PORT HOST. CAA: FLAGS TAG VALUE. TXT: one argument
        #[arg(required = true)]
        value: Vec<String>,
        /// How long resolvers cache the records of this name and type [default: unchanged, or 5m]
        #[arg(long, value_name = "TIME", value_parser = duration::parse_s)]
        ttl: Option<u32>,
    },
    /// List the records that were added
    List,
    /// Delete a record
    Delete {
        /// The record's name
        name: String,
        /// The record's type, if the name has several records
        #[arg(value_name = "TYPE")]
        kind: Option<String>,
        /// The record's value, if the name has several records of this type
        value: Vec<String>,
        /// Delete all matching records
        #[arg(long)]
        all: bool,
    },
}

impl Session {
    pub(crate) async fn dns(&self, command: &DnsCommand) -> Result<Outcome, CliError> {
        let deadline = Instant::now() + self.timeout;
        let connect = async || {
            Ok::<_, CliError>(
                DnsClient::new(self.connect(deadline).await?).max_decoding_message_size(RESPONSE_BYTES_MAX),
            )
        };
        let list_json = |records: &[DnsRecord]| json!({"records": records.iter().map(record_json).collect::<Vec<_>>()});
        match command {
            DnsCommand::Add { name, kind, value, ttl } => {
                let value = join_fields(kind, value)?;
                let request = AddDnsRecordRequest { name: name.clone(), r#type: kind.clone(), value, ttl_s: *ttl };
                let mut client = connect().await?;
                let reply =
                    self.await_response("dns add", Effect::Changes, deadline, client.add_dns_record(request)).await?;
                let (record, changed) = (reply.record.unwrap_or_default(), reply.changed);
                if !changed {
                    return Err(self.exists("dns add", &format!("{} {} {}", record.name, record.r#type, record.value)));
                }
                let to_json = || json!({"record": record_json(&record), "changed": changed});
                Ok(self.format_outcome(|| render::added_dns_record(&record), to_json))
            }
            DnsCommand::List => {
                let mut client = connect().await?;
                let call = client.list_dns_records(ListDnsRecordsRequest {});
                let records = self.await_response("dns list", Effect::Reads, deadline, call).await?.records;
                Ok(self.format_outcome(|| render::dns_records(&records, self.style), || list_json(&records)))
            }
            DnsCommand::Delete { name, kind, value, all } => {
                let value =
                    kind.as_ref().filter(|_| !value.is_empty()).map(|kind| join_fields(kind, value)).transpose()?;
                let request = DeleteDnsRecordsRequest { name: name.clone(), r#type: kind.clone(), value, all: *all };
                let mut client = connect().await?;
                let call = client.delete_dns_records(request);
                let records = self.await_response("dns delete", Effect::Changes, deadline, call).await?.records;
                Ok(self.format_outcome(|| render::deleted_dns_records(&records), || list_json(&records)))
            }
        }
    }
}

/// Joins the arguments of a value. Several arguments of a TXT value could be words or parts of a key, so they are
/// rejected.
fn join_fields(kind: &str, fields: &[String]) -> Result<String, CliError> {
    if kind.eq_ignore_ascii_case("TXT") && fields.len() > 1 {
        return Err(CliError::Usage("a TXT value must be one argument: put it in single quotes".into()));
    }
    Ok(fields.join(" "))
}

fn record_json(record: &DnsRecord) -> Value {
    let DnsRecord { name, r#type: kind, value, ttl_s, served, problem } = record;
    let problem = Some(problem).filter(|problem| !problem.is_empty());
    json!({"name": name, "type": kind, "value": value, "ttl_s": ttl_s, "served": served, "problem": problem})
}
