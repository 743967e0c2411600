//! `stampede.admin.v1.RepairService`: an operator's decisions for a cluster that waits. Giving up
//! members is the only membership change that needs no leader.

use std::collections::BTreeSet;

use stampede_consensus::MemberError;
use stampede_domain::caller::ShortText;
use stampede_domain::cluster::ClusterCommand;
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_peers::node_keys;
use stampede_proto::admin::repair_service_server::RepairService;
use stampede_proto::admin::{
    ChooseLedgerRequest, ChooseLedgerResponse, GiveUpMembersRequest, GiveUpMembersResponse,
    TrustClocksRequest, TrustClocksResponse, TrustDisksRequest, TrustDisksResponse,
};
use tonic::{Request, Response, Status};

use super::Members;

impl Members {
    /// Records in the audit trail who gave up the members. Writing the record needs a leader, so it
    /// happens only after the removal.
    async fn record_give_up(&self, members: &BTreeSet<u64>, call: &Call) -> Result<(), Failure> {
        let node = self.handler.node();
        let Some(caller) = call.rights.audited_caller() else {
            return Ok(());
        };
        for member in members {
            let request = format!("give up member {member}");
            let request = ShortText::new(&request).expect("a request is a few words and a node id");
            let record = ClusterCommand::RecordRequest { request, caller };
            match node.record(record, call.time_left()).await {
                Ok(()) | Err(MemberError::LevelTooLow(_)) => {}
                Err(error) => return Err(self.failure(error)),
            }
        }
        Ok(())
    }
}

#[tonic::async_trait]
impl RepairService for Members {
    async fn give_up_members(
        &self,
        request: Request<GiveUpMembersRequest>,
    ) -> Result<Response<GiveUpMembersResponse>, Status> {
        let (call, request) = Call::begin(request);
        let members: BTreeSet<u64> = request.node_ids.into_iter().collect();
        if members.is_empty() || members.contains(&0) {
            return Err(Failure::invalid("node_ids", "must list node ids, which start at 1").into());
        }
        let node = self.handler.node();
        let plan = node.repair().give_up(&members, request.dry_run).await.map_err(Failure::from)?;
        if !request.dry_run && !plan.was_begun {
            let caller = call.rights.audited_caller().map(|caller| caller.to_string());
            tracing::warn!(
                event = "give_up_requested",
                ?members,
                caller = caller.as_deref(),
                "an operator has given up absent members"
            );
        }
        if !request.dry_run && plan.is_removed {
            self.record_give_up(&members, &call).await?;
        }
        let certificate_notes = members
            .iter()
            .filter_map(|member| {
                node_keys::describe_removal(node.ledger(), &self.identity, *member)
            })
            .map(|(_, note)| note)
            .collect();
        Ok(Response::new(GiveUpMembersResponse {
            cluster_name: self.identity.data().identity().cluster_name,
            remaining_voter_ids: plan.remaining_voters.into_iter().collect(),
            was_begun: plan.was_begun,
            removed: plan.is_removed,
            certificate_notes,
        }))
    }

    async fn trust_disks(
        &self,
        request: Request<TrustDisksRequest>,
    ) -> Result<Response<TrustDisksResponse>, Status> {
        let (call, request) = Call::begin(request);
        let node = self.handler.node();
        if node.replica().leader_term().is_none() {
            let leader = node.status().leader;
            return Err(self.failure(MemberError::NotLeader { leader }).into());
        }

        let was_needed = node.replica().doubts_history();
        if was_needed && !request.dry_run {
            self.record("trust the disks", &call).await?;
            node.repair().trust_history().await.map_err(|error| self.failure(error))?;
            tracing::warn!(
                event = "disks_trusted",
                "an operator has let the cluster sell, although the backup target has not \
                 confirmed its history"
            );
        }
        let cluster_name = self.identity.data().identity().cluster_name;
        Ok(Response::new(TrustDisksResponse { cluster_name, was_needed }))
    }

    async fn trust_clocks(
        &self,
        request: Request<TrustClocksRequest>,
    ) -> Result<Response<TrustClocksResponse>, Status> {
        let (call, request) = Call::begin(request);
        let node = self.handler.node();
        let status = node.status();
        let not_leader = || self.failure(MemberError::NotLeader { leader: status.leader });
        let clocks = status.clocks.ok_or_else(not_leader)?;

        let was_needed = clocks.refused_ms > 0;
        if was_needed && !request.dry_run {
            self.record("trust the clocks", &call).await?;
            node.health().trust_clocks();
            tracing::warn!(
                event = "clocks_trusted",
                ahead_ms = clocks.refused_ms,
                "an operator has let ledger time follow a jump of the clocks"
            );
        }
        let cluster_name = self.identity.data().identity().cluster_name;
        Ok(Response::new(TrustClocksResponse {
            cluster_name,
            was_needed,
            clock_ms: clocks.quorum_ms,
        }))
    }

    async fn choose_ledger(
        &self,
        request: Request<ChooseLedgerRequest>,
    ) -> Result<Response<ChooseLedgerResponse>, Status> {
        let (call, ChooseLedgerRequest { node_id, dry_run }) = Call::begin(request);
        let choose = async |dry_run| {
            let chosen = self.handler.node().repair().choose_ledger(node_id, dry_run).await;
            chosen.map_err(|error| self.failure(error))
        };

        let differing = choose(true).await?;
        if !dry_run {
            if differing.is_some() {
                self.record(&format!("choose the ledger of member {node_id}"), &call).await?;
                tracing::warn!(
                    event = "ledger_chosen",
                    member = node_id,
                    "an operator has named this member's ledger as the right one"
                );
            }
            choose(false).await?;
        }
        Ok(Response::new(ChooseLedgerResponse {
            cluster_name: self.identity.data().identity().cluster_name,
            was_needed: differing.is_some(),
            differing_node_ids: differing.into_iter().flatten().collect(),
        }))
    }
}
