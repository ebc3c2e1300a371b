# shellcheck shell=bash disable=SC2154
# One judgement of the system's health, whoever shows it.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests one_judgement

# The kinds, ranks and commands of the findings in a command's JSON.
findings() {
	"$@" | python3 -c 'import json, sys
answer = json.load(sys.stdin)["response"]
print(answer["healthy"], *("%s %s %s;" % (f["kind"], f["ranks"], f["command"]) for f in answer["findings"]))'
}
judged() { [ "$(findings dmg -j system query)" = "$1" ] && [ "$(findings daos -j health check)" = "$1" ]; }

one_judgement() {
	eventually judged True
	no_rebuilds
	dmg system stop --ranks=3
	eventually judged 'False rank_stopped [3] dmg system start --ranks=3; pool_degraded [] None;'
	daos health check | grep -x 'warning: Rank 3 is stopped.'
	dmg system query 2>&1 >/dev/null | grep -x '  Run: dmg system start --ranks=3'
	dmg support collect-log -t "$work/collected"
	grep -rh '^daos_health_finding{kind="rank_stopped",severity="warning"' "$work/collected"
	dmg system start --ranks=3
	eventually judged True
}
