//! Alarms in the formats of etcd's API and its `/health` endpoint.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Alarm, AlarmKind, Command, Response as Answer};
use autoradio_proto::etcd::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmResponse, AlarmType, alarm_request::AlarmAction,
};
use tonic::Status;

use super::{
    error::{EtcdError, from_raft},
    header_now,
    responses::unexpected_response,
};

/// The name that etcd gives an alarm.
pub(crate) fn name(kind: AlarmKind) -> &'static str {
    match kind {
        AlarmKind::NoSpace => "NOSPACE",
        AlarmKind::Corrupt => "CORRUPT",
    }
}

/// Formats an alarm as etcd's `Status` does: Go's protobuf text format, including the trailing space.
pub(super) fn text(alarm: &Alarm) -> String {
    format!("memberID:{} alarm:{} ", alarm.member, name(alarm.kind))
}

fn to_wire(alarm: &Alarm) -> AlarmMember {
    let kind = match alarm.kind {
        AlarmKind::NoSpace => AlarmType::Nospace,
        AlarmKind::Corrupt => AlarmType::Corrupt,
    };
    AlarmMember { member_id: alarm.member, alarm: kind.into() }
}

/// Lists, raises or disarms alarms.
pub(super) async fn serve(
    raft: &RaftHandle,
    requester: &Requester,
    request: AlarmRequest,
) -> Result<AlarmResponse, Status> {
    let action = AlarmAction::try_from(request.action).map_err(|_| EtcdError::UnknownOption)?;
    let kind = match AlarmType::try_from(request.alarm).map_err(|_| EtcdError::UnknownOption)? {
        AlarmType::None => None,
        AlarmType::Nospace => Some(AlarmKind::NoSpace),
        AlarmType::Corrupt => Some(AlarmKind::Corrupt),
    };
    let alarms = match (action, kind) {
        (AlarmAction::Get, kind) => {
            raft.barrier().await.map_err(|error| from_raft(&error))?;
            let all = raft.read(autoradio_machine::Machine::alarms);
            all.into_iter().filter(|alarm| kind.is_none_or(|kind| alarm.kind == kind)).collect()
        }
        // As in etcd, a request without an alarm type changes nothing.
        (AlarmAction::Activate | AlarmAction::Deactivate, None) => Vec::new(),
        (_, Some(kind)) => {
            let alarm = Alarm { member: request.member_id, kind };
            let command = Command::Alarm { alarm, active: action == AlarmAction::Activate };
            let done = raft.propose_as(requester, command).await.map_err(|error| from_raft(&error))?;
            let Answer::Alarm(changed) = done.response else { return Err(unexpected_response(&done.response)) };
            changed.into_iter().collect()
        }
    };
    Ok(AlarmResponse { header: Some(header_now(raft)), alarms: alarms.iter().map(to_wire).collect() })
}
