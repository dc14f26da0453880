//! Makes `/status-json.xsl` show the mounts' public paths instead of the internal paths on which the daemon feeds
//! Icecast.
//!
//! Icecast knows only the internal paths, and filters by `?mount=` before it runs a stylesheet. With Icecast 2.4, an
//! alias therefore sends the request to a stylesheet that only prints a file. The daemon writes the corrected page to
//! that file when Icecast asks it to authenticate the request. Requests cannot overwrite each other's file, because a
//! single Icecast thread authenticates and serves one request at a time.

use autoradio_icy::{paths::STREAM_PREFIX, target::percent_encode};
use quick_xml::escape::partial_escape;

use super::layout::secret_path;

/// The public path of the page.
pub(super) const PATH: &str = "/status-json.xsl";
/// The stylesheet's file in Icecast's working directory.
pub(crate) const STYLESHEET_FILE: &str = "status.xsl";
/// The file with the page's text, in Icecast's working directory.
pub(crate) const TEXT_FILE: &str = "status.xml";
/// The stylesheet's path, relative to Icecast's web root. The web root is read-only, and Icecast's user can reach its
/// working directory only through `/proc`. Icecast rejects `..` in a request, but not in an alias.
pub(super) const STYLESHEET_PATH: &str = "/../../../../../../proc/self/cwd/status.xsl";
/// An XSLT stylesheet that prints the text in [`TEXT_FILE`].
pub(crate) const STYLESHEET: &str = r#"<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
<xsl:output method="text" encoding="UTF-8" media-type="application/json"/>
<xsl:template match="/"><xsl:value-of select="document('/proc/self/cwd/status.xml')"/></xsl:template>
</xsl:stylesheet>
"#;
const LISTEN_URL_KEY: &str = "\"listenurl\":";

/// The request path and query for fetching Icecast's unmodified status page, optionally for one mount.
pub(crate) fn original_target(mount: Option<&str>, secret: &str) -> String {
    let query = mount.map(|mount| format!("?mount={STREAM_PREFIX}{}", percent_encode(mount, b"/-._~")));
    secret_path(PATH, secret) + &query.unwrap_or_default()
}

/// Converts Icecast's original page into the contents of [`TEXT_FILE`]. The page is edited as text, because Icecast 2.4
/// sometimes writes invalid JSON.
pub(crate) fn text_file(original: &str) -> String {
    let mut parts = original.split(LISTEN_URL_KEY);
    let mut page = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        page += LISTEN_URL_KEY;
        page += &part.replacen(&format!("{STREAM_PREFIX}/"), "/", 1);
    }
    format!("<page>{}</page>", partial_escape(page.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listen_urls_lose_the_prefix() {
        let source =
            r#"{"genre":"/_stream/","listenurl":"http://h:8000/_stream/a","title":"<\"listenurl\":/_stream/&"}"#;
        let edited =
            r#"{"genre":"/_stream/","listenurl":"http://h:8000/a","title":"&lt;\"listenurl\":/_stream/&amp;"}"#;
        assert_eq!(text_file(&source.repeat(2)), format!("<page>{edited}{edited}</page>"));
        assert_eq!(
            original_target(Some("/a b&\r"), "s"),
            "/_stream/admin/s/status-json.xsl?mount=/_stream/a%20b%26%0D"
        );
    }
}
