//! `stampede.admin.v1.KeyService` and `CredentialService`: API keys and revocations, on the admin
//! port.

use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use stampede_api::handler::Handler;
use stampede_api::wire;
use stampede_base::clock;
use stampede_consensus::{Consistency, MemberError};
use stampede_domain::access::life_cycle::{EVERY_ROLE, LifeCycleChange, RevokedName};
use stampede_domain::access::{AccessChange, KeyId, RevokedCertificate};
use stampede_domain::limits::REVOKED_NAME_MARGIN_MS;
use stampede_domain::portal::PortalAccounts;
use stampede_domain::{Caller, Credential, LedgerTime, Role};
use stampede_net::errors::Failure;
use stampede_net::security::{Certificate, Holder};
use stampede_net::{Call, fields};
use stampede_peers::{ClusterNode, GrpcPeers, node_keys};
use stampede_proto::admin;
use stampede_proto::admin::credential_service_server::CredentialService;
use stampede_proto::admin::key_service_server::KeyService;
use stampede_storage::RocksView;
use stampede_webhooks::endpoints::Endpoints;
use tonic::{Request, Response, Status};

use super::Admin;
use crate::archive::ArchiveFlushes;
use crate::limits::CERTIFICATE_LIFETIME_MAX;

/// The start of the name of each CA that `stampede cert` creates.
const OWN_ISSUER: &str = "CN=stampede CA ";

pub struct Keys {
    handler: Handler<ClusterNode>,
    peers: GrpcPeers,
    archive: Option<Arc<ArchiveFlushes>>,
    endpoints: Endpoints,
}

impl Admin {
    /// Creates the handler that implements both `KeyService` and `CredentialService` on the admin
    /// port.
    pub fn keys(&self) -> Keys {
        Keys {
            handler: self.handler.clone(),
            peers: self.peers.clone(),
            archive: self.archive.clone(),
            endpoints: self.endpoints(),
        }
    }
}

impl Keys {
    async fn change(&self, call: &Call, change: AccessChange) -> Result<(), Status> {
        let node = self.handler.node();
        let changed = node.change_access(change, call.rights.audited_caller(), call.budget).await;
        changed.map_err(|error| {
            let leader =
                if let MemberError::NotLeader { leader } = &error { *leader } else { None };
            self.handler.with_leader(error.into(), leader)
        })?;
        Ok(())
    }

    async fn create(
        &self,
        call: &Call,
        key: &admin::CreateKeyRequest,
        expires_at: Option<LedgerTime>,
    ) -> Result<Response<admin::CreateKeyResponse>, Status> {
        let (id, secret, holder) = new_key(key)?;
        if holder.role == Role::Portal && !key.share_accounts {
            let wanted = PortalAccounts::new(holder.name(), holder.accounts());
            self.handler.check_overlap(&wanted, call.budget).await?;
        }

        let change = match expires_at {
            None => AccessChange::CreateKey { id, secret, holder },
            Some(expires_at) => {
                LifeCycleChange::CreateExpiringKey { id, secret, holder, expires_at }.into()
            }
        };
        self.change(call, change).await?;
        Ok(Response::new(admin::CreateKeyResponse {}))
    }

    /// Runs `revocation`, and then flushes the archive in the time that the request has left. A
    /// failed flush does not fail the call, because the revocation is already in effect.
    async fn revoke(
        &self,
        call: &Call,
        revocation: impl Future<Output = Result<(), Status>>,
    ) -> Result<admin::RevocationBackup, Status> {
        revocation.await?;
        let Some(archive) = &self.archive else { return Ok(admin::RevocationBackup::default()) };

        // Leave time for the response. A caller that has revoked its own credentials cannot retry.
        let within = call.time_left() * 3 / 4;
        let flushed = archive.flush(within).await;
        Ok(admin::RevocationBackup {
            backed_up: flushed.is_ok(),
            problem: flushed.err().unwrap_or_default(),
        })
    }

    async fn revoke_presented(
        &self,
        request: &admin::RevokeCertificateRequest,
        call: &Call,
    ) -> Result<(), Status> {
        let admin::RevokeCertificateRequest { certificate: der, intermediates } = request;
        let invalid = |problem| Failure::invalid("certificate", problem);
        let certificate = Certificate::parse(der).map_err(invalid)?;
        let mut chain = Vec::new();
        if intermediates.is_some() || certificate.issuer.starts_with(OWN_ISSUER) {
            let rest = intermediates.iter().flat_map(|intermediates| &intermediates.certificates);
            chain.extend([der].into_iter().chain(rest).map(|der| CertificateDer::from(&der[..])));
        }
        let Holder::Client(holder) =
            call.rights.holder_of(&certificate, &chain).map_err(invalid)?
        else {
            let node = self.handler.node();
            let caller = call.rights.audited_caller();
            let revoked =
                node_keys::revoke(node, &self.peers, &certificate, caller, call.budget).await;
            revoked.map_err(|failure| self.handler.with_leader(failure, node.status().leader))?;
            return Ok(());
        };
        let expires_at = node_keys::expiry_of(&certificate);
        let revoked = RevokedCertificate { holder, expires_at };
        self.change(
            call,
            AccessChange::RevokeCertificate { public_key: certificate.public_key, revoked },
        )
        .await
    }
}

fn name_to_revoke(request: &admin::RevokeNameRequest) -> Result<RevokedName, Failure> {
    let in_every_role = request.role == EVERY_ROLE;
    let role = if in_every_role { Ok(Role::Admin) } else { Role::named(&request.role) };
    let role = role.map_err(|limit| Failure::invalid("role", limit))?;
    let holder = Caller::new(role, &request.name, Credential::Certificate)
        .map_err(|limit| Failure::invalid("name", limit))?;
    let valid_from_until = LedgerTime(clock::unix_ms() + REVOKED_NAME_MARGIN_MS);
    Ok(RevokedName { holder, in_every_role, valid_from_until })
}

fn new_key(request: &admin::CreateKeyRequest) -> Result<(KeyId, [u8; 32], Caller), Failure> {
    let admin::KeyHolder { role, name, accounts } = request.holder.clone().unwrap_or_default();
    let role = Role::named(&role).map_err(|limit| Failure::invalid("holder.role", limit))?;
    if accounts.is_some() && role != Role::Portal {
        return Err(Failure::invalid("holder.accounts", "is only for a portal"));
    }
    let holder = Caller::new(role, &name, Credential::ApiKey)
        .map_err(|limit| Failure::invalid("holder.name", limit))?;
    Ok((
        fields::fixed_bytes("key_id", &request.key_id)?,
        fields::fixed_bytes("secret_blake3", &request.secret_blake3)?,
        holder
            .with_accounts(accounts.as_deref())
            .map_err(|limit| Failure::invalid("holder.accounts", limit))?,
    ))
}

fn expiry(expires_at_ms: i64) -> Result<LedgerTime, Failure> {
    let now = clock::unix_ms();
    let is_ahead =
        |at: &u64| *at > now && u128::from(at - now) <= CERTIFICATE_LIFETIME_MAX.as_millis();
    u64::try_from(expires_at_ms).ok().filter(is_ahead).map(LedgerTime).ok_or_else(|| {
        Failure::invalid("expires_at_ms", "must be in the next 100 years, by the node's clock")
    })
}

fn revoked_name(revoked: &RevokedName) -> admin::RevokedName {
    let (role, name) = revoked.role_and_name();
    let holder = admin::KeyHolder { role: role.to_owned(), name: name.to_owned(), accounts: None };
    admin::RevokedName {
        holder: Some(holder),
        valid_from_until_ms: wire::ms(revoked.valid_from_until.0),
        ..admin::RevokedName::default()
    }
}

fn holder(caller: &Caller) -> Option<admin::KeyHolder> {
    let role = caller.role.name().to_owned();
    let name = caller.name().to_owned();
    Some(admin::KeyHolder { role, name, accounts: caller.accounts().map(str::to_owned) })
}

fn list(view: &RocksView) -> admin::ListKeysResponse {
    let access = &view.meta().cluster.access;
    let keys = access.keys.iter().map(|(id, key)| admin::ApiKey {
        key_id: id.to_vec(),
        holder: holder(&key.holder),
        created_at_ms: wire::ms(key.created_at.0),
        revoked_at_ms: key.revoked_at.map(|at| wire::ms(at.0)),
        expires_at_ms: access.expiry_of(id).map(|at| wire::ms(at.0)),
        last_used_at_ms: access.last_use_of(id).map(|at| wire::ms(at.0)),
    });
    let certificates =
        access.certificates.iter().map(|(public_key, seen)| admin::ClientCertificate {
            public_key_blake3: public_key.to_vec(),
            holder: holder(&seen.holder),
            valid_from_ms: wire::ms(seen.valid_from.0),
            expires_at_ms: wire::ms(seen.expires_at.0),
            last_used_at_ms: wire::ms(seen.last_used_at.0),
        });
    let revoked =
        access.revoked_certificates.iter().map(|(public_key, revoked)| admin::RevokedCertificate {
            public_key_blake3: public_key.to_vec(),
            holder: holder(&revoked.holder),
            expires_at_ms: wire::ms(revoked.expires_at.0),
        });
    let revoked_names = access.life_cycles.revoked_names.iter().map(revoked_name).collect();
    admin::ListKeysResponse {
        keys: keys.collect(),
        revoked_certificates: revoked.collect(),
        revoked_names,
        certificates: certificates.collect(),
    }
}

#[tonic::async_trait]
impl KeyService for Keys {
    async fn create_key(
        &self,
        request: Request<admin::CreateKeyRequest>,
    ) -> Result<Response<admin::CreateKeyResponse>, Status> {
        let (call, request) = Call::begin(request);
        self.create(&call, &request, None).await
    }

    async fn list_keys(
        &self,
        request: Request<admin::ListKeysRequest>,
    ) -> Result<Response<admin::ListKeysResponse>, Status> {
        let (call, _) = Call::begin(request);
        let (_, keys) = self
            .handler
            .read(Consistency::Linearizable, call.budget, |view| Ok(list(view)))
            .await?;
        Ok(Response::new(keys))
    }

    async fn revoke_key(
        &self,
        request: Request<admin::RevokeKeyRequest>,
    ) -> Result<Response<admin::RevokeKeyResponse>, Status> {
        let (call, request) = Call::begin(request);
        let id = fields::fixed_bytes("key_id", &request.key_id)?;
        let revocation = self.change(&call, AccessChange::RevokeKey { id });
        let backup = Some(self.revoke(&call, revocation).await?);
        Ok(Response::new(admin::RevokeKeyResponse { backup }))
    }

    async fn revoke_certificate(
        &self,
        request: Request<admin::RevokeCertificateRequest>,
    ) -> Result<Response<admin::RevokeCertificateResponse>, Status> {
        let (call, request) = Call::begin(request);
        let backup = Some(self.revoke(&call, self.revoke_presented(&request, &call)).await?);
        Ok(Response::new(admin::RevokeCertificateResponse { backup }))
    }
}

#[tonic::async_trait]
impl CredentialService for Keys {
    async fn create_expiring_key(
        &self,
        request: Request<admin::CreateExpiringKeyRequest>,
    ) -> Result<Response<admin::CreateKeyResponse>, Status> {
        let (call, request) = Call::begin(request);
        let admin::CreateExpiringKeyRequest { key, expires_at_ms } = request;
        let key = key.ok_or_else(|| Failure::invalid("key", "is required"))?;
        let expires_at = expiry(expires_at_ms)?;
        self.create(&call, &key, Some(expires_at)).await
    }

    async fn revoke_name(
        &self,
        request: Request<admin::RevokeNameRequest>,
    ) -> Result<Response<admin::RevokedName>, Status> {
        let (call, request) = Call::begin(request);
        let asked = name_to_revoke(&request)?;
        let may_be_portal = asked.in_every_role || asked.holder.role == Role::Portal;

        // The credentials go first, because the ledger may refuse the change of an endpoint.
        let mut disabled = Ok(false);
        let revocation = async {
            self.change(&call, LifeCycleChange::RevokeName(asked).into()).await?;
            if may_be_portal {
                // Leave time for the archive.
                let within = call.budget / 2;
                disabled = self.endpoints.disable(asked.holder.name(), &call.rights, within).await;
            }
            Ok::<_, Status>(())
        };
        let backup = Some(self.revoke(&call, revocation).await?);

        let in_force = self.handler.node().ledger().access().name_revoked_until(&asked.holder);
        let valid_from_until = in_force.unwrap_or(asked.valid_from_until);
        Ok(Response::new(admin::RevokedName {
            backup,
            endpoint_disabled: disabled == Ok(true),
            endpoint_problem: disabled.err().map(|failure| failure.message).unwrap_or_default(),
            ..revoked_name(&RevokedName { valid_from_until, ..asked })
        }))
    }
}
