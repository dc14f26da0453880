//! The `programme` command, which shows what a mount will play on a day.

use autoradio_proto::admin::GetProgrammeRequest;
use clap::Args;

use super::{library::Library, render};
use crate::base::{
    error::{CliError, Effect},
    session::{Outcome, Session},
};

/// The arguments of `programme`.
#[derive(Debug, Args)]
pub(crate) struct ProgrammeArgs {
    /// The mount's path
    mount: String,
    /// Today or one of the next 7 days, such as tomorrow or 2027-01-05 [default: today]
    #[arg(long, value_name = "DAY")]
    date: Option<String>,
}

impl Session {
    pub(crate) async fn programme(&self, ProgrammeArgs { mount, date }: &ProgrammeArgs) -> Result<Outcome, CliError> {
        let what = format!("programme {mount}");
        let request = GetProgrammeRequest { mount: mount.clone(), date: date.clone().unwrap_or_default() };
        let call = async |mut library: Library| library.get_programme(request).await;
        let reply = self.call(&what, Effect::Reads, call).await?;
        let (_, calendar) = self.calendar(&what).await?;
        Ok(self.format_outcome(|| render::programme(mount, &reply, &calendar, self.style), || &reply))
    }
}
