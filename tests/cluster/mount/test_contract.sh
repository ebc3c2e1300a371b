# shellcheck shell=bash
# The model tests of docs/use/consistency.md. Their programs are in contract/.
. "$(dirname "${BASH_SOURCE[0]}")/../contract/lib.sh"

default_tests contract_holds
full_tests contract_whole_round contract_with_write_behind contract_with_faults contract_of_streams contract_of_killed_writers contract_of_orders
full_tests contract_of_keepers
long_tests contract_at_length

setup() {
	qs --ranks 3 --size 2GiB --no-copy
	eventually has_replicas 3
	no_rebuilds
}

contract_holds() { check_contract brief --lanes 3 --histories 8 --jobs 3 --races data replaced create rename appends counter mapped_counter pairs kept_locks sole_appends data_orders; }

contract_whole_round() { check_contract plain; }

contract_with_write_behind() {
	check_contract behind_on --calls 8000 --dfuse-option=--write-behind=on
	check_contract behind_all --calls 8000 --dfuse-option=--write-behind=all
}

contract_with_faults() { check_contract faults --calls 45000 --faults; }

contract_of_streams() {
	check_contract streams --calls 2000 --lanes 1 --histories 1 --jobs 0 --races {killed,stopped}_{creator,writer,reader} --dfuse-option=--write-behind=on
}

contract_of_killed_writers() { check_contract killed --lanes 1 --histories 1 --jobs 0 --races --faults killed_writers; }

contract_of_keepers() { check_contract keepers --lanes 1 --histories 1 --jobs 0 --races kept_locks sole_appends --faults absent_keepers; }

contract_of_orders() { check_contract orders --lanes 2 --histories 2 --jobs 0 --races all_orders all_data_orders; }

contract_at_length() { check_contract length --calls 200000 --histories 48 --jobs 24 --faults --dfuse-option=--thread-count=32; }
