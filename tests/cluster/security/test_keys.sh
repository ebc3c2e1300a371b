# shellcheck shell=bash
# Withdrawing the key of one client node or administrator, while the others go on.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests revoked_node
full_tests revoked_administrator listed_nodes shared_key

certs=$work/sys/etc/certs

issue() { daos_server generate-certs --dir "$certs" "$@"; }
state_is() { [ "$(dmg -j system list-keys | jq -r --arg name "$1" '.response.keys[] | select(.name == $name) | .state')" = "$2" ]; }
at() { DAOS_AGENT_DRPC_DIR=$work/$1 "${@:2}"; }
start_node() { # start_node NAME [KEY]: an agent with that host name, and a mount at $work/NAME/mnt
	mkdir -p "$work/$1/mnt"
	sed -E "s|^runtime_dir:.*|runtime_dir: $work/$1|; /^(log_file|telemetry)/d; s|$certs/agent|$certs/agents/${2:-$1}|" \
		"$work/sys/etc/daos_agent.yml" >"$work/$1/agent.yml"
	# shellcheck disable=SC2016
	unshare --uts sh -c 'hostname "$0"; echo $$ >"$1/pid"; exec daos_agent -o "$1/agent.yml"' "$1" "$work/$1" &>>"$work/$1/log" &
	eventually test -S "$work/$1/daos_agent.sock"
	at "$1" dfuse -m "$work/$1/mnt" --pool tank --cont home
	echo "$1" >"$work/$1/mnt/of-$1"
}
stop_node() {
	fusermount3 -uz "$work/$1/mnt"
	kill "$(<"$work/$1/pid")"
	eventually not test -e "/proc/$(<"$work/$1/pid")/exe"
}
can_write() { echo text | dd of="$work/$1/mnt/$RANDOM$RANDOM" conv=fsync status=none; }
restart_system() { qs --stop && qs --no-copy; }

revoked_node() {
	issue --agent one --agent unused
	fails_with 'cannot name a key' issue --agent ../x
	start_node one
	dmg system list-keys | grep -E '^[0-9a-f]{16} +agent +one +valid +20'
	says '1 node(s): one.' dmg system revoke-key --dry-run one
	can_write one
	fails_with 'has been used' dmg system revoke-key unused
	fails_with 'replace all certificates' dmg system revoke-key --cert "$certs/server.crt"
	flock --no-fork "$work/one/mnt/lock" sleep 600 & # the children of this shell would get EIO for its lost lock
	holder=$!
	eventually not flock -n "$mnt/lock" true
	dmg system revoke-key one
	not at one daos pool query tank
	eventually fails_with 'refuse the key' at one daos pool query tank
	fails_with 'endpoint shutdown' can_write one # it does not wait for an agent that is refused
	flock -w 30 "$mnt/lock" true
	kill "$holder"
	wait "$holder" || true
	stop_node one
	dmg system history --operation revoke-key | grep name:one
	dmg system revoke-key --cert "$certs/agents/unused.crt"
	issue --renew
	fails_with revoked daos_agent -o "$work/one/agent.yml" dump-attachinfo
	state_is unused revoked
	grep one "$mnt/of-one"
}

revoked_administrator() {
	local own
	other() { command dmg -o "$work/other.yml" "$@"; }
	issue --admin other
	sed "s|$certs/admin|$certs/admins/other|" "$work/sys/etc/daos_control.yml" >"$work/other.yml"
	own=$(dmg -j system list-keys | jq -r '.response.keys[] | select(.role == "admin") | .key')
	fails_with 'another administrator' dmg system revoke-key "$own"
	other pool list
	dmg system revoke-key other
	fails_with revoked other pool evict tank
	eventually says DER_NO_PERM dmg system history --refused --operation evict
	dmg system stop
	fails_with revoked other system start
	dmg system start
	restart_system
	fails_with revoked other pool list
}

listed_nodes() {
	reload() { kill -HUP "$(<"$work/sys/run/daos_server.pid")"; }
	issue --agent two
	sed -i "s|^transport_config:|&\n  client_cert_dir: $certs/clients|" "$work/sys/etc/daos_server.yml"
	restart_system
	start_node two
	issue --renew
	reload
	mv "$certs/clients" "$certs/away"
	mkdir "$certs/clients"
	reload
	eventually grep -q 'no key is suspended' "$work/sys/log/daos_server.log"
	fails_with client_cert_dir daos_agent -o "$work/two/agent.yml" dump-attachinfo
	state_is two valid
	can_write two
	mv -T "$certs/away" "$certs/clients"
	: >"$certs/clients/agent-two.crt"
	reload
	eventually grep -q 'agent-two.crt is no readable certificate' "$work/sys/log/daos_server.log"
	sleep 3
	state_is two valid
	can_write two
	rm "$certs/clients/agent-two.crt"
	reload
	within 30 state_is two suspended
	not can_write two
	echo text >"$mnt/stays"
	stop_node two
	cp "$certs/agents/two.crt" "$certs/clients"
	reload
	eventually state_is two valid
	start_node two
	stop_node two
	qs --stop
	rm "$certs/clients/two.crt"
	qs --no-copy
	eventually state_is two suspended
	dmg system history --operation 'key resume' | grep name:two
}

shared_key() {
	issue --agent image
	start_node a image
	start_node b image
	eventually health_says 'nodes a, b share the key'
	fails_with 'add --force' dmg system revoke-key image
	can_write a
	dmg system revoke-key --force image
	not can_write a
	not can_write b
	stop_node a
	stop_node b
}
