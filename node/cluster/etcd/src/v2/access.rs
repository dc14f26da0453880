//! Authorises `/v2/members` requests. It accepts Basic authentication (from etcdctl's
//! `--username`), a token or a certificate.
//! etcd kept separate users for its v2 API; autoradio uses the v3 users for both.

use std::net::IpAddr;

use autoradio_cluster::{caller::Requester, tls::PeerAddress};
use autoradio_machine::Access;
use axum::{extract::Request, http::StatusCode};

use super::answer::Error;
use crate::{context::Context, server::admission::basic_login};

/// The v2 API's error for an unauthorised caller.
fn insufficient() -> Error {
    Error::new(StatusCode::UNAUTHORIZED, "Insufficient credentials")
}

/// The credentials that a v2 request presents.
pub(super) struct RequestCredentials {
    requester: Requester,
    basic: Option<(String, String)>,
    from: Option<IpAddr>,
}

impl RequestCredentials {
    pub(super) fn of(request: &Request) -> Self {
        let basic = basic_login(request.headers());
        let from = request.extensions().get().map(|PeerAddress(address)| address.ip());
        Self { requester: Requester::from_parts(request.extensions(), request.headers()), basic, from }
    }

    /// Returns the caller if it has `access`.
    pub(super) async fn check(self, context: &Context, access: Access<'_>) -> Result<Requester, Error> {
        let is_enabled = context.raft.read(autoradio_machine::Machine::auth_enabled);
        let requester = match self.basic.zip(self.from).filter(|_| is_enabled) {
            Some(((user, password), from)) => match context.raft.check_password(&user, &password, from).await {
                Ok(_) => self.requester.as_user(&user),
                Err(error) if error.refusal().is_some() => return Err(insufficient()),
                Err(error) => return Err(Error::from(&error)),
            },
            None => self.requester,
        };
        let permitted = context.raft.read_as(&requester, |machine, who| machine.permit(who, access)).await;
        permitted.map(|()| requester).map_err(|_| insufficient())
    }
}
