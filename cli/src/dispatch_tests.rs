use std::{path::PathBuf, time::Duration};

use autoradio_machine::ListWrite;
use autoradio_proto::admin::{
    AddBansReply, AddBansRequest, AddListenersReply, AddListenersRequest, CreateDjRequest, CreateLinkReply,
    CreateLinkRequest, CreateMountReply, CreateMountRequest, DeleteBansReply, DeleteBansRequest, DeleteDjReply,
    DeleteDjRequest, DeleteFileReply, DeleteFileRequest, DeleteListenerReply, DeleteListenerRequest, DeleteMountReply,
    DeleteMountRequest, DjReply, EditDjRequest, EditMountRequest, ExplainRouteReply, ExplainRouteRequest,
    GetMountRequest, KickSourceReply, KickSourceRequest, LinkSecretReply, LinkSecretRequest, ListBansReply,
    ListBansRequest, ListDjsReply, ListDjsRequest, ListFilesReply, ListFilesRequest, ListListenersReply,
    ListListenersRequest, ListMountsReply, ListMountsRequest, ListSettingsReply, ListSettingsRequest, MountInfo,
    PutFileReply, PutFileRequest, ResetPasswordRequest, SetDrainedReply, SetDrainedRequest, SetSettingRequest,
    SettingInfo, StatusReply, StatusRequest, TakeOverReply, TakeOverRequest,
    admin_server::{self, AdminServer},
};
use clap::{CommandFactory, Parser};
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response, Status, transport::Server};

use super::*;
use crate::{
    args::Args,
    base::{example::session, exit::Exit, output::Output, session::connect::Target},
};

type RpcResult<T> = Result<Response<T>, Status>;

/// Mock daemon whose RPCs cover success, several error codes and a response that never arrives.
struct MockDaemon;

#[tonic::async_trait]
impl admin_server::Admin for MockDaemon {
    async fn status(&self, _: Request<StatusRequest>) -> RpcResult<StatusReply> {
        let mounts = vec![MountInfo { title: "a\u{1b}[2J".into(), ..MountInfo::default() }];
        Ok(Response::new(StatusReply { health: "degraded".into(), voters: 3, mounts, ..StatusReply::default() }))
    }
    async fn list_mounts(&self, _: Request<ListMountsRequest>) -> RpcResult<ListMountsReply> {
        Err(Status::failed_precondition("this node is not part of a cluster"))
    }
    async fn get_mount(&self, _: Request<GetMountRequest>) -> RpcResult<MountInfo> {
        Err(Status::not_found("no mount /a"))
    }
    async fn create_mount(&self, request: Request<CreateMountRequest>) -> RpcResult<CreateMountReply> {
        let CreateMountRequest { name, username, .. } = request.into_inner();
        let mount = Some(MountInfo { name, username, ..MountInfo::default() });
        Ok(Response::new(CreateMountReply { mount, password: "secret".into() }))
    }
    async fn edit_mount(&self, _: Request<EditMountRequest>) -> RpcResult<MountInfo> {
        Err(Status::aborted("changed by others"))
    }
    async fn delete_mount(&self, _: Request<DeleteMountRequest>) -> RpcResult<DeleteMountReply> {
        std::future::pending().await
    }
    async fn reset_password(&self, _: Request<ResetPasswordRequest>) -> RpcResult<CreateMountReply> {
        Err(Status::unavailable("no leader"))
    }
    async fn list_settings(&self, _: Request<ListSettingsRequest>) -> RpcResult<ListSettingsReply> {
        let domain = SettingInfo { name: "domain".into(), is_default: true, ..SettingInfo::default() };
        Ok(Response::new(ListSettingsReply { settings: vec![domain] }))
    }
    async fn set_setting(&self, request: Request<SetSettingRequest>) -> RpcResult<SettingInfo> {
        let SetSettingRequest { name, value } = request.into_inner();
        let is_default = value.is_empty();
        Ok(Response::new(SettingInfo { name, value, is_default, ..SettingInfo::default() }))
    }
    async fn set_drained(&self, _: Request<SetDrainedRequest>) -> RpcResult<SetDrainedReply> {
        Ok(Response::new(SetDrainedReply {}))
    }

    async fn create_dj(&self, _: Request<CreateDjRequest>) -> RpcResult<DjReply> {
        Err(Status::unimplemented(""))
    }

    async fn edit_dj(&self, _: Request<EditDjRequest>) -> RpcResult<DjReply> {
        Err(Status::unimplemented(""))
    }

    async fn list_djs(&self, _: Request<ListDjsRequest>) -> RpcResult<ListDjsReply> {
        Err(Status::unimplemented(""))
    }

    async fn delete_dj(&self, _: Request<DeleteDjRequest>) -> RpcResult<DeleteDjReply> {
        Err(Status::unimplemented(""))
    }

    async fn take_over(&self, _: Request<TakeOverRequest>) -> RpcResult<TakeOverReply> {
        Err(Status::unimplemented(""))
    }

    async fn put_file(&self, _: Request<PutFileRequest>) -> RpcResult<PutFileReply> {
        Err(Status::unimplemented(""))
    }

    async fn list_files(&self, _: Request<ListFilesRequest>) -> RpcResult<ListFilesReply> {
        Err(Status::unimplemented(""))
    }

    async fn delete_file(&self, _: Request<DeleteFileRequest>) -> RpcResult<DeleteFileReply> {
        Err(Status::unimplemented(""))
    }

    async fn explain_route(&self, _: Request<ExplainRouteRequest>) -> RpcResult<ExplainRouteReply> {
        Err(Status::unimplemented(""))
    }

    async fn kick_source(&self, _: Request<KickSourceRequest>) -> RpcResult<KickSourceReply> {
        Err(Status::unimplemented(""))
    }

    async fn add_listeners(&self, request: Request<AddListenersRequest>) -> RpcResult<AddListenersReply> {
        let listeners = request.into_inner().listeners;
        assert!(listeners.len() <= ListWrite::ENTRIES_MAX);
        Ok(Response::new(AddListenersReply {
            existing: listeners.into_iter().map(|it| it.name).collect(),
            ..Default::default()
        }))
    }

    async fn list_listeners(&self, _: Request<ListListenersRequest>) -> RpcResult<ListListenersReply> {
        Err(Status::unimplemented(""))
    }

    async fn delete_listener(&self, _: Request<DeleteListenerRequest>) -> RpcResult<DeleteListenerReply> {
        Err(Status::unimplemented(""))
    }

    async fn add_bans(&self, request: Request<AddBansRequest>) -> RpcResult<AddBansReply> {
        let added = request.into_inner().bans;
        assert!(added.len() <= ListWrite::ENTRIES_MAX);
        Ok(Response::new(AddBansReply { added, existing: 0 }))
    }

    async fn list_bans(&self, _: Request<ListBansRequest>) -> RpcResult<ListBansReply> {
        Err(Status::unimplemented(""))
    }

    async fn delete_bans(&self, _: Request<DeleteBansRequest>) -> RpcResult<DeleteBansReply> {
        Ok(Response::new(DeleteBansReply::default()))
    }

    async fn create_link(&self, _: Request<CreateLinkRequest>) -> RpcResult<CreateLinkReply> {
        Err(Status::unimplemented(""))
    }

    async fn link_secret(&self, _: Request<LinkSecretRequest>) -> RpcResult<LinkSecretReply> {
        Err(Status::unimplemented(""))
    }
}

/// Starts a [`MockDaemon`] and returns a session that connects to it.
fn with_daemon(name: &str, output: Output) -> Session {
    let path = std::env::temp_dir().join(format!("radioctl-{name}-{}.sock", std::process::id()));
    let _ = std::fs::remove_file(&path);
    let listener = tokio::net::UnixListener::bind(&path).unwrap();
    let server = Server::builder().add_service(AdminServer::new(MockDaemon));
    tokio::spawn(server.serve_with_incoming(UnixListenerStream::new(listener)));
    Session { target: Target::Socket(path), ..session(output) }
}

fn command(line: &str) -> Command {
    Args::parse_from(["radioctl"].into_iter().chain(line.split(' '))).command
}

fn remove_socket(session: &Session) {
    let Target::Socket(path) = &session.target else { panic!("{session:?}") };
    std::fs::remove_file(PathBuf::from(path)).unwrap();
}

#[tokio::test]
async fn responses_map_to_exit_codes() {
    let session = Session { timeout: Duration::from_millis(500), ..with_daemon("codes", Output::Table) };
    for (line, exit) in [
        ("status", Exit::Degraded),
        ("list-mounts", Exit::Failed),
        ("show-mount /a", Exit::NotFound),
        ("edit-mount /a --username b", Exit::Conflict),
        ("delete-mount /a --yes", Exit::TimedOut),
        ("reset-password /a --yes", Exit::NoMajority),
        ("undrain host1", Exit::Ok),
    ] {
        let result = session.run(&command(line)).await;
        assert_eq!(result.as_ref().map_or_else(CliError::exit, |outcome| outcome.exit), exit, "{line}: {result:?}");
    }
    remove_socket(&session);
}

#[tokio::test]
async fn json_output_escapes_control_characters() {
    let session = with_daemon("json", Output::Json);
    let status = session.run(&command("status")).await.unwrap();
    assert!(!status.text.contains('\u{1b}'), "{}", status.text);
    let json: serde_json::Value = serde_json::from_str(&status.text).unwrap();
    assert_eq!((&json["voters"], &json["mounts"][0]["title"]), (&3.into(), &"a\u{1b}[2J".into()));
    let created = session.run(&command("create-mount /a")).await.unwrap();
    assert!(created.text.contains("secret"), "{}", created.text);
    remove_socket(&session);
}

#[tokio::test]
async fn settings_are_shown_set_and_unset() {
    let session = with_daemon("settings", Output::Json);
    let mut outputs = Vec::new();
    for line in ["cluster show", "cluster set hold 1m", "cluster unset hold"] {
        let text = session.run(&command(line)).await.unwrap().text;
        outputs.push(serde_json::from_str::<serde_json::Value>(&text).unwrap());
    }
    assert_eq!(outputs[0]["settings"][0]["name"], "domain");
    assert!(outputs[0]["settings"][0]["value"].is_null());
    assert_eq!((&outputs[1]["setting"]["value"], &outputs[2]["setting"]["is_default"]), (&"1m".into(), &true.into()));
    remove_socket(&session);
}

#[tokio::test]
async fn long_lists_are_sent_in_batches_and_outcomes_have_exit_codes() {
    let (session, folder) = (with_daemon("lists", Output::Json), tempfile::tempdir().unwrap());
    let run = async |line: &str, text: String| {
        let file = folder.path().join("list");
        std::fs::write(&file, text).unwrap();
        let words = line.split(' ').map(|word| if word == "FILE" { file.clone().into() } else { word.into() });
        let args = crate::parse::parse(&words.collect::<Vec<_>>()).unwrap();
        match session.run(&args.command).await {
            Ok(outcome) => (outcome.exit, serde_json::from_str(&outcome.text).unwrap()),
            Err(error) => (error.exit(), serde_json::Value::Null),
        }
    };
    let lines = |line: fn(usize) -> String| (0..2_500).map(line).collect::<String>();
    let (exit, json) = run("radioctl ban add --file FILE", lines(|n| format!("2001:db8::{n}\n"))).await;
    assert_eq!((exit, json["added"].as_array().unwrap().len()), (Exit::Ok, 2_500));
    let (exit, json) = run("radioctl listener import /a FILE", lines(|n| format!("u{n}:{n:032}\n")) + "broken").await;
    assert_eq!((exit, &json["existing"]), (Exit::Failed, &2_500.into()));
    for (line, exit) in [
        ("radioctl ban add --file FILE", Exit::Usage),
        ("radioctl ban delete ::1", Exit::NotFound),
        ("radioctl listener add /a anna", Exit::Conflict),
    ] {
        assert_eq!(run(line, "broken".into()).await.0, exit, "{line}");
    }
    remove_socket(&session);
}

#[tokio::test]
async fn the_version_needs_no_daemon() {
    let table = session(Output::Table).run(&Command::Version).await.unwrap();
    assert_eq!((table.text, table.exit), (format!("radioctl {}\n", autoradio_version::DESCRIPTION), Exit::Ok));
    let json = session(Output::Json).run(&Command::Version).await.unwrap();
    assert!(json.text.contains("\"version\": \""), "{}", json.text);
}

#[tokio::test]
async fn missing_daemon_is_reported() {
    let error = session(Output::Table).run(&command("drain host1")).await.unwrap_err();
    assert!(matches!(error, CliError::NoSocket(_)), "{error}");
}

#[test]
fn every_advice_is_a_command() {
    for action in autoradio_text::Action::ALL {
        let mut command = Args::command();
        for word in action.command().split(' ') {
            command = command.find_subcommand(word).unwrap_or_else(|| panic!("{action:?}: no command {word}")).clone();
        }
    }
}
