//! Fetches the cluster's time zone, in which radioctl reads and shows times.

use autoradio_proto::admin::{CalendarRequest, history_client::HistoryClient};
use tokio::time::Instant;

use crate::base::{
    calendar::{self, Calendar, TimeError},
    error::{CliError, Effect},
    session::{Connection, RESPONSE_BYTES_MAX, Session},
};

type History = HistoryClient<Connection>;

impl From<TimeError> for CliError {
    fn from(error: TimeError) -> Self {
        Self::Usage(error.to_string())
    }
}

impl Session {
    /// Connects, and fetches the cluster's time and time zone.
    pub(crate) async fn calendar(&self, what: &str) -> Result<(History, Calendar), CliError> {
        let deadline = Instant::now() + self.timeout;
        let mut client =
            HistoryClient::new(self.connect(deadline).await?).max_decoding_message_size(RESPONSE_BYTES_MAX);
        let reply = self.await_response(what, Effect::Reads, deadline, client.calendar(CalendarRequest {})).await?;
        Ok((client, Calendar::of_cluster(&reply)?))
    }

    /// A command without times of day needs no time zone, so a skip works also if the zone cannot be loaded.
    pub(crate) async fn calendar_if(&self, is_needed: bool, what: &str) -> Result<Calendar, CliError> {
        if is_needed { Ok(self.calendar(what).await?.1) } else { Ok(Calendar::utc()) }
    }

    /// Parses the time of a DJ or a ban. Only a local time needs the cluster's time zone.
    pub(crate) async fn future_ms(&self, text: Option<&str>) -> Result<Option<u64>, CliError> {
        let Some(text) = text else { return Ok(None) };
        let calendar =
            if calendar::is_local(text) { self.calendar("read the time zone").await?.1 } else { Calendar::utc() };
        Ok(Some(calendar.parse_future_ms(text)?))
    }
}
