//! PostgreSQL's schema and pgbench scripts for the simple loads. Placing and paying are one
//! statement and one commit each, and a repeat of either changes nothing.

pub mod realistic;

use super::loads::{Kind, Load};

/// Pages of orders are left half empty, so that paying is a heap-only update and writes to no index
/// of that table.
pub const SCHEMA: &str = r#"
    CREATE TABLE orders (
        order_id uuid PRIMARY KEY, amount_idr bigint, first_serial bigint, quantity integer,
        is_issued boolean DEFAULT false, account_id text, paid_by text
    ) WITH (fillfactor = 35);
    CREATE TABLE payments (payment_id text COLLATE "C" PRIMARY KEY, order_id uuid, amount_idr bigint);
    CREATE SEQUENCE serials INCREMENT 2 CACHE 1000"#;

/// Orders with a serial of their own, up to the number of payments.
pub const COUNT_ISSUED: &str = "SELECT least(count(DISTINCT first_serial), (SELECT count(*) FROM \
                                payments)) FROM orders WHERE is_issued";

fn ordered_id(number: &str) -> String {
    format!("encode(int8send(0) || int8send({number}), 'hex')")
}

/// A hash scatters the keys as UUIDv4 does, costs less, and is the same in both statements.
fn random_id(number: &str, seed: u8) -> String {
    format!("encode(int8send(hashint8extended({number}, {seed})) || int8send({number}), 'hex')")
}

/// Expects the variable `pass` to start at 0.
pub fn write_script(Load { kind, callers, size }: Load) -> String {
    let (number, rows) = match kind {
        Kind::Unary => (":first", String::new()),
        _ => (":first::bigint + n", format!("FROM generate_series(0, {}) n", size - 1)),
    };
    let (order_id, payment_id) = match kind {
        Kind::Random => (random_id(number, 1), random_id(number, 2)),
        _ => (ordered_id(number), ordered_id(number)),
    };
    format!(
        r"\set first (:pass * {callers} + :client_id) * {size}
\set pass :pass + 1
INSERT INTO orders (order_id, amount_idr, quantity, account_id)
    SELECT {order_id}::uuid, 20000, 2, 'bench.a' {rows} ON CONFLICT DO NOTHING;
WITH paid AS (
    INSERT INTO payments SELECT {payment_id}, {order_id}::uuid, 20000 {rows} ON CONFLICT DO NOTHING RETURNING *
)
UPDATE orders SET is_issued = true, paid_by = paid.payment_id, first_serial = nextval('serials') FROM paid
    WHERE orders.order_id = paid.order_id AND orders.amount_idr = paid.amount_idr AND NOT is_issued
    RETURNING first_serial;
"
    )
}

/// `\gset` makes pgbench fail unless there is exactly one row.
pub fn read_script(first: u64, last: u64) -> String {
    let order_id = ordered_id(":number");
    format!(
        r"\set number random({first}, {last})
SELECT * FROM orders WHERE order_id = {order_id}::uuid AND is_issued \gset
"
    )
}
