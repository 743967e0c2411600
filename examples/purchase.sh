#!/usr/bin/env bash
# One purchase through REST: order a stamp, pay for it, put it on a PDF, and verify the stamped file.
# Needs curl 7.76 and jq. README.md lists the settings.
#
# Usage: purchase.sh [PDF]
set -euo pipefail

document=${1:-$(dirname "$0")/letter.pdf}
servers=${STAMPEDE_SERVER:-127.0.0.1:7700,127.0.0.1:7710,127.0.0.1:7720}
sealers=${STAMPEDE_SEALER:-127.0.0.1:7705}
portal_key=${STAMPEDE_API_KEY_FILE:-}
gateway_key=${GATEWAY_API_KEY_FILE:-$portal_key}

curl=(curl --silent --show-error --connect-timeout 1)
if [ -n "${STAMPEDE_TLS_DIR:-}" ]; then
    scheme=https
    curl+=(--cacert "$STAMPEDE_TLS_DIR/ca.crt")
elif [ -z "$gateway_key" ]; then
    scheme=http
else
    echo "an API key needs TLS: set STAMPEDE_TLS_DIR to a folder with ca.crt" >&2
    exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Each file lists addresses, one a line. Requests go to the first, which moves to the end if it fails.
tr -d ' ' <<<"$servers" | tr , '\n' >"$work/node"
tr -d ' ' <<<"$sealers" | tr , '\n' >"$work/sealer"

# Usage: attempt node|sealer HEADER PATH [CURL_OPTION ...]. Sends one request, and saves the response.
attempt() {
    local url timeout=(--header 'Stampede-Timeout-Ms: 2000' --max-time 3)
    read -r url <"$work/$1"
    [[ $url == *://* ]] || url=$scheme://$url
    : >"$work/response"

    if [ "$1" = sealer ]; then
        timeout=(--max-time 120)
        # A frozen sealer still accepts connections, so check that this one responds.
        [[ $sealers != *,* ]] || "${curl[@]}" --head --max-time 1 "${url%/}/docs" >/dev/null || return
    fi

    # On standard input, the key does not appear in the list of processes.
    "${curl[@]}" "${timeout[@]}" --fail-with-body --header @- --output "$work/response" \
        "${url%/}$3" "${@:4}" <<<"$2"
}

# Usage: field NAME DEFAULT. Prints a field of the problem details, which a timeout or a proxy lacks.
field() { jq -r ".$1 // empty" "$work/response" 2>/dev/null | grep . || echo "$2"; }

# Usage: call node|sealer KEY_FILE PATH [CURL_OPTION ...]. Prints the response, or fails with the
# problem details. Every request is idempotent, so it is repeated until it is refused.
call() {
    local header='' backoff_ms=100 effect delay_s
    [ -z "$2" ] || header="Authorization: Bearer $(cat "$2")" || return

    until attempt "$1" "$header" "${@:3}"; do
        effect=$(field effect unknown)
        if [ "$effect" = none ] || [ "$backoff_ms" -gt 20000 ]; then
            cat "$work/response" >&2
            return 1
        fi

        { tail -n +2 "$work/$1" && head -n 1 "$work/$1"; } >"$work/rotated"
        mv "$work/rotated" "$work/$1"

        delay_s=$(field retry_after_ms 0 | jq "[., $backoff_ms] | max / 1000")
        echo "$(field reason "$1 failed") (effect $effect): retrying in $delay_s s" >&2
        sleep "$delay_s"
        backoff_ms=$((2 * backoff_ms))
    done
    cat "$work/response"
}
json=(--header 'Content-Type: application/json' --data)

# A portal stores the original before it stamps it, because a retry must send the same bytes.
cat -- "$document" >"$work/original.pdf"

# The caller chooses the order's id: a UUID of version 7, which is the time and random bits.
time=$(printf '%012x' "$(date +%s)000")
random=$(od -An -N9 -tx1 /dev/urandom | tr -d ' \n')
order=${time:0:8}-${time:8}-7${random:0:3}-8${random:3:3}-${random:6}
echo "order    $order"

placed=$(call node "$portal_key" /v1/orders "${json[@]}" '{
    "order_id": "'"$order"'", "account_id": "shop.buyer-1", "series_code": "CPN", "quantity": 1
}')
# A retry succeeds also if the order was meanwhile paid or cancelled, or has expired.
state=$(jq -r .present.order.state <<<"$placed")
if [ "$state" != awaiting_payment ]; then
    echo "the order must not be charged: $state" >&2
    exit 1
fi
amount=$(jq .amount_idr <<<"$placed")

# In production the gateway's webhook records the payment.
outcome=$(call node "$gateway_key" /v1/payments "${json[@]}" '{
    "gateway": "bank", "payment_id": "pay-'"$order"'", "order_id": "'"$order"'", "amount_idr": '"$amount"'
}' | jq -r .outcome)
echo "payment  $amount IDR, $outcome"
# A payment that issues no stamps is recorded too, as a refund due.
[ "$outcome" = applied ]

# With a reference, a retry cannot use a second stamp, even if it has other bytes by mistake.
call sealer "$portal_key" "/v1/orders/$order/documents?document_ref=letter-$order" \
    --header 'Content-Type: application/pdf' --data-binary "@$work/original.pdf" \
    --dump-header "$work/headers" >"$work/stamped.pdf"
header() { grep -i "^$1:" "$work/headers" | tail -n 1 | cut -d ' ' -f 2 | tr -d '\r'; }
code=$(header Stampede-Code)
echo "stamp    $code"
mv "$work/stamped.pdf" "$code.pdf"
header Stampede-Recovery-Receipt >"$code.receipt"
echo "file     $code.pdf"

# Verification sends only the file's hash.
sha256=$(sha256sum <"$code.pdf" | cut -c 1-64)
found=$(call node "$portal_key" "/v1/stamps/$code?document_sha256=$sha256")
jq -r '"verified \(.status), on this document: \(.seal_matches)"' <<<"$found"
jq -e .seal_matches <<<"$found" >/dev/null
