# shellcheck shell=bash
# Storage that is lost, and data that moves: rebuild, replacement, drain, reintegration, extension.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests missing_file
full_tests first_rank_wiped leaked
full_tests two_down beside_unprotected too_wide extended_while_down damaged_by_default refusals drain_and_extend lost_in_a_row unclean excluded_rank foreign_storage
full_tests full_pool_resyncs narrowed remains_removed

storage=$work/sys/storage

setup() {
	rank_nr=7
	[[ " $* " != *" lost_in_a_row "* && " $* " != *" drain_and_extend "* ]] || rank_nr=9 # EC_4P2, and three to lose
	echo "$rank_nr" >"$work/rank_nr"
	qs --ranks "$rank_nr" --size 1GiB --no-copy
	qs --stop
	echo 'rebuild_delay: 8' >>"$work/sys/etc/daos_server.yml"
	qs --no-copy
	no_rebuilds # of quickstart's pool
	mkdir -p "$work/files" "$work/m"
	for i in $(seq 60); do head -c $((i * i * 97)) /dev/urandom >"$work/files/$i"; done
}

mounted() { # mounted POOL CONTAINER COMMAND...: on $work/m
	dfuse -m "$work/m" --pool "$1" --cont "$2" --disable-caching
	"${@:3}"
	unmount "$work/m"
}
fill() { # fill POOL CLASS RD_FAC: a container of that name, with the files
	daos container create --type=POSIX --properties="rd_fac:$3" --file-oclass="$2" "$1" "$2"
	mounted "$1" "$2" cp -r "$work/files" "$work/m/"
}
intact() { # intact POOL CONTAINER...
	local c
	for c in "${@:2}"; do mounted "$1" "$c" diff -r "$work/files" "$work/m/files"; done
}
never_wrong() { # each file on $work/m has its bytes or gives an I/O error, and both happen
	local f good=0
	bad=0 bad_small=0
	for f in "$work"/files/*; do
		if cmp "$f" "$work/m/files/${f##*/}" 2>"$work/cmp"; then
			good=$((good + 1))
		else
			grep -q 'Input/output error' "$work/cmp"
			bad=$((bad + 1))
			[ "$(stat -c %s "$f")" -gt 32768 ] || bad_small=$((bad_small + 1))
		fi
	done
	echo "$good files are whole, $bad give an error"
	[ "$good" -gt 0 ] && [ "$bad" -gt 0 ]
}
shows() { dmg pool query "$1" >"$work/query" && grep -q "$2" "$work/query"; }
rebuilt() { shows "$1" 'Rebuild done' && grep -q 'Data redundancy: normal' "$work/query"; }
uuid_of() { dmg pool query "$1" | sed -n 's/^Pool \([0-9a-f-]*\),.*/\1/p'; }
nvme_used() { # nvme_used POOL RANK: in bytes, without the 5 % that space_rb keeps
	dmg -j pool query-targets "$1" --rank="$2" | python3 -c 'import json, sys
space = json.load(sys.stdin)["response"]["Infos"][0]["space"][1]
print(space["total"] - space["free"] - space["total"] // 100 * 5)'
}
wipe() { # wipe ENGINE...: stops them and empties their storage
	local i
	dmg system stop --ranks="$(ranks_of "$@")"
	for i in "$@"; do rm "$storage/engine$i"/*/*; done
}
rank_nr() { cat "$work/rank_nr"; }
members() { dmg -j system query | grep -c "\"state\": \"$1\""; }
all_joined() { [ "$(members joined)" = "$(rank_nr)" ]; }
five_replicas() { # of the management service; one whose storage was wiped is listed until the leader has removed it
	has_replicas 5 && [ "$(dirname "$storage"/engine*/scm/ms* | sort -u | wc -l)" -ge 5 ]
}

missing_file() { # a target without its data file answers nothing until it is replaced, and then gets its data back
	local rank
	rank=$(ranks_of 3)
	dmg pool create --size=1GiB --properties=self_heal:exclude partial
	daos container create --type=POSIX --properties=rd_fac:0 partial plain
	fill partial RP_3G1 2
	dmg system stop --ranks="$rank"
	rm "$storage/engine3/nvme/$(uuid_of partial)"*.data
	dmg system start --ranks="$rank"
	intact partial RP_3G1
	shows partial 'Data redundancy: degraded'
	dmg pool query-targets partial --rank="$rank" | grep 'state down'
	eventually health_says "storage format --replace"
	dmg storage format --replace | grep 'formatted 1 damaged targets'
	whole partial
	without stopped '4 5' intact partial RP_3G1
	daos container get-prop partial plain | grep 'Health.*UNCLEAN'
	daos container get-prop partial RP_3G1 | grep 'Health.*HEALTHY'
	dmg pool destroy --recursive --force partial
}

first_rank_wiped() { # empty storage forms no second system and joins as no new rank; it replaces its rank when told to
	dmg pool create --size=1GiB --properties=self_heal:exclude wiped
	fill wiped EC_4P2G1 2
	unmount "$mnt"
	wipe 0
	not dmg system start --ranks="$(ranks_of 0)" >"$work/said"
	grep 'storage format --replace' "$work/said"
	dmg system query -v | grep 'AwaitFormat.*was a rank of the system'
	not dmg storage format 2>"$work/said"
	grep -- --replace "$work/said"
	[ "$(members joined)" = $(($(rank_nr) - 1)) ]
	dmg storage format --replace
	[ "$(members '.*')" = "$(rank_nr)" ]
	whole wiped
	eventually five_replicas
	without stopped '1 2' intact wiped EC_4P2G1
	dmg pool destroy --recursive --force wiped
}

two_down() { # the management service bears what rd_fac promises
	dmg pool create --size=1GiB --properties=self_heal:exclude two
	fill two RP_3G1 2
	eventually five_replicas
	without stopped '0 1' mounted two RP_3G1 cp -r "$work/files" "$work/m/more"
	whole two
	dmg pool destroy --recursive --force two
}

beside_unprotected() { # two ranks fail at once: what can bear that is rebuilt, and the rest waits for them
	dmg pool create --size=1GiB mixed
	fill mixed RP_3GX 2
	fill mixed RP_2G1 1
	fill mixed S1 0
	eventually five_replicas
	dmg system stop --force --ranks=5,6
	eventually shows mixed 'Rebuild done'
	eventually health_says 'Container RP_2G1 of pool mixed has lost more than its rd_fac of 1 covers'
	health_says 'Container S1 of pool mixed has data without redundancy'
	daos container get-prop mixed RP_2G1 2>&1 >/dev/null | grep '^WARNING: Container RP_2G1 of pool mixed'
	daos container get-prop mixed RP_2G1 | grep '^Health (status) *UNAVAILABLE'
	daos container get-prop mixed RP_3GX | grep '^Health (status) *HEALTHY'
	[ -z "$(daos container get-prop mixed RP_3GX 2>&1 >/dev/null)" ]
	dmg system stop --force --ranks=4
	intact mixed RP_3GX
	dmg system start --ranks=4-6
	dmg pool reintegrate mixed --ranks=4-6 --wait
	whole mixed
	intact mixed RP_3GX RP_2G1 S1
	dmg pool destroy --recursive --force mixed
}

too_wide() { # objects that need all ranks stay degraded, and hold up no others
	dmg pool create --size=1GiB --ranks=0-5 narrow
	fill narrow EC_4P2G1 2
	fill narrow RP_2G1 1
	dmg system stop --force --ranks=5
	eventually shows narrow 'Rebuild done'
	grep 'Data redundancy: degraded' "$work/query"
	health_says 'dmg pool extend narrow'
	dmg pool extend narrow --ranks=6 --wait
	rebuilt narrow
	dmg system stop --force --ranks=4
	intact narrow EC_4P2G1 RP_2G1
	dmg system start --ranks=4-5
	dmg pool destroy --recursive --force narrow
}

extended_while_down() {
	dmg pool create --size=1GiB --ranks=0-4 --properties=self_heal:exclude wider
	fill wider RP_2GX 1
	fill wider S1 0
	dmg system stop --force --ranks=4
	dmg pool extend wider --ranks=5-6 --wait
	intact wider RP_2GX
	dmg system start --ranks=4
	dmg pool reintegrate wider --ranks=4 --wait
	intact wider RP_2GX S1
	dmg pool destroy --recursive --force wider
}

spoil_values() { # spoil_values FILE: overwrite the blocks in use, except the first one and the stamps
	python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
for at in range(4096, os.fstat(fd).st_size, 4096):
    if os.pread(fd, 4, at) not in (b"STMP", bytes(4)):
        os.pwrite(fd, os.urandom(4096), at)
os.fsync(fd)' "$1"
}
damaged_by_default() { # a container with default properties gives no wrong bytes
	local file status=0
	dmg pool create --size=1GiB --properties=self_heal:exclude rot
	daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=S1 rot c # no other copy repairs it
	mounted rot c cp -r "$work/files" "$work/m/"
	daos container check rot c | grep -x 'inconsistent: 0'
	[ "$(nvme_used rot "$(ranks_of 2)")" -gt 0 ]
	file=$(echo "$storage/engine2/nvme/$(uuid_of rot)"*.data)
	without stopped 2 spoil_values "$file"
	whole rot
	mounted rot c never_wrong
	daos container check rot c >"$work/said" || status=$?
	[ $status = 1 ]
	grep -x "inconsistent: $((bad - bad_small + (bad_small > 0)))" "$work/said" # the directory's object has all small files
	dmg pool destroy --recursive --force rot
}

refusals() { # what would lose data or cannot fit is refused with a reason
	refused() { not dmg "${@:2}" 2>"$work/said" && grep -- "$1" "$work/said"; }
	dmg pool create --size=200MiB --tier-ratio=30,70 --ranks=0-2 small
	fill small RP_2G1 1
	refused 'name the ranks' pool drain small
	refused 'rank 5 has no targets' pool drain small --ranks=5
	refused 'has no target 3' pool exclude small --ranks=1 --target-idx=3
	refused 'rd_fac 1 needs 2' pool drain small --ranks=0-1
	refused 'no rank would be left' pool exclude small --ranks=0-2 --force
	refused 'in this pool already' pool extend small --ranks=2
	refused 'not a running member' pool extend small --ranks=19
	refused 'no storage of this server' storage format --replace
	daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=SX small more
	mounted small more dd if=/dev/urandom of="$work/m/large" bs=1M count=90
	refused 'the pool holds .* in its NVMe tier' pool drain small --ranks=1
	daos pool list | grep '^small .*Ready'
	daos pool query-targets small --rank=1 | grep 'state up_in'
	fails_with DER_NONEXIST daos pool query-targets small --rank=5
	dmg pool destroy --recursive --force small
}

# A writer in each container that compares what it reads with what it wrote, until writers_end.
writers_begin() { # POOL CONTAINER...
	local c
	writers=()
	rm -f "$work/enough"
	for c in "${@:2}"; do
		mkdir -p "$work/w.$c"
		dfuse -m "$work/w.$c" --pool "$1" --cont "$c" --disable-caching
		python3 "$root/tests/cluster/programs/rewriter.py" "$work/w.$c" "$work/enough" &
		writers+=("$!:$c")
	done
}
writers_end() {
	local w
	touch "$work/enough"
	for w in "${writers[@]}"; do
		wait "${w%:*}"
		unmount "$work/w.${w#*:}"
	done
}

drain_and_extend() { # data moves under verifying writers, with or without redundancy
	local classes=(S1 RP_2GX RP_3G1 EC_4P2G1)
	dmg pool create --size=3GiB --ranks=0-6 moving
	fill moving S1 0
	fill moving RP_2GX 1
	fill moving RP_3G1 1
	fill moving EC_4P2G1 1
	writers_begin moving "${classes[@]}"
	dmg pool extend moving --ranks=7-8 --wait | grep 'Rebuild done, [1-9][0-9]* objs'
	dmg pool rebuild stop moving
	dmg pool drain moving --ranks=2
	shows moving 'Rebuild stopped (state=idle, status=-2027)'
	daos pool query moving | grep 'Rebuild stopped'
	dmg pool query-targets moving --rank=2 | grep 'state drain'
	dmg pool rebuild start moving --wait
	dmg pool query-targets moving --rank=2 | grep 'state down_out'
	emptied() { [ "$(nvme_used moving 2)" = 0 ] && [ "$(nvme_used moving 3)" != 0 ]; }
	eventually emptied
	dmg system stop --ranks=2
	intact moving "${classes[@]}"
	dmg system start --ranks=2
	dmg system reintegrate --ranks=2 --wait
	dmg pool query-targets moving --rank=2 | grep 'state up_in'
	writers_end
	intact moving "${classes[@]}"
	dmg pool destroy --recursive --force moving
}

lost_in_a_row() { # three ranks are lost for good, one after the other, under verifying writers
	local classes=(RP_2G1 RP_3GX EC_4P2G1) i
	dmg pool create --size=4GiB row
	for i in "${classes[@]}"; do fill row "$i" 1; done
	writers_begin row "${classes[@]}"
	for i in 1 4 6; do
		wipe "$i"
		out() { dmg pool query-targets row --rank="$(ranks_of "$i")" | grep -q 'state down_out'; }
		eventually out
		eventually rebuilt row
		daos pool query row | grep 'Rebuild done, [1-9][0-9]* objs, [1-9][0-9]* recs'
	done
	dmg storage format --replace
	dmg pool reintegrate row --ranks="$(ranks_of 1 4 6)" --wait
	writers_end
	whole row
	without stopped 0 intact row "${classes[@]}"
	dmg pool destroy --recursive --force row
}

narrowed() { # a drain leaves too few ranks for the default class, of which only small files exist
	dmg pool create --size=768MiB --ranks=0-2 narrow
	daos container create --type=POSIX --properties=rd_fac:1 narrow c
	mounted narrow c cp "$work/files/3" "$work/files/4" "$work/m/"
	dmg pool drain narrow --ranks=1 --wait
	mounted narrow c cp -r "$work/files" "$work/m/"
	intact narrow c
	mounted narrow c cmp "$work/files/3" "$work/m/3"
	mounted narrow c cp "$work/files/5" "$work/m/3"
	mounted narrow c rm "$work/m/4"
	dmg pool destroy --recursive --force narrow
}

remains_removed() { # of erasure-coded files whose parity is lost
	local path
	dmg pool create --size=1GiB --ranks=0-4 remains
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=EC_2P1G1 --dir-oclass=RP_3G1 remains c
	mounted remains c cp -r "$work/files" "$work/m/"
	dmg system stop --ranks=1,3
	dmg pool exclude remains --ranks=1,3 --force --wait
	daos container set-prop remains c status:HEALTHY
	not daos filesystem check --flags=evict remains c >"$work/said"
	while read -r path; do daos filesystem unlink --dfs-path="$path" remains c; done < <(sed -n 's/^DFS checker: damaged file: //p' "$work/said")
	daos filesystem check --flags=remove remains c
	daos filesystem check remains c | grep 'leaked OIDs in namespace = 0'
	daos container check remains c
	dmg system start --ranks=1,3
	dmg pool destroy --recursive --force remains
}

unclean() { # more is lost than rd_fac covers: the container must be opened on purpose, and only damaged files give errors
	local ranks=1,3 path line
	dmg pool create --size=1GiB --ranks=0-4 lossy
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G1 --dir-oclass=RP_3G1 lossy c
	mounted lossy c cp -r "$work/files" "$work/m/"
	dmg system stop --ranks="$ranks"
	not dmg pool exclude lossy --ranks="$ranks" 2>"$work/said"
	grep 'container c has rd_fac 1 and would lose data' "$work/said"
	eventually eval 'daos container get-prop lossy c | grep "Health.*UNAVAILABLE"'
	dmg pool exclude lossy --ranks="$ranks" --force --wait
	daos health check | grep 'Container c: UNCLEAN'
	says "'daos filesystem check lossy c' finds" daos -j health check
	daos cont get-prop lossy c | grep '^Health (status) *UNCLEAN'
	fails_with DER_RF dfuse -m "$work/m" --pool lossy --cont c
	not daos filesystem check lossy c 2>"$work/said"
	grep 'is UNCLEAN' "$work/said"
	daos cont set-prop lossy c status:HEALTHY
	mounted lossy c never_wrong
	not daos fs check --flags=evict lossy c >"$work/said"
	sed -n 's/^DFS checker: damaged file: //p' "$work/said" >"$work/damaged"
	[ "$(wc -l <"$work/damaged")" = "$bad" ]
	while read -r path; do daos filesystem unlink --dfs-path="$path" lossy c; done <"$work/damaged"
	daos filesystem check --flags=remove lossy c
	mounted lossy c cp -r "$work/files" "$work/m/"
	intact lossy c
	daos fs check --flags=evict lossy c >"$work/said"
	for line in 'Start (' 'Create OIT table' 'Iterating namespace and marking objects' 'marked [0-9]* files/directories' \
		'Checking unmarked OIDs (Pass 1)' 'Done! (runtime: ' 'Number of leaked OIDs in namespace = 0'; do
		grep "^DFS checker: $line" "$work/said"
	done
	dmg system start --ranks="$ranks"
	dmg pool destroy --recursive --force lossy
}

leaked() { # the checker finds an object without a name, and relinks or removes it
	leaks() { daos filesystem check "${@:2}" checked c | grep "Number of leaked OIDs in namespace = $1$"; }
	leak() {
		mounted checked c cp "$work/files/50" "$work/m/lost"
		"$work/damage" checked c lose lost
	}
	orphan() { # a file that is unlinked while it is open, on a mount that then dies
		dfuse -m "$work/m" --pool checked --cont c --disable-caching
		cp "$work/files/50" "$work/m/orphan"
		exec 3<"$work/m/orphan"
		rm "$work/m/orphan"
		not daos filesystem check checked c 2>"$work/said"
		grep 'is in use' "$work/said"
		kill_mount "$(pgrep -f -- "^dfuse -m $work/m ")"
		exec 3<&-
		fusermount3 -uz "$work/m"
	}
	dmg pool create --size=1GiB --properties=self_heal:exclude checked
	daos container create --type=POSIX checked c
	mounted checked c cp -r "$work/files" "$work/m/"
	daos filesystem scan checked c | grep -x 'DFS scanner: 60 files'
	fails_with 'cannot be combined' daos filesystem check --flags=remove,relink checked c
	fails_with 'is not damaged' daos filesystem unlink --dfs-path=/files/9 checked c
	leaks 0 --flags=verify
	orphan
	leaks 0 --flags=evict
	gcc -o "$work/damage" "$helpers/programs/damage.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos
	leak
	leaks 1 --flags=evict,relink --dir-name=found
	found() { cmp "$work/files/50" "$work"/m/lost+found/found/*; }
	mounted checked c found
	leak
	leaks 1 --flags=evict,remove
	daos -j filesystem check checked c | python3 -m json.tool
	leaks 0
	intact checked c
	dmg pool destroy --recursive --force checked
}

excluded_rank() { # a rank that an administrator excludes is rebuilt elsewhere, and stays out until that is cleared
	state_is() { dmg pool query-targets kept --rank=2 | grep -q "state $1"; }
	dmg pool create --size=1GiB kept
	fill kept RP_2GX 1
	fill kept S1 0
	health_is() { daos container get-prop kept S1 | grep -q "Health.*$1"; }
	fails_with 'name the ranks' dmg system exclude
	fails_with 'not a member' dmg system exclude --ranks=19
	dmg system exclude --ranks=2
	eventually state_is down_out
	health_is UNCLEAN
	intact kept RP_2GX
	[ "$(members adminexcluded)" = 1 ]
	fails_with 'rank 2' dmg pool reintegrate kept --ranks=2
	dmg system clear-exclude --ranks=2-3
	eventually all_joined
	dmg pool reintegrate kept --ranks=2 --wait
	state_is up_in
	health_is HEALTHY # the rank has returned with its data
	dmg system drain --ranks=2 --wait
	state_is down_out
	dmg system reintegrate --ranks=2 --wait
	intact kept RP_2GX S1
	dmg pool destroy --recursive --force kept
}

foreign_storage() { # storage of another system is neither served nor changed
	local other=$work/other rank
	"$root/quickstart.sh" --dir "$other" --mount "$work/other.mnt" --port $((port + 1)) --ranks 2 --size 256MiB --no-copy
	"$root/quickstart.sh" --dir "$other" --stop
	rank=$(ranks_of 5)
	dmg system stop --ranks="$rank"
	mv "$storage/engine5" "$work/own"
	cp -r "$other/storage/engine1" "$storage/engine5"
	not dmg system start --ranks="$rank" >"$work/said"
	grep 'another system' "$work/said"
	dmg system query -v | grep "^$rank .*Errored.*another system"
	fails_with 'is empty or damaged' dmg storage format --replace
	[ "$(members '.*')" = "$(rank_nr)" ]
	diff -r "$other/storage/engine1/nvme" "$storage/engine5/nvme"
	rm -r "$storage/engine5"
	mv "$work/own" "$storage/engine5"
	dmg system start --ranks="$rank"
	all_joined
}

full_pool_resyncs() { # a rank that restarts does not store again the recent writes that it already holds
	local group sum written
	read -r -a group <<<"$(dispensable)"
	dmg pool create --scm-size=64MiB --nvme-size=128MiB --ranks="$(ranks_of "${group[@]:0:2}")" filled
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G1 --dir-oclass=RP_2G1 filled c
	dfuse -m "$work/m" --pool filled --cont c --disable-caching
	not dd if=/dev/urandom of="$work/m/fill" bs=1M count=1024 iflag=fullblock 2>"$work/dd.err"
	grep -q 'No space left on device' "$work/dd.err"
	sum=$(cksum <"$work/m/fill")
	unchanged() { [ "$(cksum <"$work/m/fill")" = "$sum" ]; }
	without stopped "${group[0]}" true
	whole filled
	written=$(metric daos_device_written_bytes_total "rank=$(ranks_of "${group[0]}")[,)]") # since its start
	echo "$written bytes were written for a file of $(stat -c %s "$work/m/fill")"
	[ "$written" -gt 0 ]
	[ "$written" -lt $(($(stat -c %s "$work/m/fill") / 4)) ]
	without stopped "${group[1]}" unchanged
	whole filled
	unmount "$work/m"
	dmg pool destroy --recursive filled
}
