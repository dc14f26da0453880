//! Decodes and validates queries.

use autoradio_history_db::{self as db, By, MAX_TIME_MS, ReportKind, ReportRequest, Selection, SpotsQuery};
use autoradio_machine::MountName;
use autoradio_proto::{
    admin::{
        PlaysRequest, RoyaltyReportRequest, SpotsRequest, StatsRequest, TimelineRequest, royalty_report_request,
        stats_request::Grouping,
    },
    peer::{HistoryQuery, SourceSessionsRequest, history_query::Kind},
};
use autoradio_text::Tags;
use jiff::{civil::Date, tz::TimeZone};
use prost::Message;

use super::timeline;

/// A valid query.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Query {
    Stats(Selection, By),
    Episodes(Selection),
    Plays(Selection),
    Items(Selection),
    Report(ReportRequest),
    Sources(Selection),
    Spots(SpotsQuery),
    Timeline(timeline::Request),
}

fn invalid(reason: impl Into<String>) -> db::Error {
    db::Error::Invalid(reason.into())
}

fn unknown(what: &str) -> db::Error {
    invalid(format!("this node does not know the requested {what}; upgrade the cluster"))
}

fn decode<T: Message + Default>(query: &HistoryQuery) -> db::Result<T> {
    T::decode(query.request.clone()).map_err(|error| invalid(format!("invalid history query: {error}")))
}

impl Query {
    /// Validates a query. No range reaches beyond `now_ms`. `domain` is the default name of the service in reports.
    pub(super) fn parse(query: &HistoryQuery, now_ms: i64, zone: &TimeZone, domain: &str) -> db::Result<Self> {
        let of_mount = |mount: &str, from_ms, until_ms| {
            if mount.is_empty() {
                Err(invalid("the query needs a mount"))
            } else {
                selection(mount, from_ms, until_ms, now_ms)
            }
        };
        match query.kind() {
            Kind::Stats => {
                let request: StatsRequest = decode(query)?;
                let selection = selection(&request.mount, request.from_ms, request.until_ms, now_ms);
                let by = match Grouping::try_from(request.by).map_err(|_| unknown("grouping"))? {
                    Grouping::Episode => return selection.map(Self::Episodes),
                    Grouping::Minute => By::Minute,
                    Grouping::Hour => By::Hour,
                    Grouping::Day => By::Day,
                    Grouping::Month => By::Month,
                    Grouping::Mount => By::Mount,
                    Grouping::Country => By::Country,
                    Grouping::Player => By::Player,
                };
                Ok(Self::Stats(selection?, by))
            }
            Kind::Plays => {
                let request: PlaysRequest = decode(query)?;
                of_mount(&request.mount, request.from_ms, request.until_ms).map(if request.all {
                    Self::Items
                } else {
                    Self::Plays
                })
            }
            Kind::Sources => {
                let request: SourceSessionsRequest = decode(query)?;
                of_mount(&request.mount, request.from_ms, request.until_ms).map(Self::Sources)
            }
            Kind::Spots => {
                let SpotsRequest { mount, from_ms, until_ms, playlist, track } = decode(query)?;
                if playlist.len().max(track.len()) > db::MAX_TEXT_BYTES {
                    return Err(invalid(format!(
                        "a playlist or a track can have at most {} bytes",
                        db::MAX_TEXT_BYTES
                    )));
                }
                Ok(Self::Spots(SpotsQuery {
                    selection: of_mount(&mount, from_ms, until_ms)?,
                    now_ms,
                    is_complete: false,
                    // The names in the records are cleaned in the same way.
                    playlist: (!playlist.is_empty()).then(|| Tags::clean_text(&playlist)),
                    tracks: (!track.is_empty()).then_some(track).into_iter().collect(),
                    other_playlists: Vec::new(),
                }))
            }
            Kind::Timeline => {
                let TimelineRequest { mount, from_ms, until_ms, by_month } = decode(query)?;
                let selection = of_mount(&mount, from_ms, until_ms)?;
                Ok(Self::Timeline(timeline::Request { selection, now_ms, by_month }))
            }
            Kind::Report => report(decode(query)?, now_ms, zone, domain).map(Self::Report),
            Kind::Unknown => Err(unknown("kind of history query")),
        }
    }

    pub(super) fn selection(&self) -> &Selection {
        match self {
            Self::Stats(selection, _)
            | Self::Episodes(selection)
            | Self::Plays(selection)
            | Self::Items(selection)
            | Self::Sources(selection) => selection,
            Self::Report(request) => &request.selection,
            Self::Spots(query) => &query.selection,
            Self::Timeline(request) => &request.selection,
        }
    }
}

fn mount(name: &str) -> db::Result<Option<String>> {
    if name.is_empty() {
        return Ok(None);
    }
    let name =
        MountName::parse(name).map_err(|reason| invalid(format!("{name:?} is not a valid mount name: {reason}")))?;
    Ok(Some(name.to_string()))
}

fn selection(name: &str, from_ms: u64, until_ms: u64, now_ms: i64) -> db::Result<Selection> {
    let clamped = |ms: u64| i64::try_from(ms).unwrap_or(MAX_TIME_MS).min(now_ms);
    if until_ms != 0 && until_ms <= from_ms {
        return Err(invalid("the time range must end after its start"));
    }
    if clamped(from_ms) == now_ms {
        return Err(invalid("the time range starts in the future"));
    }
    let until_ms = if until_ms == 0 { now_ms } else { clamped(until_ms) };
    Ok(Selection { mount: mount(name)?, from_ms: clamped(from_ms), until_ms })
}

fn report(request: RoyaltyReportRequest, now_ms: i64, zone: &TimeZone, domain: &str) -> db::Result<ReportRequest> {
    let kind = match royalty_report_request::Kind::try_from(request.kind).map_err(|_| unknown("report"))? {
        royalty_report_request::Kind::Plays => ReportKind::Plays,
        royalty_report_request::Kind::Soundexchange => ReportKind::SoundExchange,
        royalty_report_request::Kind::SoundexchangeAth => ReportKind::SoundExchangeAth,
        royalty_report_request::Kind::Ppl => ReportKind::Ppl,
    };
    let RoyaltyReportRequest { month, service, category, country, .. } = &request;
    let first = format!("{month}-01").parse::<Date>().ok().filter(|first| first.year() >= 1970 && month.len() == 7);
    let first = first.ok_or_else(|| invalid(format!("{month:?} is not a month; write it like 2026-12")))?;
    let (from_ms, until_ms) = db::month_range(first.year(), first.month(), zone)?;
    if from_ms >= now_ms {
        return Err(invalid(format!("the month {month} has not begun")));
    }
    let category = match category.as_bytes() {
        [] => 'A',
        [letter] if letter.is_ascii_alphabetic() => char::from(letter.to_ascii_uppercase()),
        _ => return Err(invalid(format!("{category:?} is not a transmission category; use one letter, such as A"))),
    };
    if !country.is_empty() && (country.len() != 2 || !country.bytes().all(|byte| byte.is_ascii_alphabetic())) {
        return Err(invalid(format!("{country:?} is not a country code; use two letters, such as US")));
    }
    if country.eq_ignore_ascii_case("UK") {
        return Err(invalid("the code of the United Kingdom is GB"));
    }
    Ok(ReportRequest {
        kind,
        selection: Selection { mount: mount(&request.mount)?, from_ms: from_ms.max(0), until_ms },
        service: if service.is_empty() { domain.into() } else { service.clone() },
        category,
        country: (!country.is_empty()).then(|| country.to_ascii_uppercase()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-12-27T00:00Z.
    const NOW_MS: i64 = 1_798_329_600_000;

    fn parse(kind: Kind, request: &impl Message) -> Result<Query, String> {
        let query = HistoryQuery { kind: kind.into(), request: request.encode_to_vec().into() };
        Query::parse(&query, NOW_MS, &TimeZone::UTC, "radio.example").map_err(|error| error.to_string())
    }

    #[test]
    fn ranges_end_now_at_the_latest() {
        let stats = |from_ms, until_ms| parse(Kind::Stats, &StatsRequest { from_ms, until_ms, ..Default::default() });
        let whole = || Ok(Query::Stats(Selection { mount: None, from_ms: 5, until_ms: NOW_MS }, By::Day));
        assert_eq!((stats(5, 0), stats(5, u64::MAX)), (whole(), whole()));
        assert_eq!(stats(5, 5), Err("the time range must end after its start".into()));
        assert_eq!(stats(u64::MAX, 0), Err("the time range starts in the future".into()));
        assert!(parse(Kind::Stats, &StatsRequest { by: 99, ..Default::default() }).is_err());
        assert!(parse(Kind::Plays, &PlaysRequest::default()).is_err());
        assert!(parse(Kind::Plays, &PlaysRequest { mount: "dropped".into(), ..Default::default() }).is_err());
    }

    #[test]
    fn report_options_are_checked() {
        let report = |month: &str, category: &str, country: &str| {
            let (month, category, country) = (month.into(), category.into(), country.into());
            parse(Kind::Report, &RoyaltyReportRequest { month, category, country, ..Default::default() })
        };
        let Ok(Query::Report(valid)) = report("2026-12", "b", "us") else { panic!("the request is valid") };
        assert_eq!(
            (valid.service.as_str(), valid.category, valid.country.as_deref()),
            ("radio.example", 'B', Some("US"))
        );
        for month in ["", "2026", "2026-13", "2026-1", "2026-12-01", "1969-12", "2027-01", "ä026-1"] {
            assert!(report(month, "", "").is_err(), "{month}");
        }
        assert!(report("2026-12", "AB", "").is_err() && report("2026-12", "", "USA").is_err());
        assert_eq!(report("2026-12", "", "uk"), Err("the code of the United Kingdom is GB".into()));
    }
}
