//! Authenticates HTTP requests by cookie, ticket or API token, and serves the session routes.
//!
//! Read [`Login`] first. Sessions and tokens are stored and verified by `autoradio_admin::logins`. This module adds the
//! parts that belong to HTTP: cookies, the HTTPS rule, CSRF protection, CORS and throttling.

mod cookie;
mod cors;
mod extract;
mod https;
mod rules;
mod session;

pub(crate) use cors::cors;
pub(crate) use extract::{DjLogin, Login};
pub use extract::{has_token_for_all_mounts, require_login};
pub(crate) use https::https_base;
pub use https::login_redirect;
pub(crate) use session::{SecuritySchemes, routes};
