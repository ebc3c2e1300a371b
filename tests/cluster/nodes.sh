# shellcheck shell=bash
# Several machines for one test. Each node has its own network, host name, /etc, /run, /srv and /var/log, and an interface
# eth0 on a common switch. Nothing of it exists outside these namespaces, which end with the test's processes.
#
# Node N of make_nodes has the addresses 10.0.0.N and fd00::N, and the names NAME and NAME.site.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

nodes=$work/nodes
families="4 6" # of the next make_nodes

hold_namespaces() { # hold_namespaces NAME UNSHARE-OPTION...
	unshare "${@:2}" sleep infinity &
	echo $! >"$nodes/$1.pid"
	until [ "$(cat "/proc/$!/comm")" = sleep ]; do sleep 0.01; done
}
on() { # on NODE COMMAND...
	nsenter --target "$(cat "$nodes/$1.pid")" --net --uts --mount --wd="$work" env -u DAOS_AGENT_DRPC_DIR "${@:2}"
}
on_switch() { nsenter --target "$(cat "$nodes/switch.pid")" --net "$@"; }
add_link() { # add_link NODE INTERFACE ADDRESS...
	local address
	on_switch ip link add "$1-$2" type veth peer name "$2" netns "$(cat "$nodes/$1.pid")"
	on_switch ip link set "$1-$2" master br0 up
	for address in "${@:3}"; do
		if [[ $address = *:* ]]; then echo "address add $address dev $2 nodad"; else echo "address add $address dev $2"; fi
	done | on "$1" ip -batch -
	on "$1" ip link set "$2" up
}
set_link() { on_switch ip link set "$1-eth0" "$2"; } # set_link NODE up|down

make_nodes() { # make_nodes NAME...
	local name n=0 addresses hosts=$'127.0.0.1 localhost\n::1 localhost\n'
	unshare --net --uts --mount true || skip "this machine does not allow network namespaces"
	rm -rf "$nodes" "$work/sys/log"
	mkdir -p "$nodes" "$work/sys/log"
	hold_namespaces switch --net
	on_switch ip link add br0 up type bridge mcast_snooping 0
	for name; do
		n=$((n + 1))
		[[ $families != *4* ]] || hosts+="10.0.0.$n $name.site $name"$'\n'
		[[ $families != *6* ]] || hosts+="fd00::$n $name.site $name"$'\n'
	done
	n=0
	for name; do
		n=$((n + 1)) addresses=()
		[[ $families != *4* ]] || addresses+=("10.0.0.$n/24")
		[[ $families != *6* ]] || addresses+=("fd00::$n/64")
		mkdir -p "$nodes/$name"/{etc/daos,overlay,srv,log}
		cp /etc/passwd /etc/group "$nodes/$name/etc"
		echo -n "$hosts" >"$nodes/$name/etc/hosts"
		echo "hosts: files" >"$nodes/$name/etc/nsswitch.conf"
		hold_namespaces "$name" --net --uts --mount
		# shellcheck disable=SC2016
		on "$name" sh -ec 'hostname "$1"; ip link set lo up
			mount -t overlay -o "lowerdir=/etc,upperdir=$2/etc,workdir=$2/overlay" overlay /etc
			mount --bind "$2/srv" /srv; mount --bind "$2/log" /var/log
			mount -t sysfs sysfs /sys; mount -t tmpfs -o mode=755 tmpfs /run; mount -t tmpfs tmpfs /dev/shm' \
			- "$name" "$nodes/$name" || skip "this machine does not allow an overlay on /etc"
		add_link "$name" eth0 "${addresses[@]}"
	done
}

make_device() { # make_device VARIABLE SIZE [LOSETUP-OPTION...]: the kernel detaches it when the test's processes have ended
	local device file
	file=$(mktemp "$nodes/device.XXXXXX")
	truncate -s "$2" "$file"
	device=$(losetup --find --show "${@:3}" "$file") || skip "this machine does not allow loop devices"
	# shellcheck disable=SC2217 # it only holds the device open
	sleep infinity <"$device" &
	until [ "$(readlink "/proc/$!/fd/0")" = "$device" ]; do sleep 0.01; done
	losetup --detach "$device"
	printf -v "$1" %s "$device"
}
file_of() { losetup --noheadings --output BACK-FILE "$1"; } # of such a device

configure() { on "$1" tee "/etc/daos/daos_$2.yml" >/dev/null; } # configure NODE server|agent|control <FILE
launch() { # launch NODE PROGRAM ARGUMENT...: in the background, with its output in the log that log_of names
	nsenter --target "$(cat "$nodes/$1.pid")" --net --uts --mount env -u DAOS_AGENT_DRPC_DIR "${@:2}" >>"$(log_of "$1" "$2")" 2>&1 &
	echo $! >"$nodes/$1.$2.pid"
}
log_of() { echo "$work/sys/log/$1.$2.log"; } # log_of NODE PROGRAM
start_server() { # start_server NODE OPTION...: returns once it answers
	local said deadline=$((SECONDS + 60))
	launch "$1" daos_server start "${@:2}"
	until said=$(on "$1" sh -c 'dmg -l localhost system query || dmg -i -l localhost system query' 2>&1) || [[ $said = *uninitialized* ]]; do
		{ kill -0 $! && [ $SECONDS -lt $deadline ]; } || { echo "$said"; cat "$(log_of "$1" daos_server)"; return 1; }
		sleep 0.05
	done
}
stop_server() {
	local pid
	pid=$(cat "$nodes/$1.daos_server.pid")
	kill "$pid"
	wait "$pid"
}
start_agent() { # start_agent NODE OPTION...
	launch "$1" daos_agent "${@:2}"
	eventually on "$1" test -S /var/run/daos_agent/daos_agent.sock
}
joined() { # joined NODE NUMBER: so many ranks have joined, as dmg on that node sees it
	[ "$(on "$1" dmg -j system query | grep -c '"state": "joined"')" = "$2" ]
}

# The files of "Set up several servers" in the manual, for two servers.
manual_file() { # manual_file server|agent|control
	awk -v first="# /etc/daos/daos_$1.yml" '/^## / { here = $0 == "## Set up several servers" }
		/^```/ { inside = 0 } here && index($0, first) == 1 { inside = 1 } inside' "$root/docs/setup/servers.md"
}
configure_site() { # configure_site SED-SCRIPT NODE...: the manual's files, edited, and certificates
	local node file
	daos_server generate-certs --dir "$work/certs" >/dev/null
	for node in "${@:2}"; do
		on "$node" cp -a "$work/certs" /etc/daos
		for file in server agent control; do manual_file $file | sed -e "$1" | configure "$node" $file; done
	done
}
with_mount() { # with_mount NODE POOL CONT COMMAND...: on that node, while the container is at /srv/mnt
	on "$1" mkdir -p /srv/mnt
	launch "$1" dfuse --foreground -m /srv/mnt --pool "$2" --cont "$3"
	local pid=$!
	until on "$1" mountpoint -q /srv/mnt; do
		kill -0 $pid
		sleep 0.02
	done
	on "$1" "${@:4}"
	on "$1" fusermount3 -u /srv/mnt
	wait $pid
}
store() { # store NODE POOL CONT: a tree and a large file
	rm -rf "$work/in"
	cp -r "$small_tree" "$work/in"
	head -c 9000000 /dev/urandom >"$work/in/large"
	with_mount "$@" cp -r "$work/in" /srv/mnt/
}
verify() { with_mount "$@" diff -r --no-dereference "$work/in" /srv/mnt/in; } # verify NODE POOL CONT: what store has stored
configure_tiers() { # configure_tiers NODE TIER...: a system of this server alone, with four targets
	# shellcheck disable=SC2016
	configure_site 's/srv\[1-2\]/srv1/; s/targets: 2/targets: 4/; /^  - class/,$d' "$1"
	printf '  - %s\n' "${@:2}" | on "$1" tee -a /etc/daos/daos_server.yml >/dev/null
}
fill() { # fill POOL-OPTION...: pool tank on srv1, with files
	start_agent srv1
	on srv1 dmg pool create "$@" tank
	on srv1 daos container create --type=POSIX tank files
	store srv1 tank files
}
