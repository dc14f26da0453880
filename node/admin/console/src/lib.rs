//! Serves the web console, which runs in the browser and uses only the HTTP API.
//!
//! The daemon routes `/admin/` to [`shell()`] and merges [`assets()`] and [`manual()`] into its router. The console
//! itself is the JavaScript in `web/`, which `build.rs` embeds. Start reading at `web/main.js`.

mod assets;
mod manual;
mod shell;

pub use assets::assets;
pub use manual::manual;
pub use shell::shell;
