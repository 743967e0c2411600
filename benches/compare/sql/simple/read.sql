SELECT * FROM orders WHERE order_id = $1 AND paid_by IS NOT NULL
