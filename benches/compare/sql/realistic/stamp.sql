WITH oldest AS (
    SELECT order_id FROM orders
    WHERE account_id = $1 AND unused > 0
        AND NOT EXISTS (SELECT FROM stampings WHERE account_id = $1 AND document = $2)
    ORDER BY first_serial LIMIT 1 FOR UPDATE
), used AS (
    UPDATE orders SET unused = unused - 1 FROM oldest WHERE orders.order_id = oldest.order_id
    RETURNING orders.order_id, first_serial + quantity - unused - 1 AS serial
), stamped AS (
    INSERT INTO stampings SELECT order_id, serial, $1, $2 FROM used
), audited AS (
    INSERT INTO audit (order_id, command, detail)
    SELECT order_id, 'stamp', encode($2, 'hex') FROM used
)
SELECT serial FROM used
