# shellcheck shell=bash
# The encrypted fabric: what a record of the test's own switch shows, and the change-over of a running system.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests encrypted_fabric
full_tests fabric_changes_over members_read_from_the_client provider_cannot_encrypt

decline() { on "$1" sh -c "echo 'transport_config: {encrypt_fabric: false}' >>/etc/daos/daos_server.yml"; } # decline NODE
ranks_encrypt() { [ "$(dmg -j system query -v | jq -r '[.response.members[].encryption.fabric] | join(" ")')" = "$*" ]; }

record() { # record COMMAND...: the frames that the switch has carried meanwhile are then in $work/frames
	local recorder
	rm -f "$work/frames" "$work/recorded"
	on_switch python3 - "$work/frames" "$work/recorded" <<-'END' &
		import os, socket, struct, sys
		SO_RCVBUFFORCE, SOL_PACKET, PACKET_STATISTICS, ETH_P_ALL = 33, 263, 6, 3
		s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
		s.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 256 << 20)
		s.settimeout(0.05)
		with open(sys.argv[1], "wb") as out:
		    while True:
		        last = os.path.exists(sys.argv[2])
		        try:
		            out.write(s.recv(1 << 17))
		        except TimeoutError:
		            if last:
		                break
		assert struct.unpack("II", s.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))[1] == 0, "frames are missing"
	END
	recorder=$!
	eventually test -e "$work/frames"
	"$@"
	touch "$work/recorded"
	wait $recorder
}
write_markers() { # write_markers WORD: through the mounts of rp
	on c1 python3 - "$1" <<-'END'
		import os, sys
		word = sys.argv[1]
		for name, nr in (f"{word}-name", 10), (word, 100000):
		    with open(f"/srv/rp/{name}", "w") as file:
		        file.write(f"{word}-data" * nr)
		os.setxattr(f"/srv/rp/{word}", "user.marker", f"{word}-attribute".encode())
	END
	on c1 daos container create --properties=rd_fac:1 tank "$1-label"
	[ "$(on c2 grep -o -- "$1-data" "/srv/rp/$1" | wc -l)" = 100000 ]
}
markers_are_seen() { # markers_are_seen WORD
	local kind
	record write_markers "$1"
	for kind in data name attribute label; do grep -aoF -m 1 -- "$1-$kind" "$work/frames" | uniq | grep .; done
}
markers_are_hidden() { # markers_are_hidden WORD
	record write_markers "$1"
	[ "$(stat -c %s "$work/frames")" -gt 3000000 ]
	not grep -qaF -- "$1" "$work/frames"
	not grep -qaF DAOSTCP1 "$work/frames" # the start of a plain connection
}

encrypted_fabric() {
	make_cluster 2
	on s1 sh -c '(echo "transport_config: {encrypt_fabric: true}"; cat /etc/daos/daos_server.yml) >/srv/demands.yml'
	fails_with "remove the option -i" on s1 daos_server start -i -o /srv/demands.yml --check
	on s1 sh -c '(echo "provider: ofi+verbs"; cat /srv/demands.yml) >/srv/verbs.yml'
	fails_with "'ofi+verbs' cannot encrypt" on s1 daos_server start -o /srv/verbs.yml --check

	format_cluster
	dmg pool create --size=1GiB --tier-ratio=20,80 tank
	on c1 daos container create --type=POSIX --properties=rd_fac:1 tank rp
	for node in c1 c2; do mount_on $node tank rp --disable-caching; done
	markers_are_hidden encrypted
	ranks_encrypt true true

	on c1 env SSLKEYLOGFILE="$work/keys" daos pool query tank
	not test -s "$work/keys"
	fails_with "needs the provider ofi+tcp" on c1 env D_PROVIDER=ofi+net daos pool query tank
}

received() { # by all servers, in bytes
	local node
	for node in "${servers[@]}"; do on "$node" ip -j -s link show eth0; done | jq -s 'map(.[0].stats64.rx.bytes) | add'
}
members_read_from_the_client() {
	local before size=$((48 << 20))
	start_cluster 3
	make_containers
	head -c $size /dev/urandom >"$work/data"
	before=$(received)
	on c1 daos filesystem copy --src "$work/data" --dst daos://tank/ec/ # a new program, which has called no data member yet
	[ $(($(received) - before)) -lt $((size * 16 / 10)) ] # it is 2.5 times the size if the leader relays
	on c2 cmp "$work/data" /srv/ec/data
	for node in "${servers[@]}"; do not grep "are relayed" "$(log_of "$node" daos_server)"; done
	not on c1 bash -c ': </dev/tcp/s1/9191' # the metrics need telemetry_iface
}

provider_cannot_encrypt() {
	server_yml="provider: ofi+net"
	start_cluster 1
	ranks_encrypt false
	dmg pool create --size=256MiB tank
	on c1 daos pool query tank
	on s1 curl -sf --noproxy '*' http://localhost:9191/status.json | jq -e '.fabric_note == "the provider ofi+net cannot encrypt"'
}

fabric_changes_over() {
	local node
	make_cluster 3
	for node in s1 s2 s3; do decline $node; done
	format_cluster
	make_containers
	markers_are_seen plaintext

	# The mounts and the agents keep running. That of rp on c1 is idle meanwhile.
	for node in s1 s2 s3; do on $node sed -i /encrypt_fabric/d /etc/daos/daos_server.yml; done
	start_writers c1:ec c2:rp c2:ec
	dmg system restart --rolling --ranks=1
	eventually ranks_encrypt false true false
	on c2 daos pool query tank
	dmg system restart --rolling --ranks=0,2
	stop_writers
	record on c1 sh -c 'echo firstwords >/srv/rp/firstwords'
	not grep -qaF firstwords "$work/frames"
	sleep 10 # until the agent's cache has expired, a new program may begin with a plain connection
	markers_are_hidden switched

	# A plain connection gets an alert of TLS, and nothing else.
	on c1 python3 - <<-'END'
		import socket, struct
		s = socket.create_connection(("s1", 31416))
		s.sendall(struct.pack("<II8sHHI", 1, 16, b"DAOSTCP1", 1, 1, 0) + struct.pack("<IIQQQQ", 3, 8, 1, 0, 0, 1))
		assert s.recv(100) == bytes([21, 3, 3, 0, 2, 2, 71])
	END

	for node in s1 s2 s3; do decline $node; done
	start_writers
	dmg system restart --rolling
	stop_writers
	on c2 daos pool query tank
	sleep 10 # until the agent's cache has expired, a new program still encrypts
	markers_are_seen plainagain
}
