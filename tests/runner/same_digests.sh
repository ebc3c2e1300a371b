#!/usr/bin/env bash
# same_digests.sh BUILD BUILD: one seed of the simulator must give the same run in both builds.
set -euo pipefail
tests=(sim_cluster sim_storm_digest sim_storm_digest_ec)

digests() { # digests BUILD
	local name
	DAOS_TEST_BRIEF=1 "$(dirname "$0")/run.py" --build "$1" "${tests[@]}" >&2 || return
	for name in "${tests[@]}"; do grep '^sim: \(fixed scenario.*\)\?digest' "$1/test-logs/$name.log" || return; done
}
first=$(digests "$1")
second=$(digests "$2")
diff <(echo "$first") <(echo "$second")
