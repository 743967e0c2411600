-- Pages of orders are left half empty, so that paying is a heap-only update and writes to no index
-- of that table.
CREATE TABLE orders (
    order_id uuid PRIMARY KEY, amount_idr bigint, first_serial bigint, quantity integer,
    account_id text, paid_by text
) WITH (fillfactor = 35);
CREATE TABLE payments (payment_id text COLLATE "C" PRIMARY KEY, order_id uuid, amount_idr bigint);
CREATE SEQUENCE serials INCREMENT 2 CACHE 1000;
