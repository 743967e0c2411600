//! PostgreSQL's schema and scripts for the realistic loads. It keeps the ledger's indexes, the
//! stock, and an audit row for each command.

use super::{ordered_id, random_id};
use crate::compare::loads::Load;
use crate::load::realistic::{ACCOUNTS, PAYMENT_LAG_ORDERS, STAMPS_PER_ORDER};

/// Each connection has its own row of the stock. One row would be locked until its writer's commit
/// is replicated, and so allow one commit at a time.
pub const SCHEMA: &str = r#"
    CREATE TABLE orders (
        order_id uuid PRIMARY KEY, amount_idr bigint, first_serial bigint, placed_at timestamptz DEFAULT now(),
        expires_at timestamptz DEFAULT now() + '1 day', quantity integer, unused integer DEFAULT 0,
        is_issued boolean DEFAULT false, account_id text COLLATE "C", paid_by text
    );
    CREATE INDEX unpaid_orders ON orders (expires_at) WHERE NOT is_issued;
    CREATE INDEX orders_by_account ON orders (account_id, placed_at);
    CREATE INDEX unused_by_account ON orders (account_id, first_serial) WHERE unused > 0;
    CREATE INDEX holders ON orders (first_serial) WHERE is_issued;
    CREATE TABLE payments (payment_id text COLLATE "C" PRIMARY KEY, order_id uuid, amount_idr bigint);
    CREATE TABLE stampings (
        order_id uuid, serial bigint UNIQUE, account_id text COLLATE "C", document bytea, PRIMARY KEY (account_id, document)
    );
    CREATE TABLE stock (slot integer PRIMARY KEY, reserved bigint DEFAULT 0, issued bigint DEFAULT 0) WITH (fillfactor = 10);
    INSERT INTO stock SELECT generate_series(0, 9999);
    CREATE TABLE audit (
        position bigint GENERATED ALWAYS AS IDENTITY (CACHE 1000) PRIMARY KEY, at timestamptz DEFAULT now(),
        order_id uuid, command text, detail text
    );
    CREATE SEQUENCE serials INCREMENT 2 CACHE 1000"#;

pub const COUNT_STAMPINGS: &str = "SELECT count(*) FROM stampings";

fn account(number: &str) -> String {
    format!("'bench.' || (hashint8({number}) & 2147483647) % {ACCOUNTS}")
}

fn place(number: &str, rows: &str, slot: &str) -> String {
    let order_id = ordered_id(number);
    let account = account(number);
    format!(
        "WITH placed AS (
    INSERT INTO orders (order_id, amount_idr, quantity, account_id)
    SELECT {order_id}::uuid, 20000, {STAMPS_PER_ORDER}, {account} {rows} ON CONFLICT DO NOTHING \
         RETURNING *
), reserved AS (
    UPDATE stock SET reserved = reserved + (SELECT coalesce(sum(quantity), 0) FROM placed) WHERE \
         slot = {slot}
)
INSERT INTO audit (order_id, command, detail) SELECT order_id, 'place', account_id FROM placed;
"
    )
}

fn pay(number: &str, rows: &str, slot: &str) -> String {
    let order_id = ordered_id(number);
    let payment_id = random_id(number, 2);
    format!(
        "WITH paid AS (
    INSERT INTO payments SELECT {payment_id}, {order_id}::uuid, 20000 {rows} ON CONFLICT DO \
         NOTHING RETURNING *
), issued AS (
    UPDATE orders SET is_issued = true, unused = quantity, paid_by = paid.payment_id, first_serial \
         = nextval('serials')
    FROM paid WHERE orders.order_id = paid.order_id AND orders.amount_idr = paid.amount_idr AND \
         NOT is_issued
    RETURNING orders.*
), counted AS (
    UPDATE stock SET reserved = reserved - stamps, issued = stock.issued + stamps
    FROM (SELECT coalesce(sum(quantity), 0) AS stamps FROM issued) sold WHERE slot = {slot}
), audited AS (
    INSERT INTO audit (order_id, command, detail) SELECT order_id, 'pay', paid_by FROM issued
)
SELECT first_serial FROM issued;
"
    )
}

/// Places the first `count` orders.
pub fn place_first(count: u64) -> String {
    place("n::bigint", &format!("FROM generate_series(0, {}) n", count - 1), "0")
}

pub fn pay_first(count: u64) -> String {
    pay("n::bigint", &format!("FROM generate_series(0, {}) n", count - 1), "0")
}

/// The orders that are placed before [`sales_script`] runs: whole rounds of passes, so that each
/// caller pays only what it has placed itself.
pub const fn unpaid_orders(Load { callers, size, .. }: Load) -> u64 {
    PAYMENT_LAG_ORDERS.next_multiple_of((callers * size) as u64)
}

/// Expects the variable `pass` to start at 0.
pub fn sales_script(load @ Load { callers, size, .. }: Load) -> String {
    let (offset, rows) = if size == 1 {
        ("", String::new())
    } else {
        (" + n", format!("FROM generate_series(0, {}) n", size - 1))
    };
    let [new, old] = ["new", "old"].map(|first| format!(":{first}::bigint{offset}"));
    format!(
        "\\set old (:pass * {callers} + :client_id) * {size}\n\\set new :old + {}\n\\set pass \
         :pass + 1\n{}{}",
        unpaid_orders(load),
        place(&new, &rows, ":client_id"),
        pay(&old, &rows, ":client_id")
    )
}

/// A repeat would use no stamp. `\gset` makes pgbench fail unless one is used.
pub fn stamp_script(callers: usize) -> String {
    let account = account(":order::bigint");
    let document = "sha256(int8send(:number::bigint))";
    format!(
        r"\set number :pass * {callers} + :client_id
\set order :number / {STAMPS_PER_ORDER}
\set pass :pass + 1
WITH oldest AS (
    SELECT order_id FROM orders WHERE account_id = {account} AND unused > 0
    AND NOT EXISTS (SELECT FROM stampings WHERE account_id = {account} AND document = {document})
    ORDER BY first_serial LIMIT 1 FOR UPDATE
), used AS (
    UPDATE orders SET unused = unused - 1 FROM oldest WHERE orders.order_id = oldest.order_id RETURNING orders.*
), stamped AS (
    INSERT INTO stampings SELECT order_id, first_serial + quantity - unused - 1, account_id, {document} FROM used RETURNING *
), audited AS (
    INSERT INTO audit (order_id, command, detail) SELECT order_id, 'stamp', encode(document, 'hex') FROM stamped
)
SELECT serial FROM stamped \gset
"
    )
}
