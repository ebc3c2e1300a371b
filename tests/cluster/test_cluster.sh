# shellcheck shell=bash
# Five servers and two client nodes.
. "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"

full_tests server_cut_off

server_cut_off() { # writers go on without an error while one server is cut off, and while another one is dead
	start_cluster 5
	make_containers
	start_writers
	isolate s4
	eventually redundancy_is tank degraded
	heal
	eventually rank_is 3 joined
	eventually redundancy_is tank normal
	kill_server s5
	eventually redundancy_is tank degraded
	start_server s5
	eventually redundancy_is tank normal
	stop_writers
}
