//! Saves the state of connections, so that they survive a restart. The next process continues them in the `resume`
//! module.

use std::io;

use autoradio_machine::MountName;
use autoradio_stream::logs::ListenerHandle;
use serde::Serialize;

use super::socket::Socket;
use crate::{
    context::Context,
    handover::{Connection, ParkedConnection, Role, encode},
};

/// Sets a connection aside so that it can be handed over to the next process.
pub(crate) fn park(
    ctx: &Context,
    (role, mount): (Role, MountName),
    socket: Socket,
    state: &impl Serialize,
    listening: Option<ListenerHandle>,
) -> io::Result<()> {
    let connection = Connection { role, mount, state: encode(state)? };
    ctx.handover.park(ParkedConnection { connection, socket: socket.into_std()?.into(), _listening: listening });
    Ok(())
}
