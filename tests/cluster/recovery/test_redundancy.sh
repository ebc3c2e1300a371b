# shellcheck shell=bash
# Replicated and erasure-coded files while engines are down.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests engine_away
full_tests coded classes mount_stripes
long_tests wide_classes

whole_stripes=(-t $((2 << 20)) -s $((8 << 20))) # for shared_file: the widest stripe is a chunk
jobs_init() { # the programs of the next functions, a pool, and nothing written yet
	gcc -O2 -Wall -Wextra -Werror -o "$work/shared_file" "$root/tests/cluster/recovery/shared_file.c" -I"$root/out/include" \
		-L"$root/out/lib64" -Wl,-rpath,"$root/out/lib64" -ldaos -ldfs
	"$root/tests/clients/fio.sh" --build-only | tail -n 1 >"$work/fio.path"
	dmg pool create --size="$1" --properties=self_heal:exclude jobs
}

fio_job() { # fio_job OPTIONS...: unaligned writes in random order, each compared
	"$(cat "$work/fio.path")" --name=j --thread --rw=randwrite --bs=47008 --size=$((178 * 47008)) --verify=crc32c --do_verify=1 \
		--verify_fatal=1 --verify_state_save=0 --minimal "$@" | cut -d ';' -f 1-8
}

jobs_write() { # CLASS RD_FAC: in a container of that name fio and processes that share a file, through libdfs and through dfuse
	local c=$1 m=$work/jobs.$1
	echo "$(date +%T) writing in $c"
	daos container create --type=POSIX --chunk-size=2097152 --properties="rd_fac:$2,ec_cell_sz:131072,cksum:crc32,srv_cksum:on" \
		--file-oclass="$c" --dir-oclass="RP_$(($2 + 1))G1" jobs "$c"
	mkdir -p "$m"
	dfuse -m "$m" --pool jobs --cont "$c" --disable-caching
	"$work/shared_file" by_libdfs jobs "$c"
	"$work/shared_file" "$m/by_dfuse"
	"$work/shared_file" "${whole_stripes[@]}" stripes jobs "$c"
	fio_job --filename="$m/fio.stripes" --bs=2m --size=8m
	fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename=fio.dfs --iodepth=8
	fio_job --filename="$m/fio.dfuse" --bsrange=512-256k --verify_backlog=16
}

jobs_read() { # all of it, each file on the way on which it was not written
	local c=$1 m=$work/jobs.$1
	echo "$(date +%T) reading in $c"
	"$work/shared_file" -r "$m/by_libdfs"
	"$work/shared_file" -r by_dfuse jobs "$c"
	"$work/shared_file" -r "${whole_stripes[@]}" "$m/stripes"
	fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename=fio.stripes --bs=2m --size=8m --verify_only
	fio_job --filename="$m/fio.dfs" --verify_only
	fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename=fio.dfuse --iodepth=8 --bsrange=512-256k --verify_only
}

jobs_without() { # jobs_without still|stopped N CONTAINER...: read and write without N engines, one replica of the management service among them
	local how=$1 n=$2 name=$1$2 c
	shift 2
	meanwhile() {
		for c in "$@"; do
			jobs_read "$c"
			"$work/shared_file" -s 1000000 "$name.libdfs" jobs "$c"
			fio_job --ioengine=dfs --pool=jobs --cont="$c" --filename="$name.stripes" --bs=2m --size=4m
			"$work/shared_file" -s 1000000 "$work/jobs.$c/$name.dfuse"
		done
	}
	without "$how" "$(dispensable | cut -d ' ' -f "1-$n")" meanwhile "$@"
	whole jobs
	for c in "$@"; do
		"$work/shared_file" -r -s 1000000 "$work/jobs.$c/$name.libdfs"
		"$work/shared_file" -r -s 1000000 "$name.dfuse" jobs "$c"
		fio_job --filename="$work/jobs.$c/$name.stripes" --bs=2m --size=4m --verify_only
	done
}

jobs_end() {
	local c
	for c in "$@"; do
		jobs_read "$c"
		unmount "$work/jobs.$c"
	done
	dmg pool destroy --recursive jobs
}

engine_away() { # an engine that stands still: writing goes on without it; back again, it catches up and is as good as the others
	local m=$work/away pids victim begin i
	dmg pool create --size=2GiB away
	daos container create --type=POSIX --properties=rd_lvl:1,rd_fac:1 --file-oclass=RP_2GX --dir-oclass=RP_2G1 away c
	mkdir -p "$m"
	dfuse -m "$m" --pool away --cont c --disable-caching
	cp -a "$small_tree" "$m/before"
	read -r -a pids <<<"$(engines | xargs)"
	for i in 1 2; do # one, and then one of those that had to do without it
		victim=${pids[$i]}
		begin=$(date +%s%N)
		kill -STOP "$victim"
		cp -a "$small_tree" "$m/during$i"
		echo "copied beside a silent engine in $((($(date +%s%N) - begin) / 1000000)) ms"
		diff -r "$small_tree" "$m/before"
		diff -r "$small_tree" "$m/during$i"
		daos pool query away | grep -q "disabled=${DAOS_TEST_TARGETS:-1},"
		if [ $i = 1 ]; then
			until daos pool query away >"$work/query" && grep -q 'Dead ranks: [0-3]$' "$work/query"; do sleep 0.2; done
			grep -q 'state=TargetsExcluded' "$work/query"
			grep -q 'Data redundancy: degraded' "$work/query"
			daos pool query --health-only away >"$work/query"
			dmg pool query --health-only away | diff "$work/query" -
		fi
		kill -CONT "$victim"
		whole away
	done
	diff -r "$small_tree" "$m/during1"
	unmount "$m"
	dmg pool destroy --recursive away
}

coded() { # files of an erasure-coded container are written while an engine stands still, and right while another one does
	local m=$work/coded pids i f
	job() { fio --directory="$m" --rw=randwrite --bs=47008 --size=12032048 --verify=crc32c --verify_fatal=1 --verify_state_save=0 "$@"; }
	dmg pool create --size=2GiB coded
	daos container create --type=POSIX --properties=rd_lvl:1,rd_fac:1,ec_cell_sz:65536 --file-oclass=EC_2P1GX --dir-oclass=RP_2G1 coded c
	mkdir -p "$m"
	dfuse -m "$m" --pool coded --cont c --disable-caching
	cp -a "$small_tree" "$m/tree"
	job --name=before --do_verify=1
	read -r -a pids <<<"$(engines | xargs)"
	for i in 1 3; do
		whole coded
		kill -STOP "${pids[$i]}"
		diff -r "$small_tree" "$m/tree"
		job --name=during$i --do_verify=1
		job --name=before --do_verify=1 # what was there is written over
		cp "$m/before.0.0" "$work/coded$i"
		cp "$work/coded$i" "$m/cut$i"
		truncate -s $((5000000 + i)) "$work/coded$i"
		truncate -s $((5000000 + i)) "$m/cut$i"
		cmp "$work/coded$i" "$m/cut$i"
		daos pool query coded | grep -q "disabled=${DAOS_TEST_TARGETS:-1},"
		kill -CONT "${pids[$i]}"
	done
	for i in 0 1 2 3; do # any one may be missing now
		whole coded
		kill -STOP "${pids[$i]}"
		for f in before during1 during3; do job --name=$f --verify_only; done
		cmp "$work/coded1" "$m/cut1"
		cmp "$work/coded3" "$m/cut3"
		kill -CONT "${pids[$i]}"
	done
	unmount "$m"
	dmg pool destroy --recursive coded
}

engines_written() {
	local pid
	for pid in $(engines); do cat "/proc/$pid/io"; done | awk '$1 == "write_bytes:" { sum += $2 } END { print int(sum / 1048576) }'
}

mount_stripes() { # large writes are right in every mode, and stripes of 2 MiB stay whole if the kernel allows it
	local m=$work/stripes mode before mib
	dmg pool create --size=2GiB stripes
	daos container create --type=POSIX --chunk-size=2097152 --properties=rd_lvl:1,rd_fac:1,ec_cell_sz:1048576,cksum:crc32,srv_cksum:on \
		--file-oclass=EC_2P1G1 --dir-oclass=RP_2G1 stripes c
	mkdir -p "$m"
	head -c 32M /dev/urandom >"$work/random"
	for mode in off on all; do
		dfuse -m "$m" --pool stripes --cont c --write-behind=$mode
		before=$(engines_written)
		dd if="$work/random" of="$m/$mode" bs=2M conv=fsync status=none
		mib=$(($(engines_written) - before))
		echo "$mode: 32 MiB took $mib MiB; whole stripes need 48, and halves 64"
		if [ $mode = off ] && [ "$(sysctl -n fs.fuse.max_pages_limit || echo 256)" -gt 512 ]; then
			[ $mib -lt 60 ]
		fi
		dd if="$work/random" of="$m/$mode.odd" bs=3000001 status=none
		dd if="$work/random" of="$m/$mode.appended" bs=5M oflag=append conv=notrunc status=none
		unmount "$m"
	done
	dfuse -m "$m" --pool stripes --cont c
	for mode in {off,on,all}{,.odd,.appended}; do cmp "$work/random" "$m/$mode"; done
	unmount "$m"
	dmg pool destroy --recursive stripes
}

classes() { # real jobs on replicas and erasure code, also without as many engines as each class bears
	local how
	jobs_init 4GiB
	jobs_write RP_2GX 1
	jobs_write RP_3G1 2
	jobs_write EC_2P1GX 1
	for how in still stopped; do
		jobs_without $how 1 RP_2GX EC_2P1GX
		jobs_without $how 2 RP_3G1
	done
	jobs_end RP_2GX RP_3G1 EC_2P1GX
}

wide_classes() { # the same on twenty ranks, with wide stripes
	local how
	qs --clean
	qs --ranks 20 --no-copy
	jobs_init 12GiB
	jobs_write EC_4P2GX 2
	jobs_write EC_8P2G2 2
	jobs_write EC_16P3GX 3
	for how in still stopped; do
		jobs_without $how 2 EC_4P2GX EC_8P2G2
		jobs_without $how 3 EC_16P3GX
	done
	jobs_end EC_4P2GX EC_8P2G2 EC_16P3GX
}
