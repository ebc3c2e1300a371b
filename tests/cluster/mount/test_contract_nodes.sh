# shellcheck shell=bash
# The model of docs/use/consistency.md, with nodes that die or are fenced between two round trips (contract/nodes.py).
. "$(dirname "${BASH_SOURCE[0]}")/../contract/lib.sh"

full_tests contract_of_dead_nodes contract_of_fenced_nodes
long_tests contract_of_nodes_at_length

setup() { # a file has several groups, and not each of them needs every engine
	DAOS_LOCAL_TARGETS=3 qs --ranks 4 --size 4GiB --no-copy
	eventually has_replicas 3
	no_rebuilds
}

only_nodes() { check_contract "$1" --calls 2500 --lanes 1 --histories 1 --jobs 0 --races --faults "$1"; }

contract_of_dead_nodes() { only_nodes dead_nodes; }

contract_of_fenced_nodes() { only_nodes fenced_nodes; }

contract_of_nodes_at_length() { check_contract length --calls 100000 --races --faults dead_nodes fenced_nodes; }
