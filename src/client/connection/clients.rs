//! The generated clients, with which [`super::Servers::send`] calls a method by its name.

use stampede_proto::{admin, v1};
use tonic::transport::Channel;

pub trait Client {
    fn over(channel: Channel) -> Self;
}

macro_rules! clients {
    ($($client:ty),+ $(,)?) => {
        $(impl Client for $client {
            fn over(channel: Channel) -> Self {
                Self::new(channel)
            }
        })+
    };
}

clients!(
    admin::admin_service_client::AdminServiceClient<Channel>,
    admin::book_service_client::BookServiceClient<Channel>,
    admin::console_service_client::ConsoleServiceClient<Channel>,
    admin::credential_service_client::CredentialServiceClient<Channel>,
    admin::endpoint_service_client::EndpointServiceClient<Channel>,
    admin::key_service_client::KeyServiceClient<Channel>,
    admin::lease_service_client::LeaseServiceClient<Channel>,
    admin::member_service_client::MemberServiceClient<Channel>,
    admin::payment_service_client::PaymentServiceClient<Channel>,
    admin::quota_service_client::QuotaServiceClient<Channel>,
    admin::recovery_service_client::RecoveryServiceClient<Channel>,
    admin::refund_service_client::RefundServiceClient<Channel>,
    admin::repair_service_client::RepairServiceClient<Channel>,
    admin::report_service_client::ReportServiceClient<Channel>,
    admin::support_service_client::SupportServiceClient<Channel>,
    tonic_health::pb::health_client::HealthClient<Channel>,
    v1::document_service_client::DocumentServiceClient<Channel>,
    v1::event_service_client::EventServiceClient<Channel>,
    v1::issuance_service_client::IssuanceServiceClient<Channel>,
    v1::receipt_service_client::ReceiptServiceClient<Channel>,
    v1::stamp_service_client::StampServiceClient<Channel>,
);
