WITH request (order_id, account_id, series, quantity) AS (:rows)
INSERT INTO orders (order_id, amount_idr, quantity, account_id)
SELECT order_id, quantity * 10000, quantity, account_id FROM request
ON CONFLICT DO NOTHING RETURNING amount_idr
