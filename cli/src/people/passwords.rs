//! `user invite`, `user set-password`, `dj invite` and `dj reset-password`.

use std::path::Path;

use autoradio_proto::admin::{
    DjInfo, InviteDjRequest, InviteUserReply, InviteUserRequest, MountInfo, ResetDjPasswordRequest,
    SetUserPasswordRequest, passwords_client::PasswordsClient,
};
use autoradio_text::sanitize;
use serde_json::json;

use super::render;
use crate::base::{
    error::{CliError, Effect},
    session::{Connection, Outcome, Session, login},
};

type Passwords = PasswordsClient<Connection>;

impl Session {
    pub(crate) async fn invite(&self, request: InviteUserRequest) -> Result<Outcome, CliError> {
        let what = format!("user invite {}", request.name);
        let call = async |mut passwords: Passwords| passwords.invite_user(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        self.print_invitation(what, reply)
    }

    pub(crate) async fn invite_dj(&self, mount: &str, name: &str) -> Result<Outcome, CliError> {
        let what = format!("dj invite {mount} {name}");
        let request = InviteDjRequest { mount: mount.into(), name: name.into() };
        let call = async |mut passwords: Passwords| passwords.invite_dj(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        self.print_invitation(what, reply)
    }

    fn print_invitation(&self, what: String, reply: InviteUserReply) -> Result<Outcome, CliError> {
        let invitation = reply.invitation.ok_or(CliError::Incomplete { what, lacks: "the invitation" })?;
        self.explain(&render::invitation_notes(&invitation, &reply.advice, self.style))?;
        let advice = (!reply.advice.is_empty()).then_some(&reply.advice);
        let to_json = || json!({"user": invitation.name, "url": reply.url, "expires_ms": invitation.expires_ms, "advice": advice});
        Ok(self.format_outcome(|| sanitize::line(&reply.url) + "\n", to_json))
    }

    pub(crate) async fn set_password(&self, name: &str, file: Option<&Path>) -> Result<Outcome, CliError> {
        let password = file.map_or_else(|| login::prompt_new_password(name), |file| self.new_password_from(file))?;
        let request = SetUserPasswordRequest { name: name.into(), password };
        let call = async |mut passwords: Passwords| passwords.set_user_password(request).await;
        self.call(&format!("user set-password {name}"), Effect::Changes, call).await?;
        let to_text = || format!("Changed the password of {} and ended all their sessions.\n", sanitize::line(name));
        Ok(self.format_outcome(to_text, || json!({"password_changed": name})))
    }

    /// Returns the mount, the DJ and the generated password.
    pub(crate) async fn new_dj_password(
        &self,
        mount: &str,
        name: &str,
        password: String,
    ) -> Result<(MountInfo, DjInfo, String), CliError> {
        let what = format!("dj reset-password {mount} {name}");
        let request = ResetDjPasswordRequest { mount: mount.into(), name: name.into(), password };
        let call = async |mut passwords: Passwords| passwords.reset_dj_password(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        let (mount, dj) = reply.mount.zip(reply.dj).ok_or(CliError::Incomplete { what, lacks: "the DJ" })?;
        Ok((mount, dj, reply.password))
    }
}
