//! Runs a query on the best copy of the history. Results are streams of encoded messages, so that a node forwards
//! them without knowing their type.

mod episodes;
mod execute;
mod request;
mod results;
mod route;
mod sink;
mod spots;
mod timeline;

use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use tonic::Status;

pub(crate) use self::{execute::execute, route::route};

/// The longest time for a query, including the time that its client takes to read the result.
const QUERY_TIMEOUT: Duration = Duration::from_secs(600);

/// The encoded messages of a result.
pub(crate) type Encoded = BoxStream<'static, Result<Bytes, Status>>;
