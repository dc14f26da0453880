//! Embeds every file below `web/`, with a compressed copy and an ETag, and completes the shell page.

use std::{
    env,
    error::Error,
    fmt::Write as _,
    fs,
    hash::{DefaultHasher, Hasher},
    io::Write as _,
    path::{Path, PathBuf},
};

use flate2::{Compression, write::GzEncoder};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const SHELL: &str = "index.html";
const PRELOADS_MARKER: &str = "<!-- module preloads -->\n";
/// The path prefixes of the modules that the first page needs. Without preloads, each level of imports costs a round trip.
const PRELOADED: [&str; 21] = [
    "lib/",
    "shell/",
    "pages/episodes/position.js",
    "pages/mounts/countdowns.js",
    "pages/mounts/deck.js",
    "pages/mounts/entries.js",
    "pages/mounts/live-queue.js",
    "pages/mounts/mount.js",
    "pages/mounts/pins.js",
    "pages/mounts/player.js",
    "pages/mounts/queue.js",
    "pages/mounts/studio-rules.js",
    "pages/mounts/studio.js",
    "pages/on-air.js",
    "pages/on-air/",
    "pages/parts/ffmpeg.js",
    "pages/parts/listener-chart.js",
    "pages/parts/mount-table.js",
    "pages/parts/track-field.js",
    "pages/parts/tracks.js",
    "pages/servers/wording.js",
];

fn main() -> Result<()> {
    println!("cargo::rerun-if-changed=web");
    let web = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("web");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let mut names = file_names(&web, "")?;
    names.retain(|name| name != SHELL);
    names.sort();

    let (mut table, mut preloads) = (String::new(), String::new());
    for (index, name) in names.iter().enumerate() {
        let content = fs::read(web.join(name))?;
        fs::write(out.join(format!("{index}.plain")), &content)?;
        fs::write(out.join(format!("{index}.gzip")), gzip(&content)?)?;
        let include = |suffix| format!("include_bytes!(concat!(env!(\"OUT_DIR\"), \"/{index}.{suffix}\"))");
        writeln!(
            table,
            "Asset {{ name: {name:?}, content_type: {:?}, etag: {:?}, plain: {}, gzip: {} }},",
            content_type(name)?,
            etag(&content),
            include("plain"),
            include("gzip"),
        )?;
        if PRELOADED.iter().any(|prefix| name.starts_with(prefix)) {
            writeln!(preloads, "<link rel=\"modulepreload\" href=\"/static/console/{name}\">")?;
        }
    }
    fs::write(out.join("assets.rs"), format!("&[\n{table}]"))?;
    fs::write(out.join(SHELL), fs::read_to_string(web.join(SHELL))?.replace(PRELOADS_MARKER, &preloads))?;
    Ok(())
}

/// The paths of the files below `folder`, each after `prefix`. Editors' swap and backup files are left out.
fn file_names(folder: &Path, prefix: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().into_string().map_err(|name| format!("the file name {name:?} is not UTF-8"))?;
        if name.starts_with(['.', '#']) || name.ends_with('~') {
            continue;
        }
        if entry.path().is_dir() {
            names.extend(file_names(&entry.path(), &format!("{prefix}{name}/"))?);
        } else {
            names.push(format!("{prefix}{name}"));
        }
    }
    Ok(names)
}

fn content_type(name: &str) -> Result<&'static str> {
    match name.rsplit('.').next() {
        Some("js") => Ok("text/javascript; charset=utf-8"),
        Some("css") => Ok("text/css; charset=utf-8"),
        Some("svg") => Ok("image/svg+xml"),
        _ => Err(format!("web/{name} has an unknown extension: add its media type to build.rs").into()),
    }
}

fn gzip(content: &[u8]) -> Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(content)?;
    Ok(encoder.finish()?)
}

/// The tag is weak, because the plain and the compressed response share it.
fn etag(content: &[u8]) -> String {
    let mut hasher = DefaultHasher::new();
    hasher.write(content);
    format!("W/\"{:016x}\"", hasher.finish())
}
