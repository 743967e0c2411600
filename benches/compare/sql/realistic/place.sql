WITH request (order_id, account_id, series, quantity) AS (:rows),
placed AS (
    INSERT INTO orders (order_id, account_id, series, quantity, amount_idr)
    SELECT *, quantity * 10000 FROM request
    ON CONFLICT DO NOTHING RETURNING order_id, account_id, quantity, amount_idr, expires_at
), charged AS (
    -- Batches lock their accounts in the same order, so they cannot deadlock.
    INSERT INTO account_quotas
    SELECT account_id, sum(quantity) FROM placed GROUP BY account_id ORDER BY account_id
    ON CONFLICT (account_id) DO UPDATE SET unpaid = account_quotas.unpaid + excluded.unpaid
), reserved AS (
    UPDATE shares SET unpaid = unpaid + (SELECT coalesce(sum(quantity), 0) FROM placed)
    WHERE slot = :slot
), audited AS (
    INSERT INTO audit (order_id, command, detail) SELECT order_id, 'place', account_id FROM placed
)
SELECT amount_idr, expires_at FROM placed
