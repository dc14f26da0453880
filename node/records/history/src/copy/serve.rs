//! The server side of the calls that copy records. Each function returns the encoded response.

use autoradio_history_db::MAX_BATCH_RECORDS;
use autoradio_proto::peer::{
    HistoryInventory, HistoryInventoryRequest, HistoryRecordsRequest, HistorySealedDay, HistorySealedDays,
    history_request::Call,
};
use prost::Message;

use crate::{error::HistoryError, storage::Database};

pub(crate) async fn respond(database: &Database, call: Call) -> Result<Vec<u8>, HistoryError> {
    match call {
        Call::Inventory(request) => inventory(database, request).await,
        Call::Records(request) => records(database, request).await,
        Call::SealedDays(_) => sealed_days(database).await,
        Call::DayTotals(start_ms) => day_totals(database, start_ms).await,
        Call::Restore(request) => database.write(|writer| Ok(writer.restore(request)?.encode_to_vec())).await,
        Call::Query(_) => Err(HistoryError::Malformed("a query has more than one response".into())),
    }
}

async fn inventory(database: &Database, request: HistoryInventoryRequest) -> Result<Vec<u8>, HistoryError> {
    if request.flush {
        database.flush().await?;
    }
    let inventory = database.state(|state| {
        let since = request.since.filter(|since| state.inventory.knows(*since));
        state.is_open().then(|| HistoryInventory {
            version: state.inventory.version(),
            is_full: since.is_none(),
            writers: state.inventory.changes(since.unwrap_or(0)),
            current_writer: state.writer,
        })
    });
    Ok(inventory.ok_or(HistoryError::NotOpen)?.encode_to_vec())
}

async fn records(database: &Database, request: HistoryRecordsRequest) -> Result<Vec<u8>, HistoryError> {
    let own = database.clone();
    let read = database.write(move |writer| {
        let Some(batch) = writer.reader()?.batch(request.writer, request.after_seq, MAX_BATCH_RECORDS)? else {
            return Ok(Vec::new());
        };
        // This runs on the writer thread, so no newer record was stored after the batch was read.
        own.update(|state| {
            if state.writer == Some(batch.writer) && batch.heartbeat_ms.is_some() {
                state.uncopied_since_ms = None;
            }
        });
        Ok(batch.encode()?)
    });
    read.await
}

async fn sealed_days(database: &Database) -> Result<Vec<u8>, HistoryError> {
    let days = database.write(|writer| Ok(writer.reader()?.sealed_days()?)).await?.into_iter();
    let days =
        days.map(|day| HistorySealedDay { start_ms: day.start_ms, end_ms: day.end_ms, listened_ms: day.listened_ms });
    Ok(HistorySealedDays { days: days.collect() }.encode_to_vec())
}

async fn day_totals(database: &Database, start_ms: i64) -> Result<Vec<u8>, HistoryError> {
    database.write(move |writer| Ok(writer.reader()?.export_day(start_ms)?.unwrap_or_default())).await
}
