//! `stampede.admin.v1.MemberService`: cluster membership and upgrades, on the admin port.

mod repair;

use stampede_api::handler::Handler;
use stampede_api::wire::{status, validate};
use stampede_consensus::{MemberChange, MemberError, MemberLevels, MemberPlan, Quorum, limits};
use stampede_net::errors::{Failure, Reason};
use stampede_net::{Call, fields};
use stampede_peers::{ClusterIdentity, ClusterNode, GrpcPeers, node_keys};
use stampede_proto::admin;
use stampede_proto::admin::member_service_server::MemberService;
use stampede_storage::LedgerStore as _;
use stampede_storage::proto::MemberNode;
use tonic::{Request, Response, Status};

use super::Admin;

pub(crate) struct Members {
    handler: Handler<ClusterNode>,
    identity: ClusterIdentity,
    peers: GrpcPeers,
}

impl Admin {
    /// Creates the handler that implements both `MemberService` and `RepairService`.
    pub(crate) fn members(&self) -> Members {
        Members {
            handler: self.handler.clone(),
            identity: self.identity.clone(),
            peers: self.peers.clone(),
        }
    }
}

impl Members {
    async fn change(
        &self,
        change: MemberChange,
        dry_run: bool,
        call: &Call,
    ) -> Result<admin::MemberPlan, Failure> {
        let change_members = async |dry_run| {
            let made = self.handler.node().change_members(change, dry_run, call.time_left()).await;
            made.map(plan).map_err(|error| self.failure(error))
        };
        let removed = change.removes().filter(|_| self.identity.tls().is_some());
        // Record the request in the audit trail only if it would change something. The command line
        // repeats the same request to poll for completion.
        if !dry_run
            && (call.rights.caller().is_some() || removed.is_some())
            && !change_members(true).await?.was_done
        {
            let request = match change {
                MemberChange::Promote { node_id } => format!("promote member {node_id}"),
                MemberChange::Remove { node_id } => format!("remove member {node_id}"),
                MemberChange::Replace { old, new } => format!("replace member {old} with {new}"),
            };
            self.record(&request, call).await?;
            if removed.is_some() {
                node_keys::record(self.handler.node(), &self.peers, call.time_left())
                    .await
                    .map_err(|error| self.failure(error))?;
            }
        }
        let plan = change_members(dry_run).await?;
        let described = removed.and_then(|node_id| {
            node_keys::describe_removal(self.handler.node().ledger(), &self.identity, node_id)
        });
        let (certificate, certificate_note) = described.unwrap_or_default();
        Ok(admin::MemberPlan { certificate: certificate.to_owned(), certificate_note, ..plan })
    }

    async fn record(&self, request: &str, call: &Call) -> Result<(), Failure> {
        self.handler
            .node()
            .record_request(request, call.rights.audited_caller(), call.time_left())
            .await
            .map_err(|error| self.failure(error))
    }

    fn failure(&self, error: MemberError) -> Failure {
        let leader = if let MemberError::NotLeader { leader } = &error { *leader } else { None };
        self.handler.with_leader(error.into(), leader)
    }
}

/// Converts a timestamp. Real timestamps are far below the maximum of either type.
fn millis(time_ms: u64) -> i64 {
    i64::try_from(time_ms).unwrap_or(i64::MAX)
}

fn quorum(quorum: &Quorum) -> admin::Quorum {
    let size = u32::try_from(quorum.size()).unwrap_or(u32::MAX);
    admin::Quorum { voter_ids: quorum.voters.clone(), heard_ids: quorum.heard.clone(), size }
}

fn plan(plan: MemberPlan) -> admin::MemberPlan {
    admin::MemberPlan {
        before: Some(quorum(&plan.before)),
        after: Some(quorum(&plan.after)),
        was_done: plan.is_done,
        ..admin::MemberPlan::default()
    }
}

/// Node ids start at 1, so 0 means that the field was omitted.
fn node_id(field: &'static str, node_id: u64) -> Result<u64, Failure> {
    if node_id == 0 { Err(Failure::invalid(field, "must be a node id, is 0")) } else { Ok(node_id) }
}

#[tonic::async_trait]
impl MemberService for Members {
    async fn list_members(
        &self,
        request: Request<admin::ListMembersRequest>,
    ) -> Result<Response<admin::ListMembersResponse>, Status> {
        Call::begin(request);
        let node = self.handler.node();
        let now = node.status();
        if !now.leads() {
            return Err(self.failure(MemberError::NotLeader { leader: now.leader }).into());
        }
        let meta = node.ledger().meta();
        let tokens = meta.cluster.tokens.iter().map(|(id, token)| admin::OpenToken {
            token_id: id.to_vec(),
            expires_at_ms: millis(token.expires_at.0),
            node_id: token.admitted.map_or(0, |admitted| admitted.node_id),
        });
        let voters = now.members.iter().filter(|member| member.voter);
        let heard = voters.clone().filter(|member| member.heard == Some(true));
        let present = Quorum {
            voters: voters.map(|member| member.node_id).collect(),
            heard: heard.map(|member| member.node_id).collect(),
        };
        Ok(Response::new(admin::ListMembersResponse {
            leader_id: now.node_id,
            joint: now.joint,
            quorum: Some(quorum(&present)),
            tokens: tokens.collect(),
            cluster_name: self.identity.data().identity().cluster_name,
            promote_lag_entries_max: limits::PROMOTE_LAG_ENTRIES_MAX,
            members: status::members(&now),
        }))
    }

    async fn create_join_token(
        &self,
        request: Request<admin::CreateJoinTokenRequest>,
    ) -> Result<Response<admin::CreateJoinTokenResponse>, Status> {
        let (call, request) = Call::begin(request);
        let token = fields::fixed_bytes("token_id", &request.token_id)?;
        let secret = fields::fixed_bytes("secret_blake3", &request.secret_blake3)?;
        let valid_for_ms = validate::token_validity(request.valid_for_ms)?;
        self.record(&format!("create join token {}", hex::encode(token)), &call).await?;
        let membership = self.handler.node().membership();
        let issued = membership.issue_token(token, secret, valid_for_ms, call.time_left()).await;
        let issued = issued.map_err(|error| self.failure(error))?;
        let identity = self.identity.data().identity();
        let members = self.handler.node().status().members;
        Ok(Response::new(admin::CreateJoinTokenResponse {
            cluster_id: identity.cluster_id,
            cluster_name: identity.cluster_name,
            expires_at_ms: millis(issued.expires_at.0),
            peer_addresses: members.into_iter().map(|member| member.peer_address).collect(),
        }))
    }

    async fn promote_member(
        &self,
        request: Request<admin::PromoteMemberRequest>,
    ) -> Result<Response<admin::PromoteMemberResponse>, Status> {
        let (call, request) = Call::begin(request);
        let change = MemberChange::Promote { node_id: node_id("node_id", request.node_id)? };
        let plan = Some(self.change(change, request.dry_run, &call).await?);
        Ok(Response::new(admin::PromoteMemberResponse { plan }))
    }

    async fn remove_member(
        &self,
        request: Request<admin::RemoveMemberRequest>,
    ) -> Result<Response<admin::RemoveMemberResponse>, Status> {
        let (call, request) = Call::begin(request);
        let change = MemberChange::Remove { node_id: node_id("node_id", request.node_id)? };
        let plan = Some(self.change(change, request.dry_run, &call).await?);
        Ok(Response::new(admin::RemoveMemberResponse { plan }))
    }

    async fn replace_member(
        &self,
        request: Request<admin::ReplaceMemberRequest>,
    ) -> Result<Response<admin::ReplaceMemberResponse>, Status> {
        let (call, request) = Call::begin(request);
        let old = request.old_node_id;
        let new = request.new_node_id;
        let change = MemberChange::Replace {
            old: node_id("old_node_id", old)?,
            new: node_id("new_node_id", new)?,
        };
        if old == new {
            return Err(Failure::invalid("new_node_id", "must differ from old_node_id").into());
        }
        let plan = Some(self.change(change, request.dry_run, &call).await?);
        Ok(Response::new(admin::ReplaceMemberResponse { plan }))
    }

    async fn set_member_address(
        &self,
        request: Request<admin::SetMemberAddressRequest>,
    ) -> Result<Response<admin::SetMemberAddressResponse>, Status> {
        let (call, request) = Call::begin(request);
        let node_id = node_id("node_id", request.node_id)?;
        let peer_address = request.peer_address;
        let client_address = request.client_address;
        if peer_address.is_empty() && client_address.is_empty() {
            return Err(Failure::invalid("peer_address", "or client_address must be given").into());
        }
        for (field, address) in
            [("peer_address", &peer_address), ("client_address", &client_address)]
        {
            if !address.is_empty() && !fields::is_host_port(address) {
                let limit = format!("must be host:port, is {address:?}");
                return Err(Failure::invalid(field, limit).into());
            }
        }
        self.record(&format!("set the address of member {node_id}"), &call).await?;
        let membership = self.handler.node().membership();
        let set = membership
            .set_address(MemberNode { node_id, peer_address, client_address }, call.time_left())
            .await;
        let (MemberNode { peer_address, client_address, .. }, was_done) =
            set.map_err(|error| self.failure(error))?;
        Ok(Response::new(admin::SetMemberAddressResponse {
            peer_address,
            client_address,
            was_done,
        }))
    }

    async fn get_upgrade_status(
        &self,
        request: Request<admin::GetUpgradeStatusRequest>,
    ) -> Result<Response<admin::GetUpgradeStatusResponse>, Status> {
        Call::begin(request);
        let survey = self.handler.node().membership().survey_levels().await;
        if survey.members.is_empty() {
            return Err(Failure::new(Reason::NoLeader, "this node knows no members yet").into());
        }
        let member = |member: &MemberLevels| admin::MemberLevels {
            node_id: member.node_id,
            voter: member.voter,
            supported_level: member.levels.map(|levels| levels.supported.0),
            data_level: member.levels.map(|levels| levels.pledged.0),
        };
        let target = survey.highest_supported();
        Ok(Response::new(admin::GetUpgradeStatusResponse {
            level: survey.level().0,
            target_level: target.0,
            obstacle: survey.check(target).err().map(|error| error.to_string()).unwrap_or_default(),
            members: survey.members.iter().map(member).collect(),
        }))
    }

    async fn finalize_upgrade(
        &self,
        request: Request<admin::FinalizeUpgradeRequest>,
    ) -> Result<Response<admin::FinalizeUpgradeResponse>, Status> {
        let (call, _) = Call::begin(request);
        let membership = self.handler.node().membership();
        let (before, after) = membership
            .finalize_upgrade(call.time_left())
            .await
            .map_err(|error| self.failure(error))?;
        if after > before {
            // Feature level 0 cannot record a request, so the request is recorded after the level
            // was raised.
            self.record(&format!("finalize the upgrade to level {after}"), &call).await?;
        }
        Ok(Response::new(admin::FinalizeUpgradeResponse {
            previous_level: before.0,
            level: after.0,
        }))
    }
}
