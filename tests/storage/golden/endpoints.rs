//! Samples of the commands that change a webhook endpoint, from feature level 2 on.

use prost::Message;
use stampede_domain::portal::command::{DeliveryReport, EndpointChange, PortalCommand};
use stampede_domain::portal::endpoint::{
    DeliveryProblem, EndpointState, EndpointTarget, FailedDelivery, FailureRange, FeedPosition,
    SecretSeed,
};
use stampede_domain::portal::name::PortalName;
use stampede_domain::{Command, FeatureLevel, LedgerTime};
use stampede_storage::{codec, proto};

pub(crate) fn commands() -> Vec<Command> {
    let portal = PortalName::new("shop").unwrap();
    let change = |version, change| {
        PortalCommand::ChangeEndpoint { portal, version, request: [3; 16], change }.into()
    };
    let secret = |salt| SecretSeed { key: [7; 8], salt: [salt; 16] };
    let target = EndpointTarget {
        url: "https://shop.example/in".to_owned(),
        account_prefix: "shop.".to_owned(),
        allowed_networks: vec!["10.1.0.0/16".to_owned()],
        ca_pem: "PEM".to_owned(),
        event_types: Vec::new(),
    };
    let problems = [
        DeliveryProblem::Status(500),
        DeliveryProblem::TimedOut,
        DeliveryProblem::Unreachable,
        DeliveryProblem::AddressNotAllowed,
        DeliveryProblem::NotConfigured,
    ];
    let failure = |(event, problem): (u32, _)| {
        let retry_at = (event > 0).then_some(LedgerTime(9));
        FailedDelivery {
            position: FeedPosition { log_index: 4, event },
            problem,
            retries: event,
            retry_at,
        }
    };
    let record = |revision, failures, problem| {
        let report = DeliveryReport {
            cursor: FeedPosition { log_index: 5, event: 1 },
            failures,
            overflow: Vec::new(),
            problem,
        };
        PortalCommand::RecordDeliveries { portal, revision, report }.into()
    };
    vec![
        change(1, EndpointChange::Set { target: EndpointTarget::default(), secret: secret(1) }),
        change(2, EndpointChange::SetState(EndpointState::Disabled)),
        change(3, EndpointChange::SetState(EndpointState::Removed)),
        change(4, EndpointChange::Set { target, secret: secret(2) }),
        change(5, EndpointChange::RotateSecret { secret: secret(3), overlap_ms: 60_000 }),
        change(6, EndpointChange::Replay(FeedPosition::start_of(2))),
        change(7, EndpointChange::RetryFailures),
        change(8, EndpointChange::DiscardFailures),
        change(9, EndpointChange::SetState(EndpointState::Active)),
        record(9, Some((0..).zip(problems).map(failure).collect()), None),
        record(10, None, Some(DeliveryProblem::GONE)),
    ]
}

/// The commands that follow [`commands`], with the fields of feature level 3.
pub(crate) fn level_three_commands() -> Vec<Command> {
    let portal = PortalName::new("shop").unwrap();
    let change = |version, change| {
        PortalCommand::ChangeEndpoint { portal, version, request: [3; 16], change }.into()
    };
    let event_type = "order.paid".to_owned();
    let target =
        EndpointTarget { event_types: vec![event_type.clone()], ..EndpointTarget::default() };
    let secret = SecretSeed { key: [7; 8], salt: [4; 16] };
    let first = FailedDelivery {
        position: FeedPosition::start_of(5),
        problem: DeliveryProblem::Status(400),
        retries: 1,
        retry_at: Some(LedgerTime(9)),
    };
    let range = FailureRange { event_type, first, last: FeedPosition::start_of(6), events: 2 };
    let report = DeliveryReport {
        cursor: FeedPosition::start_of(7),
        failures: None,
        overflow: vec![range],
        problem: None,
    };
    vec![
        change(10, EndpointChange::SetState(EndpointState::Active)),
        change(11, EndpointChange::Set { target, secret }),
        PortalCommand::RecordDeliveries { portal, revision: 13, report }.into(),
    ]
}

pub(super) fn level_three_encodings() -> Vec<(&'static str, Vec<u8>)> {
    let mut all = Vec::new();
    for command in level_three_commands() {
        let stored = codec::command_to_proto(&command);
        assert_eq!(codec::command_from_proto(&stored).unwrap(), command);
        if command.level() == FeatureLevel::THREE {
            all.push(("endpoint command of level 3", stored.encode_to_vec()));
        }
    }
    let overflow = vec![proto::FailureRange { events: 2, ..Default::default() }];
    let record = proto::EndpointRecord { overflow, ..Default::default() };
    all.push(("overflow in an endpoint record", record.encode_to_vec()));
    all
}
