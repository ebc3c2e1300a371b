# shellcheck shell=bash
# A system of one rank that restarts at another address.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests port_changed

setup() {
	qs --ranks 1 --size 1GiB --no-copy
	qs --stop
	echo 'cache_expiration: 60' >>"$work/sys/etc/daos_agent.yml"
	qs --no-copy
}

port_changed() { # the agent and a mount from before the restart find the rank, and so does a new client
	local conf=$work/sys/etc/daos_server.yml pid_file=$work/sys/run/daos_server.pid server old
	echo before >"$mnt/before"
	server=$(cat "$pid_file")
	kill "$server"
	while [ -e "/proc/$server/exe" ]; do sleep 0.05; done
	old=$(sed -n 's/^ *fabric_iface_port: //p' "$conf")
	sed -i "s/fabric_iface_port: .*/fabric_iface_port: $((old + 4))/" "$conf"
	setsid daos_server start -o "$conf" >>"$work/sys/log/daos_server.out" 2>&1 &
	echo $! >"$pid_file"
	whole tank
	dmg -j system query --verbose | grep -q ":$((old + 4))\""
	daos pool query tank
	echo after >"$mnt/after"
	[ "$(cat "$mnt/before" "$mnt/after" | xargs)" = "before after" ]
}
