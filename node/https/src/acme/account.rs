//! The cluster's account at the CA.

use instant_acme::{Account, AccountCredentials, NewAccount};
use serde::{Deserialize, Serialize};

use super::{AcmeConfig, http::Client, nonce::insist};
use crate::{
    error::Error,
    store::{ACCOUNT_KEY, Secrets},
};

/// The value stored under [`ACCOUNT_KEY`].
#[derive(Serialize, Deserialize)]
struct StoredAccount {
    directory: String,
    email: String,
    credentials: AccountCredentials,
}

/// Returns the stored account. Creates a new one if none is stored for this CA and email address.
pub(super) async fn account(secrets: &Secrets<'_>, config: &AcmeConfig) -> Result<Account, Error> {
    let client = tokio::task::spawn_blocking(Client::with_system_roots).await??;
    let builder = || Account::builder_with_http(Box::new(client.clone()));
    let AcmeConfig { directory, email, .. } = config.clone();
    if let Some(stored) = secrets
        .get::<StoredAccount>(ACCOUNT_KEY)
        .filter(|stored| stored.directory == directory && stored.email == email)
    {
        return Ok(builder().from_credentials(stored.credentials).await?);
    }
    // Validate the directory URI first, because instant-acme panics on an invalid one.
    hyper::Uri::try_from(&directory).map_err(instant_acme::Error::from)?;
    let contact = format!("mailto:{email}");
    let new = NewAccount { contact: &[&contact], terms_of_service_agreed: true, only_return_existing: false };
    let (account, credentials) = insist!(builder().create(&new, directory.clone(), None))?;
    secrets.put(ACCOUNT_KEY, &StoredAccount { directory, email, credentials }).await?;
    tracing::info!(account = account.id(), "created an ACME account");
    Ok(account)
}
