WITH request (gateway, payment_id, alias, order_id, amount_idr) AS (:rows),
paid AS (
    -- Either id may be known in the other role. OFFSET keeps each check a look-up by key, also in
    -- a plan that is made while the tables are empty.
    INSERT INTO payments SELECT * FROM request
    WHERE NOT EXISTS (
        SELECT FROM aliases WHERE gateway = request.gateway AND alias = request.payment_id OFFSET 0
    ) AND NOT EXISTS (
        SELECT FROM payments WHERE gateway = request.gateway AND payment_id = request.alias OFFSET 0
    )
    ON CONFLICT DO NOTHING RETURNING *
), issued AS (
    UPDATE orders SET
        unused = quantity, gateway = paid.gateway, paid_by = payment_id,
        first_serial = nextval('serials')
    FROM paid
    WHERE orders.order_id = paid.order_id AND orders.amount_idr = paid.amount_idr
        AND paid_by IS NULL
    RETURNING orders.order_id, account_id, quantity, first_serial, paid_by
), released AS (
    -- Unlike an UPDATE, this locks the accounts in the order that placing does.
    INSERT INTO account_quotas
    SELECT account_id, -sum(quantity) FROM issued GROUP BY account_id ORDER BY account_id
    ON CONFLICT (account_id) DO UPDATE SET unpaid = account_quotas.unpaid + excluded.unpaid
), aliased AS (
    INSERT INTO aliases SELECT gateway, alias, payment_id FROM paid ON CONFLICT DO NOTHING
), counted AS (
    UPDATE shares SET unpaid = unpaid - stamps, issued = shares.issued + stamps
    FROM (SELECT coalesce(sum(quantity), 0) AS stamps FROM issued) sold WHERE slot = :slot
), audited AS (
    INSERT INTO audit (order_id, command, detail) SELECT order_id, 'pay', paid_by FROM issued
)
SELECT first_serial FROM issued
