# shellcheck shell=bash disable=SC2154
# What the tests of the S3 gateway share, besides ../lib.sh. Their system has one rank, and a mount that caches nothing.

export AWS_EC2_METADATA_DISABLED=true AWS_DEFAULT_REGION=us-east-1 MNT=$work/uncached PYTHONDONTWRITEBYTECODE=1 GATEWAYS=""
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY all_proxy AWS_PROFILE AWS_SESSION_TOKEN AWS_ENDPOINT_URL_S3 AWS_CA_BUNDLE

local_system() { daos-local "$@" --dir "$work/sys" --mount "$mnt" --port "$port"; }
setup() {
	local_system start --ranks 1 --size 1GiB --s3
	mkdir "$MNT"
	dfuse -m "$MNT" --pool tank --cont home --disable-caching
}
use_gateway() { # the one of daos-local, with its key
	eval "$(local_system env)"
	GATEWAYS=${AWS_ENDPOINT_URL##*:}
}
start_gateway() { # start_gateway OPTION...: one more, which comes first in $GATEWAYS. It sets $gateway and $gateway_log
	gateway_log=$(mktemp "$work/gateway.XXXX")
	# shellcheck disable=SC2086
	${run_gateway:-} daos_s3 start --pool tank --listen 0 "$@" 2>"$gateway_log" &
	# shellcheck disable=SC2034
	gateway=$!
	eventually grep -q 'serving pool' "$gateway_log"
	AWS_ENDPOINT_URL=$(sed -n 's/.*serving pool tank at //p' "$gateway_log")
	GATEWAYS="${AWS_ENDPOINT_URL##*:} $GATEWAYS"
}
check() { python3 "$helpers/s3/checks.py" "$@"; }
