# shellcheck shell=bash
# The checker destroys nothing unasked and relinks only right contents; a rollback leaves times and counts right.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests checker_keeps_data
full_tests after_rollback leftovers_go

setup() {
	qs --ranks 1 --size 1GiB --no-copy
	gcc -o "$work/damage" "$helpers/programs/damage.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos
}
mounted() { # mounted CONTAINER [DFUSE-OPTION] -- COMMAND...: while it is at $work/m
	local options=()
	[ "$2" = -- ] || options=("$2")
	start-dfuse.sh -m "$work/m" --pool tank --cont "$1" "${options[@]}"
	"${@:3+${#options[@]}}"
	unmount "$work/m"
}

store() { # in/NAME has the contents of a file that loses its entry
	local name chunk
	for name in usual:1MiB small:64KiB large:2MiB holes:4MiB linked:128KiB; do
		chunk=${name#*:} name=${name%:*}
		daos filesystem set-attr --path "m/$name" --chunk-size="$chunk"
		dd if="in/$name" of="m/$name" bs=64k conv=sparse,notrunc status=none
	done
	cp in/tiny m/tiny
	ln m/linked m/linked2
	ln m/tiny m/tiny2
}
found() { # found DIRECTORY NAME...: it has these files of in/, and no others
	diff <(cd in && md5sum "${@:2}" | cut -c -32 | sort) <(md5sum "m/lost+found/$1"/* | cut -c -32 | sort)
}
checker_keeps_data() {
	local name
	mkdir in
	head -c 2500000 /dev/urandom >in/usual
	head -c 1000000 /dev/urandom >in/small
	head -c 3000000 /dev/urandom >in/large
	head -c 262144 /dev/urandom >in/linked
	head -c 1M /dev/urandom >in/holes
	dd if=in/usual of=in/holes bs=1M seek=16 count=1 status=none
	echo tiny >in/tiny
	daos container create --type=POSIX tank c
	mounted c -- store
	./damage tank c beside x
	for name in usual small large holes linked linked2 tiny tiny2; do ./damage tank c lose $name; done

	not daos filesystem check --flags=relink --dir-name=first tank c >said 2>&1
	grep "is not relinked: its chunk size is unknown, and at least 1048576" said
	grep -- "--chunk-size=SIZE tank c" said
	mounted c -- found first usual small large linked tiny
	fails_with 'give their chunk size' daos filesystem check --flags=relink --chunk-size=64KiB tank c
	daos filesystem check --flags=relink --chunk-size=4MiB --dir-name=second tank c
	mounted c -- found second holes

	daos filesystem check --flags=remove tank c | grep "leaked OIDs in namespace = 0"
	daos filesystem check tank c | grep "Objects of programs, which are left alone = 5"
	daos filesystem check --flags=remove,foreign tank c | grep "leaked OIDs in namespace = 5"
	daos filesystem check tank c >said
	not grep "Objects of programs" said
}

files_count() { [ "$(df --output=iused m | tail -n 1 | xargs)" = "$1" ]; }
roll_back() {
	local dir began
	mkdir m/{removed,empty,unchanged}
	touch m/removed/a
	sync m
	daos container create-snap tank r --snap=old
	rm -r m/removed m/empty
	mkdir m/new m/gone
	touch m/unchanged/a m/new/{1..20} m/gone/{1..20}
	sync m
	daos container create-snap tank r --snap=new
	rm -r m/gone
	sync m
	eventually files_count 23
	unmounted_for "$work/m" daos container rollback tank r --snap=old
	eventually files_count 4
	began=$(date +%s)
	for dir in removed empty unchanged; do mkdir m/$dir/b; done
	sync m
	echo "$began" >began
}
times_are_new() {
	local dir
	for dir in removed empty unchanged; do [ "$(stat -c %Y m/$dir)" -ge "$(cat began)" ]; done
}
after_rollback() {
	local mode
	for mode in off all; do
		daos container create --type=POSIX tank r
		daos container set-prop tank r quota_files:1000
		mounted r --write-behind=$mode -- roll_back
		mounted r -- times_are_new
		daos container destroy tank r
	done
}

bulk_mib() { dmg -j pool query lean | jq '.response.tier_stats[1] | (0.95 * .total - .free) / 1048576 | floor'; } # space_rb keeps 5 %
snapshot_frees() {
	daos container create-snap lean c --snap=s
	daos container destroy-snap lean c --snap=s
	within 2 is_lean
}
is_lean() { [ "$(bulk_mib)" -lt 12 ]; }
leftovers_go() { # orphans go without a mount, df counts what is stored, and the checker keeps the access times of files
	dmg pool create --scm-size=8MiB --nvme-size=256MiB lean
	daos container create --type=POSIX lean c
	head -c 8M /dev/urandom >large
	daos filesystem copy --src large --dst daos://lean/c
	dmg system stop
	dmg system start # the target now takes every file for open
	touch -d yesterday large
	daos filesystem copy --src large --dst daos://lean/c
	echo "with the orphan: $(bulk_mib) MiB"
	eventually snapshot_frees

	start-dfuse.sh -m "$work/m" --pool lean --cont c
	head -c 1M /dev/urandom | split -b 400 -a 3 - m/
	[ "$(df -B1M --output=used m | tail -n 1)" -lt 16 ]
	touch -a -d 2001-01-01 m/large m/aaa
	cmp large m/large
	unmount "$work/m"
	daos filesystem check lean c
	[ "$(daos filesystem find daos://lean/c -type f -atime +30 | xargs -n 1 basename)" = aaa ]
}
