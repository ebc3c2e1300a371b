# shellcheck shell=bash
# A system without any mount, as in a plain Docker container: the first run, a kill, and a rebuild.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests first_run_without_mount
full_tests killed_without_mount rebuilt_without_mount
mountless_tests first_run_without_mount killed_without_mount rebuilt_without_mount
export DAOS_TEST_NO_MOUNT=1

setup() {
	daos-local start --dir "$work/sys" --port "$port" --no-mount --size 1GiB --copy "$small_tree" >first.log
	eventually has_replicas 3
}
holds() { # holds CONTAINER TREE
	rm -rf fetched
	daos filesystem copy --src "daos://tank/$1" --dst fetched
	diff -r --no-dereference "$2" fetched
}
printed() { grep -m 1 -F -- "$1" first.log | sed 's/^ *//; s/   .*//'; } # printed TEXT: the advised command that has it

first_run_without_mount() { # the commands that it prints work
	grep 'all copies equal their sources' first.log
	not grep -F 'cp -r' first.log
	daos-local status --dir "$work/sys" | grep 'not mounted; --no-mount'
	echo hello >SOMETHING
	eval "$(printed 'filesystem copy')"
	eval "$(printed 'filesystem find')" | grep SOMETHING
	[ "$(eval "$(printed LD_PRELOAD | sed 's|PROGRAM|cat /daos/SOMETHING|')")" = hello ]
	qs --stop
	qs | grep "found $(($(find "$small_tree" -type f | wc -l) + 1)) files"
}

killed_without_mount() { # kill -9 of every engine during a copy
	local copy
	daos container create --type=POSIX tank killed
	daos filesystem copy --src "$tree/." --dst daos://tank/killed --threads 1 &
	copy=$!
	has_begun() { [ -n "$(daos filesystem find daos://tank/killed -mindepth 1 -print -quit)" ]; }
	eventually has_begun
	signal_engines KILL
	wait $copy
	holds killed "$tree"
	[ "$(metric daos_engine_restarts_total)" -ge 4 ]
}

rebuilt_without_mount() { # after the rebuild of one rank, the files survive the loss of another
	local order
	dmg pool create --size=1GiB spare
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G1 spare twice
	daos filesystem copy --src "$small_tree/." --dst daos://spare/twice
	read -r -a order <<<"$(dispensable)"
	dmg pool exclude spare --ranks="$(ranks_of "${order[1]}")"
	is_rebuilt() { [[ $(dmg pool query spare) = *'Rebuild done'*'Data redundancy: normal'* ]]; }
	eventually is_rebuilt
	dmg system stop --force --ranks="$(ranks_of "${order[0]}")"
	daos filesystem copy --src daos://spare/twice --dst survived
	diff -r --no-dereference "$small_tree" survived
}
