//! Tries every route with every role.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use self::Needs::{Dj, Login, Music, Nothing, Operator, Owner, Viewer};
use super::{Client, JSON, Reply, bmp, mp3, text};
use crate::support::Cluster;

/// The least that a route needs. `Operator` means an operator of the mount in the path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needs {
    Nothing,
    Login,
    Viewer,
    /// No route needs this. It marks an operator of other mounts, who does not see those below `/dj/`.
    OtherStation,
    Operator,
    /// An operator of the mount that a track, a playlist or a download belongs to. It does not exist for other viewers.
    Music,
    Owner,
    Dj,
}

/// Each route with its query, the right that it needs, its status for a caller with that right, and its body.
///
/// Each caller tries the rows in order, so a row may use what an earlier row created. `{name}` is unique to the caller,
/// and `{id}` is the id of the resource that was created last. Routes that need a source, a listener or a queue fail
/// with 404 or 409 after their permission check; `live.rs` and the console's tests cover their success.
#[rustfmt::skip]
const ROUTES: &[(&str, Needs, u16, &str)] = &[
    ("GET status", Viewer, 200, ""),
    ("GET nodes", Viewer, 200, ""),
    ("GET nodes/{node}", Viewer, 200, ""),
    ("PATCH nodes/{node}", Owner, 200, r#"{"drained": false}"#),
    ("POST nodes/{node}/removal", Owner, 409, "{}"),
    ("GET removals", Viewer, 200, ""),
    ("POST join-commands", Owner, 201, ""),
    ("GET doctor", Owner, 200, ""),
    ("GET backup", Viewer, 200, ""),
    ("POST backup", Owner, 409, ""),
    ("POST backup/reset", Owner, 409, ""),
    ("GET backup/runs", Owner, 409, ""),
    ("GET backup/runs/{run}/items", Owner, 409, ""),
    ("POST backup/runs/{run}/restore", Owner, 409, r#"{"items": ["tracks"]}"#),
    ("GET domain", Viewer, 200, ""),
    ("GET domain/check", Owner, 200, ""),
    ("GET certificate", Viewer, 200, ""),
    ("POST certificate/renewal", Owner, 409, "{}"),
    ("GET settings", Viewer, 200, ""),
    ("GET settings/{name}", Viewer, 200, ""),
    ("PUT settings/{name}", Owner, 200, r#"{"value": "Radio {name}"}"#),
    ("GET mount-settings", Viewer, 200, ""),
    ("GET resources/{resource}/settings", Viewer, 200, ""),
    ("GET mounts", Viewer, 200, ""),
    ("POST mounts", Operator, 201, r#"{"name": "/dj/{name}"}"#),
    ("DELETE mounts/{mount}", Operator, 204, ""),
    ("GET mounts/{mount}", Viewer, 200, ""),
    ("PATCH mounts/{mount}", Operator, 200, r#"{"settings": {"genre": "{name}"}}"#),
    ("POST mounts/{mount}/password", Operator, 200, ""),
    ("POST mounts/{mount}/links", Operator, 200, r#"{"valid_s": 60}"#),
    ("GET djs", Viewer, 200, ""),
    ("GET mounts/{mount}/djs", Viewer, 200, ""),
    ("POST mounts/{mount}/djs", Operator, 201, r#"{"name": "{name}"}"#),
    ("PATCH mounts/{mount}/djs/{name}", Operator, 200, r#"{"slots": ["Tue 20:00-22:00"]}"#),
    ("POST mounts/{mount}/djs/{name}/password", Operator, 200, ""),
    ("POST mounts/{mount}/djs/{name}/invitation", Operator, 201, ""),
    ("DELETE mounts/{mount}/djs/{name}", Operator, 204, ""),
    ("GET mounts/{mount}/djs/{name}", Viewer, 404, ""),
    ("GET shows", Viewer, 200, ""),
    ("GET mounts/{mount}/shows", Viewer, 200, ""),
    ("GET mounts/{mount}/broadcasts", Viewer, 200, ""),
    ("POST mounts/{mount}/shows", Operator, 201, r#"{"name": "{name}", "slots": ["2099-01-06 20:00-22:00"]}"#),
    ("PATCH mounts/{mount}/shows/{name}", Operator, 200, r#"{"settings": {"description": "Jazz"}}"#),
    ("PUT mounts/{mount}/shows/{name}/broadcasts/{date}", Operator, 200, r#"{"state": "cancelled"}"#),
    ("GET episodes", Viewer, 200, ""),
    ("GET mounts/{mount}/shows/{name}/episodes/{episode}", Viewer, 404, ""),
    ("PATCH mounts/{mount}/shows/{name}/episodes/{episode}", Operator, 404, "{}"),
    ("GET mounts/{mount}/shows/{name}/episodes/{episode}/audio", Operator, 404, ""),
    ("POST mounts/{mount}/shows/{name}/episodes?name=a&bytes=9&key=a&number=100000", Operator, 400, ""),
    ("DELETE mounts/{mount}/shows/{name}/episodes/{episode}", Operator, 404, ""),
    ("GET mounts/{mount}/shows/{name}/episodes/{episode}/cover", Operator, 404, ""),
    ("PUT mounts/{mount}/shows/{name}/episodes/{episode}/cover", Operator, 404, "picture"),
    ("DELETE mounts/{mount}/shows/{name}/episodes/{episode}/cover", Operator, 404, ""),
    ("POST mounts/{mount}/shows/{name}/episodes/{episode}/audio?name=a&bytes=9&key=a", Operator, 409, ""),
    ("GET uploads", Viewer, 200, ""),
    ("POST mounts/{mount}/shows/{name}/broadcasts/{date}/upload?name=a&bytes=9&key=a", Operator, 409, ""),
    ("GET mounts/{mount}/shows/{name}/broadcasts/{date}/upload", Operator, 404, ""),
    ("DELETE mounts/{mount}/shows/{name}/broadcasts/{date}/upload", Operator, 404, ""),
    ("DELETE mounts/{mount}/shows/{name}", Operator, 200, ""),
    ("GET mounts/{mount}/shows/{name}", Viewer, 404, ""),
    ("GET sources", Viewer, 200, ""),
    ("GET mounts/{mount}/source", Viewer, 404, ""),
    ("DELETE mounts/{mount}/source", Operator, 409, ""),
    ("DELETE mounts/{mount}/lost-source", Operator, 204, ""),
    ("POST mounts/{mount}/takeover", Operator, 200, r#"{"user": "source"}"#),
    ("GET mounts/{mount}/listeners", Operator, 200, ""),
    ("DELETE mounts/{mount}/listeners/{id}", Operator, 404, ""),
    ("GET mounts/{mount}/accounts", Operator, 200, ""),
    ("POST mounts/{mount}/accounts", Operator, 201, r#"{"name": "{name}"}"#),
    ("DELETE mounts/{mount}/accounts/{name}", Operator, 204, ""),
    ("GET aliases", Owner, 200, ""),
    ("POST aliases", Owner, 201, r#"{"address": "/old/{name}", "mount": "/dj/live"}"#),
    ("PUT aliases?address=/old/{name}", Owner, 200, r#"{"mount": "/dj/live", "kind": "page"}"#),
    ("DELETE aliases?address=/old/{name}", Owner, 204, ""),
    ("GET bans", Owner, 200, ""),
    ("POST bans", Owner, 201, r#"{"user_agent": "{name}"}"#),
    ("DELETE bans?user_agent={name}", Owner, 204, ""),
    ("GET files", Viewer, 200, ""),
    ("PUT files/{name}", Owner, 200, "audio"),
    ("DELETE files/{name}", Owner, 204, ""),
    ("GET tracks", Viewer, 200, ""),
    ("POST tracks?mount=/dj/live&path=new.mp3&bytes=9&key={name}", Operator, 200, ""),
    // Without a mount, an owner's track is shared, and an operator's belongs to their only station.
    ("POST tracks?path=new.mp3&bytes=9&key={name}", Operator, 200, ""),
    ("GET tracks/{track}", Music, 200, ""),
    ("GET tracks/{track}/audio", Music, 200, ""),
    ("PATCH tracks/{track}", Music, 200, r#"{"artist": "{name}"}"#),
    ("POST tracks/edit", Music, 200, r#"{"tracks": ["one.mp3"], "edit": {"genre": "{name}"}}"#),
    ("PUT tracks/{track}/cover", Music, 200, "picture"),
    ("DELETE tracks/{track}/cover", Music, 200, ""),
    ("GET track-folders", Viewer, 200, ""),
    ("POST track-folders/move", Music, 200, r#"{"folder": "Own", "mount": "/dj/live"}"#),
    ("POST playlist-entries", Viewer, 200, "one.mp3"),
    ("POST playlists", Owner, 201, r#"{"name": "shared-{name}"}"#),
    ("POST playlists", Operator, 201, r#"{"name": "new-{name}", "mount": "/dj/live"}"#),
    ("GET playlists", Viewer, 200, ""),
    ("GET playlists/{name}", Music, 200, ""),
    ("PATCH playlists/{name}", Music, 200, r#"{"settings": {"shuffle": true}}"#),
    ("DELETE playlists/{name}", Music, 204, ""),
    ("DELETE tracks/{track}", Music, 204, ""),
    ("POST tracks/delete", Music, 204, r#"{"tracks": ["two.mp3"]}"#),
    ("GET missing-audio", Viewer, 200, ""),
    ("GET unfinished-uploads", Owner, 200, ""),
    ("DELETE unfinished-uploads/{id}", Owner, 404, ""),
    ("GET bin", Viewer, 200, ""),
    ("POST bin/restore", Music, 200, r#"{"items": ["one.mp3"], "dry_run": true}"#),
    ("POST bin/empty", Music, 200, r#"{"items": ["one.mp3"]}"#),
    ("GET mounts/{mount}/queue", Viewer, 409, ""),
    ("POST mounts/{mount}/queue", Operator, 409, r#"{"track": "one.mp3"}"#),
    ("POST mounts/{mount}/queue/skip", Operator, 409, "{}"),
    ("DELETE mounts/{mount}/queue/{entry}", Operator, 409, ""),
    ("POST mounts/{mount}/queue/{entry}/move", Operator, 409, "{}"),
    ("POST mounts/{mount}/queue/pins", Operator, 409, r#"{"track": "one.mp3", "time_ms": 1}"#),
    ("GET mounts/{mount}/programme", Viewer, 409, ""),
    ("POST downloads", Owner, 201, r#"{"settings": {"path": "shared-{name}.mp3", "url": "http://{address}/none", "allow_private": true}}"#),
    // The operator is admitted, and then the private address is rejected.
    ("POST downloads", Operator, 400, r#"{"mount": "/dj/live", "settings": {"path": "new-{name}.mp3", "url": "http://{address}/none"}}"#),
    ("GET downloads", Viewer, 200, ""),
    ("GET downloads/{download}", Music, 200, ""),
    ("PATCH downloads/{download}", Music, 200, r#"{"settings": {"max_age_s": "2h"}}"#),
    ("POST downloads/{download}/run", Music, 200, ""),
    ("DELETE downloads/{download}", Music, 204, ""),
    ("GET hooks", Owner, 200, ""),
    ("POST hooks", Owner, 201, r#"{"event": "node-down", "url": "http://{address}/{name}"}"#),
    ("POST hooks/{id}/test", Owner, 200, ""),
    ("DELETE hooks/{id}", Owner, 204, ""),
    ("GET alerts", Owner, 200, ""),
    ("POST alerts", Owner, 201, r#"{"channel": "json", "url": "http://{address}/{name}"}"#),
    ("GET alerts/{id}", Owner, 200, ""),
    ("PATCH alerts/{id}", Owner, 200, r#"{"settings": {"delay_s": "1m"}}"#),
    ("POST alerts/{id}/test", Owner, 200, ""),
    ("DELETE alerts/{id}", Owner, 204, ""),
    ("GET users", Owner, 200, ""),
    ("POST users", Owner, 201, r#"{"name": "{name}", "role": "viewer"}"#),
    ("PATCH users/{name}", Owner, 200, r#"{"role": "operator", "prefixes": ["/a/", "/b/"]}"#),
    ("POST users/{name}/password", Owner, 200, ""),
    ("POST invitations", Owner, 201, r#"{"name": "{name}"}"#),
    ("GET invitations", Owner, 200, ""),
    ("GET users/{name}/grants", Owner, 200, ""),
    ("DELETE users/{name}", Owner, 204, ""),
    ("GET auth", Owner, 200, ""),
    ("PUT auth", Owner, 200, r#"{"enabled": {auth}}"#),
    ("GET api-tokens", Owner, 200, ""),
    ("POST api-tokens", Owner, 201, r#"{"role": "viewer"}"#),
    ("DELETE api-tokens/{id}", Owner, 204, ""),
    ("GET audit", Owner, 200, ""),
    ("GET stats", Viewer, 200, ""),
    ("DELETE listener-sessions", Owner, 200, ""),
    ("GET mounts/{mount}/plays", Viewer, 200, ""),
    ("GET mounts/{mount}/timeline", Viewer, 200, ""),
    ("GET mounts/{mount}/timeline/months", Viewer, 200, ""),
    ("GET mounts/{mount}/spots", Viewer, 200, ""),
    ("GET mounts/{mount}/spots/csv", Viewer, 200, ""),
    ("GET reports/{kind}?month=2025-01", Viewer, 200, ""),
    ("GET reports/{kind}/summary?month=2025-01", Viewer, 200, ""),
    ("GET mounts/{mount}/recordings", Viewer, 200, ""),
    ("GET mounts/{mount}/recordings/audio?from_ms=1&until_ms=2", Operator, 404, ""),
    ("POST mounts/{mount}/recordings/reassign", Owner, 404, r#"{"id": "1"}"#),
    ("GET events?types=status", Viewer, 200, ""),
    ("GET dj", Dj, 200, ""),
    ("PUT dj/title", Dj, 204, r#"{"title": "A song"}"#),
    ("GET dj/tracks", Dj, 403, ""),
    ("GET dj/tracks/{track}/audio", Dj, 403, ""),
    ("GET dj/episodes", Dj, 200, ""),
    ("GET dj/shows/{name}/episodes/{episode}", Dj, 403, ""),
    ("PATCH dj/shows/{name}/episodes/{episode}", Dj, 403, "{}"),
    ("GET dj/shows/{name}/episodes/{episode}/audio", Dj, 403, ""),
    ("POST dj/shows/{name}/episodes/{episode}/audio?name=a&bytes=9&key=a", Dj, 403, ""),
    ("GET dj/uploads", Dj, 200, ""),
    ("POST dj/shows/{name}/broadcasts/{date}/upload?name=a&bytes=9&key=a", Dj, 403, ""),
    ("GET dj/shows/{name}/broadcasts/{date}/upload", Dj, 403, ""),
    ("DELETE dj/shows/{name}/broadcasts/{date}/upload", Dj, 403, ""),
    ("GET dj/recordings", Dj, 200, ""),
    ("GET dj/recordings/audio?from_ms=1&until_ms=2", Dj, 403, ""),
    ("GET dj/live", Dj, 400, ""),
    ("POST session", Nothing, 400, "{}"),
    ("GET session", Login, 200, ""),
    ("PUT session/password", Login, 400, "{}"),
    ("DELETE session", Login, 204, ""),
];

/// Each role with its prefix, and the rights that it has on the mounts below `/dj/`.
const ROLES: [(&str, &str, &[Needs]); 4] = [
    ("viewer", "", &[Nothing, Login, Viewer]),
    ("operator", "/news/", &[Nothing, Login, Viewer, Needs::OtherStation]),
    ("operator", "/dj/", &[Nothing, Login, Viewer, Operator, Music]),
    ("owner", "", &[Nothing, Login, Viewer, Operator, Music, Owner]),
];

struct Caller {
    name: String,
    client: Client,
    rights: &'static [Needs],
    is_token: bool,
}

async fn log_in(owner: &Client, name: &str, password: &Value) -> Client {
    let login = json!({ "username": name, "password": password });
    owner.with_bearer(Some(text(&owner.with_bearer(None).send("POST session", login).await.expect(200)["ticket"])))
}

/// Creates nobody, a DJ, and a user and an API token of each role.
async fn callers(owner: &Client, round: &str) -> Vec<Caller> {
    let session = |name, client, rights| Caller { name, client, rights, is_token: false };
    let name = format!("dj-{round}");
    let dj = owner.send("POST mounts/dj%2Flive/djs", json!({ "name": name })).await.expect(201);
    let dj = log_in(owner, &name, &dj["password"]).await;
    let mut all = vec![
        session(format!("nobody-{round}"), owner.with_bearer(None), &[Nothing][..]),
        session(name, dj, &[Nothing, Login, Dj]),
    ];
    for (index, (role, prefix, rights)) in ROLES.into_iter().enumerate() {
        let name = format!("{role}{index}-{round}");
        let new = json!({ "name": name, "role": role, "prefix": prefix });
        let user = owner.send("POST users", new.clone()).await.expect(201);
        all.push(session(format!("user-{name}"), log_in(owner, &name, &user["password"]).await, rights));
        let client = owner.with_bearer(Some(text(&owner.send("POST api-tokens", new).await.expect(201)["token"])));
        all.push(Caller { name: format!("token-{name}"), client, rights, is_token: true });
    }
    all
}

/// Adds the tracks, the playlist and the download that a caller tries to read, change and delete.
async fn add_music(owner: &Client, caller: &Caller) {
    for (path, file) in [("one.mp3", mp3(100)), ("two.mp3", mp3(101)), ("Own%2F3.mp3", mp3(102))] {
        let line = format!("POST tracks?mount=/dj/live&path={path}&key={path}&bytes={}", file.len());
        while owner.call(&format!("GET tracks/{path}")).await.status == 404 {
            owner.raw(&line, &[], file.clone()).await.expect(200);
        }
    }
    owner.send("POST playlists", json!({ "name": caller.name, "mount": "/dj/live" })).await.expect(201);
    let settings = json!({ "path": format!("{}.mp3", caller.name), "url": format!("http://{}/none", owner.address), "allow_private": true });
    owner.send("POST downloads", json!({ "mount": "/dj/live", "settings": settings })).await.expect(201);
}

async fn try_route(caller: &Caller, route: &str, body: &str, id: &str) -> Reply {
    let mount = if route == "DELETE mounts/{mount}" { "dj%2F{name}" } else { "dj%2Flive" };
    let line = route.replace("settings/{name}", "settings/station-name").replace("{mount}", mount);
    let line = line.replace("{episode}", "20990106-2000").replace("{run}", "1").replace("{resource}", "show");
    let line = line.replace("{download}", "{name}.mp3");
    let line = line.replace("{track}", "one.mp3").replace("{entry}", "1").replace("{date}", "2099-01-06");
    let line =
        line.replace("{node}", "n0").replace("{kind}", "ppl").replace("{id}", id).replace("{name}", &caller.name);
    let body = body.replace("{name}", &caller.name).replace("{address}", &caller.client.address.to_string());
    if route.starts_with("GET events") {
        let response = caller.client.open(&line, &[], Vec::new()).await;
        if response.status().is_success() {
            return Reply { status: 200, headers: response.headers().clone(), body: Default::default() };
        }
    }
    caller
        .client
        .raw(
            &line,
            &[JSON, ("autoradio-confirm", "yes")],
            match body.as_str() {
                "audio" => mp3(3),
                "picture" => bmp(1),
                _ => body.into(),
            },
        )
        .await
}

async fn try_all_routes(caller: &Caller, is_auth_enabled: bool) {
    let mut id = "1".to_owned();
    for &(route, needs, success, body) in ROUTES {
        let expected = match caller.rights.contains(&needs) {
            true if caller.is_token && route == "DELETE session" => 400,
            true if caller.rights.contains(&Needs::OtherStation) && route.contains("{mount}") => 403,
            // These count all mounts, and this operator has none to choose.
            true if caller.rights.contains(&Needs::OtherStation)
                && (route.starts_with("GET stats") || route.starts_with("GET reports")) =>
            {
                400
            }
            true => success,
            false if caller.client.bearer.is_none() => 401,
            false if needs == Music && caller.rights.contains(&Viewer) => 404,
            false => 403,
        };
        let reply = try_route(caller, route, &body.replace("{auth}", &is_auth_enabled.to_string()), &id).await;
        assert_eq!(reply.status, expected, "{route} as {}: {:?}", caller.name, reply.body);
        let reply = reply.expect(expected);
        if let Some(new) = reply.get("id").or(reply.pointer("/info/id")).filter(|_| expected == 201) {
            id = new.to_string().replace('"', "");
        }
    }
}

/// Fails if a `$ref` anywhere in `value` points at nothing.
fn check_references(document: &Value, value: &Value) {
    if let Some(target) = value.get("$ref").and_then(Value::as_str) {
        assert!(document.pointer(target.trim_start_matches('#')).is_some(), "{target} is not defined");
    }
    let children =
        value.as_array().into_iter().flatten().chain(value.as_object().into_iter().flat_map(|it| it.values()));
    children.for_each(|child| check_references(document, child));
}

fn check_table_is_complete(document: &Value) {
    let (mut documented, mut ids) = (BTreeSet::new(), BTreeSet::new());
    for (path, methods) in document["paths"].as_object().expect("the document has paths") {
        for (method, operation) in methods.as_object().expect("a path has methods") {
            documented.insert(format!("{} {}", method.to_uppercase(), path.trim_start_matches("/api/v1/")));
            assert!(ids.insert(text(&operation["operationId"])), "{method} {path} reuses an operation id");
        }
    }
    let listed = ROUTES.iter().filter_map(|row| row.0.split('?').next()).map(String::from).collect();
    let differences: Vec<_> = documented.symmetric_difference(&listed).collect();
    assert!(differences.is_empty(), "each route needs one row in ROUTES: {differences:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_admits_exactly_its_roles() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    let document = owner.with_bearer(None).call("GET openapi.json").await.expect(200);
    assert_eq!(document["openapi"], "3.1.0");
    check_references(&document, &document);
    check_table_is_complete(&document);
    // Without a domain, the checks query no resolver.
    assert_eq!(owner.send("PUT settings/domain", json!({ "value": "" })).await.expect(200)["value"], "");
    assert_eq!(owner.call("GET domain").await.expect(200)["domain"], "");
    owner.send("POST mounts", json!({ "name": "/dj/live" })).await.expect(201);
    for (round, is_auth_enabled) in [("auth-off", false), ("auth-on", true)] {
        owner.send("PUT auth", json!({ "enabled": is_auth_enabled })).await.expect(200);
        for caller in callers(&owner, round).await {
            add_music(&owner, &caller).await;
            try_all_routes(&caller, is_auth_enabled).await;
        }
    }
    cluster.shutdown().await;
}
