//! Retirement of a service that `hosts.toml` no longer lists.

use stampede_base::exit::Failure;
use stampede_client::note;
use stampede_client::terminal::print_line;

use super::bundle::Service;
use super::changes::check_up_to_date;
use super::machine::Machine;
use super::site::{Site, hosts_of};
use crate::generate::history::History;

/// Stops a removed member's node, and deletes its secrets. Its machine is often dead, so a failure
/// is only a warning.
pub(super) fn node(site: &Site<'_>, host: &str) {
    let retired = stop(site, host, Service::Node).and_then(|stopped| {
        let Some(machine) = stopped else { return Ok(()) };
        machine.remote.step(&["delete_secrets"])?;
        print_line(&format!("the secrets that the installer gave {machine} are deleted"));
        note!("{host} still has a copy of the ledger in {}", machine.report.output("data_dir"));
        Ok(())
    });

    if let Err(failure) = retired {
        note!(
            "warning: {}; if that machine returns, disable the unit {} there, and delete the \
             secrets in {}",
            failure.message,
            Service::Node.unit(),
            Service::Node.etc()
        );
    }
}

/// Stops a sealer or a backup timer. Only the operator knows if its machine is gone. Its keys stay,
/// because the folder need not have a copy of them.
pub(super) fn other(site: &Site<'_>, host: &str, service: Service) -> Result<(), Failure> {
    let name = &site.folder.config.cluster.name;
    match stop(site, host, service) {
        Ok(None) => {}
        Ok(Some(_)) => note!("{host} still has secrets in {}", service.etc()),
        Err(failure) if site.args.confirmation.confirm.as_ref() != Some(name) => {
            let message = format!("cannot stop the {service} of {host}: {}", failure.message);
            let next =
                format!("run the installer again; if that machine is gone, add --confirm {name}");
            return Err(Failure::new(failure.code, message, next));
        }
        Err(_) => note!(
            "warning: if {host} returns, disable the unit {} there, and delete the secrets in {}",
            service.unit(),
            service.etc()
        ),
    }

    History::update(site.dir(), |history| hosts_of(history, service).map(|all| all.remove(host)))
}

/// Returns the machine, unless the service is still in use and so was left running.
fn stop(site: &Site<'_>, host: &str, service: Service) -> Result<Option<Machine>, Failure> {
    let machine = Machine::over_ssh(host, service, &site.settings)?;

    // Only the listed machines have this run's revision.
    if machine.report.revision() == Some(&site.revision) {
        note!("{machine} keeps running, because hosts.toml lists it under another name");
        return Ok(None);
    }
    if check_up_to_date(&machine.report, &History::read(site.dir())?).is_err() {
        note!("warning: {machine} keeps running, because another folder has installed it");
        return Ok(None);
    }

    machine.remote.step(&["retire"])?;
    print_line(&format!("{machine} is stopped"));
    Ok(Some(machine))
}
