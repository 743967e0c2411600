WITH request (gateway, payment_id, alias, order_id, amount_idr) AS (:rows),
paid AS (
    INSERT INTO payments SELECT payment_id, order_id, amount_idr FROM request
    ON CONFLICT DO NOTHING RETURNING *
)
UPDATE orders SET paid_by = payment_id, first_serial = nextval('serials') FROM paid
WHERE orders.order_id = paid.order_id AND orders.amount_idr = paid.amount_idr AND paid_by IS NULL
RETURNING first_serial
