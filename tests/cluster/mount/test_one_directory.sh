# shellcheck shell=bash
# What a mount and the libraries ask of the servers while several processes work in one directory.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests acls_are_cached_and_delayed library_inherits_acls library_uses_the_cache lookups_run_in_parallel
full_tests moved_directory_moves_on time_changes_with_names
full_tests killed_writer_keeps_its_lock

pil4dfs=$prefix/lib64/libpil4dfs.so
setup() {
	qs --ranks 1 --size 1GiB --no-copy
	start-dfuse.sh -m "$work/all" --pool tank --cont home --write-behind=all
	start-dfuse.sh -m "$work/on" --pool tank --cont home --write-behind=on
}
costs_less() { # costs_less LIMIT METRIC OPERATIONS COMMAND...
	local before
	before=$(metric "daos_target_$2_total" "$3")
	"${@:4}" >/dev/null
	[ $(($(metric "daos_target_$2_total" "$3") - before)) -lt "$1" ]
}
project() { mkdir "$1" && setfacl -d -m g:100:rwx "$1"; }
acls_of() { (cd "$1" && find . | sort | xargs getfacl -n); }
fill_project() { # fill_project DIR
	python3 -c 'import os, sys
os.chdir(sys.argv[1])
os.mkdir("sub")
for i in range(60):
    os.close(os.open("draft", os.O_CREAT | os.O_WRONLY, 0o600 + i))
    os.rename("draft", f"sub/{i % 50}")' "$1"
	setfacl -m u:7:r "$1/sub/1"
	setfacl -b "$1/sub/2"
	mv "$1/sub/2" "$1/sub/3"
}

acls_are_cached_and_delayed() {
	project "$mnt/direct"
	project all/delayed
	fill_project "$mnt/direct"
	costs_less 30 requests '' fill_project all/delayed
	diff <(acls_of "$mnt/direct") <(acls_of all/delayed)
	diff <(acls_of "$mnt/direct") <(acls_of "$mnt/delayed")
	eventually costs_less 10 requests '' acls_of "$mnt/delayed"
	setfacl -m u:8:w all/delayed/sub/1
	getfacl -n "$mnt/delayed/sub/1" | grep user:8:-w-
}

library_inherits_acls() {
	project "$mnt/by_mount"
	project "$mnt/by_library"
	fill_project "$mnt/by_mount"
	LD_PRELOAD=$pil4dfs D_IL_NO_BYPASS=1 fill_project "$mnt/by_library"
	diff <(acls_of on/by_mount) <(acls_of on/by_library)
}

library_uses_the_cache() {
	local copy=(env LD_PRELOAD="$pil4dfs" dd status=none)
	head -c 9400000 /dev/urandom >data
	costs_less 40 requests update "${copy[@]}" if=data of=on/gathered bs=47008
	eventually costs_less 100000 request_bytes fetch "${copy[@]}" if="$mnt/gathered" bs=2M
	printf changed 1<>data
	printf changed 1<>on/gathered
	"${copy[@]}" if="$mnt/gathered" bs=2M | cmp data -
}

moved_directory_moves_on() { # this kernel still knows it by its first name
	local place
	for place in finished waiting; do
		mkdir -p "$mnt"/{waiting/job,running,finished}
		mv on/waiting/job on/running/
		python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$mnt/running/job" "$mnt/$place/job"
		rmdir "on/$place/job"
	done
}

time_changes_with_names() { # and only a program that looks at the time pays for it
	local times=(python3 "$helpers/mount/programs/dir_times.py")
	start-dfuse.sh -m "$work/second" --pool tank --cont home
	mkdir "$mnt/turns"
	"${times[@]}" compare "$mnt/turns" second/turns
	costs_less 1000 requests '' "${times[@]}" create "$mnt/turns" second/turns
}

lookups_run_in_parallel() { # the kernel keeps the directory's attributes, and the mount knows only some of its names
	daos container create --type=POSIX tank timed
	mkdir names && touch names/{1..600}
	daos filesystem copy --src=names --dst=daos://tank/timed
	daos container set-attr tank timed dfuse-attr-time:1h
	start-dfuse.sh -m "$work/timed" --pool tank --cont timed
	ENGINES=$(engines) python3 "$helpers/mount/programs/stopped_engines.py" lookups timed/names
}
killed_writer_keeps_its_lock() { ENGINES=$(engines) python3 "$helpers/mount/programs/stopped_engines.py" killed_writer "$mnt"; }
