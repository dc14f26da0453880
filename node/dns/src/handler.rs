//! The general request path: hickory parses and encodes the messages, and a [`Zone`] supplies the records.

use std::panic::{AssertUnwindSafe, catch_unwind};

use hickory_proto::{
    op::{Edns, Message, Metadata, OpCode, ResponseCode},
    rr::{DNSClass, Name, Record, RecordType},
};

/// The UDP payload size that every client accepts.
pub(super) const MIN_UDP_PAYLOAD: u16 = 512;
/// The largest UDP response. It avoids IP fragmentation on common paths (DNS flag day 2020).
pub(super) const MAX_UDP_PAYLOAD: u16 = 1_232;

/// The size limit of a response. A larger response is sent without records and with TC=1, so the client retries over
/// TCP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SizeLimit {
    /// The response must contain no records, because the client is over the rate limit.
    None,
    /// The limit is the UDP payload size that the client advertises.
    Datagram,
    /// No limit (TCP).
    Stream,
}

/// A zone's response to one question.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Reply {
    /// NOERROR, NXDOMAIN, REFUSED…
    pub(super) code: ResponseCode,
    /// The AA flag.
    pub(super) authoritative: bool,
    /// The answer section.
    pub(super) answers: Vec<Record>,
    /// The authority section.
    pub(super) authorities: Vec<Record>,
    /// The additional section, without OPT.
    pub(super) additionals: Vec<Record>,
}

impl Reply {
    /// An error without records.
    pub(super) fn error(code: ResponseCode) -> Self {
        Self { code, ..Self::default() }
    }
}

/// A snapshot of a DNS zone.
pub(super) trait Zone: Send + Sync + 'static {
    /// Answers one question. `qname` has the client's letter case, which owner names preserve.
    fn reply(&self, qname: &Name, kind: RecordType, class: DNSClass) -> Reply;
    /// All names that exist, the apex first.
    fn names(&self) -> Vec<Name>;
}

/// Returns the encoded response to an encoded request, or `None` if nothing should be sent.
pub(super) fn respond(zone: &impl Zone, bytes: &[u8], size_limit: SizeLimit) -> Option<Vec<u8>> {
    let &[id_high, id_low, flags, _, ref counts @ ..] = bytes.first_chunk::<12>()?;
    // Accept only one question and a few records, because the hickory parser allocates space for as many records as the
    // header claims.
    let request =
        matches!(counts, [0, 1, 0, 0..=1, 0, 0..=1, 0, 0..=2]).then(|| Message::from_vec(bytes).ok()).flatten();
    let Some(request) = request else {
        let (id, op_code) = (u16::from_be_bytes([id_high, id_low]), OpCode::from_u8((flags >> 3) & 0x0f));
        return Message::error_msg(id, op_code, ResponseCode::FormErr).to_vec().ok();
    };
    let response =
        if size_limit == SizeLimit::None { with_reply(&request, Reply::default()) } else { response(zone, &request) };
    let whole =
        response.to_vec().inspect_err(|error| tracing::debug!(%error, "failed to encode a DNS response")).ok()?;
    match size_limit {
        SizeLimit::Stream => Some(whole),
        SizeLimit::Datagram if whole.len() <= usize::from(response.max_payload()) => Some(whole),
        SizeLimit::Datagram | SizeLimit::None => response.truncate().to_vec().ok(),
    }
}

/// Builds the response, without truncating it.
pub(super) fn response(zone: &impl Zone, request: &Message) -> Message {
    with_reply(request, decide(zone, request))
}

fn decide(zone: &impl Zone, request: &Message) -> Reply {
    if request.metadata.op_code != OpCode::Query {
        return Reply::error(ResponseCode::NotImp);
    }
    let [question] = &request.queries[..] else { return Reply::error(ResponseCode::FormErr) };
    if request.version() > 0 {
        return Reply::error(ResponseCode::BADVERS);
    }
    let reply = || zone.reply(question.name(), question.query_type(), question.query_class());
    catch_unwind(AssertUnwindSafe(reply)).unwrap_or_else(|_| {
        tracing::error!(name = %question.name(), kind = %question.query_type(), "panic while answering a DNS query; this is a bug");
        Reply::error(ResponseCode::ServFail)
    })
}

fn with_reply(request: &Message, reply: Reply) -> Message {
    let mut response = Message::response(request.metadata.id, request.metadata.op_code);
    response.metadata = Metadata::response_from_request(&request.metadata);
    response.metadata.response_code = reply.code;
    response.metadata.authoritative = reply.authoritative;
    response.queries.clone_from(&request.queries);
    (response.answers, response.authorities, response.additionals) =
        (reply.answers, reply.authorities, reply.additionals);
    response.edns = request.edns.as_ref().map(|theirs| {
        let mut ours = Edns::new();
        ours.set_max_payload(theirs.max_payload().clamp(MIN_UDP_PAYLOAD, MAX_UDP_PAYLOAD));
        ours.set_dnssec_ok(theirs.flags().dnssec_ok);
        ours
    });
    response
}
