//! Commands that create every kind of record and log entry. `json_output` and the fixture both run
//! them.

pub(crate) mod level_five;
pub(crate) mod level_four;
pub(crate) mod level_one;
pub(crate) mod level_three;
pub(crate) mod level_two;
pub(crate) mod secure;

use serde_json::{Deserializer, Value};
use stampede_test_support::files;

use crate::harness::{Cluster, until};
use crate::support::contract::{ADVICE, Facts};
use crate::support::json;

/// Runs commands with `-o json` in the cluster's folder, and collects the keys that they print.
pub(crate) struct Client {
    pub(crate) cluster: Cluster,
    pub(crate) keys: Facts,
    /// A restored cluster opens a series only with a floor.
    is_restored: bool,
}

impl Client {
    pub(crate) fn new(cluster: Cluster) -> Self {
        Self { cluster, keys: Facts::new(), is_restored: false }
    }

    /// Returns the path of a file in the cluster's folder, as an argument.
    pub(crate) fn file(&self, name: &str) -> String {
        self.cluster.path(name).display().to_string()
    }

    /// Copies a folder inside the cluster's.
    pub(crate) fn copy(&self, from: &str, to: &str) {
        files::copy(self.file(from), self.file(to));
    }

    /// Returns the arguments that configure a node, for the commands that work on its files.
    pub(crate) fn node_arguments(&self, node: u64) -> String {
        let command = self.cluster.command(node);
        command
            .get_args()
            .skip(1)
            .map(|argument| argument.to_str().unwrap())
            .collect::<Vec<_>>()
            .join(" ")
    }

    pub(crate) fn open_series(&self, code: &str, first_number: u64, terms: &str) -> String {
        let floor =
            if self.is_restored { format!(" --floor {first_number}") } else { String::new() };
        format!("series open {code} --first-number {first_number} {terms}{floor}")
    }

    pub(crate) fn run(&mut self, line: &str) -> Value {
        self.run_expecting(0, line)
    }

    /// Returns the document that the command printed, or an array if it printed several.
    pub(crate) fn run_expecting(&mut self, exit_code: i32, line: &str) -> Value {
        let words: Vec<&str> = line.split(' ').collect();
        if words[0] == "events" {
            // It would wait forever for a missing event. This run has a deadline.
            self.cluster.spawn_command(&words).wait();
        }
        let mut command = self.cluster.client();
        command.current_dir(self.cluster.path(""));
        command.env("STAMPEDE_CONTEXTS_FILE", self.cluster.path(secure::CONTEXTS));
        let output =
            command.args(&words).args(["-o", "json", "--timeout", "60s"]).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            output.status.code(),
            Some(exit_code),
            "exit code of `stampede {line}`: {error}\n{ADVICE}"
        );

        let is_name = |word: &&&str| {
            !word.starts_with('-') && word.chars().all(|c| c.is_ascii_lowercase() || c == '-')
        };
        let depth = if words[0] == "portal" { 3 } else { 2 };
        let command =
            words.iter().take(depth).take_while(is_name).copied().collect::<Vec<_>>().join(" ");
        let documents =
            Deserializer::from_slice(&output.stdout).into_iter().collect::<Result<Vec<Value>, _>>();
        let mut documents = documents
            .unwrap_or_else(|error| panic!("`stampede {line}` printed no JSON: {error}\n{ADVICE}"));
        for document in &documents {
            // Each kind of event has its own keys.
            let source = document["event"]
                .as_str()
                .map_or(command.clone(), |event| format!("{command} {event}"));
            self.keys.extend(json::keys(&source, document));
        }
        if documents.len() == 1 { documents.remove(0) } else { Value::Array(documents) }
    }
}

/// Initialises a cluster whose nodes were just started.
pub(crate) fn initialise(cluster: Cluster) -> Client {
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
    let mut client = Client::new(cluster);
    client.run("init --name test --wait");
    client.run("health --wait");
    client
}

/// How many events one round of [`trade`] causes, at least.
pub(crate) const EVENTS_PER_ROUND: usize = 22;

pub(crate) fn order_id(round: u8, number: u8) -> String {
    format!("01932f5e-7c00-7000-8000-{round:06}{number:06}")
}

/// Leaves orders in every final state, payments with every outcome, and refunds for every reason.
///
/// Returns commands that are safe to repeat.
pub(crate) fn trade(client: &mut Client, round: u8) -> Vec<String> {
    let [stamped, cancelled, voided, expired, last_in_stock, unknown] =
        [1, 2, 3, 4, 5, 6].map(|number| order_id(round, number));
    let series = format!("AA{round}");
    let scarce = format!("BB{round}");
    let place = |order: &str, series: &str, quantity: u8| {
        format!(
            "order place --order-id {order} --series {series} --quantity {quantity} --account \
             buyer"
        )
    };
    let pay = |order: &str, id: &str, amount: u32| {
        format!(
            "order pay {order} --gateway manual --payment-id {id}-{round} --amount-idr {amount}"
        )
    };

    let repeatable = vec![
        client.open_series(&series, 1000, "--capacity 100"),
        format!("settings set --version {round} --void-refund-percent 60 --void-window 30days"),
        place(&stamped, &series, 3),
        pay(&stamped, "wrong-amount", 1),
        pay(&stamped, "applied", 30_000),
        pay(&stamped, "already-paid", 30_000),
        format!("stamp apply {stamped} --sha256 {}", "ab".repeat(32)),
        format!(
            "refund settle manual/already-paid-{round} --amount-idr 30000 --reference \
             transfer-{round}"
        ),
        place(&cancelled, &series, 1),
        format!("order cancel {cancelled}"),
        pay(&cancelled, "order-cancelled", 10_000),
        pay(&unknown, "order-unknown", 10_000),
        place(&voided, &series, 2),
        pay(&voided, "voided-later", 20_000),
    ];
    for line in &repeatable {
        client.run(line);
    }
    client.run(&format!("order void {voided} --dry-run"));
    client.run(&format!("order void {voided} --yes"));
    client.run(&format!("order void {voided} --yes"));
    client.run(&pay(&voided, "order-voided", 20_000));
    client.run_expecting(1, &format!("order cancel {stamped}"));
    client.run(&place(&stamped, &series, 3));

    client.run(&client.open_series(&scarce, 0, "--capacity 1 --payment-window 1s"));
    client.run(&place(&expired, &scarce, 1));
    until("the unpaid order expires", || {
        client.run(&format!("order get {expired}"))["state"] == "expired"
    });
    client.run(&place(&last_in_stock, &scarce, 1));
    client.run(&pay(&last_in_stock, "last-in-stock", 10_000));
    client.run(&pay(&expired, "no-stock", 10_000));
    repeatable
}

/// Adds node 4, replaces it with node 5 and removes that, which leaves the original three.
pub(crate) fn change_members(client: &mut Client) {
    join(client);
    client.run("member promote 4");
    join(client);
    client.run_expecting(5, "member replace 4 --with 5 --confirm another-cluster");
    client.run("member replace 4 --with 5 --dry-run");
    client.run("member replace 4 --with 5 --confirm test");
    client.run("member remove 5 --confirm test");
    for node in [4, 5] {
        assert_eq!(
            client.cluster.wait(node).code(),
            Some(24),
            "exit code of a removed node\n{ADVICE}"
        );
    }
}

fn join(client: &mut Client) {
    let token = client.run("member add")["token"].as_str().unwrap().to_owned();
    let node = client.cluster.add();
    client.cluster.start_joining(node, &token);
    client.cluster.until_caught_up(node);
}

/// Commands that together read back every order, payment, refund, stamp and policy of an account.
pub(crate) fn reads(client: &mut Client, account: &str) -> Vec<String> {
    let orders = format!("order list --account {account}");
    let balance = format!("stamp balance {account}");
    let mut lines = [&orders, &balance, "payment list", "refund list", "report", "settings get"]
        .map(str::to_owned)
        .to_vec();
    for order in client.run(&orders).as_array().unwrap() {
        let line = format!("order get {}", order["order_id"].as_str().unwrap());
        let order = client.run(&line);
        lines.push(line);
        lines.extend(
            order["codes"]
                .as_array()
                .unwrap()
                .iter()
                .map(|code| format!("stamp get {}", code.as_str().unwrap())),
        );
    }
    let payments = client.run("payment list");
    let names =
        payments.as_array().unwrap().iter().map(|payment| payment["payment"].as_str().unwrap());
    lines.extend(names.map(|name| format!("payment get {name}")));
    lines
}
