# shellcheck shell=bash
# Read-ahead in each front end, and buffered mounts of libdfs.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests buffered_until_the_end buffered_requests buffering_is_ignored ahead_follows_runs
full_tests ahead_of_samples archive_is_fetched_once ranks_load_together ranks_write_behind exit_with_digests many_extents_in_a_chunk buffered_pool_fills

compile() { gcc -I"$prefix/include" "$@" "$helpers/mount/programs/buffered.c" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldfs -ldaos; }
setup() {
	qs --ranks 1 --size 512MiB --no-copy
	compile -o "$work/buffered"
	head -c 24M /dev/zero >"$mnt/zeros"
}
buffered() { DFS_BUFFERED=1 "$work/buffered" home "$@"; }
has_records() { [ "$(stat -c %s "$mnt/$1")" = $(($2 * 47008)) ] && "$work/buffered" home "$1" read "$2" 1; }
at_most() { # at_most LIMIT requests|request_bytes OP COMMAND...
	local nr
	nr=$(metric "daos_target_$2_total" "$3")
	"${@:4}"
	nr=$(($(metric "daos_target_$2_total" "$3") - nr))
	echo "${*:4}: $nr $2, of at most $1"
	[ "$nr" -gt 0 ] && [ "$nr" -le "$1" ]
}

buffered_until_the_end() {
	local action
	for action in sync release disconnect fini exit interrupt tidy cancel; do
		buffered "$action" "$action" 5 1
		has_records "$action" 5
	done
	head -c $((40 * 47008)) /dev/zero | tr '\0' '\1' | cmp - <(cat "$mnt"/many{0..39})
	buffered died die 5 1
	has_records died 0
	buffered forked fork 5 1
	has_records forked 1
	"$work/buffered" home default die 5 1
	has_records default 5
	"$work/buffered" home default cancel 5 1
}

buffered_requests() {
	local stride
	for stride in 1 3; do
		at_most 50 requests update buffered "stride$stride" release 200 "$stride"
		at_most 50 requests fetch buffered "stride$stride" read 200 "$stride"
	done
	at_most 60000 request_bytes fetch buffered stride1 read 1 1
}

buffering_is_ignored() {
	compile -DAS_ROMIO -s -shared -fPIC -o libromio.so
	gcc -o romio "$PWD/libromio.so"
	DFS_BUFFERED=1 ./romio home romio die 5 1
	has_records romio 5
	LD_PRELOAD=$PWD/libromio.so buffered beside_romio die 5 1
	has_records beside_romio 0

	export DFS_BUFFERED=wrong # a mount that reads the variable now fails
	not "$work/buffered" home wrong exit 1 1 2>said
	grep 'DFS_BUFFERED.*1 or 0' said
	daos filesystem copy --src said --dst daos://tank/home
	start-dfuse.sh -m "$work/other" --pool tank --cont home
	D_IL_NO_BYPASS=1 LD_PRELOAD=$prefix/lib64/libpil4dfs.so dd if="$work/other/said" status=none 2>&1 | cmp - said
	unmount "$work/other"
}

runs() { # runs pages|mount|library|pydaos RUNS RECORDS STRIDE: the runs begin at random places
	local preload=""
	[ "$1" != library ] || preload=$prefix/lib64/libpil4dfs.so
	D_IL_NO_BYPASS=1 LD_PRELOAD=$preload PYTHONPATH=$(echo "$prefix"/lib64/python*/site-packages) /usr/bin/python3 -c 'import random, sys
runs, records, stride = map(int, sys.argv[3:])
if sys.argv[2] == "pydaos":
    from pydaos.fsspec import DaosFileSystem
    file = DaosFileSystem().open("tank/home/zeros")
else:
    file = open(sys.argv[1], {"pages": "rb", "mount": "a+b", "library": "r+b"}[sys.argv[2]], 0)  # a+ bypasses the page cache
for run in random.Random(1).sample(range(500 // records // stride), runs):
    for record in range(records):
        file.seek((run * records + record) * stride * 47008 + 1)
        assert file.read(47008) == bytes(47008)' "$mnt/zeros" "$@"
}

ahead_follows_runs() {
	local way
	need_kernel 6.6
	for way in mount library pydaos; do at_most 80 requests fetch runs "$way" 1 250 2; done
	at_most 125 requests fetch runs pages 1 250 2
}

ahead_of_samples() {
	local way records
	need_kernel 6.6
	for way in mount library pydaos; do
		for records in 1 8; do at_most $((15 * records * 47008 * 14 / 10)) request_bytes fetch runs "$way" 15 "$records" 1; done
	done
}

members() { # members PATH: reads each member of 100 KB as torch.load does, its end first
	PYTHONPATH=$(echo "$prefix"/lib64/python*/site-packages) /usr/bin/python3 -c 'import sys
from pydaos.fsspec import DaosFileSystem
file = (open if sys.argv[1][0] == "/" else DaosFileSystem().open)(sys.argv[1], "rb")
whole = open("archive", "rb").read()
for begin in range(0, len(whole), 100000):
    for at, size in (0, 4), (96000, 4000), (30, 60), (99000, 60), (90, 60), (99500, 60), (500, 98000):
        file.seek(begin + at)
        assert file.read(size) == whole[begin + at:begin + at + size]' "$1"
}
archive_is_fetched_once() {
	head -c 16000000 /dev/urandom >archive
	daos filesystem copy --src archive --dst daos://tank/home
	at_most 22000000 request_bytes fetch members tank/home/archive
	sleep 3 # a file that has just changed gets no delegation
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so at_most 22000000 request_bytes fetch members "$mnt/archive"
}

ranks_load_together() {
	daos filesystem copy --src "$mnt/zeros" --dst daos://tank/home/model
	daos filesystem copy --src "$mnt/zeros" --dst daos://tank/home/layers
	sleep 3 # a file that has just changed gets no delegation
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so at_most $((60 << 20)) request_bytes fetch \
		xargs -P 8 -I {} dd if="$mnt/model" of=/dev/null bs=24M status=none < <(seq 8)
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so at_most $((12 << 20)) request_bytes fetch \
		xargs -I {} dd if="$mnt/layers" of=/dev/null bs=1M skip=6 count=3 status=none < <(seq 8)
}

ranks_write_behind() { # two threads take turns in one directory
	start-dfuse.sh -m "$work/behind" --pool tank --cont home --write-behind=on
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so at_most 100 requests update /usr/bin/python3 -c 'import sys
from concurrent.futures import ThreadPoolExecutor
def write(nr):
    with open(f"{sys.argv[1]}/rank{nr}", "wb", 0) as file:
        for _ in range(50):
            file.write(bytes(47008))
for nr, rank in enumerate([ThreadPoolExecutor(1), ThreadPoolExecutor(1)] * 4):
    rank.submit(write, nr).result()' "$work/behind"
	unmount "$work/behind"
}

exit_with_digests() { # OpenSSL ends itself at the exit, also if the program has begun to use it
	local program
	echo '#include <openssl/sha.h>
__attribute__((constructor)) static void first(void) { SHA256(0, 0, 0); }' >first.c
	compile -o first first.c -Wl,--no-as-needed -lcrypto
	daos container create --type=POSIX --properties=cksum:sha256 tank digests
	for program in "$work/buffered" ./first; do
		DFS_BUFFERED=1 LATE_RECORD=4 "$program" digests "${program##*/}" exit 4 1
		"$program" digests "${program##*/}" read 5 1
	done
}

many_extents_in_a_chunk() {
	compile -DRECORD_BYTES=4000 -o small
	daos container create --type=POSIX --chunk-size=16MiB tank wide
	DFS_BUFFERED=1 ./small wide file release 1200 2
	./small wide file read 1200 2
}

buffered_pool_fills() {
	buffered large overflow 20000 1 2>said
	[ "$(grep -c 'libdfs: cannot store .* "large" .*No space' said)" = 1 ]
	rm "$mnt/large"
}
