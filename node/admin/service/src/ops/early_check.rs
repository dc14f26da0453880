//! Authorizes `ApplyMounts` before its body is read. The request may be large, and decoding it takes many times its
//! size in memory.

use autoradio_cluster::caller::Requester;
use axum::{
    body::Body,
    extract::{Request, State},
    middleware::Next,
    response::Response,
};

use crate::{NodeHandle, service::AdminService};

const APPLY_PATH: &str = "/autoradio.admin.v1.Ops/ApplyMounts";

/// Middleware for the client port that rejects an `ApplyMounts` request unless the caller is an owner.
pub async fn authorize_apply(State(node): State<NodeHandle>, request: Request, next: Next) -> Response {
    if request.uri().path() == APPLY_PATH {
        let asker = Requester::from_parts(request.extensions(), request.headers());
        if let Err(status) = AdminService::new(node).for_owner(&asker).await {
            return status.into_http::<Body>();
        }
    }
    next.run(request).await
}
