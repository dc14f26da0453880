//! The cluster's account at the CA.

use instant_acme::{Account, AccountCredentials, NewAccount};
use serde::{Deserialize, Serialize};

use super::{config::AcmeConfig, http::Client, nonce::insist};
use crate::{
    error::Error,
    store::{ACCOUNT_KEY, Secrets},
};

/// The value stored under [`ACCOUNT_KEY`].
#[derive(Serialize, Deserialize)]
struct StoredAccount {
    directory: String,
    email: String,
    /// The key id of the external account binding; empty if the account has none.
    #[serde(default)]
    eab_key_id: String,
    credentials: AccountCredentials,
}

/// Returns the stored account. Creates a new one if none is stored for this CA and external account binding.
///
/// The account outlives a new email address and the removal of `acme-eab`, because some CAs accept a binding only once.
pub(super) async fn account(secrets: &Secrets<'_>, client: &Client, config: &AcmeConfig) -> Result<Account, Error> {
    let builder = || Account::builder_with_http(Box::new(client.clone()));
    let (directory, email, eab_key_id) =
        (config.directory.clone(), config.email.clone(), config.eab_key_id().to_owned());
    let contact = format!("mailto:{email}");
    let contacts = [contact.as_str()];
    let stored = || {
        let stored = secrets.get::<StoredAccount>(ACCOUNT_KEY)?;
        (stored.directory == directory && (eab_key_id.is_empty() || stored.eab_key_id == eab_key_id)).then_some(stored)
    };
    if let Some(credentials) = stored().map(|stored| stored.credentials) {
        let account = builder().from_credentials(credentials).await?;
        if let Some(outdated) = stored().filter(|stored| stored.email != email) {
            insist!(account.update_contacts(&contacts))?;
            secrets.put(ACCOUNT_KEY, &StoredAccount { email, ..outdated }).await?;
        }
        return Ok(account);
    }
    // Validate the directory URI first, because instant-acme panics on an invalid one.
    hyper::Uri::try_from(&directory).map_err(instant_acme::Error::from)?;
    let new = NewAccount { contact: &contacts, terms_of_service_agreed: true, only_return_existing: false };
    let binding = config.external_account()?;
    let (account, credentials) =
        insist!(builder().create(&new, directory.clone(), binding.as_ref())).map_err(|error| match error {
            instant_acme::Error::Api(problem) if is_about_binding(&problem, binding.is_some()) => {
                Error::EabRejected(problem.to_string())
            }
            other => other.into(),
        })?;
    secrets.put(ACCOUNT_KEY, &StoredAccount { directory, email, eab_key_id, credentials }).await?;
    tracing::info!(account = account.id(), "created an ACME account");
    Ok(account)
}

/// Whether the CA rejected a new account because its external account binding is missing or wrong.
fn is_about_binding(problem: &instant_acme::Problem, has_binding: bool) -> bool {
    let is = |name: &str| problem.r#type.as_deref().is_some_and(|kind| kind.ends_with(name));
    is(":externalAccountRequired") || has_binding && (is(":unauthorized") || is(":malformed"))
}
