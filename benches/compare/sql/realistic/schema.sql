-- The ledger's records and indexes, and an audit row for each command.
CREATE TABLE orders (
    order_id uuid PRIMARY KEY, amount_idr bigint, first_serial bigint,
    placed_at timestamptz DEFAULT now(), expires_at timestamptz DEFAULT now() + '1 day',
    quantity integer, unused integer DEFAULT 0, account_id text COLLATE "C", series text,
    gateway text COLLATE "C", paid_by text COLLATE "C"
);
CREATE INDEX unpaid_orders ON orders (expires_at) WHERE first_serial IS NULL;
CREATE INDEX orders_by_account ON orders (account_id, placed_at);
CREATE INDEX unused_by_account ON orders (account_id, first_serial) WHERE unused > 0;
CREATE INDEX holders ON orders (first_serial) WHERE first_serial IS NOT NULL;
CREATE SEQUENCE serials INCREMENT 2 CACHE 1000;

CREATE TABLE payments (
    gateway text COLLATE "C", payment_id text COLLATE "C", alias text, order_id uuid,
    amount_idr bigint, recorded_at timestamptz DEFAULT now(), PRIMARY KEY (payment_id, gateway)
);
CREATE TABLE aliases (
    gateway text COLLATE "C", alias text COLLATE "C", payment_id text, PRIMARY KEY (alias, gateway)
);
CREATE TABLE stampings (
    order_id uuid, serial bigint UNIQUE, account_id text COLLATE "C", document bytea,
    PRIMARY KEY (account_id, document)
);
CREATE TABLE audit (
    position bigint GENERATED ALWAYS AS IDENTITY (CACHE 1000) PRIMARY KEY,
    at timestamptz DEFAULT now(), order_id uuid, command text, detail text
);

CREATE TABLE account_quotas (
    account_id text COLLATE "C" PRIMARY KEY, unpaid bigint CHECK (unpaid <= :account_limit)
) WITH (fillfactor = 80);

-- Each connection has its own share of the stock and of the portal's quota. A single row would be
-- locked until its writer's commit is replicated, and so allow one commit at a time.
CREATE TABLE shares (
    slot integer PRIMARY KEY, stock bigint DEFAULT 1000000000, issued bigint DEFAULT 0,
    unpaid bigint DEFAULT 0, CHECK (issued + unpaid <= stock AND unpaid <= :portal_limit)
) WITH (fillfactor = 10);
INSERT INTO shares SELECT generate_series(0, 9999);
