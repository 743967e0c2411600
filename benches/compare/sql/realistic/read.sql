SELECT * FROM orders
JOIN payments ON payments.gateway = orders.gateway AND payment_id = paid_by
WHERE orders.order_id = $1
