//! Code shared by the release guards of both packages. It uses neither, so the drill tool's
//! guard can include it.

pub(crate) mod archive;
pub(crate) mod command_line;
pub(crate) mod contract;
pub(crate) mod json;
pub(crate) mod metrics_page;
