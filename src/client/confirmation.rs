//! Confirmation of an irreversible change, by the cluster's name.

use clap::Args;
use stampede_base::exit::{Code, Failure};

use crate::terminal;

/// Flags of an irreversible command.
#[derive(Debug, Args)]
pub struct Confirmation {
    /// Show the plan, without changing anything
    #[arg(long)]
    pub dry_run: bool,
    /// Confirm with the cluster's name; a terminal prompts for it if omitted
    #[arg(long, value_name = "CLUSTER_NAME")]
    pub confirm: Option<String>,
}

impl Confirmation {
    /// # Errors
    /// Fails if the name is wrong, or if none was given and there is no terminal to prompt on.
    pub fn require(&self, cluster_name: &str) -> Result<(), Failure> {
        self.require_for("cannot be undone", cluster_name)
    }

    /// `harm` completes a sentence whose subject is the change.
    pub fn require_for(&self, harm: &str, cluster_name: &str) -> Result<(), Failure> {
        let Some(typed) = self
            .confirm
            .clone()
            .or_else(|| terminal::prompt("type the cluster's name to continue:"))
        else {
            let message = format!(
                "this change to cluster {cluster_name} {harm}, and there is no terminal to \
                 confirm it on"
            );
            return Err(Failure::new(
                Code::Usage,
                message,
                format!("add --confirm {cluster_name}, or preview it with --dry-run"),
            ));
        };
        if typed == cluster_name {
            return Ok(());
        }
        let message = format!("the cluster is {cluster_name}, not {typed}: nothing was changed");
        Err(Failure::new(
            Code::RefusedForSafety,
            message,
            "check that --admin points to the intended cluster",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confirmation_requires_the_cluster_name() {
        let given =
            |confirm: &str| Confirmation { dry_run: false, confirm: Some(confirm.to_owned()) };
        assert!(given("rush").require("rush").is_ok());
        assert_eq!(given("rush").require("other").unwrap_err().code, Code::RefusedForSafety);
    }
}
