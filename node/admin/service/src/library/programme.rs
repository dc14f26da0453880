//! Shows the plan of a mount's day.

use autoradio_machine::MountName;
use autoradio_playout::PREVIEW_DAYS_MAX;
use autoradio_proto::{
    admin::{GetProgrammeRequest, ProgrammeReply},
    failure,
};
use autoradio_schedule::Clock;
use autoradio_text::{Action, InvalidValue, advise, invalid};
use autoradio_timetable::add_days;
use jiff::civil::Date;
use tonic::Status;

use crate::{Context, mounts, service::parse, shows};

pub(super) async fn get(context: &Context, request: &GetProgrammeRequest) -> Result<ProgrammeReply, Status> {
    let name: MountName = parse(&request.mount)?;
    if !mounts::find(&context.raft, &name).await?.has_playout() {
        let advice = Action::EditMount.on(&name).with("--add-playlist NAME");
        return Err(failure::conflict(advise!(advice, "{name} has no playlists, and so no programme; give it one")));
    }
    let date = parse_date(&name, &request.date, &shows::clock(context).await?);
    let date = date.map_err(|error| failure::invalid(error.in_field("date")))?;
    Ok(context.playout.programme(&name, date).await?)
}

fn parse_date(mount: &MountName, text: &str, clock: &Clock) -> Result<Date, InvalidValue> {
    let today = clock.today();
    let date = if text.is_empty() { today } else { clock.date(text)? };
    let last = add_days(today, PREVIEW_DAYS_MAX);
    if date < today {
        let advice = Action::ShowHistory.on(mount).with(format!("--from {date} --until {}", add_days(date, 1)));
        return Err(invalid!("{date} has passed, and the programme shows only what will play").with_advice(advice));
    }
    if date > last {
        return Err(invalid!("the programme reaches {PREVIEW_DAYS_MAX} days ahead; give a date up to {last}"));
    }
    Ok(date)
}

#[cfg(test)]
mod tests {
    use jiff::tz::{TimeZone, offset};

    use super::*;

    #[test]
    fn date_lies_within_a_week_of_the_local_day() {
        // It is still 5 January in UTC.
        let clock = Clock { zone: TimeZone::fixed(offset(2)), now_ms: 1_799_190_000_000 };
        let parsed = |text| match parse_date(&"/a".parse().unwrap(), text, &clock) {
            Ok(date) => date.to_string(),
            Err(error) => error.to_string(),
        };
        assert_eq!(["", "tomorrow", "2027-01-13"].map(parsed), ["2027-01-06", "2027-01-07", "2027-01-13"]);
        assert!(parsed("yesterday").ends_with("radioctl history /a --from 2027-01-05 --until 2027-01-06"));
        assert!(parsed("2027-01-14").ends_with("up to 2027-01-13"));
        assert!(parsed("soon").contains("not a date"));
    }
}
