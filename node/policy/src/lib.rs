//! Pure decisions: balance, DNS answers, request heads, generated configuration, membership.

pub mod alias;
pub mod answer;
pub mod balance;
pub mod charset;
pub mod chronicle;
pub mod chunked;
pub mod clocks;
pub mod compaction;
pub mod dice;
pub mod dns;
pub mod doctor;
pub mod event;
#[cfg(test)]
mod example;
pub mod fallback;
pub mod fitness;
pub mod followers;
pub mod forwarded;
pub mod head;
pub mod health;
pub mod host;
pub mod icecast_xml;
pub mod label;
pub mod lag;
pub mod leases;
pub mod load_change;
pub mod logs;
pub mod membership;
pub mod own_address;
pub mod panel;
pub mod proxy_protocol;
pub mod reach;
pub mod relay;
pub mod route;
#[cfg(feature = "sample")]
pub mod sample;
pub mod sent_away;
pub mod settings;
pub mod status_json;
pub mod status_line;
pub mod takeover;
mod target;
pub mod transcode;
mod turn;
mod view;
pub use target::MAX_QUERY_PARAMETERS;
pub use view::{ClusterView, Heard, Load, MountLoad};
