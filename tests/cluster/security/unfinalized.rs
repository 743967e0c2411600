//! A secured cluster at each feature level that is too low to sell.

use std::ffi::OsStr;

use stampede_domain::FeatureLevel;

use super::roles::audit;
use super::{configured, run_as};
use crate::support::output::{assert_ok, assert_refused};
use crate::support::steps::Steps as _;

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn operator_finalizes_from_every_old_level_and_the_log_holds_only_what_that_level_can() {
    for level in 0..FeatureLevel::SELLING.0 {
        let (mut cluster, ca) = configured(1);
        cluster.start_in(1, &[("STAMPEDE_LEVEL_CAP", OsStr::new(&level.to_string()))]);
        cluster.until_started(1);
        cluster.json(None, &["init", "--name", "test"]);
        cluster.kill(1);
        cluster.start_and_wait(1);
        cluster.until_leader();

        for (command, needed) in [
            (&["key", "create", "clerk", "desk"][..], 1),
            (&["key", "create", "sealer", "east"], 2),
            (&["key", "create", "clerk", "brief", "--valid-for", "1h"], 2),
            (&["key", "revoke", "--role", "clerk", "--name", "desk"], 2),
        ] {
            let output = cluster.stampede(command);
            if level >= needed {
                assert_ok(&output);
            } else {
                assert_refused(&output, 5, "LEVEL_TOO_LOW");
            }
        }
        cluster.token();

        let history = serde_json::to_string(&audit(&cluster, &ca.folder("admin-ops"))).unwrap();
        for (field, since) in [("CREATE_KEY", 1), ("credential_id", 2), ("RECORD_REQUEST", 1)] {
            assert_eq!(history.contains(field), level >= since, "{field} at {level}: {history}");
        }

        let finalize = |folder: &str| run_as(&cluster, folder, &["upgrade", "finalize"]);
        assert_refused(&finalize(&ca.anonymous()), 4, "CREDENTIALS_INVALID");
        assert_refused(&finalize(&ca.client("clerk", "ani")), 4, "NOT_PERMITTED");
        let finalized = assert_ok(&finalize(&ca.client("operator", "budi")));
        assert_eq!(finalized["previous_level"], level);

        cluster.json(None, &["series", "open", "CPN", "--capacity", "10"]);
        cluster.buy(1);
    }
}
