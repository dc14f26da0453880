//! Checks the layering: dependencies between crates, imports between folders, and the purity of `rules` modules.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

/// Each crate's folder, and the workspace crates that it may depend on.
fn allowed_dependencies() -> impl Iterator<Item = (&'static str, &'static str)> {
    let rows = include_str!("walls.txt").lines().filter(|line| !line.starts_with('#'));
    rows.map(|row| row.split_once(':').expect("a row is FOLDER: CRATES"))
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is one below the root").to_owned()
}

/// The workspace crates in a manifest's `[dependencies]`.
fn dependencies(manifest: &str) -> BTreeSet<&str> {
    let (_, rest) = manifest.split_once("\n[dependencies]\n").unwrap_or_default();
    let own = rest.split("\n[").next().unwrap_or_default();
    own.lines().filter_map(|line| line.strip_prefix("autoradio-")?.split(['.', ' ']).next()).collect()
}

#[test]
fn crates_depend_only_on_allowed_crates() {
    for (crate_dir, may) in allowed_dependencies() {
        let manifest = fs::read_to_string(root().join(crate_dir).join("Cargo.toml")).expect("the crate is there");
        let known = dependencies(&manifest);
        let beyond: Vec<&&str> = known.iter().filter(|name| !may.split(' ').any(|it| it == **name)).collect();
        assert!(beyond.is_empty(), "{crate_dir} must not depend on {beyond:?}: see docs/architecture.md");
    }
}

/// The folders from the bottom up. The crates of a folder may use each other, and those of the folders before it.
const LAYERS: [&str; 14] = [
    "node/common",
    "node/formats",
    "proto",
    "raft-store",
    "node/cluster",
    "node/streaming",
    "node/records",
    "node/programme",
    "node/sources",
    "node/web",
    "node/admin",
    "node/demo",
    "node",
    "cli",
];

/// The position in [`LAYERS`] of the folder that a crate is in, or that it is.
fn layer(crate_dir: &str) -> usize {
    let position = |folder: &str| LAYERS.iter().position(|layer| *layer == folder);
    let parent = crate_dir.rsplit_once('/').map(|(parent, _)| parent).filter(|parent| *parent != "node");
    position(parent.unwrap_or(crate_dir)).unwrap_or_else(|| panic!("{crate_dir} is in none of the layers"))
}

#[test]
fn folders_use_only_the_folders_below_them() {
    let workspace = fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let folder_of = |name: &str| {
        let entry = workspace.split_once(&format!("\nautoradio-{name} = {{ path = \"")).expect(name).1;
        entry.split('"').next().unwrap()
    };
    let is_product = |folder: &str| !folder.starts_with("node/testing") && folder != "raft-store/interleavings";
    let listed: BTreeSet<&str> = allowed_dependencies().map(|(crate_dir, _)| crate_dir).collect();
    for line in workspace.lines().filter(|line| line.starts_with("autoradio-") && line.contains("path = ")) {
        let folder = line.split('"').nth(1).unwrap();
        assert!(!is_product(folder) || listed.contains(folder), "add {folder} to walls.txt");
    }
    for (crate_dir, may) in allowed_dependencies().filter(|(crate_dir, _)| is_product(crate_dir)) {
        for used in may.split_whitespace().map(folder_of).filter(|folder| is_product(folder)) {
            assert!(
                layer(used) <= layer(crate_dir),
                "{crate_dir} uses {used}, which is above it: see docs/architecture.md"
            );
        }
    }
}

/// The first segment of each `crate::` path in a file.
fn imports(text: &str) -> BTreeSet<String> {
    let text = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
    let code: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let mut found = BTreeSet::new();
    let code = code.join("\n");
    for (at, path) in code.match_indices("crate::") {
        let code = &code[at + path.len()..];
        let name = |text: &str| text.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect::<String>();
        let Some(group) = code.strip_prefix('{') else {
            found.insert(name(code));
            continue;
        };
        // Collect the names at the first level of braces.
        let (mut depth, mut begins) = (0, true);
        for (at, letter) in group.char_indices() {
            match letter {
                '{' => depth += 1,
                '}' if depth == 0 => break,
                '}' => depth -= 1,
                ',' if depth == 0 => begins = true,
                _ if begins && letter.is_alphanumeric() => {
                    found.insert(name(&group[at..]));
                    begins = false;
                }
                _ => {}
            }
        }
    }
    found
}

fn files(dir: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).expect("it is a folder").flatten() {
        let path = entry.path();
        if path.is_dir() {
            files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Maps each top-level folder of a crate to the folders that it imports.
fn folders(src: &Path) -> BTreeMap<String, BTreeSet<String>> {
    let is_folder = |name: &String| src.join(name).is_dir();
    let mut all = BTreeMap::new();
    for folder in fs::read_dir(src).expect("it has sources").flatten().filter(|entry| entry.path().is_dir()) {
        let name = folder.file_name().to_string_lossy().into_owned();
        let mut paths = Vec::new();
        files(&folder.path(), &mut paths);
        let is_test = |path: &PathBuf| path.ends_with("tests.rs") || path.to_string_lossy().ends_with("_tests.rs");
        let texts =
            paths.iter().filter(|path| !is_test(path)).map(|path| fs::read_to_string(path).expect("it is text"));
        let known = texts.flat_map(|text| imports(&text)).filter(|other| *other != name && is_folder(other));
        all.insert(name.clone(), known.collect());
    }
    all
}

/// Whether a chain of imports leads from the folder back to itself.
fn is_in_cycle(all: &BTreeMap<String, BTreeSet<String>>, from: &str) -> bool {
    let (mut seen, mut next) = (BTreeSet::new(), vec![from]);
    while let Some(folder) = next.pop() {
        for known in all.get(folder).into_iter().flatten() {
            if known == from {
                return true;
            }
            if seen.insert(known) {
                next.push(known);
            }
        }
    }
    false
}

#[test]
fn folders_of_a_crate_import_each_other_in_one_direction() {
    for (crate_dir, _) in allowed_dependencies() {
        let all = folders(&root().join(crate_dir).join("src"));
        let cycles: Vec<&String> = all.keys().filter(|folder| is_in_cycle(&all, folder)).collect();
        assert!(cycles.is_empty(), "in {crate_dir}, {cycles:?} import each other: {all:?}");
    }
}

#[test]
fn imports_are_found_in_every_form() {
    let text = "use crate::{\n    a::{B, c::D},\n    e,\n};\nuse crate::f::G;\nfn h() { crate::i::j() }\n// crate::k\n";
    assert_eq!(imports(text), ["a", "e", "f", "i"].map(String::from).into());
    let manifest = "[package]\n[dependencies]\nautoradio-proto.workspace = true\nbytes.workspace = true\n\n[dev-dependencies]\nautoradio-x = 1\n";
    assert_eq!(dependencies(manifest), BTreeSet::from(["proto"]));
}

/// A `rules` module must be pure, but shares its crate with code that does IO. It therefore cannot use a `clippy.toml`
/// to forbid IO, as the pure crates do.
#[test]
fn rules_modules_use_no_clock_files_or_runtime() {
    let mut paths = Vec::new();
    for (crate_dir, _) in allowed_dependencies() {
        files(&root().join(crate_dir).join("src"), &mut paths);
    }
    paths.retain(|path| {
        let relative = path.strip_prefix(root()).unwrap();
        relative.iter().any(|part| part == "rules" || part == "rules.rs")
            && !path.to_string_lossy().ends_with("tests.rs")
    });
    assert!(paths.len() > 10, "{paths:?}");
    for path in paths {
        let text = fs::read_to_string(&path).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests").next().unwrap();
        for forbidden in ["tokio", "Instant", "SystemTime", "fs::", "thread::", "env::", "HashMap", "HashSet"] {
            assert!(!code.contains(forbidden), "{} uses {forbidden}", path.display());
        }
    }
}

/// `env::args` and `env::vars` panic on bytes that are not UTF-8. Clippy does not forbid them, because test tools may
/// use them.
#[test]
fn the_product_reads_arguments_and_variables_as_bytes() {
    let mut sources = Vec::new();
    for folder in ["cli", "node", "proto", "raft-store"] {
        files(&root().join(folder), &mut sources);
    }
    let is_tool =
        |path: &Path| path.starts_with("node/testing") || path.iter().any(|it| it == "tests" || it == "examples");
    sources.retain(|path| !is_tool(path.strip_prefix(root()).unwrap()));
    assert!(sources.len() > 500, "{}", sources.len());
    for path in sources {
        let text = fs::read_to_string(&path).unwrap();
        assert!(!text.contains("env::args()") && !text.contains("env::vars()"), "{path:?}: use args_os or vars_os");
    }
}

/// Whether the second argument of a `Result` is text. `arguments` starts after `Result<`.
fn has_text_error(arguments: &str) -> bool {
    let mut depth = 0;
    let end = arguments.find(|letter| {
        depth += i32::from("<([".contains(letter)) - i32::from(">)]".contains(letter));
        depth < 0 || (depth == 0 && letter == ',')
    });
    end.and_then(|end| arguments[end..].strip_prefix(',')).is_some_and(starts_with_text_type)
}

fn starts_with_text_type(code: &str) -> bool {
    matches!(code.split(['>', ',']).next().map(str::trim), Some("String" | "&str" | "&'static str"))
}

#[test]
fn public_errors_are_typed() {
    assert!(has_text_error("Vec<(u8, u8)>, String>") && !has_text_error("BTreeMap<u8, String>>, String"));
    let mut paths = Vec::new();
    for (crate_dir, _) in allowed_dependencies().filter(|(dir, _)| !matches!(*dir, "node" | "cli")) {
        files(&root().join(crate_dir).join("src"), &mut paths);
    }
    let mut untyped = Vec::new();
    for path in paths {
        let text = fs::read_to_string(&path).unwrap();
        for (at, start) in
            ["pub fn ", "pub async fn ", "pub type ", "type Err"].iter().flat_map(|it| text.match_indices(it))
        {
            let item = text[at..].split('{').next().unwrap().split(";\n").next().unwrap();
            let is_alias = start == "type Err" && item.split('=').nth(1).is_some_and(starts_with_text_type);
            let returned = item.split_once("->").map_or(item, |(_, returned)| returned);
            if is_alias || returned.split("Result<").skip(1).any(has_text_error) {
                untyped.push(format!("{}: {item}", path.display()));
            }
        }
    }
    assert!(untyped.is_empty(), "use an error type, such as InvalidValue: {untyped:#?}");
}
