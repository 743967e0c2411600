//! Released methods that were renamed or superseded. Each forwards to its successor.

use std::path::Path;

use stampede_chaos_client::channel_without_metadata;
use stampede_chaos_client::limits::MESSAGE_BYTES_MAX;
use stampede_chaos_history::{Recorder, RunFolder};
use stampede_chaos_proto::admin::admin_service_client::AdminServiceClient;
use tonic::transport::Channel;

use crate::{Cluster, ClusterFile, Node};

impl Cluster {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "use `connect`, which also supports live drills")]
    pub fn attach(
        file: &ClusterFile,
        tool: &Path,
        folder: &RunFolder,
        recorder: &Recorder,
    ) -> anyhow::Result<Self> {
        Self::attach_to(None, file, tool, folder, recorder)
    }
}

impl Node {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn is_told_to_end(&self) -> bool {
        self.is_exit_expected()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `admin_api`: this client sends neither the drill's id nor an API key")]
    #[must_use]
    pub fn admin(&self) -> AdminServiceClient<Channel> {
        let address = self.address();
        AdminServiceClient::new(channel_without_metadata(&address.admin, &address.door))
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
    }
}
