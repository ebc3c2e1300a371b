# shellcheck shell=bash
# A system of several servers and client nodes for one test, with links that can be cut and writers that verify what they read.
#
# Server sN is rank N - 1 at 10.0.0.N, with its storage in /srv/daos. The client nodes are c1 and c2, and dmg runs on adm.
# The system ends with the test that started it. tests/README.md lists the functions.
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

target_nr=1   # of each engine
server_yml="" # more lines for daos_server.yml

setup() { :; }
dmg() { on adm dmg "$@"; }

# --- the system ---

configure_server() { # configure_server NODE RANK FIRST-SERVERS
	configure "$1" server <<-END
		mgmt_svc_replicas: ["$3"]
		control_iface: eth0
		telemetry_port: 9191
		$server_yml
		engines:
		- targets: $target_nr
		  rank: $2
		  fabric_iface: eth0
		  storage:
		  - class: file
		    scm_mount: /srv/daos/scm
		  - class: file
		    bdev_list: [/srv/daos/nvme]
	END
}
make_cluster() { # make_cluster SERVER-COUNT: the nodes, their certificates and their configuration; nothing runs yet
	local first="s[1-$(($1 < 3 ? $1 : 3))]" node
	mapfile -t servers < <(seq -f s%g "$1")
	families=4
	make_nodes "${servers[@]}" c1 c2 adm
	on_switch nft 'add table bridge faults; add chain bridge faults lose { type filter hook forward priority 0; }' ||
		skip "this machine has no packet filter for bridges"
	[ -d "$work/certs" ] || daos_server generate-certs --dir "$work/certs" >/dev/null
	for node in "${servers[@]}" c1 c2 adm; do on "$node" cp -a "$work/certs" /etc/daos; done
	for node in "${servers[@]}"; do configure_server "$node" $((${node#s} - 1)) "$first"; done
	for node in c1 c2; do echo "access_points: [\"$first\"]" | configure "$node" agent; done
	echo "hostlist: [\"s[1-$1]\"]" | configure adm control
}
format_cluster() { # starts and formats what make_cluster has configured, and starts the agents
	local node
	for node in "${servers[@]}"; do launch "$node" daos_server start; done
	for node in "${servers[@]}"; do eventually listens "$node"; done
	dmg storage format
	eventually joined adm ${#servers[@]} # the format of an earlier release may return sooner
	for node in "${servers[@]}"; do on "$node" sed -i '/^  rank:/d' /etc/daos/daos_server.yml; done
	for node in c1 c2; do start_agent "$node"; done
}
start_cluster() { # start_cluster SERVER-COUNT
	make_cluster "$1"
	format_cluster
}
listens() { [ -n "$(on "$1" ss -Hltn 'sport = 10001')" ]; }

mount_on() { # mount_on NODE POOL CONTAINER [OPTION...]: at /srv/CONTAINER on that node
	on "$1" mkdir -p "/srv/$3"
	launch "$1" dfuse --foreground -m "/srv/$3" --pool "$2" --cont "$3" "${@:4}"
	until on "$1" mountpoint -q "/srv/$3"; do
		kill -0 $!
		sleep 0.02
	done
}
# shellcheck disable=SC2120 # the options may be absent
make_containers() { # pool tank with the containers rp (two replicas) and ec (2+1), mounted on c1 and c2
	local node
	dmg pool create --size=1GiB --tier-ratio=20,80 "$@" tank
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2GX tank rp
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=EC_2P1GX tank ec
	for node in c1 c2; do
		mount_on "$node" tank rp --disable-caching
		mount_on "$node" tank ec --disable-caching
	done
}

# --- questions ---

server_pid() { cat "$nodes/$1.daos_server.pid"; }
engine_pid() { ps -o pid= --ppid "$(server_pid "$1")" | xargs; }
replica_servers() { # prints those with a replica of the management service
	dmg -j system leader-query | jq -r '.response.replicas[] | "s\(split(":")[0] | split(".")[3] | tonumber % 100)"' | sort
}
rank_is() { # rank_is RANK STATE: in the spelling of dmg -j system query
	[ "$(dmg -j system query | jq -r ".response.members[] | select(.rank == $1) | .state")" = "$2" ]
}
redundancy_is() { dmg pool query "$1" | grep "Data redundancy: $2" >/dev/null; } # redundancy_is POOL normal|degraded

# --- faults ---

engine_ports_are_free() { [ -z "$(on "$1" ss -Hltun '( sport >= :31416 and sport < :31480 )')" ]; }
kill_server() { # with its engine; start_server starts it again
	local server
	server=$(server_pid "$1")
	# shellcheck disable=SC2046
	kill -KILL "$server" $(engine_pid "$1")
	wait "$server" || true
	eventually engine_ports_are_free "$1"
}
lose() { on_switch nft add rule bridge faults lose "$@" drop; } # lose NFT-MATCH...
drop() { # drop FROM TO...: in one direction
	local to
	for to in "${@:2}"; do lose iifname "\"$1-eth0\"" oifname "\"$to-eth0\""; done
}
cut_links() { # cut_links NODE OTHER...: in both directions
	local other
	for other in "${@:2}"; do
		drop "$1" "$other"
		drop "$other" "$1"
	done
}
isolate() { # isolate NODE [NFT-MATCH...]: loses all its frames, or those that match
	lose iifname "\"$1-eth0\"" "${@:2}"
	lose oifname "\"$1-eth0\"" "${@:2}"
}
drop_large() { isolate "$1" meta length gt "$2"; } # drop_large NODE BYTES
heal() { on_switch nft flush chain bridge faults lose; }

# --- writers ---

start_writers() { # start_writers [NODE:CONTAINER...]: each changes files at random and compares them with what it wrote
	local where dir
	writers=()
	rm -f "$work/enough"
	[ $# -gt 0 ] || set -- c1:rp c2:ec
	for where; do
		dir=$(on "${where%:*}" mktemp -d "/srv/${where#*:}/writer.XXXX")
		on "${where%:*}" python3 "$helpers/programs/rewriter.py" "$dir" "$work/enough" &
		writers+=($!)
	done
}
stop_writers() { # fails if a writer got an error or wrong bytes
	local pid
	touch "$work/enough"
	for pid in "${writers[@]}"; do wait "$pid"; done
}
