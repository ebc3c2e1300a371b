# shellcheck shell=bash
# The history of changes (docs/man/dmg.8), and how dmg guards against mistakes.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests changes_are_recorded wrong_system_is_refused
full_tests limits_are_checked history_through_restarts

odd_job=$'a" user="x\e[2J\nb'

changes_are_recorded() {
	local uuid secret
	need_users
	uuid=$(dmg -j pool create --size=256MiB --ranks=0 lab | jq -r .response.uuid)
	dmg pool update-acl lab -e "A::$user1@:rc"
	daos container create --type=POSIX lab thesis
	daos container create-snap lab thesis --snap=monday
	daos container rollback lab thesis --snap=monday
	daos container destroy-snap lab thesis --snap=monday
	daos container update-acl lab thesis -e A:G:staff@:rt
	daos container set-prop lab thesis quota:1GB
	daos container set-attr lab thesis token:hunter2
	daos container evict --all lab thesis
	fails_with DER_NO_PERM as_user env SLURM_JOB_ID="$odd_job" daos container destroy lab thesis
	fails_with DER_NO_PERM as_user daos container set-owner lab thesis --user "$user1@"
	fails_with DER_BUSY dmg pool destroy lab
	refusal 'container "missing"' dmg container set-owner tank missing --user root@
	dmg pool query lab
	dmg pool destroy --recursive "$uuid"
	dmg system history
	diff - <(dmg -j system history --pool lab | jq -r '.response.changes[] | "\(.user) \(.operation) \(.container)/\(.error)"') <<-END
		root@ pool create /
		root@ pool update-acl /
		root@ container create thesis/
		root@ container create-snap thesis/
		root@ container create-snap thesis/
		root@ container rollback thesis/
		root@ container destroy-snap thesis/
		root@ container update-acl thesis/
		root@ container set-quota thesis/
		root@ container set-attr thesis/
		root@ container evict thesis/
		$user1@ container destroy thesis/DER_NO_PERM
		$user1@ container open thesis/DER_NO_PERM
		root@ pool destroy /DER_BUSY
		root@ pool destroy /
	END
	history_is "map(.details) == [\"A::$user1@:rc\", \"A:G:staff@:rt\"]" --pool lab --operation acl
	history_is "length == 1 and .[0].node == \"$(hostname)\"" --user "$user1" --job "$odd_job" --refused --since 1h
	history_is 'length == 1 and .[0].details == "recursive"' --user admin --rows 1
	history_is 'length == 0' --until 1h
	refusal 'must be an age' dmg system history --since yesterday
	dmg system history | grep -F 'a" user="x\x1b[2J\x0ab'
	eventually grep -rF "user=\"$user1@\" node=\"$(hostname)\" job=\"a\\x22 user=\\x22x\\x1b[2J\\x0ab\"" "$work/sys/log"
	not has_event "$user1"

	dmg system set-attr token:hunter2
	secret=$(daos -j s3 key create tank --buckets home | jq -er '.response | to_entries[] | select(.key | test("secret")) | .value')
	dmg -j system history >all
	not grep -r -e hunter2 -e "$secret" all "$work/sys/log"
}

wrong_system_is_refused() {
	local words
	sed 's/^name:.*/name: rehearsal/' "$work/sys/etc/daos_control.yml" >other.yml
	while read -ra words; do
		refusal "not to 'rehearsal', so nothing was changed" command dmg -o other.yml "${words[@]}"
	done <<-END
		pool destroy --force --recursive tank
		pool exclude --ranks=1 tank
		pool evict tank
		storage format --force
		system stop
		system start
		system restart --rolling --force
		system exclude --ranks=1
		system drain --ranks=1
		system set-limit --user root --bytes 1
	END
	command dmg -o other.yml system list-limits 2>&1 | grep 'WARNING.*rehearsal'
	dmg -j system query | jq -e '.response.members | all(.state == "joined")'
	touch "$mnt/still"
	eventually history_is 'any(.details | contains("another system"))' --refused --operation 'system stop'
}

limits_are_checked() {
	local user
	need_users
	allow_users tank
	dmg system set-limit --user usre1 --bytes 1MB 2>&1 | grep 'usre1@ is not known'
	dmg system set-limit --user 1000 --bytes 1MB 2>&1 | grep 'not by numbers'
	dmg system del-limit --user "$user3" 2>&1 | grep 'had no limit'
	dmg pool set-quota tank --user usre1 --size 1GB 2>&1 | grep 'usre1@ is not known'
	dmg system set-limit --user "$user1" --job 4711 --bytes 1MB 2>&1 | not grep WARNING
	for user in "$user1" "$user2"; do run_as "$user" env SLURM_JOB_ID=4711 daos container create --type=POSIX tank "$user"; done
	dmg system del-limit --job 4711 | not grep 4711

	shows_odd_job() {
		SLURM_JOB_ID=$odd_job daos filesystem get-attr tank home --dfs-path / >/dev/null
		dmg telemetry metrics query -p "$(telemetry_port)" | grep -F 'x\x1b[2J\x0ab'
	}
	eventually shows_odd_job
}

history_through_restarts() {
	local leader
	no_rebuilds
	dmg -j system history | jq .response.changes >before
	leader=$(dmg -j pool query tank | jq .response.svc_ldr)
	dmg system stop --ranks="$leader"
	daos container create tank meanwhile
	dmg system stop
	dmg server set-logmasks || true # no service can take this entry
	dmg system start
	eventually history_is 'map(.operation) == ["system stop", "container create", "system stop", "server set-logmasks", "system start"]' --rows 5
	history_is 'all(.result == "done")' --operation 'system st' --rows 3
	dmg -j system history | jq '.response.changes[:-5]' | diff before -
}
