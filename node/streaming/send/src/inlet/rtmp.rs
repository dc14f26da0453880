//! Serves a studio encoder that speaks RTMP.

use autoradio_rtmp::{Connection, RtmpError, Session};
use tokio::net::TcpStream;

use super::Inlet;
use crate::{
    SendError,
    paced_input::{Event, Feed, StreamInfo, emit},
};

#[derive(Debug, thiserror::Error)]
enum Rejection {
    #[error(transparent)]
    Protocol(#[from] RtmpError),
    #[error("this is radioctl send, which only accepts the mount {0}; correct the stream key")]
    OtherMount(String),
    #[error("the stream key has a wrong password")]
    WrongPassword,
    #[error("another encoder is connected to radioctl send")]
    InUse,
    #[error(transparent)]
    Stream(#[from] SendError),
}

impl Inlet<'_> {
    pub(super) async fn serve_rtmp(&self, stream: TcpStream) {
        let mut connection = Connection::new(stream, Session::default());
        let reason = match self.rtmp_source(&mut connection).await {
            Ok(()) | Err(Rejection::Protocol(RtmpError::Closed)) => None,
            Err(rejection) => Some(rejection.to_string()),
        };
        let reason = connection.failure().map(ToString::to_string).or(reason);
        if let Some(reason) = &reason {
            emit(self.events, Event::Problem(format!("an RTMP encoder was rejected: {reason}"))).await;
        }
        let _is_gone = connection.close(reason.as_deref()).await;
    }

    async fn rtmp_source(&self, connection: &mut Connection<TcpStream>) -> Result<(), Rejection> {
        let key = connection.stream_key(&[]).await?;
        if key.mount != self.options.mount.as_str() {
            return Err(Rejection::OtherMount(self.options.mount.to_string()));
        }
        if !key.passwords().iter().any(|password| self.is_password(password)) {
            return Err(Rejection::WrongPassword);
        }
        let _slot = self.take_slot().await.ok_or(Rejection::InUse)?;
        let mut format = Some(connection.accept().await?);
        while let Some(content_type) = format {
            let station = StreamInfo { content_type: content_type.into(), ..StreamInfo::default() };
            let pumped = self.pump_rtmp(connection, Feed::new(station, self.events.clone())).await;
            emit(self.events, Event::End).await;
            format = pumped.map(|()| connection.next_format())?;
        }
        Ok(())
    }

    async fn pump_rtmp(&self, connection: &mut Connection<TcpStream>, mut feed: Feed) -> Result<(), SendError> {
        loop {
            let read = self.read(connection).await;
            if read.is_empty() {
                return Ok(feed.finish().await?);
            }
            feed.push(&read).await?;
        }
    }
}
