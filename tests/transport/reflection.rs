//! gRPC reflection and health checks, as used by clients without our proto files.

use std::time::Instant;

use tokio_stream::StreamExt;
use tonic::transport::Channel;
use tonic_health::pb::health_client::HealthClient;
use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus};
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

use crate::support::{TEST_TIMEOUT, channel, start};

#[tokio::test]
async fn client_port_lists_only_client_services() {
    let node = start().await;
    let channel = Channel::from_shared(format!("http://{}", node.client_address)).unwrap().connect().await.unwrap();
    let list =
        ServerReflectionRequest { host: String::new(), message_request: Some(MessageRequest::ListServices(String::new())) };
    let mut client = ServerReflectionClient::new(channel.clone());
    let mut answers = client.server_reflection_info(tokio_stream::once(list)).await.unwrap().into_inner();
    let answer = answers.next().await.unwrap().unwrap().message_response.unwrap();
    let MessageResponse::ListServicesResponse(list) = answer else { panic!("{answer:?}") };
    let names: Vec<_> = list.service.iter().map(|service| service.name.as_str()).collect();
    assert!(names.contains(&"stampede.v1.IssuanceService") && names.contains(&"grpc.health.v1.Health"), "{names:?}");
    assert!(!names.iter().any(|name| name.contains("raft") || name.contains("admin")), "{names:?}");

    let check = HealthCheckRequest { service: "stampede.v1.IssuanceService".to_owned() };
    let mut health = HealthClient::new(channel);
    // The reporter's task sets the status when the port opens: the first answer may come before it.
    let until = Instant::now() + TEST_TIMEOUT;
    while health.check(check.clone()).await.ok().map(|answer| answer.into_inner().status()) != Some(ServingStatus::Serving) {
        assert!(Instant::now() < until, "the port never says that it serves");
        tokio::task::yield_now().await;
    }
    node.stop().await;
}

#[tokio::test]
async fn health_watcher_does_not_keep_port_open() {
    let node = start().await;
    let mut health = HealthClient::new(channel(&node.client_address).await);
    let mut told = health.watch(HealthCheckRequest::default()).await.unwrap().into_inner();
    node.close_ports();
    let ended = async { while told.message().await.unwrap().is_some() {} };
    tokio::time::timeout(TEST_TIMEOUT, ended).await.unwrap();
    node.stop().await;
}
