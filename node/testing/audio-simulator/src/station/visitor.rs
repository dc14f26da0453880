//! A scripted listener for the statistics. It does not decode its audio.

use std::net::SocketAddrV4;

use super::{hls_player::HlsPlayer, listener::Symptom};
use crate::{
    machine::{
        Machines,
        links::{FIRST_CLIENT, Host, ip},
        tcp::SocketId,
    },
    plan::Visit,
};

enum Player {
    Plain(SocketId),
    Hls(Box<HlsPlayer>),
}

/// Plays one [`Visit`].
pub(crate) struct Visitor {
    visit: Visit,
    path: String,
    node_count: Host,
    player: Option<Player>,
}

impl Visitor {
    pub(crate) fn new(visit: &Visit, path: &str, node_count: Host) -> Self {
        Self { visit: visit.clone(), path: path.into(), node_count, player: None }
    }

    /// Does what is due. After a symptom, the player starts again.
    pub(crate) fn step(&mut self, machines: &mut Machines) -> Result<(), Symptom> {
        let is_listening = self.visit.during_ms.contains(&machines.now_ms());
        match self.player.take() {
            None => self.player = is_listening.then(|| self.start(machines)),
            Some(Player::Hls(mut player)) if is_listening => {
                player.step(machines).inspect_err(|_| player.disconnect(machines))?;
                self.player = Some(Player::Hls(player));
            }
            Some(Player::Hls(mut player)) => player.disconnect(machines),
            Some(Player::Plain(socket)) => {
                let (_, is_open) = machines.tcp.read(socket);
                if is_open && is_listening {
                    self.player = Some(Player::Plain(socket));
                } else {
                    machines.tcp.close(socket);
                    self.visit.node = self.visit.node % self.node_count + 1;
                }
            }
        }
        Ok(())
    }

    fn start(&self, machines: &mut Machines) -> Player {
        let Visit { agent, node, .. } = &self.visit;
        if self.visit.is_hls {
            let mut player = HlsPlayer::new((0, &self.path), *node, self.node_count, machines.now_ms());
            player.agent.clone_from(agent);
            return Player::Hls(Box::new(player));
        }
        let socket = machines.tcp.connect(FIRST_CLIENT, SocketAddrV4::new(ip(*node), 80));
        machines
            .tcp
            .write(socket, format!("GET /_stream{} HTTP/1.0\r\nUser-Agent: {agent}\r\n\r\n", self.path).into_bytes());
        Player::Plain(socket)
    }
}
