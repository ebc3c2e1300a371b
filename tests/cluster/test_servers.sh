# shellcheck shell=bash
# Systems of several servers, each in namespaces of its own, set up as docs/setup/servers.md says.
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

full_tests two_servers
full_tests server_order slow_first_server ipv6_servers wiped_first_server taken_ports opaque_addresses

setup() { :; }

use_system() { # use_system CLIENT: a pool on both servers, and a replicated container with files
	start_agent "$1"
	says "Storage Ranks        : [0-1]" on "$1" dmg pool create --size=1GiB tank
	on "$1" daos container create --type=POSIX --properties=rd_fac:1 tank files
	store "$1" tank files
	verify "$1" tank files
}
both_results() { # both_results NODE COMMAND...: one row says OK for both ranks
	on "$@" | grep -E '^\[0-1\] +[a-z]+ +OK'
}

two_servers() {
	make_nodes srv1 srv2 client
	configure_site '' srv1 srv2 client
	start_server srv2
	start_server srv1
	on client dmg storage format
	joined client 2
	use_system client

	on client dmg -l srv1 system stop --rank-hosts=srv2.site | grep -E '^1 +stop +OK'
	on client dmg -l srv1 system start | grep -E '^\[0-1\] +start +OK'
	joined client 2
}

# The second server is formatted, and even restarted, before the first exists.
server_order() {
	make_nodes srv1 srv2 client
	configure_site 's/^mgmt_svc_replicas:.*/mgmt_svc_replicas: [srv1.site]/' srv1 srv2 client
	start_server srv2
	says "have not joined yet" on client dmg -l srv2 storage format
	stop_server srv2
	start_server srv2
	start_server srv1
	says "srv2: nothing to format" on client dmg storage format
	eventually joined client 2
	use_system client

	both_results client dmg -l srv1 system stop
	both_results client dmg -l srv1 system start
	verify client tank files

	stop_server srv2
	fails_with "10.0.0.2:10001: no daos_server answers" on client dmg system start
	eventually not joined client 2
	says "leaves out rank 1" on client dmg pool create --size=1GiB small
	stop_server srv1
	start_server srv2
	start_server srv1
	eventually joined client 2
	verify client tank files

	echo "name: other" | on client tee -a /etc/daos/daos_control.yml
	says "key 'name': srv1 belongs to system 'daos_server', not to 'other'" on client dmg pool list
}

slow_first_server() { # it takes longer than the 10 s that another server waits for a system
	make_nodes srv1 srv2 client
	configure_site '' srv1 srv2 client
	mkdir -p slow/bin
	cp "$prefix/bin/daos_server" slow/bin
	ln -s "$prefix/lib64" slow
	printf '#!/bin/sh\nsleep 14\ntouch "%s"\nexec "%s" "$@"\n' "$work/slow/slept" "$prefix/bin/daos_engine" >slow/bin/daos_engine
	chmod +x slow/bin/daos_engine
	PATH=$work/slow/bin:$PATH start_server srv1
	start_server srv2
	on client dmg storage format 2>&1 | tee said
	test -e slow/slept
	not grep "not joined" said
	joined client 2
}

ipv6_servers() {
	families=6
	make_nodes srv1 srv2 client
	configure_site 's/^mgmt_svc_replicas:.*/mgmt_svc_replicas: ["fd00::1"]/' srv1 srv2 client
	start_server srv1
	start_server srv2
	on client dmg -l '[fd00::1]:10001,srv2' storage format
	says "[fd00::2]:10001" on client dmg system query -v
	use_system client
	both_results client dmg system stop
	both_results client dmg system start
}

# Empty storage forms no system by itself while another server may have one.
wiped_first_server() {
	make_nodes srv1 srv2
	configure_site '' srv1 srv2
	start_server srv1 --auto-format
	eventually says "storage is empty, and srv2 does not answer" on srv1 dmg -l srv1 system query -v
	start_server srv2 --auto-format
	eventually joined srv1 2
	on srv1 dmg system stop
	stop_server srv1
	rm -r "$nodes/srv1/srv/daos"
	start_server srv1 --auto-format
	fails_with "storage is empty, but srv2 has a system" on srv1 dmg -l srv1 storage format
	not test -e "$nodes/srv1/srv/daos/scm/engine.sb"
}

refused_start() { # refused_start TEXT SED-SCRIPT: of a second server on srv1; one line, and nothing is formatted
	local said
	manual_file server | sed -e 's|/srv/daos|/srv/other|' -e "$2" >"$work/other.yml"
	not on srv1 daos_server start --auto-format -o "$work/other.yml" >"$work/said" 2>&1
	said=$(cat "$work/said")
	[[ $said = "ERROR: daos_server: $work/other.yml: line "*"$1"* && $said != *$'\n'* ]] || { echo "$said"; return 1; }
	not test -e "$nodes/srv1/srv/other"
}
taken_ports() {
	make_nodes srv1
	configure_site '/^mgmt_svc_replicas/d' srv1
	start_server srv1 --auto-format
	eventually joined srv1 1
	refused_start "key 'port': cannot listen on 10.0.0.1 port 10001: Address already in use" '1a port: 10001'
	refused_start "key 'engines[0].fabric_iface_port': cannot listen on port 31416: it is in use" '1a port: 10002'
	refused_start "key 'control_iface': no interface 'eth7' is up with an IP address; this machine has: lo, eth0" \
		's/^control_iface:.*/control_iface: eth7/'
	refused_start "key 'engines[0].fabric_iface': no interface 'ib0'" 's/fabric_iface:.*/fabric_iface: ib0/; 1a port: 10002'
	refused_start "key 'provider': 'ofi+verbs' is not available on interface 'eth0'" '1a port: 10002\nprovider: ofi+verbs'
}

# As with verbs and cxi, an endpoint of this provider has a new address after each restart.
opaque_addresses() {
	local node n=0
	make_nodes srv1 srv2 client
	for node in srv1 srv2 client; do add_link $node ib0 10.1.0.$((++n))/24; done
	configure_site 's/fabric_iface:.*/fabric_iface: ib0/; /^control_iface/a provider: ofi+net;ofi_rxm' srv1 srv2 client
	start_server srv1
	start_server srv2
	on client dmg storage format
	use_system client
	on srv2 ss -Hltnp | grep daos_engine >"$work/listening"
	not grep -v ' 10\.1\.0\.2:' "$work/listening"

	# a client that outlives the engines
	with_mount client tank files sh -ec "dmg system stop; dmg system start; diff -r --no-dereference '$work/in' /srv/mnt/in"
}
