# shellcheck shell=bash
# Two systems never answer under one name, and no message advises erasing the storage of either.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests reinstalled_first_server reused_server foreign_engine_at_a_members_address only_entry_is_foreign

list_on() { on "$1" sed -i "s/^mgmt_svc_replicas:.*/mgmt_svc_replicas: [$2]/" /etc/daos/daos_server.yml; } # list_on NODE SERVERS
three_vote() { [ "$(dmg -j system leader-query | jq '.response.replicas | length')" = 3 ]; }
logged() { grep -qF -- "$2" "$(log_of "$1" daos_server)"; } # logged NODE TEXT
has_no_engine() { [ -z "$(engine_pid "$1")" ]; }
pool_answers() { on c1 env DAOS_OP_TIMEOUT=10 daos container list tank | grep -w kept; }
fill_and_stop() { # then s1 is reinstalled, and starts alone
	local node
	eventually three_vote
	dmg pool create --size=256MiB --tier-ratio=40,60 tank
	on c1 daos container create tank kept
	for node in s1 s2 s3; do kill_server $node; done
	rm -r "$nodes/s1/srv/daos"
	on s1 rm -f /etc/daos/daos_server.yml.servers
	start_server s1
}
others_return() {
	local node
	for node in s2 s3; do
		: >"$(log_of $node daos_server)"
		launch $node daos_server start
	done
	for node in s2 s3; do eventually logged $node "joined as rank"; done
}

reinstalled_first_server() {
	local option
	start_cluster 3
	fill_and_stop
	for option in "" --force; do fails_with "--new-system" dmg -l s1 storage format $option; done
	not test -e "$nodes/s1/srv/daos/scm/engine.sb"
	fails_with "either --replace or --new-system" dmg -l s1 storage format --replace --new-system

	dmg -l s1 storage format --new-system
	dmg -l s1 pool create --size=256MiB --tier-ratio=40,60 tank
	others_return
	eventually has_no_engine s1
	eventually pool_answers
	dmg -l s1 system query -v >said 2>&1 || true
	grep "Errored.*another system.*only copy" said
	not grep -iE "erase|empty|format" said
	dmg system start --ranks=0 || true
	eventually has_no_engine s1

	stop_server s1
	mv "$nodes/s1/srv/daos" "$nodes/s1/srv/aside"
	start_server s1
	dmg -l s1 storage format --replace
	eventually joined adm 3
	pool_answers
}

# s4 has a system of its own, and no list names it. It starts before the others.
reused_server() {
	local node
	make_cluster 4
	configure_server s4 0 s4
	start_server s4 --auto-format
	eventually dmg -l s4 pool create --size=256MiB --tier-ratio=40,60 old
	stop_server s4
	for node in s1 s2 s3; do start_server $node; done
	dmg -l s1,s2,s3 storage format
	eventually three_vote
	for node in s1 s2 s3; do kill_server $node; done
	list_on s4 s1,s2,s3
	start_server s4
	eventually dmg -l s4 pool query old

	for node in s1 s2 s3; do launch $node daos_server start; done
	eventually has_no_engine s4
	fails_with "does not serve" dmg -l s4 pool list
	stop_server s4
	start_server s4
	not dmg -l s4 pool query old
	eventually has_no_engine s4
	eventually joined adm 3

	stop_server s4
	list_on s4 s4
	start_server s4
	eventually dmg -l s4 pool query old
	stop_server s4
	list_on s4 s1 # a list of one is enough
	: >"$(log_of s4 daos_server)"
	launch s4 daos_server start
	eventually logged s4 "engine 0: stopped: storage belongs to another system"
}

# Nothing stops s1 here, because it lists only itself. The others must not take its answers.
foreign_engine_at_a_members_address() {
	make_cluster 3
	echo 'access_points: [s2]' | configure c1 agent
	format_cluster
	fill_and_stop
	stop_server s1
	list_on s1 s1
	start_server s1 --auto-format
	eventually dmg -l s1 pool create --size=256MiB --tier-ratio=40,60 other
	others_return
	eventually pool_answers
	for _ in 1 2 3 4; do
		pool_answers
		dmg -l s2 pool list | grep -w tank
	done
}

only_entry_is_foreign() {
	local node
	make_cluster 3
	for node in s1 s2 s3; do list_on $node s1; done
	format_cluster
	fill_and_stop
	dmg -l s1 storage format
	others_return
	eventually logged s2 "server s1 belongs to another system"
	dmg -l s2 pool list | grep -w tank
	not has_no_engine s2
	not has_no_engine s3
}
