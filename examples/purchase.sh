#!/usr/bin/env bash
# One purchase through REST: order a stamp, pay for it, put it on a document, fetch its QR image,
# and verify it. Needs curl 7.76 and jq. README.md lists the settings.
#
# Usage: purchase.sh [DOCUMENT]
set -euo pipefail

document=${1:-$0}
servers=${STAMPEDE_SERVER:-127.0.0.1:7700}
portal_key=${STAMPEDE_API_KEY_FILE:-}
gateway_key=${GATEWAY_API_KEY_FILE:-$portal_key}

# Every request is idempotent, so curl may repeat it. It honours Retry-After.
curl=(curl --silent --show-error --fail-with-body --max-time 10 --retry 5)
if [ -n "${STAMPEDE_TLS_DIR:-}" ]; then
    url=https://${servers%%,*}
    curl+=(--cacert "$STAMPEDE_TLS_DIR/ca.crt")
elif [ -z "$gateway_key" ]; then
    url=http://${servers%%,*}
else
    echo "an API key needs TLS: set STAMPEDE_TLS_DIR to a folder with ca.crt" >&2
    exit 1
fi
response=$(mktemp)
trap 'rm -f "$response"' EXIT

# Usage: call KEY_FILE PATH [JSON]. Prints the response, or fails with the problem details.
call() {
    local request=("$url$2") header=
    [ -z "${3:-}" ] || request+=(--header 'Content-Type: application/json' --data "$3")
    [ -z "$1" ] || header="Authorization: Bearer $(cat "$1")" || return
    : >"$response"
    # On standard input, the key does not appear in the list of processes.
    if ! "${curl[@]}" --header @- --output "$response" "${request[@]}" <<<"$header"; then
        cat "$response" >&2
        return 1
    fi
    cat "$response"
}

# Only the document's hash is ever sent.
sha256=$(sha256sum <"$document" | cut -c 1-64)

# The caller chooses the order's id: a UUID of version 7, which is the time and random bits.
time=$(printf '%012x' "$(date +%s)000")
random=$(od -An -N9 -tx1 /dev/urandom | tr -d ' \n')
order=${time:0:8}-${time:8}-7${random:0:3}-8${random:3:3}-${random:6}
echo "order    $order"

amount=$(call "$portal_key" /v1/orders '{
    "order_id": "'"$order"'", "account_id": "shop.buyer-1", "series_code": "CPN", "quantity": 1
}' | jq .amount_idr)

# In production the gateway's webhook records the payment.
outcome=$(call "$gateway_key" /v1/payments '{
    "gateway": "bank", "payment_id": "pay-'"$order"'", "order_id": "'"$order"'", "amount_idr": '"$amount"'
}' | jq -r .outcome)
echo "payment  $amount IDR, $outcome"
# A payment that issues no stamps is recorded too, as a refund due.
[ "$outcome" = applied ]

code=$(call "$portal_key" "/v1/orders/$order/stamps" '{"document_sha256": "'"$sha256"'"}' | jq -r .code)
echo "stamp    $code"

call "$portal_key" "/v1/stamps/$code/qr" >"$code.png"
echo "QR image $code.png"

call "$portal_key" "/v1/stamps/$code?document_sha256=$sha256" |
    jq -r '"verified \(.status), on this document: \(.document_matches)"'
