//! The commit that the programs were built from. Only the two programs may depend on this crate, because each commit
//! rebuilds it.

/// The abbreviated commit, or an empty text if the build did not know it.
pub const COMMIT: &str = env!("BUILD_COMMIT");

/// The text of `--version`, such as `1.1.0 (0123abcd)`. Without a commit, it is only the version.
pub const DESCRIPTION: &str = env!("BUILD_DESCRIPTION");
