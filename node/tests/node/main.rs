//! Tests of the whole daemon, with nodes in this process on loopback ports.
#![allow(missing_docs)]

mod auth_backend;
mod bootstrap;
mod clocks;
mod cluster;
mod connection;
mod dns_records;
mod downloads;
mod etcd;
mod history_storage;
mod http_api;
mod levels;
mod listener_accounts;
mod logins;
mod members_and_backups;
mod odd_input;
mod peer_access;
mod people;
mod process;
mod settings;
mod setup;
mod startup;
mod streaming;
mod support;
mod trust;
mod upgrade;
mod walls;
mod watchdog;
