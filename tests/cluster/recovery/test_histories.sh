# shellcheck shell=bash
# Servers from older copies form a service of their own, and a recovery has to choose. See docs/operation/recovery.md.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests newer_history_kept history_chosen history_of_silent_servers cells_not_mixed cells_accepted_in_turn
full_tests three_ranks_given_up

rewrite() { # rewrite WORD
	# shellcheck disable=SC2016
	with_mount c1 tank c sh -c 'for i in $(seq 9); do yes "$0" | head -c 90000 >"/srv/mnt/$i"; done' "$1"
}
accepted() { # health asks for that if users have changed the other history
	if finds 'Rank . has returned with older storage.*may not have all'; then dmg system accept-storage --ranks=0-2; fi
	joined adm 3
}
holds() { # holds WORD: in all files and on all replicas
	eventually accepted
	eventually redundancy_is tank normal
	on c2 daos container set-prop tank c status:HEALTHY
	# shellcheck disable=SC2016
	with_mount c2 tank c sh -ec 'for i in $(seq 9); do yes "$0" | head -c 90000 | cmp - "/srv/mnt/$i"; done' "$1"
	on c2 daos container check tank c
}
boot() {
	local node
	for node; do launch "$node" daos_server start; done
	for node; do eventually listens "$node"; done
}
finds() { { dmg -l s2 system query -v 2>&1 || true; } | grep "$1"; }

# Rank 0 is off, and alone has "second" and the container "later". The others run with "first".
part_histories() { # part_histories [COMMAND]: it runs while there is one history
	server_yml="rebuild_delay: 0"
	start_cluster 3
	dmg pool create --size=300MiB --tier-ratio=40,60 tank
	eventually has_replicas 3
	on c1 daos container create --type=POSIX --properties=rd_fac:2 --file-oclass=RP_3G1 tank c
	rewrite first
	"${@:-true}"
	kill_server s3
	eventually redundancy_is tank degraded
	sleep 3 # the service logs the marks
	kill -STOP "$(engine_pid s2)"
	cp -a --sparse=always "$nodes/s2/srv/daos" "$nodes/s2/srv/copy"
	sleep "${pause_s:-0}"
	kill -CONT "$(engine_pid s2)"
	rewrite second
	on c1 daos container create --properties=rd_fac:0 tank later # with rd_fac 1, it would need the ranks that are given up
	sleep 3 # the service logs the marks
	rewrite second # an engine stores with its next write which of its marks are logged
	kill_server s1
	kill_server s2
	rm -r "$nodes/s2/srv/daos"
	mv "$nodes/s2/srv/copy" "$nodes/s2/srv/daos"
	boot s2 s3
	eventually rank_is 2 joined
	with_mount c2 tank c grep -c first /srv/mnt/1 # a reader changes nothing
}
meet() { # meet SERVER...: they start, health finds the two histories, and all engines stop
	boot "$@"
	eventually finds 'newer storage than the management service\|newer than the recovered'
	dmg system stop --force
}
go_on() { # go_on SERVER: after a recovery there
	boot "$1"
	dmg system start || true # it may return before the outdated ranks have joined
}

newer_history_kept() {
	part_histories
	boot s1
	eventually finds 'newer storage than the management service'
	fails_with "would mix old and new data" dmg system accept-storage --ranks=0
	dmg system stop --force
	stop_server s2
	says "two different histories" on s2 daos_server ms status
	says "that of ranks 1-2 (no user has changed it) is given up" on s2 daos_server ms recover
	on s2 daos_server ms recover # it may be run again
	go_on s2
	eventually joined adm 3 # without a further command
	holds second
	on c1 daos container query tank later
}

history_chosen() {
	part_histories
	rewrite third
	meet s1
	stop_server s3
	fails_with "users have changed data in both" on s3 daos_server ms recover --force
	fails_with "the system has no rank 7" on s3 daos_server ms recover --keep-rank=7
	fails_with "takes the number of one rank" on s3 daos_server ms recover --keep-rank=0-1
	on s3 daos_server ms recover --keep-rank=2
	go_on s3
	holds third
	fails_with DER_NONEXIST on c1 daos container query tank later
}

# The first recovery cannot see the other history.
history_of_silent_servers() {
	part_histories
	rewrite third
	kill_server s2
	kill_server s3
	on s1 daos_server ms recover --force
	boot s1
	eventually rank_is 0 joined
	meet s2 s3
	stop_server s1
	fails_with "users have changed data in both" on s1 daos_server ms recover --force
	on s1 daos_server ms recover --keep-rank=0
	go_on s1
	holds second
}

coded_store() {
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --dir-oclass=RP_3G1 --file-oclass=EC_2P1G1 tank coded
	# shellcheck disable=SC2016
	with_mount c1 tank coded sh -c 'for i in $(seq 24); do yes first | head -c 1M >"/srv/mnt/$i"; done'
}
coded_check() { # a file has the kept history's contents, or gives an error if the other has changed it
	# shellcheck disable=SC2016
	with_mount c2 tank coded sh -ec 'for i in $(seq 24); do
		if cat "/srv/mnt/$i" >/srv/got; then yes first | head -c 1M | cmp - /srv/got; else [ "$i" -le 18 ]; fi
	done'
}
# Each stripe needs a rank of the history that is given up, which has overwritten, changed or removed files.
coded_recover() { # coded_recover COMMAND: it stores the files
	pause_s=6 part_histories "$@" # an election follows, so both histories usually get the same term
	# shellcheck disable=SC2016
	with_mount c1 tank coded sh -ec 'cd /srv/mnt; for i in $(seq 6); do
		yes third | head -c 1M | dd of="$i" bs=1M iflag=fullblock conv=notrunc status=none
		echo third | dd of="$((i + 6))" conv=notrunc status=none
		rm "$((i + 12))"
	done'
	meet s1
	stop_server s1
	on s1 daos_server ms recover --keep-rank=0
	go_on s1
}
coded_repair() {
	eventually accepted
	finds 'coded.*UNCLEAN' >"$work/unclean" || true
	on c1 daos container set-prop tank coded status:HEALTHY
	holds second
	coded_check
	[ -s "$work/unclean" ]
	on c1 daos filesystem check --flags=evict,unlink,relink tank coded
	says "The repair is complete" on c1 daos filesystem check --flags=evict,remove tank coded
	kill_server s3
	coded_check
}
cells_not_mixed() {
	coded_recover coded_store
	coded_repair
}

aggregated_store() {
	coded_store
	sleep 6 # EC aggregation encodes the partial writes
}
# The rank with the older copy has joined when the other is accepted, so it empties its shards.
cells_accepted_in_turn() {
	coded_recover aggregated_store
	eventually finds 'Rank 2 has returned with older storage'
	dmg system accept-storage --ranks=2
	eventually rank_is 2 joined
	coded_repair
}

# The other history removes open files, while its clocks are ahead. Some of its orphans have no replica on the rank that is kept.
# shellcheck disable=SC2016
three_ranks_given_up() {
	local node rank faketime
	faketime=$(compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1') || skip "libfaketime is not installed"
	server_yml="rebuild_delay: 0" target_nr=2
	start_cluster 4
	dmg pool create --size=800MiB --tier-ratio=40,60 tank
	eventually eval '[ "$(replica_servers | xargs)" = "s1 s2 s3" ]'
	on c1 daos container create --type=POSIX --properties=rd_fac:1 --dir-oclass=RP_3G1 --file-oclass=RP_3G1 tank c
	with_mount c1 tank c sh -ec 'cd /srv/mnt; for i in $(seq 24); do mkdir "d$i"; yes first | head -c 200000 >"d$i/f"; done'
	kill_server s3
	eventually redundancy_is tank degraded
	sleep 3 # the service logs the marks
	kill -STOP "$(engine_pid s2)" "$(engine_pid s4)"
	for node in s2 s4; do cp -a --sparse=always "$nodes/$node/srv/daos" "$nodes/$node/srv/copy"; done
	kill -CONT "$(engine_pid s2)" "$(engine_pid s4)"
	rewrite second
	on c1 daos container create --properties=rd_fac:0 tank later
	sleep 3
	rewrite second
	for node in s1 s2 s4; do kill_server $node; done
	for node in s2 s4; do
		rm -r "$nodes/$node/srv/daos"
		mv "$nodes/$node/srv/copy" "$nodes/$node/srv/daos"
	done

	for node in s2 s3 s4; do LD_PRELOAD=$faketime DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 FAKETIME=+240 launch $node daos_server start; done
	for rank in 1 2 3; do eventually rank_is $rank joined; done
	mount_on c1 tank c
	on c1 bash -ec 'for file in /srv/c/d*/f; do exec {fd}<"$file"; done; rm /srv/c/d*/f; touch removed; exec sleep infinity' &
	eventually rm removed
	sleep 3 # the service logs the marks
	for node in s2 s3 s4; do kill_server $node; done
	on c1 umount --force --lazy /srv/c
	boot s2 s3 s4
	eventually rank_is 2 joined
	meet s1
	stop_server s1
	on s1 daos_server ms recover --keep-rank=0
	go_on s1

	# All three ask to join at one moment, so that no join has moved the system time before their losses are recorded.
	for node in s2 s3 s4; do kill -STOP "$(engine_pid $node)"; done
	dmg system accept-storage --ranks=1-3
	sleep 1
	kill -STOP "$(engine_pid s1)"
	for node in s2 s3 s4; do kill -CONT "$(engine_pid $node)"; done
	sleep 0.4
	kill -CONT "$(engine_pid s1)"
	eventually joined adm 4
	eventually redundancy_is tank normal
	finds 'Container c of.*UNCLEAN'
	on c2 daos container set-prop tank c status:HEALTHY
	on c2 daos filesystem check --flags=evict,unlink,relink tank c
	on c2 daos filesystem check --flags=evict,remove tank c
	with_mount c2 tank c sh -ec 'for file in /srv/mnt/d*/f; do yes first | head -c 200000 | cmp - "$file"; done'
}
