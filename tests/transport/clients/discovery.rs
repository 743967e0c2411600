//! gRPC reflection and health checks, as used by clients without our proto files.

use prost::Message;
use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::FileDescriptorProto;
use tokio_stream::StreamExt;
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

use crate::support::{TEST_TIMEOUT, channel, ok, start};

/// Sends the requests on one stream.
async fn reflect(address: &str, requests: Vec<MessageRequest>) -> Vec<MessageResponse> {
    let requests = requests
        .into_iter()
        .map(|asked| ServerReflectionRequest { host: String::new(), message_request: Some(asked) });
    let responses = ServerReflectionClient::new(channel(address).await)
        .server_reflection_info(tokio_stream::iter(requests))
        .await;
    responses
        .unwrap()
        .into_inner()
        .map(|response| response.unwrap().message_response.unwrap())
        .collect()
        .await
}

fn of_service(name: &str) -> HealthCheckRequest {
    HealthCheckRequest { service: name.to_owned() }
}

#[tokio::test]
async fn client_port_lists_only_client_services_and_reports_their_health() {
    let node = start().await;
    let responses =
        reflect(&node.client_address, vec![MessageRequest::ListServices(String::new())]).await;
    let [MessageResponse::ListServicesResponse(list)] = &responses[..] else {
        panic!("{responses:?}")
    };
    let names: Vec<_> = list.service.iter().map(|service| service.name.as_str()).collect();
    assert!(
        names.contains(&"stampede.v1.IssuanceService") && names.contains(&"grpc.health.v1.Health"),
        "{names:?}"
    );
    assert!(!names.iter().any(|name| name.contains("raft") || name.contains("admin")), "{names:?}");

    let mut health = HealthClient::new(channel(&node.client_address).await);
    for name in names.into_iter().chain([""]) {
        assert_eq!(
            ok(health.check(of_service(name)).await).status(),
            ServingStatus::Serving,
            "{name}"
        );
    }
    assert_eq!(health.check(of_service("other.Service")).await.unwrap_err().code(), Code::NotFound);
    node.stop().await;
}

#[tokio::test]
async fn file_comes_with_its_imports_also_after_an_unknown_symbol() {
    let node = start().await;
    let rows = [
        (&node.client_address, "google.rpc.RetryInfo", "google/rpc/error_details.proto"),
        (&node.client_address, "stampede.v1.StampService.CheckStamp", "stampede/v1/stamps.proto"),
        (&node.admin_address, "google.rpc.ErrorInfo", "google/rpc/error_details.proto"),
        (&node.admin_address, "stampede.admin.v1.AdminService", "stampede/admin/v1/admin.proto"),
    ];
    for (address, symbol, file) in rows {
        let asked = ["no.Such", symbol]
            .map(|symbol| MessageRequest::FileContainingSymbol(symbol.to_owned()));
        let responses = reflect(address, asked.into()).await;
        let [MessageResponse::ErrorResponse(error), MessageResponse::FileDescriptorResponse(found)] =
            &responses[..]
        else {
            panic!("{responses:?}")
        };
        assert_eq!(error.error_code, Code::NotFound as i32);
        let files: Vec<_> = found
            .file_descriptor_proto
            .iter()
            .map(|file| FileDescriptorProto::decode(&file[..]).unwrap())
            .collect();
        assert_eq!(files[0].name(), file);
        DescriptorPool::new().add_file_descriptor_protos(files).expect("no import is missing");
    }
    node.stop().await;
}

#[tokio::test]
async fn health_watch_reports_the_shutdown_and_does_not_keep_the_port_open() {
    let node = start().await;
    let mut health = HealthClient::new(channel(&node.client_address).await);
    let mut known = ok(health.watch(of_service("")).await);
    let mut unknown = ok(health.watch(of_service("other.Service")).await);
    assert_eq!(known.message().await.unwrap().unwrap().status(), ServingStatus::Serving);
    assert_eq!(unknown.message().await.unwrap().unwrap().status(), ServingStatus::ServiceUnknown);
    node.close_ports();
    for (watch, rest) in [(known, &[ServingStatus::NotServing][..]), (unknown, &[])] {
        let statuses = watch.map(|response| response.unwrap().status()).collect::<Vec<_>>();
        assert_eq!(tokio::time::timeout(TEST_TIMEOUT, statuses).await.unwrap(), rest);
    }
    node.stop().await;
}
