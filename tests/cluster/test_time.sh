# shellcheck shell=bash
# Clocks that are wrong, and storage that goes back in time. libfaketime moves the clocks of single processes.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
without_redundancy "the tests follow unprotected data beside a replicated container"

full_tests server_clock all_server_clocks client_clock node_clock restored_storage restored_files

faketime=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)
fake_env=(LD_PRELOAD="$faketime" FAKETIME_CACHE_DURATION=1 DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1)
copies=$work/copies

setup() {
	local i
	start_system
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G1 tank copies
	[ -f "$faketime" ] || return 0
	qs --stop
	for i in 0 1 2 3; do
		echo +0 >"$work/clock$i"
		sed -i "s|^  fault_path: /local/rank$i\$|&\n  env_vars: [$(printf '%s, ' "${fake_env[@]}")FAKETIME_TIMESTAMP_FILE=$work/clock$i]|" \
			"$work/sys/etc/daos_server.yml"
	done
	start_system
}

need_faketime() { [ -f "$faketime" ] || skip "libfaketime is not installed"; }
set_clocks() { # set_clocks SECONDS ENGINE...
	local i
	for i in "${@:2}"; do echo "$1" >"$work/clock$i"; done
}
has_finding() { dmg -j system query | jq -e "any(.response.findings[]; .kind == \"$1\" and (${2:-true}))" >/dev/null; }
is_healthy() { dmg -j system query | jq -e .response.healthy >/dev/null; }
is_recent() { # is_recent FILE: its time is that of this machine
	local age=$(($(date +%s) - $(stat -c %Y "$1")))
	[ "${age#-}" -lt 600 ]
}
stores() { # stores NAME: a tree and a large file, which gets the right time
	cp -r "$small_tree" "$mnt/$1"
	head -c 3000000 /dev/urandom >"$mnt/$1.large"
	diff -r --no-dereference "$small_tree" "$mnt/$1"
	is_recent "$mnt/$1.large"
}
mount_copies() {
	mkdir -p "$copies"
	dfuse -m "$copies" --pool tank --cont copies --disable-caching
}

server_clock() { # the rank is named, and even its data without redundancy stays in use
	local step
	need_faketime
	for step in +3600 -3600; do
		set_clocks $step 3
		eventually has_finding clock_wrong ".ranks == [$(ranks_of 3)]"
		stores "one$step"
		set_clocks +0 3
		eventually is_healthy
	done
}

all_server_clocks() { # a step back; the system would follow a step forward after 30 s
	need_faketime
	set_clocks -86400 0 1 2 3
	eventually has_finding system_time_differs
	stores all
	set_clocks +0 0 1 2 3
	eventually is_healthy
}

client_clock() { # the program is told, and its files get the right time
	need_faketime
	head -c 100 /dev/urandom >"$work/small"
	env "${fake_env[@]}" FAKETIME=+86400 daos filesystem copy --src "$work/small" --dst daos://tank/home/ 2>"$work/said"
	grep 'the clock of this node is 86400 s ahead' "$work/said"
	[ $(($(stat -c %Z "$mnt/small") - $(date +%s))) -lt 600 ]
}

node_clock() { # the node's credentials are out of time: it is told so, and health names it until it connects again
	local dir=$work/agent2 agent
	need_faketime
	mkdir -p "$dir"
	echo +3600 >"$dir.clock"
	sed -E "s|^runtime_dir:.*|runtime_dir: $dir|; /^(log_file|telemetry)/d" "$work/sys/etc/daos_agent.yml" >"$dir.yml"
	env "${fake_env[@]}" FAKETIME_TIMESTAMP_FILE="$dir.clock" daos_agent -o "$dir.yml" &
	agent=$!
	eventually test -S "$dir/daos_agent.sock"
	not env DAOS_AGENT_DRPC_DIR="$dir" daos pool query tank 2>"$work/said"
	grep 'DER_HLC_SYNC.*the clock of this node' "$work/said"
	has_finding client_clock_wrong
	stores beside
	echo +0 >"$dir.clock"
	eventually env DAOS_AGENT_DRPC_DIR="$dir" daos pool query tank
	not has_finding client_clock_wrong
	kill $agent
	wait $agent
}

restored_storage() { # of an engine with a replica of the management service
	local engine rank dir
	read -r engine _ < <(dispensable)
	rank=$(ranks_of "$engine") dir=$work/sys/storage/engine$engine
	mount_copies
	cp -r "$small_tree" "$copies/removed"
	without stopped "$engine" cp -a --sparse=always "$dir" "$work/backup"
	whole tank
	rm -r "$copies/removed"
	cp -r "$small_tree" "$copies/new"
	dmg system stop --ranks="$rank"
	rm -r "$dir"
	mv "$work/backup" "$dir"
	dmg system start --ranks="$rank"
	whole tank
	eventually has_replicas 3
	health_says "Container home of pool tank.*UNCLEAN"
	not has_finding container_unclean '.container == "copies"'
	daos container set-prop tank home status:HEALTHY
	eventually is_healthy
	for engine in 0 1 2 3; do
		without stopped $engine diff -r --no-dereference "$small_tree" "$copies/new"
		whole tank
	done
	[ "$(ls "$copies")" = new ]
	unmount "$copies"
}

restored_files() { # single files of a pool beside the engine's other, current ones
	local engine rank dir pool files file other
	read -r engine _ < <(dispensable)
	rank=$(ranks_of "$engine") dir=$work/sys/storage/engine$engine
	dmg pool create --size=2G partly
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G1 partly copies
	pool=$(dmg -j pool query partly | jq -r .response.uuid)
	mkdir -p "$copies"
	dfuse -m "$copies" --pool partly --cont copies --disable-caching
	for files in '*.data' '*.heap' '*'; do
		rm -rf "$work/backup" "$work/files"
		mkdir "$work/backup" "$work/files"
		without stopped "$engine" find "$dir" -name "$pool.$files" -exec cp --parents --sparse=always -t "$work/backup" {} +
		whole partly
		for file in $(seq 20); do head -c 100000 /dev/urandom >"$work/files/$file"; done
		cp "$work/files"/* "$copies"
		dmg system stop --ranks="$rank"
		cp -r --sparse=always "$work/backup$dir" "${dir%/*}"
		dmg system start --ranks="$rank"
		whole partly
		for other in $(dispensable); do
			[ "$other" != "$engine" ] || continue
			without stopped "$other" diff -r "$work/files" "$copies"
			whole partly
		done
	done
	unmount "$copies"
	dmg pool destroy --force --recursive partly
}
