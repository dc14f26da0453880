//! A seeded month of additions, deletions and nightly backups, with a killed restore and a lost majority. Afterwards
//! each item must be there, be restorable, or be named as missing.

use std::{
    collections::{BTreeMap, BTreeSet},
    process::{Command, Stdio},
    thread::sleep,
    time::{Duration, UNIX_EPOCH},
};

use autoradio_system::Cluster;

use super::{
    destroy, erase,
    music::{add_track, json, recover, run, texts, tracks},
    wait_for,
};

const DAYS: usize = 32;
const BIN_DAYS: usize = 10;
const HOSTS: usize = 3;
const MOUNT: &str = "/live.mp3";
const KINDS: [&str; 6] = ["track", "track", "playlist", "dj", "show", "mount"];

/// An item as `--only` and `bin restore` take it, such as `dj:dj7`.
type Items = BTreeSet<String>;

struct Station {
    cluster: Cluster,
    rng: fastrand::Rng,
    backup: String,
    day: usize,
    created: usize,
    present: Items,
    /// The items in the bin, each with the day of its deletion.
    deleted: BTreeMap<String, usize>,
    /// The items that each run must have.
    runs: BTreeMap<u64, Items>,
    /// The tracks whose only copies were on the lost nodes.
    lost: Items,
}

#[test]
#[ignore = "needs root and network namespaces"]
fn every_item_is_there_restorable_or_named_after_a_month_of_seeded_operations() {
    let mut cluster = Cluster::idle(HOSTS, &["--icecast", "off"]);
    if let Err(reason) = (1..=HOSTS).try_for_each(|n| cluster.give_clock(n)) {
        return autoradio_skip::skip(&reason);
    }
    cluster.form(HOSTS);
    let (_, backup) = (cluster.create_mount(1, MOUNT), cluster.testbed.folder("backup").display().to_string());
    let _ = cluster.create_dj(1, MOUNT, "host");
    run(&cluster, 1, &format!("cluster set bin-retention {BIN_DAYS}d"));
    let mut rng = fastrand::Rng::with_seed(crate::chaos::seed());
    let (restore_day, recovery_day) = (rng.usize(12..DAYS), rng.usize(3..DAYS));
    let (present, deleted, runs, lost) = Default::default();
    let mut station = Station { cluster, rng, backup, day: 0, created: 0, present, deleted, runs, lost };
    while station.day < DAYS {
        (0..4).for_each(|_| station.change());
        if station.day == restore_day {
            station.kill_restore();
        }
        if station.day == recovery_day {
            station.lose_majority();
        }
        station.pass_night();
    }
    station.check();
}

/// Whether the item has a login, which a restore brings back only by name.
fn needs_naming(item: &str) -> bool {
    item.starts_with("mount:") || item.starts_with("dj:")
}

impl Station {
    fn run(&mut self, line: &str) {
        let n = self.rng.usize(1..=HOSTS);
        println!("day {} on host{n}: {line}", self.day);
        run(&self.cluster, n, line);
    }

    fn change(&mut self) {
        let restorable =
            Vec::from_iter(self.deleted.iter().filter(|it| self.day - it.1 < BIN_DAYS).map(|it| it.0.clone()));
        match (self.rng.u8(..10), self.rng.choice(self.present.clone()), self.rng.choice(restorable)) {
            (0..4, Some(item), _) => self.delete(item),
            (4, _, Some(item)) => {
                self.run(&format!("bin restore {item}"));
                self.deleted.remove(&item);
                self.present.insert(item);
            }
            _ => self.create(),
        }
    }

    fn create(&mut self) {
        self.created += 1;
        let (kind, number) = (KINDS[self.rng.usize(..KINDS.len())], self.created);
        let name = match kind {
            "track" => format!("Music/{number}.wav"),
            "mount" => format!("/mount{number}.mp3"),
            _ => format!("{kind}{number}"),
        };
        match kind {
            "track" => drop(add_track(&self.cluster, self.rng.usize(1..=HOSTS), "Music", number)),
            "playlist" => self.run(&format!("playlist create {name}")),
            "dj" => self.run(&format!("dj create {MOUNT} {name}")),
            "mount" => self.run(&format!("create-mount {name}")),
            _ => {
                let (day, hour) = (["Mon", "Tue", "Wed", "Thu", "Fri", "Sat"][number % 6], number / 6);
                let slot = format!("{day} {hour:02}:00-{hour:02}:30");
                let _ = self.cluster.radioctl_ok(1, &["show", "create", MOUNT, &name, "--slot", &slot, "--dj", "host"]);
            }
        }
        self.present.insert(format!("{kind}:{name}"));
    }

    fn delete(&mut self, item: String) {
        let line = match item.split_once(':').expect("a kind and a name") {
            ("track", name) => format!("library delete {name}"),
            ("playlist", name) => format!("playlist delete {name}"),
            ("mount", name) => format!("delete-mount {name}"),
            (kind, name) => format!("{kind} delete {MOUNT} {name}"),
        };
        let is_purged = self.rng.u8(..4) == 0;
        self.run(&format!("{line} --yes{}", if is_purged { " --purge" } else { "" }));
        self.present.remove(&item);
        self.deleted.extend((!is_purged).then_some((item, self.day)));
    }

    fn listed(&self) -> Items {
        let named = |kind: &str, line: &str, list: &str, pointer: &str| {
            Vec::from_iter(
                texts(&json(&self.cluster, 1, line)[list], pointer).iter().map(|name| format!("{kind}:{name}")),
            )
        };
        let all = [
            tracks(&self.cluster, 1).iter().map(|path| format!("track:{path}")).collect(),
            named("playlist", "playlist list", "playlists", "/name"),
            named("dj", &format!("dj list {MOUNT}"), "djs", "/name"),
            named("show", "show list", "shows", "/settings/name"),
            named("mount", "list-mounts", "mounts", "/name"),
        ];
        all.into_iter().flatten().filter(|item| *item != format!("mount:{MOUNT}") && item != "dj:host").collect()
    }

    fn missing(&self) -> Items {
        let mut listed = serde_json::Value::Null;
        wait_for("the node can count the audio", || {
            listed = json(&self.cluster, 1, "library missing");
            listed["items"].is_array()
        });
        texts(&listed["items"], "/name").iter().map(|name| format!("track:{name}")).collect()
    }

    /// The kept runs that have ended, by number.
    fn kept_runs(&self) -> Vec<(u64, serde_json::Value)> {
        let runs = json(&self.cluster, 1, &format!("backup list {}", self.backup))["runs"].as_array().cloned();
        let ended = runs.unwrap_or_default().into_iter().filter(|run| run["state"] != "interrupted");
        ended.map(|run| (run["number"].as_u64().expect("a number"), run)).collect()
    }

    fn pass_night(&mut self) {
        let began_ms = UNIX_EPOCH.elapsed().expect("the clock is set").as_secs() * 1_000
            + (self.day as u64 + 1) * 86_400_000
            - 60_000;
        self.day += 1;
        (1..=HOSTS).for_each(|n| self.cluster.set_clock(n, &format!("+{}d", self.day)));
        if self.day == 1 {
            sleep(Duration::from_secs(2));
            self.run(&format!("cluster set backup {}", self.backup));
        }
        let mut newest = None;
        wait_for("the night's run has ended", || {
            newest = self.kept_runs().pop().filter(|(_, run)| run["time_ms"].as_u64() > Some(began_ms));
            newest.is_some()
        });
        let (number, run) = newest.expect("a run");
        assert!(run["state"] == "complete" || !self.lost.is_empty(), "{run}");
        self.runs.insert(number, self.present.clone());
        self.run("delete-expired --confirm");
    }

    /// Kills a node while it restores the oldest run, and then repeats the restore.
    fn kill_restore(&mut self) {
        let (n, oldest) = (self.rng.usize(1..=HOSTS), self.kept_runs()[1].0);
        let line = format!("restore --from {} --at {oldest}", self.backup);
        let mut radioctl = Command::new(self.cluster.program(n, "radioctl"));
        let radioctl = radioctl.arg("--socket").arg(self.cluster.socket(n)).args(line.split(' '));
        let mut restore = radioctl.stdout(Stdio::null()).spawn().expect("radioctl runs");
        sleep(Duration::from_millis(self.rng.u64(20..200)));
        self.cluster.kill(n);
        println!("day {}: the killed restore ended with {}", self.day, restore.wait().expect("radioctl ends"));
        self.cluster.restart(n);
        self.wait_for_all_nodes();
        let mut result = serde_json::Value::Null;
        wait_for("the restore can be repeated", || {
            result = json(&self.cluster, n, &line);
            result["items"].is_array()
        });
        assert!(result["complete"] == true || !self.lost.is_empty(), "{result}");
        let restored = &self.runs[&oldest] & &self.listed();
        let mut left = self.runs[&oldest].difference(&restored);
        assert!(left.all(|item| self.lost.contains(item) || needs_naming(item)), "{result}");
        self.deleted.retain(|item, _| !restored.contains(item));
        self.present.extend(restored);
    }

    fn wait_for_all_nodes(&self) {
        let is_whole = |n| {
            self.cluster.status(n)["nodes"]
                .as_array()
                .is_some_and(|all| all.iter().filter(|it| it["state"] == "ok").count() == HOSTS)
        };
        wait_for("all nodes are ok", || (1..=HOSTS).all(|n| is_whole(n) && self.cluster.status(n)["voters"] == HOSTS));
    }

    fn lose_majority(&mut self) {
        // A change through the survivor shows that it has all earlier ones.
        run(&self.cluster, 1, "cluster set station-name Survivor");
        (2..=HOSTS).for_each(|n| destroy(&mut self.cluster, n));
        let plan = recover(&self.cluster, 1, 1)["missing_data"].to_string();
        let missing = self.missing();
        println!("day {}: the recovery lacks {missing:?}", self.day);
        assert!(missing.len() > 10 || missing.iter().all(|item| plan.contains(&item["track:".len()..])), "{plan}");
        for n in 2..=HOSTS {
            erase(&self.cluster, n);
            self.cluster.join(n);
        }
        self.wait_for_all_nodes();
        // The audio of the tracks in the bin returns too.
        let _ = self.cluster.radioctl(1, &["restore", "--from", &self.backup, "--data-only"]);
        let is_saved = |item: &String| self.runs.values().next_back().is_some_and(|items| items.contains(item));
        assert!(!self.missing().iter().any(is_saved), "{:?}", self.missing());
        let is_new = |item: &&String| item.starts_with("track:") && !is_saved(item);
        self.lost = self.missing().into_iter().chain(self.deleted.keys().filter(is_new).cloned()).collect();
    }

    fn check(&mut self) {
        assert_eq!(self.listed(), self.present);
        let in_bin =
            || {
                Items::from_iter(json(&self.cluster, 1, "bin list")["items"].as_array().expect("a list").iter().map(
                    |it| format!("{}:{}", it["kind"].as_str().expect("a kind"), it["name"].as_str().expect("a name")),
                ))
            };
        let recent =
            Items::from_iter(self.deleted.iter().filter(|it| self.day - it.1 < BIN_DAYS).map(|it| it.0.clone()));
        wait_for("the bin has exactly the recently deleted items", || &in_bin() - &self.present == recent);
        recent.iter().for_each(|item| self.run(&format!("bin restore {item}")));
        let mut expected = &self.present | &recent;
        let kept = self.kept_runs();
        assert!((9..20).contains(&kept.len()) && kept[0].0 == 1, "{kept:?}");
        for (number, _) in kept {
            let result = json(&self.cluster, 1, &format!("restore --from {} --at {number}", self.backup));
            assert!(result["complete"] == true || !self.lost.is_empty(), "{result}");
            let failed = super::music::items(&result, "failed");
            assert!(failed.iter().all(|item| self.lost.contains(&item.replace(' ', ":"))), "{result}");
            expected.extend(
                self.runs
                    .get(&number)
                    .into_iter()
                    .flatten()
                    .filter(|it| !failed.contains(&it.replace(':', " ")) && !needs_naming(it))
                    .cloned(),
            );
        }
        assert_eq!(self.listed(), expected);
        assert!(self.missing().is_subset(&self.lost), "{:?} were not lost with the nodes", self.missing());
    }
}
