# shellcheck shell=bash disable=SC2154
# One judgement of the system's health, whoever shows it.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
without_redundancy "the tests compare the findings about unprotected data"

full_tests one_judgement the_cause_comes_first
full_tests certificates_end
mountless_tests one_judgement the_cause_comes_first

# The kinds, ranks and commands of the findings in a command's JSON.
findings() {
	"$@" | python3 -c 'import json, sys
answer = json.load(sys.stdin)["response"]
print(answer["healthy"], *("%s %s %s;" % (f["kind"], f["ranks"], f["command"]) for f in answer["findings"] if f["kind"] != "io_threads"))'
}
judged() { [ "$(findings dmg -j system query)" = "$1" ] && [ "$(findings daos -j health check)" = "$1" ]; }

one_judgement() {
	local start='dmg system start --ranks=3'
	eventually judged True
	no_rebuilds
	daos filesystem copy --src "$small_tree" --dst daos://tank/home
	dmg system stop --ranks=3
	eventually judged "False container_unprotected [3] $start; rank_stopped [3] $start; pool_degraded [3] dmg pool rebuild start tank;"
	health_says '^critical: Rank 3 is stopped.$'
	dmg system query 2>&1 >/dev/null | grep -x '  Run: dmg system start --ranks=3'
	dmg system query 2>&1 >/dev/null | grep -A 2 -x 'critical: Rank 3 is stopped.' | grep '^  Where: rank 3 on [^ ]* .127.0.0.1:'
	dmg support collect-log -t "$work/collected"
	grep -rh '^daos_health_finding{kind="rank_stopped",severity="warning"' "$work/collected"
	dmg system start --ranks=3
	eventually judged True
}

the_cause_comes_first() {
	local name uuid
	for name in a b empty; do daos container create --type=POSIX --properties=rd_fac:0 tank $name; done
	for name in a b home; do daos filesystem copy --src "$small_tree" --dst daos://tank/$name; done
	uuid=$(daos container create --type=POSIX --properties=rd_fac:1 tank | awk '/Container UUID/ { print $NF }')
	daos health check --fail-on-critical
	no_rebuilds
	dmg system stop --ranks=3
	eventually health_says 'Effect: Pool tank is degraded'
	eventually health_says 'Effect: Container .* has data without redundancy.* It also affects 2 more containers'
	daos health check >report
	[ "$(head -n 1 report)" = 'critical: Rank 3 is stopped.' ]
	[ "$(grep -cE '^(critical|warning)' report)" = 1 ]
	grep -x '  Effect: Container empty of pool tank is empty. Its use may wait for rank 3.' report
	grep -x '  Container empty: HEALTHY' report
	grep -x "  Container $uuid: HEALTHY" report # it has no label
	daos health check -v | grep -c 'Effect: Container [ab] .* has data' | grep -x 2
	findings daos -j health check | grep -o container_unprotected | wc -l | grep -x 4
	fails_with 'a finding is critical: Rank 3 is stopped' daos health check --fail-on-critical
	dmg system start --ranks=3
	eventually judged True
}

renew_for() { # renew_for DAYS
	daos_server generate-certs --dir "$work/sys/etc/certs" --renew --days "$1"
	kill -HUP "$(cat "$work/sys/run/daos_server.pid")"
}
warns_of() { daos health check | grep -E "^warning: The $1 certificate of .* expires on $(date -ud '+20 days' +%F)"; }

certificates_end() {
	renew_for 20
	dmg system query
	eventually warns_of server
	eventually warns_of admin
	eventually warns_of agent
	renew_for 40
	eventually judged True
}
