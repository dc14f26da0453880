//! hickory-server's zone handler for one view of the cluster.

use std::sync::Arc;

use async_trait::async_trait;
use autoradio_placement::ClusterView;
use hickory_proto::{
    op::ResponseCode,
    rr::{LowerName, Name, RecordType, TSigResponseContext},
};
use hickory_server::{
    server::{Request, RequestInfo},
    zone_handler::{
        AuthLookup, AxfrPolicy, LookupControlFlow, LookupError, LookupOptions, LookupRecords, ZoneHandler, ZoneType,
    },
};

use crate::rules::{self, Answer};

/// The cluster's zone at one moment.
pub(super) struct ClusterZone {
    view: Arc<ClusterView>,
    origin: LowerName,
}

impl ClusterZone {
    /// Returns `None` if the cluster has no domain.
    pub(super) fn new(view: Arc<ClusterView>) -> Option<Self> {
        let origin = LowerName::new(&rules::full_name(view.settings.domain()?)?);
        Some(Self { view, origin })
    }

    fn find(&self, name: &Name, kind: RecordType) -> LookupControlFlow<AuthLookup> {
        LookupControlFlow::Break(match rules::lookup(&self.view, name, kind, seed()) {
            None => Err(ResponseCode::NXDomain.into()),
            Some(found) if found.answers.is_empty() => Err(LookupError::NameExists),
            Some(Answer { answers, additionals }) => {
                Ok(AuthLookup::answers(LookupRecords::Section(answers), Some(LookupRecords::Section(additionals))))
            }
        })
    }
}

#[async_trait]
impl ZoneHandler for ClusterZone {
    fn zone_type(&self) -> ZoneType {
        ZoneType::Primary
    }

    fn axfr_policy(&self) -> AxfrPolicy {
        AxfrPolicy::Deny
    }

    fn origin(&self) -> &LowerName {
        &self.origin
    }

    async fn lookup(
        &self,
        name: &LowerName,
        kind: RecordType,
        _request: Option<&RequestInfo<'_>>,
        _options: LookupOptions,
    ) -> LookupControlFlow<AuthLookup> {
        self.find(name, kind)
    }

    async fn search(
        &self,
        request: &Request,
        _options: LookupOptions,
    ) -> (LookupControlFlow<AuthLookup>, Option<TSigResponseContext>) {
        let found = match request.request_info() {
            // The records keep the query's letter case, for resolvers that use 0x20 randomization.
            Ok(info) => self.find(info.query.original().name(), info.query.query_type()),
            Err(error) => LookupControlFlow::Break(Err(error)),
        };
        (found, None)
    }

    async fn nsec_records(&self, _name: &LowerName, _options: LookupOptions) -> LookupControlFlow<AuthLookup> {
        // The zone is not signed.
        LookupControlFlow::Break(Ok(AuthLookup::Empty))
    }

    fn metrics_label(&self) -> &'static str {
        "cluster"
    }
}

/// A random seed for the choice and order of addresses. If the system has no randomness, all responses are the same.
pub(super) fn seed() -> u64 {
    getrandom::u64().unwrap_or_default()
}
