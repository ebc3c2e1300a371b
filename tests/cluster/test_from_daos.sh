# shellcheck shell=bash disable=SC2016
# The files, scripts and habits of a site that comes from the original DAOS.
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

full_tests site_playbook ssds_given_back
full_tests older_files original_package_stays original_server_met container_moved

setup() { :; }

sample() { # sample NAME: the sum of that metric on srv1
	on srv1 curl -sf --noproxy '*' http://127.0.0.1:9191/metrics | awk -v name="$1{" 'index($0, name) == 1 { sum += $NF; nr++ } END { if (nr) print sum }'
}
handles_are() { [ $(($(sample engine_pool_ops_cont_open) - $(sample engine_pool_ops_cont_close))) = "$1" ]; }

site_playbook() {
	local name
	make_nodes srv1 srv2 client
	"$prefix/lib64/daos/certgen/gen_certificates.sh" "$nodes"
	fails_with "daosCA exists" "$prefix/lib64/daos/certgen/gen_certificates.sh" "$nodes"
	ls "$nodes"/daosCA/{private/daosCA.key,certs/clients/agent.crt}
	cp -aT "$nodes/daosCA/certs" "$work/certs"
	configure_site 's/^control_iface:.*/fault_path: ""\ntelemetry_port: 9191\ntelemetry_daos_names: true/; /^mgmt_svc/s/srv\[1-2\]/srv1/' srv1 srv2 client
	start_server srv1 --insecure
	omits 10.0.0.1: on srv1 ss -Hltn
	stop_server srv1

	start_server srv1
	start_server srv2
	omits 10.0.0.1:9191 on srv1 ss -Hltn
	fails_with '"error": "system is uninitialized (storage format required?)"' on client dmg -j system query
	on client dmg storage format
	eventually joined client 2

	fill --scm-size=64MiB --nvme-size=100MiB
	verify srv1 tank files
	on srv1 daos container destroy tank files
	eventually handles_are 0
	[ "$(sample engine_rank) $(sample engine_events_dead_ranks) $(sample engine_pool_ops_cont_destroy)" = "0 0 1" ]
	for name in pool_{ops,xferred}_{fetch,update} io_latency_{fetch,update}_mean pool_ops_{cont_open,pool_{,dis}connect}; do
		[ "$(sample "engine_$name")" -gt 0 ]
	done

	on srv1 self_test -j -u --group-name daos_server --endpoint 0-1:0,3 --repetitions 3 --message-size '(0 0) (b5000000 0),i100 b1048578,b9' |
		jq -e '[.response[].size] == ["i0 i0", "b5000000 i0", "i100 b1048578", "b9 b9"] and ([.response[].endpoints[].rpcs] | add) == 48'
	for name in rx tx; do [ "$(on srv2 cat /sys/class/net/eth0/statistics/${name}_bytes)" -gt 8000000 ]; done
	fails_with "there is no rank 7" on srv1 self_test -e 7:0
	fails_with "is not a list such as" on srv1 self_test -s '1 2 3'
	fails_with "endpoint 1:9" on srv1 self_test -e 1:9 -s 0
}

ssds_given_back() { # in a /sys of the node's own
	local pci=/sys/bus/pci
	make_nodes srv1
	on srv1 daos_server config generate --ms-replicas=srv1 --control-metadata-path='/srv/a: b' | configure srv1 server
	on srv1 daos_server start --check --insecure
	on srv1 sh -ec 'mount -t tmpfs tmpfs /sys; mkdir -p $1/devices; cd $1/devices; : >../drivers_probe
		for d in 0000:01:00.0 0000:02:00.0 0000:03:00.0; do
			mkdir -p $d/driver; touch $d/driver/unbind $d/driver_override; echo DRIVER=vfio-pci >$d/uevent; echo 0x010802 >$d/class
		done
		echo 0x020000 >$d/class' - $pci
	says "SPDK has the SSD 0000:02:00.0" on srv1 daos_server nvme scan --ignore-config
	says "need no preparation" on srv1 daos_server nvme prepare
	fails_with "by their PCI addresses" on srv1 daos_server nvme reset nvme0
	on srv1 daos_server nvme reset --pci-block-list=01:00.0
	[ "$(on srv1 sh -c "cat $pci/devices/*/driver/unbind $pci/devices/*/driver_override $pci/drivers_probe" | xargs)" = "0000:02:00.0 nvme 0000:02:00.0" ]
	fails_with ndctl on srv1 daos_server scm prepare --force
	fails_with "dmg -l localhost support" on srv1 daos_server support collect-log --archive
}

older_files() { # `start --check` says what to change in them
	local ram='{class: ram, scm_mount: /srv/scm, scm_size: 1}'
	make_nodes srv1
	configure srv1 server <<<"servers: [{targets: 1}]"
	fails_with "rename it to 'engines'" on srv1 daos_server start --check --insecure
	configure srv1 server <<<"engines: [{targets: 1, scm_mount: /srv/scm}]"
	fails_with "move it into a tier" on srv1 daos_server start --check --insecure
	configure srv1 server <<<"{mgmt_svc_replicas: [srv1], provider: ofi+tcp, engines: [{targets: 1, first_core: 0, pinned_numa_node: 0, fabric_iface: eth0,
  fabric_iface_port: 31416, storage: [$ram, {class: file, bdev_list: [/srv/bdev], bdev_size: 1}]}]}"
	says "is valid" on srv1 daos_server start --check --insecure
	omits "no effect beside" on srv1 daos_server start --check --insecure
	on srv1 touch /srv/bdev
	fails_with "perhaps with pools of DAOS" on srv1 daos_server start --check --insecure
}

install_package() { # install_package VERSION MAINTAINER-LINE: an empty daos-server, into a root of the test's own
	printf '%s\n' "Package: daos-server" "Version: $1" "$2" "Architecture: all" "Description: test" >deb/DEBIAN/control
	dpkg-deb --build deb server.deb && dpkg --root="$work/dpkg" --log=/dev/null --force-script-chrootless --install server.deb
}
original_package_stays() {
	local ours
	ours=$(grep ^Maintainer "$root/debian/control")
	mkdir -p deb/DEBIAN "$work"/dpkg/var/lib/dpkg/{info,updates}
	install_package 2.6.4 "Maintainer: other <other@other.invalid>"
	cp "$root/debian/daos-server.preinst" deb/DEBIAN/preinst
	fails_with "daos-server 2.6.4 is the original DAOS" install_package 4.0.0 "$ours"
	says "2.6.4 installed" dpkg-query --root="$work/dpkg" -Wf '${Version} ${db:Status-Status}' daos-server
	dpkg --root="$work/dpkg" --log=/dev/null --remove daos-server
	install_package 2.8.0 "$ours"
	install_package 4.0.0 "$ours"
}

original_server_met() {
	make_nodes srv1
	configure_tiers srv1 '{class: file, scm_mount: /srv/scm}'
	on srv1 mkdir -p /srv/scm/control_raft
	start_server srv1
	fails_with "/srv/scm holds data of DAOS" on srv1 dmg system query
	# gRPC greets with a frame of HTTP/2.
	launch srv1 python3 -c 'import socket
server, peers = socket.create_server(("127.0.0.1", 10002)), []
while True:
    peers.append(server.accept()[0])
    peers[-1].sendall(bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))'
	eventually fails_with "a server of the original DAOS" on srv1 dmg -i -l 127.0.0.1:10002 system query
}

manual_commands() { # manual_commands HEADING
	awk -v heading="## $1" '/^## / { here = $0 == heading } /^```/ { inside = /sh/; next } here && inside' "$root/docs/setup/from-daos.md" |
		sed "s|/opt/daos/daos_|$work/sys/etc/daos_|; s|/opt/daos|$prefix|g; s|/run/daos_agent_new|$DAOS_AGENT_DRPC_DIR|"
}
container_moved() { # by the commands of the manual; a second system stands in for the original
	local dir=$work/old
	trap 'daos-local remove --dir "$work/old"' EXIT
	rm -rf "$work/sys" # the logs of other tests
	qs --ranks 2 --size 1GiB --no-copy
	daos-local start --dir "$dir" --mount "$dir.mnt" --port $((port + 1)) --ranks 2 --size 1GiB
	unset -f dmg
	old() {
		[ "$1" != dmg ] || set -- dmg -o "$dir/etc/daos_control.yml" "${@:2}"
		DAOS_AGENT_DRPC_DIR=$dir/run/agent "$@"
	}
	eval "$(manual_commands "Two installations on one node" | sed -n '/^new()/,$p')"
	mkdir -p theirs
	echo 'raise SystemExit(1)' | tee theirs/pydaos.py >theirs/libdaos.so.2
	PYTHONPATH=$PWD/theirs LD_LIBRARY_PATH=$PWD/theirs new sh -c 'daos pool query tank && python3 -c "import pydaos"'

	daos -j pool query-targets tank --rank=0 | jq -e '.response[0].space'

	old dmg pool create --scm-size=64MiB --user=bin@ --group=daemon@ lake
	old dmg pool update-acl lake --entry=A::root@:rw
	eval "$(manual_commands "Create a pool" | sed 's/tank/lake/g; s/--size=10TB/--scm-size=64MiB/')"
	new dmg pool get-acl lake | diff lake.acl -

	old daos filesystem copy --src "$small_tree" --dst daos://lake/results
	eval "$(manual_commands "Move the containers" | sed "s/tank/lake/g; s|/usr/lib64|$prefix/lib64|; s|/run/daos_agent |$dir/run/agent |")" >moved.log
	grep -x "The move of pool lake is complete." moved.log
	daos filesystem copy --src daos://lake/results/small_tree --dst moved
	diff -r --no-dereference "$small_tree" moved
}
