//! `SupportService`: its limits and chunked files. `tests/cluster` covers the diagnostics of real
//! nodes.

use stampede_proto::admin::support_service_client::SupportServiceClient;
use stampede_proto::admin::{
    CollectDebugFilesRequest, CollectDebugFilesResponse, GetLogLevelRequest, GetMetricsRequest,
    SetLogLevelRequest,
};
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::support::{LARGE_FILE_BYTES, TestNode, channel, info, ok, start};

async fn support(node: &TestNode) -> SupportServiceClient<Channel> {
    SupportServiceClient::new(channel(&node.admin_address).await)
}

async fn set(node: &TestNode, filter: &str, for_ms: i64) -> Result<String, Status> {
    let request = SetLogLevelRequest { filter: filter.to_owned(), for_ms };
    Ok(support(node).await.set_log_level(request).await?.into_inner().level.unwrap().filter)
}

#[tokio::test]
async fn log_filter_is_set_for_one_second_to_one_day() {
    let node = start().await;
    assert_eq!(set(&node, "debug", 1_000).await.unwrap(), "debug for 1s");
    assert_eq!(set(&node, "debug", 86_400_000).await.unwrap(), "debug for 86400s");
    assert_eq!(set(&node, "", -5).await.unwrap(), " for 0s", "as configured: no time is asked");
    let table = [
        ("debug", 999, "for_ms must be 1000 to 86400000, is 999"),
        ("debug", 86_400_001, "for_ms must be 1000 to 86400000, is 86400001"),
        ("debug", -1, "for_ms must be 1000 to 86400000, is -1"),
        ("loud", 1_000, "filter is no level"),
    ];
    for (filter, for_ms, expected) in table {
        let refused = set(&node, filter, for_ms).await.unwrap_err();
        assert_eq!((refused.code(), refused.message()), (Code::InvalidArgument, expected));
        assert_eq!(info(&refused).reason, "INVALID_FIELD");
    }
    let level = ok(support(&node).await.get_log_level(GetLogLevelRequest {}).await).level.unwrap();
    assert_eq!(level.filter, " for 0s", "what was refused changed nothing");
    let page = ok(support(&node).await.get_metrics(GetMetricsRequest {}).await).page;
    assert_eq!(page, "page");
    node.stop().await;
}

#[tokio::test]
async fn large_file_is_chunked_and_empty_file_is_sent() {
    let node = start().await;
    let request = CollectDebugFilesRequest { unredacted: false, metrics_apart_ms: 5_000 };
    let mut answer = ok(support(&node).await.collect_debug_files(request).await);
    let mut parts: Vec<CollectDebugFilesResponse> = Vec::new();
    while let Some(part) = answer.message().await.unwrap() {
        parts.push(part);
    }
    let names: Vec<&str> = parts.iter().map(|part| part.name.as_str()).collect();
    assert_eq!(names, ["asked.txt", "large.bin", "large.bin", "empty"]);
    assert_eq!(parts[0].content, b"true 5s");
    assert_eq!(parts[1].content.len() + parts[2].content.len(), LARGE_FILE_BYTES);
    let too_far = CollectDebugFilesRequest { unredacted: true, metrics_apart_ms: 5_001 };
    let refused = support(&node).await.collect_debug_files(too_far).await.unwrap_err();
    assert_eq!(refused.message(), "metrics_apart_ms must be 0 to 5000, is 5001");
    node.stop().await;
}
