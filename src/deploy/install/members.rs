//! Changes of membership that make the listed hosts the voters.
//!
//! The plan comes from the cluster's state alone, so a run that was interrupted plans what is left.

use std::time::Duration;

use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::limits::MEMBER_POLL_INTERVAL;
use stampede_client::members::{create_token, list_members};
use stampede_client::note;
use stampede_client::terminal::print_line;
use stampede_peers::token;
use stampede_proto::admin::member_service_client::MemberServiceClient as Client;
use stampede_proto::admin::{
    ListMembersResponse, Member, PromoteMemberRequest, RemoveMemberRequest, ReplaceMemberRequest,
};
use tokio::time::{Instant, sleep};

use super::changes::refuse;
use super::cluster::Cluster;
use super::survey::Restart;
use crate::generate::machine::host_of;
use crate::limits::INSTALL_TOKEN_LIFETIME;

#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The hosts that need a token.
    pub(super) joining: Vec<String>,
    pub(super) changes: Vec<Change>,
}

#[derive(Debug)]
pub(super) enum Change {
    Promote { host: String },
    Replace { old: Member, host: String },
    Remove { old: Member },
}

impl Plan {
    /// `empty` has the listed hosts whose machines hold no node's data.
    pub(super) fn new(listed: &[String], empty: &[String], members: &[Member]) -> Self {
        let mut plan = Self::default();
        let mut leaving = members.to_vec();
        let mut without_vote = Vec::new();
        for host in listed {
            let own =
                newest_at(members, host).filter(|member| member.heard || !empty.contains(host));
            match own {
                Some(own) => leaving.retain(|member| member.node_id != own.node_id),
                None => plan.joining.push(host.clone()),
            }
            if !own.is_some_and(|own| own.voter) {
                without_vote.push(host.clone());
            }
        }

        // Dead voters go first, because each weakens the quorum for the later changes.
        leaving.sort_by_key(|member| member.heard);
        let (mut voters, learners): (Vec<_>, Vec<_>) =
            leaving.into_iter().partition(|old| old.voter);
        plan.changes.extend(learners.into_iter().map(|old| Change::Remove { old }));

        // A machine that has lost its disk replaces its own former member.
        without_vote.sort_by_key(|host| newest_at(&voters, host).is_none());
        for host in without_vote {
            let former = voters.iter().position(|old| host_of(&old.peer_address) == host);
            plan.changes.push(match voters.is_empty() {
                true => Change::Promote { host },
                false => Change::Replace { old: voters.remove(former.unwrap_or(0)), host },
            });
        }
        plan.changes.extend(voters.into_iter().map(|old| Change::Remove { old }));
        plan
    }

    /// Load balancers and portals know only the present hosts, so enough of those must stay.
    pub(super) fn check(listed: &[String], members: &[Member]) -> Result<(), Failure> {
        let voters = members.iter().filter(|member| member.voter);
        let (staying, leaving): (Vec<_>, Vec<_>) =
            voters.partition(|member| listed.contains(&host_of(&member.peer_address)));
        if leaving.len() <= staying.len() {
            return Ok(());
        }
        refuse(
            "hosts.toml leaves out most of the cluster's voters",
            "compare it with `stampede member list`; change fewer machines at a time, and update \
             the load balancer in between",
        )
    }

    pub(super) fn removes_a_member(&self) -> bool {
        self.changes.iter().any(|change| change.leaving().is_some())
    }
}

fn newest_at<'a>(members: &'a [Member], host: &str) -> Option<&'a Member> {
    let there = members.iter().filter(|member| host_of(&member.peer_address) == host);
    there.max_by_key(|member| member.node_id)
}

impl Change {
    pub(super) const fn leaving(&self) -> Option<&Member> {
        match self {
            Self::Promote { .. } => None,
            Self::Replace { old, .. } | Self::Remove { old } => Some(old),
        }
    }

    fn new_voter(&self) -> Option<&str> {
        match self {
            Self::Promote { host } | Self::Replace { host, .. } => Some(host),
            Self::Remove { .. } => None,
        }
    }

    pub(super) fn describe(&self) -> String {
        let name = |old: &Member| format!("node {} of {}", old.node_id, host_of(&old.peer_address));
        match self {
            Self::Promote { host } => format!("make the node of {host} a voter"),
            Self::Replace { old, host } => {
                format!("replace {} with a new node on {host}", name(old))
            }
            Self::Remove { old } => format!("remove {}", name(old)),
        }
    }

    /// Returns the id of the new voter, or 0 if there is none.
    pub(super) async fn carry_out(
        &self,
        cluster: &Cluster,
        wait: Duration,
    ) -> Result<u64, Failure> {
        let new_id = match self.new_voter() {
            Some(host) => until_caught_up(cluster, host, wait).await?,
            None => 0,
        };

        // The leader refuses an unsafe change. The drain only moves the old node's callers away.
        let survey = cluster.survey().await;
        let drained = self.leaving().filter(|old| {
            survey.restart(&host_of(&old.peer_address)) == Ok(Restart::AfterDrain(old.node_id))
        });
        if let Some(old) = drained {
            cluster.drain(old.node_id).await?;
        }
        self.send(cluster, new_id).await?;
        cluster.forget_drain();
        Ok(new_id)
    }

    pub(super) async fn until_serving(
        &self,
        cluster: &Cluster,
        new_id: u64,
        wait: Duration,
    ) -> Result<(), Failure> {
        if let Some(host) = self.new_voter() {
            if !cluster.until_serving(host, wait).await {
                let message = format!("the node of {host} is a voter, but does not serve");
                return Err(Failure::new(Code::Failed, message, "see `stampede health`"));
            }
            print_line(&format!("the node of {host} is a voter, with the id {new_id}"));
        }
        Ok(())
    }

    async fn send(&self, cluster: &Cluster, new_node_id: u64) -> Result<(), Failure> {
        let servers = cluster.global.admins();
        let call =
            Call::write("changing the members", "stampede member list", "run the installer again");
        let dry_run = false;

        let made = match self {
            Self::Promote { .. } => {
                let message = PromoteMemberRequest { node_id: new_node_id, dry_run };
                servers.send(&call, Client::promote_member, &message).await?.plan
            }
            Self::Replace { old, .. } => {
                let message =
                    ReplaceMemberRequest { old_node_id: old.node_id, new_node_id, dry_run };
                servers.send(&call, Client::replace_member, &message).await?.plan
            }
            Self::Remove { old } => {
                let message = RemoveMemberRequest { node_id: old.node_id, dry_run };
                servers.send(&call, Client::remove_member, &message).await?.plan
            }
        };

        if let Some(old) = self.leaving() {
            print_line(&format!("node {} is removed", old.node_id));
        }
        if let Some(made) = made.filter(|made| !made.certificate.is_empty()) {
            note!("{}", made.certificate_note);
        }
        Ok(())
    }
}

/// Returns the id of the new member on `host`, once the leader would let it vote.
async fn until_caught_up(cluster: &Cluster, host: &str, wait: Duration) -> Result<u64, Failure> {
    let deadline = Instant::now() + wait;
    while Instant::now() < deadline {
        let all = list_members(&cluster.global.admins()).await?;
        if let Some(new) = newest_at(&all.members, host)
            && new.heard
            && new.lag_entries <= all.promote_lag_entries_max
        {
            return Ok(new.node_id);
        }
        sleep(MEMBER_POLL_INTERVAL).await;
    }

    let message = format!("the node of {host} has not caught up yet");
    let next = "watch it with `stampede member list`, and run the installer again";
    Err(Failure::new(Code::TimedOut, message, next))
}

/// Returns the `saved` token if that can still be used, and otherwise a new one.
pub(super) async fn usable_token(
    cluster: &Cluster,
    members: &ListMembersResponse,
    saved: Option<String>,
) -> Result<String, Failure> {
    let now = i64::try_from(clock::unix_ms()).unwrap_or(i64::MAX);
    let mut unused =
        members.tokens.iter().filter(|open| open.node_id == 0 && open.expires_at_ms > now);
    if let Some(saved) = saved
        && let Ok(parsed) = token::parse(&saved)
        && unused.any(|open| open.token_id[..] == parsed.token_id[..])
    {
        return Ok(saved);
    }

    let (token, _) = create_token(&cluster.global.admins(), INSTALL_TOKEN_LIFETIME).await?;
    Ok(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    /// Each word is a host's letter, with `!` if the member is down, or `?` if it is a learner.
    fn members(text: &str) -> Vec<Member> {
        let all = (1..).zip(words(text)).map(|(node_id, word)| Member {
            node_id,
            peer_address: format!("{}:7701", &word[..1]),
            voter: !word.contains('?'),
            heard: !word.contains('!'),
            ..Member::default()
        });
        all.collect()
    }

    #[test]
    fn plan_makes_the_listed_hosts_the_voters() {
        // The members, the listed hosts, those without data, those that join, and the changes.
        for (present, listed, empty, joining, changes) in [
            ("a b c!", "c b a", "", "", ""),
            ("a b c", "a b c", "c", "", ""),
            ("a b c", "a b c d", "d", "d", "make the node of d a voter"),
            ("a b c!", "a b d", "d", "d", "replace node 3 of c with a new node on d"),
            ("a b c! d?", "a b d", "", "", "replace node 3 of c with a new node on d"),
            ("a b c!", "a b c", "c", "c", "replace node 3 of c with a new node on c"),
            ("a b c! c?", "a b c", "", "", "replace node 3 of c with a new node on c"),
            ("a b c d?", "a b c", "", "", "remove node 4 of d"),
            ("a b c d e!", "a b c", "", "", "remove node 5 of e; remove node 4 of d"),
        ] {
            let plan = Plan::new(&words(listed), &words(empty), &members(present));
            let described: Vec<_> = plan.changes.iter().map(Change::describe).collect();
            assert_eq!(described.join("; "), changes, "{present} to {listed}");
            assert_eq!(plan.joining, words(joining), "{present} to {listed}");
        }
    }

    #[test]
    fn most_voters_never_leave_in_one_run() {
        assert!(Plan::check(&words("a b d"), &members("a b c")).is_ok());
        assert!(Plan::check(&words("a d e"), &members("a b c")).is_err());
    }
}
