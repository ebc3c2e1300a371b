# shellcheck shell=bash
# The round trips that programs wait for, one after another. `bench/run trips` has more of them.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

export DAOS_TEST_TRANSPORT=tcp # the counter forwards TCP
default_tests write_takes_one_trip

setup() {
	DAOS_LOCAL_TARGETS=3 qs --ranks 1 --size 1GiB --no-copy
	gcc -O2 -o "$work/count_trips" "$helpers/programs/count_trips.c"
}

# Mount the container at $work/far, in a network namespace behind the counter.
far_mount() { # far_mount [OPTION-OF-DFUSE...]
	local first
	unshare --net true || skip "the machine allows no network namespace"
	first=$(sed -n 's/^ *fabric_iface_port: //p' "$work/sys/etc/daos_server.yml")
	unshare --net sh -c 'ip link set lo up && touch linked && exec sleep infinity' &
	far_net=/proc/$!/ns/net
	eventually rm linked
	rm -f counts
	# shellcheck disable=SC2046
	"$work/count_trips" "$far_net" counts "$BASHPID,$(engines | xargs | tr ' ' ,)" $(seq "$first" $((first + 3))) &
	eventually test -s counts
	mkdir -p far
	far dfuse --foreground -m "$work/far" --pool tank --cont home "$@" &
	trap 'umount -l "$work/far"' EXIT
	eventually mountpoint -q far
}
far() { nsenter --net="$far_net" "$@"; }
trips() { od -An -tu8 -N8 counts; }
trips_at_most() { # trips_at_most LIMIT COMMAND...
	local nr
	nr=$(trips)
	far "${@:2}"
	nr=$(($(trips) - nr))
	echo "${*:2}: $nr round trips, of at most $1"
	[ "$nr" -gt 0 ] && [ "$nr" -le "$1" ]
}

write_takes_one_trip() {
	head -c 64M /dev/urandom >data
	far_mount
	trips_at_most 80 dd if=data of=far/written bs=1M status=none
	cmp data "$mnt/written"
}
