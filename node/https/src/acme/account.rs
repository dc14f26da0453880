//! The cluster's account at the CA.

use instant_acme::{Account, AccountCredentials, NewAccount};
use serde::{Deserialize, Serialize};

use super::{Wanted, http::Client, nonce::insist};
use crate::{
    error::Error,
    store::{ACCOUNT_KEY, Secrets},
};

/// The value stored under [`ACCOUNT_KEY`].
#[derive(Serialize, Deserialize)]
struct Kept {
    directory: String,
    email: String,
    credentials: AccountCredentials,
}

/// Returns the stored account. Creates a new one if none is stored for this CA and email address.
pub(super) async fn account(secrets: &Secrets<'_>, wanted: &Wanted) -> Result<Account, Error> {
    let client = tokio::task::spawn_blocking(Client::trusting_the_system).await??;
    let builder = || Account::builder_with_http(Box::new(client.clone()));
    let Wanted { directory, email, .. } = wanted.clone();
    if let Some(kept) =
        secrets.get::<Kept>(ACCOUNT_KEY).filter(|kept| kept.directory == directory && kept.email == email)
    {
        return Ok(builder().from_credentials(kept.credentials).await?);
    }
    // instant-acme panics on an invalid URI.
    hyper::Uri::try_from(&directory).map_err(instant_acme::Error::from)?;
    let contact = format!("mailto:{email}");
    let new = NewAccount { contact: &[&contact], terms_of_service_agreed: true, only_return_existing: false };
    let (account, credentials) = insist!(builder().create(&new, directory.clone(), None))?;
    secrets.put(ACCOUNT_KEY, &Kept { directory, email, credentials }).await?;
    tracing::info!(account = account.id(), "created an ACME account");
    Ok(account)
}

//~ Kept>StoredAccount kept>stored wanted>config
