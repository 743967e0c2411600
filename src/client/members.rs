//! Membership calls: the list of members, and the token with which a new node joins.

use std::time::Duration;

use stampede_base::exit::{Code, Failure};
use stampede_consensus::proto::JoinToken;
use stampede_peers::token;
use stampede_proto::admin::member_service_client::MemberServiceClient as Client;
use stampede_proto::admin::{CreateJoinTokenRequest, ListMembersRequest, ListMembersResponse};

use crate::connection::{Call, Servers};

pub async fn list_members(servers: &Servers) -> Result<ListMembersResponse, Failure> {
    let call = Call::read("listing the members");
    servers.send(&call, Client::list_members, &ListMembersRequest {}).await
}

/// Generates the secret locally. Members receive only its hash, until the new node presents it.
pub async fn create_token(
    servers: &Servers,
    valid_for: Duration,
) -> Result<(String, i64), Failure> {
    let mut id = [0; 16];
    let mut secret = [0; token::SECRET_BYTES];
    for bytes in [&mut id[..], &mut secret[..]] {
        getrandom::fill(bytes).map_err(|error| {
            Failure::new(
                Code::Failed,
                format!("cannot get random bytes: {error}"),
                "check the system's random source",
            )
        })?;
    }
    let message = CreateJoinTokenRequest {
        token_id: id.to_vec(),
        secret_blake3: blake3::hash(&secret).as_bytes().to_vec(),
        valid_for_ms: i64::try_from(valid_for.as_millis()).unwrap_or(i64::MAX),
    };
    let call = Call::write("creating a join token", "stampede member list", "stampede member add");
    let made = servers.send(&call, Client::create_join_token, &message).await?;
    let text = token::encode(&JoinToken {
        cluster_id: made.cluster_id,
        cluster_name: made.cluster_name,
        token_id: id.to_vec().into(),
        secret: secret.to_vec().into(),
        peer_addresses: made.peer_addresses,
    });
    Ok((text, made.expires_at_ms))
}
