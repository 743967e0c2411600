//! Installation of one machine's folder on that machine itself, for operators without ssh.
//!
//! That folder has no credentials for the cluster, so the operator drains the node.

use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_client::terminal::print_line;

use super::bundle::{Bundle, Service};
use super::changes::Rules;
use super::machine::{Machine, Update};
use super::remote::{Remote, Settings};
use super::restore::{Restore, Source};
use super::{InstallArgs, reach};
use crate::generate::folder::{SHARED, load, variable};

pub(super) async fn run(args: &InstallArgs) -> Result<(), Failure> {
    let has_source = !args.restore.is_empty();
    let source = if has_source { Source::parse(&args.restore)? } else { Source::default() };
    let bundle = Bundle::read(&args.dir, args.program.as_deref())?;
    let is_restore = has_source || args.empty;
    let service = bundle.service;
    if !args.hosts.is_empty()
        || !source.survivors.is_empty()
        || (is_restore && service != Service::Node)
    {
        let message = format!("these options do not apply to the folder of one {service}");
        return Err(Failure::new(
            Code::Usage,
            message,
            "run the installer of the cluster's folder",
        ));
    }

    let settings = settings(args, &bundle)?;
    let remote = Remote::open(None, service, &settings)?;
    let machine = Machine::inspect(remote, bundle.text("host").trim(), service, &settings)?;
    if !args.any_host {
        machine.check_address()?;
    }
    let update = Update::new(&machine, bundle, Rules { is_restore, ..args.rules() })?;

    let restore = Restore { source: &source, settings: &settings, wait: args.wait };
    if is_restore && !restore.is_done(&machine) {
        restore.check_data(&machine)?;
    }
    update.show();
    if args.confirmation.dry_run {
        return Ok(());
    }
    if !is_restore && !update.cuts().is_empty() {
        let config = load(args.dir.join("etc").join(SHARED))?;
        reach::confirm(&args.confirmation, &config.cluster.name)?;
    }

    update.prepare()?;
    if has_source {
        restore.install_first(&update)?;
    } else if args.empty {
        restore.install_empty(&machine)?;
    } else if update.is_needed() {
        update.install(args.wait, async || true).await?;
        update.finish();
    } else {
        print_line("nothing to change");
    }
    note!("remove {}, which holds the machine's secrets", args.dir.display());
    Ok(())
}

fn settings(args: &InstallArgs, bundle: &Bundle) -> Result<Settings, Failure> {
    if bundle.service != Service::Node {
        let target = variable(bundle.text("etc/verify.env"), "TARGET").unwrap_or_default();
        return Ok(Settings { backup_target: target.to_owned(), ..Settings::default() });
    }

    let config = load(args.dir.join("etc").join(SHARED))?;
    Ok(Settings {
        data_dir: config.node.data_dir.display().to_string(),
        backup_target: config.backup.target,
        serial_keys: bundle.text("serial-keys").to_owned(),
    })
}
