# shellcheck shell=bash
# Widened directories under the commands that see objects. The simulator has the races and the faults.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
without_redundancy "a replicated directory cannot widen on three targets"

full_tests widened_under_commands
full_tests widened_to_smaller_pool widened_after_restore widened_under_quota widened_in_full_pool backup_keeps_narrow_hint

setup() {
	qs --ranks 3 --size 1GiB --no-copy
	gcc -o "$work/damage" "$helpers/programs/damage.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos
}
mount_at() { DFS_WIDEN_NAMES=4 start-dfuse.sh -m "$work/$1" --pool "${3:-tank}" --cont "$2"; } # mount_at DIR CONTAINER [POOL]
is_widened() { daos -j filesystem get-attr --path "$1" | jq -e '.. | .extension? | strings'; }
fill() { local i; for i in $(seq "$2" "$3"); do echo "$i" >"$1/$i"; done; } # fill DIR FIRST LAST
has() { diff <(cat "$1"/* | sort -n) <(seq "$2" "$3"); }

widened_under_commands() {
	local inode
	daos container create --type=POSIX tank c
	mount_at m c
	mount_at other c
	mkdir m/d m/e
	fill m/d 1 2
	inode=$(stat -c %i m/d)
	not is_widened m/d
	exec {old}<m/d/1
	flock "$old"
	daos container create-snap tank c --snap=narrow
	fill m/d 3 20
	eventually is_widened m/d
	fill m/d 21 40
	[ "$(stat -c %i other/d)" = "$inode" ]
	has other/d 1 40
	fails_with 'failed to get lock' flock --verbose -n other/d/1 true
	exec {old}<&-
	flock m/d/40 bash -c '! flock -n other/d/40 true'
	rm other/d/{1..20} # the base is empty now
	fails_with 'not empty' rmdir other/d
	daos container create-snap tank c --snap=wide
	[ "$(daos filesystem find m/d -type f | wc -l)" = 20 ]
	[ "$(daos filesystem diff m --from narrow --to wide | grep -c 'd/[0-9]')" = 22 ]
	fill m/e 1 20
	eventually is_widened m/e
	fill m/e 21 30
	unmount "$work/other"
	unmount "$work/m"

	daos container clone --src daos://tank/c --dst daos://tank/copy
	mount_at m copy
	has m/d 21 40
	rm -r m/d m/e
	unmount "$work/m"
	daos filesystem check tank copy | grep "leaked OIDs in namespace = 0"

	daos filesystem check --flags=remove,verify tank c | grep "leaked OIDs in namespace = 0"
	./damage tank c lose d
	daos filesystem check --flags=relink --dir-name=found tank c | grep "leaked OIDs in namespace = 1"
	./damage tank c lose e
	daos filesystem check --flags=remove tank c | grep "leaked OIDs in namespace = 1"
	daos filesystem check tank c | grep "leaked OIDs in namespace = 0"
	mount_at m c
	has m/lost+found/found/* 21 40
	unmount "$work/m"
}

widened_to_smaller_pool() {
	dmg pool create --scm-size=64MiB --nvme-size=0 --ranks=0 single
	daos container create --type=POSIX --properties=rd_fac:0 --oclass=S1 --dir-oclass=S1 tank large
	mount_at m large
	mkdir m/d
	fill m/d 1 20
	eventually is_widened m/d
	fill m/d 21 40
	exec {open}<m/d/40
	mv m/d/40 m/d/renamed # its inode now names the extension
	exec {open}<&-
	daos container clone --src daos://tank/large --dst daos://single/clone
	start-dfuse.sh -m "$work/other" --pool single --cont clone
	not is_widened other/d
	[ "$(stat -c %y other/d)" = "$(stat -c %y m/d)" ]
	fill other/d 41 50
	has other/d 1 50
	rm -r other/d
	unmount "$work/other"
	unmount "$work/m"
	daos filesystem check single clone | grep "leaked OIDs in namespace = 0"
	dmg pool destroy --recursive --force single
}

widened_after_restore() {
	daos container create --type=POSIX tank original
	mount_at m original
	mkdir m/d
	daos filesystem backup m "$work/backup"
	unmount "$work/m"
	daos filesystem copy --src "$work/backup" --dst daos://tank/restored
	start-dfuse.sh -m "$work/m" --pool tank --cont restored
	seq -f m/d/%g 6000 | xargs touch
	eventually is_widened m/d
	unmount "$work/m"
}

files_count() { [ "$(df --output=iused "$1" | tail -n 1 | xargs)" = "$2" ]; }
widened_under_quota() {
	daos container create --type=POSIX tank q
	mount_at m q
	mkdir m/d
	daos filesystem set-quota --path m/d --files 1000
	fill m/d 1 20
	eventually is_widened m/d
	fill m/d 21 60
	eventually files_count m/d 60
	rm m/d/*
	eventually files_count m/d 0
	unmount "$work/m"
}

# No more data fits, and each new name tries to widen its directory.
widened_in_full_pool() {
	local nr=0
	dmg pool create --scm-size=32MiB --nvme-size=0 small
	daos container create --type=POSIX small f
	start-dfuse.sh -m "$work/plain" --pool small --cont f
	mkdir plain/d
	fill plain/d 1 20
	fails_with 'No space left' dd if=/dev/zero of=plain/ballast bs=64k status=none
	mount_at m f small
	while [ $nr -lt 100 ] && touch "m/d/new$nr"; do nr=$((nr + 1)); done
	echo "$nr names have fitted"
	[ "$(find plain/d -type f | wc -l)" = $((20 + nr)) ]
	rm -f m/d/new* m/ballast
	has m/d 1 20
	eventually touch m/d/{21..30}
	unmount "$work/m"
	unmount "$work/plain"
}

backup_keeps_narrow_hint() {
	daos container create --type=POSIX --dir-oclass=S1 --hints=dir:single tank single
	daos container create --type=POSIX --dir-oclass=S1 tank named
	daos filesystem backup daos://tank/single daos://tank/single_copy
	daos filesystem backup daos://tank/named daos://tank/named_copy
	says dir:single daos container query tank single_copy
	omits dir:single daos container query tank named_copy
}
