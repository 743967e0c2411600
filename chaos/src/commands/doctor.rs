//! The `doctor` command: tests each fault back end on this machine, and lists runnable scenarios.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::{DRILL_CONTROLS, find_balancer};
use stampede_chaos_history::folder::DRILLS;
use stampede_chaos_host::disk;
use stampede_chaos_host::resources::probe;
use stampede_chaos_network as network;
use stampede_chaos_scenario::{self as scenario, BUILT_IN, BalancerProgram, Mechanism, Scenario};
use stampede_chaos_util::say;

/// A mechanism for injecting faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BackEnd {
    Signals,
    Network(scenario::BackEnd),
    Disks,
    Groups,
    Descriptors,
    Controls,
    Sealers,
    Balancer(BalancerProgram),
}

impl BackEnd {
    const ALL: [Self; 11] = [
        Self::Signals,
        Self::Network(scenario::BackEnd::Proxies),
        Self::Network(scenario::BackEnd::Switch),
        Self::Network(scenario::BackEnd::Nftables),
        Self::Disks,
        Self::Groups,
        Self::Descriptors,
        Self::Controls,
        Self::Sealers,
        Self::Balancer(BalancerProgram::Haproxy),
        Self::Balancer(BalancerProgram::Nginx),
    ];

    const fn name(self) -> &'static str {
        match self {
            Self::Signals => "signals",
            Self::Network(links) => links.name(),
            Self::Disks => "disks",
            Self::Groups => "groups",
            Self::Descriptors => "descriptors",
            Self::Controls => "controls",
            Self::Sealers => "sealers",
            Self::Balancer(program) => program.name(),
        }
    }

    const fn description(self) -> &'static str {
        match self {
            Self::Signals => "kill, stop and pause processes",
            Self::Network(scenario::BackEnd::Proxies) => {
                "cut, delay and flap links between nodes, per direction, on loopback"
            }
            Self::Network(scenario::BackEnd::Switch) => {
                "cut, delay, flap and impair links, per packet: network namespaces and TUN, as root"
            }
            Self::Network(scenario::BackEnd::Nftables) => {
                "cut and flap links with firewall rules: network namespaces and nft, as root"
            }
            Self::Disks => {
                "cut power to, stall and fail disks: ext4 images on loop devices, as root"
            }
            Self::Groups => "limit CPU and memory: control groups v1 or v2, as root",
            Self::Descriptors => "limit open files and connections: prlimit",
            Self::Controls => {
                "skew clocks and trigger crash points: needs a build with the feature \
                 drill-controls"
            }
            Self::Sealers => "run and kill sealers: needs a version of stampede that stamps PDFs",
            Self::Balancer(_) => "send purchases through this load balancer",
        }
    }

    fn used_by(scenario: &Scenario) -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(|back_end| back_end.is_used_by(scenario))
    }

    fn is_used_by(self, scenario: &Scenario) -> bool {
        match self {
            Self::Signals => true,
            Self::Network(scenario::BackEnd::Nftables)
                if scenario.faults.need(Mechanism::Firewall) =>
            {
                true
            }
            Self::Network(links) => scenario.needs_network() && scenario.back_end() == links,
            Self::Disks => scenario.faults.need_disks(),
            Self::Groups => scenario.needs_groups(),
            Self::Descriptors => scenario.faults.need(Mechanism::Descriptors),
            Self::Controls => scenario.faults.need_controls(),
            Self::Sealers => scenario.documents.is_some(),
            Self::Balancer(program) => scenario.balancer_program() == Some(program),
        }
    }

    /// # Errors
    /// The back end does not work on this machine.
    fn probe(self, node: &Path) -> anyhow::Result<()> {
        match self {
            Self::Signals => Ok(nix::sys::signal::kill(nix::unistd::Pid::this(), None)?),
            Self::Network(links) => network::probe::probe(links, tempfile::tempdir()?.path()),
            Self::Disks => disk::probe(Path::new(DRILLS), &std::env::current_exe()?),
            Self::Groups => probe::groups(Path::new(DRILLS), &std::env::current_exe()?),
            Self::Descriptors => probe::descriptors(Path::new(DRILLS), &std::env::current_exe()?),
            Self::Controls => probe_controls(node),
            Self::Sealers => probe_sealers(node),
            Self::Balancer(program) => find_balancer(program).map(drop),
        }
    }
}

/// The abilities of a machine and a node program. By default, every back end works.
#[derive(Default)]
pub(crate) struct Host {
    missing: Vec<BackEnd>,
}

impl Host {
    pub(crate) fn probe(node: &Path) -> Self {
        let missing = BackEnd::ALL.into_iter().filter(|back_end| back_end.probe(node).is_err());
        Self { missing: missing.collect() }
    }

    pub(crate) fn can_run(&self, scenario: &Scenario) -> bool {
        !self.missing.iter().any(|back_end| back_end.is_used_by(scenario))
    }

    /// The names of the back ends that do not work.
    pub(crate) fn missing(&self) -> Vec<&'static str> {
        self.missing.iter().copied().map(BackEnd::name).collect()
    }
}

/// The name and description of each back end that a scenario uses.
pub(crate) fn back_ends_of(scenario: &Scenario) -> Vec<(&'static str, &'static str)> {
    BackEnd::used_by(scenario).map(|back_end| (back_end.name(), back_end.description())).collect()
}

const HOW_TO_GET_CONTROLS: &str = "To get a build for drills, run `make build` in a checkout, or \
                                   `cargo install --locked --git URL --profile dev --features \
                                   drill-controls --root DIR stampede` with the repository's URL. \
                                   Then pass it with --node-binary";

fn probe_controls(node: &Path) -> anyhow::Result<()> {
    let output = Command::new(node)
        .arg("version")
        .stdin(Stdio::null())
        .output()
        .with_context(|| node.display().to_string())?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(
        text.contains(DRILL_CONTROLS),
        "{} was built without the feature drill-controls. {HOW_TO_GET_CONTROLS}",
        node.display()
    );
    Ok(())
}

fn probe_sealers(node: &Path) -> anyhow::Result<()> {
    let help = Command::new(node).args(["sealer", "--help"]).stdin(Stdio::null()).output();
    let has_sealer = help.with_context(|| node.display().to_string())?.status.success();
    ensure!(
        has_sealer,
        "{} has no command `sealer`. Pass a newer one with --node-binary",
        node.display()
    );
    Ok(())
}

/// The reason why `scenario` cannot run on this machine with this node program, if there is one.
#[must_use]
pub fn missing(scenario: &Scenario, node: &Path) -> Option<String> {
    let why = |back_end: BackEnd| {
        let error = back_end.probe(node).err()?;
        Some(format!("{} ({}): {error:#}", back_end.name(), back_end.description()))
    };
    BackEnd::used_by(scenario).find_map(why)
}

/// # Errors
/// A built-in scenario is not valid.
pub fn examine_and_print(node: &Path) -> anyhow::Result<Exit> {
    let mut missing = Vec::new();
    say!("back ends");
    for back_end in BackEnd::ALL {
        let probed = back_end.probe(node);
        let works =
            probed.as_ref().map_or_else(|error| format!("no: {error:#}"), |()| "yes".to_owned());
        say!("  {:<11} {:<88} {works}", back_end.name(), back_end.description());
        missing.extend(probed.is_err().then_some(back_end));
    }
    say!("scenarios");
    for (name, text) in BUILT_IN {
        let scenario = Scenario::parse(text)?;
        let used: Vec<_> = BackEnd::used_by(&scenario).collect();
        let can_run = used.iter().all(|back_end| !missing.contains(back_end));
        let names: Vec<_> = used.iter().map(|back_end| back_end.name()).collect();
        let availability = if can_run { "can run" } else { "CANNOT RUN HERE" };
        say!("  {name:<26} {:<26} {availability}", names.join(" "));
    }

    // The load balancers are optional, so that a machine which passed without them still does.
    missing.retain(|back_end| !matches!(back_end, BackEnd::Balancer(_)));
    Ok(if missing.is_empty() { Exit::Held } else { Exit::Inconclusive })
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Host {
        pub(crate) fn with_only_signals() -> Self {
            let missing = BackEnd::ALL.into_iter().filter(|one| *one != BackEnd::Signals);
            Self { missing: missing.collect() }
        }
    }

    #[test]
    fn scenario_uses_the_back_ends_of_its_faults() {
        let used = |name: &str| -> Vec<&str> {
            let (scenario, _) = Scenario::load(name).unwrap();
            BackEnd::used_by(&scenario).map(BackEnd::name).collect()
        };
        assert_eq!(used("leader-kill"), ["signals"]);
        assert_eq!(used("lost-disk"), ["signals", "proxies"]);
        assert_eq!(used("bridge"), ["signals", "proxies"]);
        assert_eq!(used("power-cut"), ["signals", "disks"]);
        assert_eq!(used("limit-cpu"), ["signals", "groups"]);
        assert_eq!(used("limit-memory"), ["signals", "groups"]);
        assert_eq!(used("limit-descriptors"), ["signals", "descriptors"]);
        assert_eq!(used("clock-jump"), ["signals", "controls"]);
        assert_eq!(used("stamp-documents"), ["signals", "sealers"]);
        assert_eq!(used("front-door"), ["signals", "nftables", "haproxy"]);
        assert_eq!(used("lossy-links"), ["signals", "switch"]);
    }

    #[test]
    fn unprivileged_back_ends_work() {
        let (scenario, _) = Scenario::load("bridge").unwrap();
        assert_eq!(missing(&scenario, Path::new("/bin/false")), None);
    }

    #[test]
    fn clock_faults_need_drill_controls() {
        let (scenario, _) = Scenario::load("clock-jump").unwrap();
        let text = missing(&scenario, Path::new("/bin/echo")).unwrap();
        assert!(text.contains("without the feature drill-controls"), "{text}");
        assert!(
            text.contains("`make build`")
                && text.contains("--features drill-controls")
                && text.contains("--node-binary"),
            "{text}"
        );
    }
}
