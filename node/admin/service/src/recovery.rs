//! Creates a new cluster from the survivors of one that has lost its majority.

use std::collections::BTreeSet;

use autoradio_backup::items::name_some;
use autoradio_files::data::{Gap, Progress};
use autoradio_library::{Library, NeededAudio, audio_in_bin, needed_audio};
use autoradio_machine::{Machine, NodeId, hex_id};
use autoradio_placement::{
    label::{node_label, sorted_labels},
    nodes::eligibility,
};
use autoradio_proto::{
    failure,
    keep::{RecoverReply, RecoverRequest, Voter},
};
use autoradio_text::{Action, advise};
use tonic::Status;

use crate::{Context, NoNode, Recovery, compute::compute_bulk, members_and_backups::await_known_members};

/// The gaps that the new cluster has without the nodes in `gone`, and one sentence for each kind of data that it lacks.
async fn losses(context: &Context, gone: &BTreeSet<NodeId>) -> Result<(Vec<Gap>, Vec<String>), Status> {
    let losses = Box::pin(context.data.losses(gone)).await;
    // The index tells exactly which audio is needed, and by what.
    let records = losses.iter().filter(|loss| loss.gap.data != Library::NAME);
    let mut missing_data = Vec::from_iter(records.filter_map(|loss| loss.what.clone()));
    let catalog = context.raft.catalog();
    let listed = catalog.clone();
    let listed = compute_bulk(move || [(needed_audio(&listed), false), (audio_in_bin(&listed), true)]).await;
    for (needed, is_in_bin) in listed? {
        let (audio, archive_error) = context.playout.library().missing_or_out_of_reach(&needed).await?;
        if audio.is_empty() {
            continue;
        }
        let items =
            if is_in_bin { format!("{} in the bin", NeededAudio::count(&audio)) } else { name_some(&catalog, &audio) };
        let doubt = archive_error.map(|error| format!(", unless the archive has it ({error})")).unwrap_or_default();
        missing_data.push(format!("the audio of {items}{doubt}"));
    }
    Ok((losses.into_iter().map(|loss| loss.gap).collect(), missing_data))
}

/// Returns the plan, after carrying it out if the request confirms it.
pub(crate) async fn recover(
    context: Context,
    daemon: &dyn Recovery,
    RecoverRequest { confirm, discard_data }: RecoverRequest,
    progress: &Progress,
) -> Result<RecoverReply, Status> {
    let own = hex_id(context.raft.cluster_id());
    if !confirm.is_empty() && confirm != own {
        return Err(failure::invalid(format!("wrong cluster id {confirm}: this cluster's id is {own}")));
    }
    if context.raft.barrier().await.is_ok() {
        let reason = advise!(
            Action::RemoveNode.with("NAME"),
            "the cluster has a majority, so there is nothing to recover; remove a dead node instead"
        );
        return Err(failure::conflict(reason));
    }
    await_known_members(&context).await?;
    let view = context.view.now();
    let others = view.catalog.members.keys().copied().filter(|node| *node != view.me);
    let (survivors, mut gone): (BTreeSet<_>, BTreeSet<_>) =
        others.partition(|node| eligibility::is_alive(&view, *node));
    progress.begin("comparing the data of the survivors".into());
    let (mut gaps, missing_data) = losses(&context, &gone).await?;
    let mut reply =
        RecoverReply { missing_data, survivors: sorted_labels(&view, survivors.iter().copied()), ..preview(&context) };
    if confirm.is_empty() {
        return Ok(reply);
    }
    check_consent(&reply, discard_data)?;
    if !survivors.is_empty() {
        let gathered = context.stop.run_until_cancelled(Box::pin(context.data.gather(progress))).await;
        gathered.ok_or(NoNode::Stopping)?.map_err(|error| {
            failure::conflict(format!(
                "cannot copy the data of the other survivors: {error}. Nothing was given up; run the command again. To \
                 recover without a survivor's data, stop that node first"
            ))
        })?;
        // A survivor may have failed before its data was copied.
        let view = context.view.now();
        gone.extend(survivors.iter().filter(|node| !eligibility::is_alive(&view, **node)));
        (gaps, reply.missing_data) = losses(&context, &gone).await?;
        check_consent(&reply, discard_data)?;
    }
    progress.begin("starting the new cluster".into());
    let gaps = gaps.iter().enumerate().map(|(number, gap)| gap.command(&format!("{own}-{number}"))).collect();
    drop(context);
    let (made, kept) = daemon.recover(gaps).await?;
    Ok(RecoverReply {
        done: true,
        new_cluster_id: hex_id(made.identity.cluster_id),
        new_node_id: hex_id(made.identity.node_id),
        revision: made.revision,
        kept_in: kept.display().to_string(),
        ..reply
    })
}

fn check_consent(plan: &RecoverReply, discard_data: bool) -> Result<(), Status> {
    if plan.missing_data.is_empty() || discard_data {
        return Ok(());
    }
    Err(failure::conflict(format!(
        "no reachable node has a copy of {}. Start another node of the cluster that has more, or add --discard-data",
        plan.missing_data.join(", or of ")
    )))
}

/// Describes the voters that a recovery would drop, and this node's log position.
fn preview(context: &Context) -> RecoverReply {
    let (view, status) = (context.view.now(), context.raft.status());
    let voter = |id: &NodeId| Voter {
        name: node_label(&view, *id),
        answers: eligibility::is_alive(&view, *id),
        heard_ms: view.loads.get(id).map(|report| report.age_ms),
    };
    RecoverReply {
        cluster_id: hex_id(context.raft.cluster_id()),
        name: context.name.clone(),
        voters: status.voters.iter().map(voter).collect(),
        last_index: status.last_log_index,
        revision: context.raft.read(Machine::revision),
        ..RecoverReply::default()
    }
}
