# shellcheck shell=bash disable=SC2016
# Usage, quotas, df and the list of handles (docs/operation/quotas.md).
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests container_quota
full_tests project_quota
full_tests top_names_count user_directories_turned_off user_directories shared_at_the_limit shared_rollback users_of_a_gateway owner_quota quota_input df_of_full_metadata handles_listed \
	long_write_beside_logs rollback_under_quota usage_shown usage_survives rebuilt_data_counts_once

setup() {
	qs --ranks 4 --size 1GiB --no-copy
	eventually has_replicas 3
	mkdir -p "$work/a" "$work/b"
}

two_mounts() { # two_mounts CONTAINER
	dfuse -m "$work/a" --pool tank --cont "$1"
	dfuse -m "$work/b" --pool tank --cont "$1"
}
unmount_both() { unmount "$work/a" && unmount "$work/b"; }
used() { daos -j container query tank "$1" | jq ".response.usage.$2"; } # used CONTAINER bytes|files
row() { dmg -j pool list-quotas tank | jq ".response.usage[] | select(.type == \"$1\" and .name == \"$2\").$3"; }
over_quota() { fails_with 'Disk quota exceeded' "$@"; }
write() { dd if=/dev/zero of="$1" bs="${3:-1M}" count="$2" conv=fsync status=none; } # write FILE COUNT [SIZE]
fill() { # fill PREFIX: write files of 2 MiB until that fails
	local i
	for i in $(seq 200); do write "$1$i" 2 || return 1; done
}
df_is() { [ "$(df -B1 --output="$2" "$1" | tail -n 1 | tr -d ' ')" = "$3" ]; } # df_is PATH COLUMN VALUE
files_are() { [ "$(used "$1" files)" = "$2" ]; }

user_directories() {
	local limit=$((20 << 20)) i
	need_users
	mine() { as_user bash -euc "cd '$home1/scratch'; $1"; }
	others() { as_other_user bash -euc "cd '$home1/scratch'; $1"; }
	flood='for i in $(seq 100); do dd if=/dev/zero of=$0$i bs=$1 count=1 conv=fsync status=none; done'
	is_freed() { [ "$(row user "$user1@" bytes)" -lt $((1 << 20)) ]; }
	is_full() { mine "! dd if=/dev/zero of=$1 bs=1M count=1 conv=fsync" 2>&1 | grep 'Disk quota exceeded'; }
	chmod 755 "$home1"
	mkdir "$home1/scratch"
	daos container create --type=POSIX --properties=rd_fac:0 tank scratch # so that df shows raw sizes
	daos filesystem chmod tank scratch --dfs-path=/ --mode=1777
	dfuse -m "$home1/scratch" --pool tank --cont scratch --multi-user
	mine 'mkdir old; echo before >old/file'
	daos container set-prop tank scratch user_directories:on
	daos container get-prop tank scratch user_directories | grep -w on
	unmount "$home1/scratch"
	dfuse -m "$home1/scratch" --pool tank --cont scratch --multi-user
	dmg pool set-quota tank --default --size 20MiB

	mine 'mkdir a b; echo small >a/small; ln -s a/small link; ln a/small b/hard; mv old/file b; echo small >a/up; touch -d @1866 a/up'
	mine 'python3 -c "import os; os.rename(\"a/up\", \"up\"); os.rename(\"b\", \"a/b\")"'
	[ "$(cat "$home1"/scratch/{up,a/b/file,link})" = $'small\nbefore\nsmall' ]
	[ "$(stat -c %Y "$home1/scratch/up")" = 1866 ]
	for i in a/file top old/file; do
		over_quota mine "bash -euc '$flood' $i 2M"
		[ "$(row user "$user1@" bytes)" -ge $limit ]
		is_full a/more
		is_full more
		others 'mkdir -p theirs; dd if=/dev/zero of=theirs/file bs=1M count=1 conv=fsync'
		eventually mine '[ "$(df --output=pcent . | tail -n 1)" = 100% ]'
		others "[ \$(df -B1 --output=size . | tail -n 1) = $limit ] && [ \$(df -B1 --output=used . | tail -n 1) -lt $limit ]"
		mine "rm ${i}[0-9]*"
		eventually is_freed # or the next round could be refused for these files
		eventually mine 'dd if=/dev/zero of=a/more bs=1M count=1 conv=fsync && rm a/more'
	done
	write "$home1/scratch/roots" 30 # the default does not limit the whole container
	others 'dd if=/dev/zero of=theirs/file bs=1M count=1 conv=fsync'

	i=$(row user "$user2@" bytes)
	others 'for i in $(seq 20); do head -c 30000 /dev/zero | tee top.$i >theirs/small; mv theirs/small moved.$i; done'
	[ "$(row user "$user2@" bytes)" -ge $((i + 40 * 30000)) ]
	daos container list-quotas tank scratch | grep "^user *$user2@"

	mine 'mkdir a/project'
	daos filesystem set-quota --path "$home1/scratch/a/project" --size 1GiB
	over_quota mine "bash -euc '$flood' a/project/file 2M"
	[ "$(row directory /a/project bytes)" -gt $((limit / 2)) ]
	[ "$(dmg -j pool list-quotas tank | jq '[.response.usage[] | select(.type == "directory" and .container == "scratch")] | length')" = 1 ]
	unmount "$home1/scratch"
	dmg pool set-quota tank --default --size none
	daos container destroy tank scratch
}

share_begin() { # share_begin CONTAINER: a shared container with a default quota, mounted at $home1/CONTAINER
	need_users
	chmod 755 "$home1"
	mkdir "$home1/$1"
	daos container create --type=POSIX --properties=user_directories:on tank "$1"
	daos filesystem chmod tank "$1" --dfs-path=/ --mode=1777
	dfuse -m "$home1/$1" --pool tank --cont "$1" --multi-user
	dmg pool set-quota tank --default --size 20MiB --files 20
}
share_end() {
	unmount "$home1/$1"
	dmg pool set-quota tank --default --size none --files none
	daos container destroy --force tank "$1"
}

shared_at_the_limit() {
	mine() { as_user bash -euc "cd '$home1/full'; $1"; }
	share_begin full
	write "$home1/full/roots" 30 # before any user has created something
	over_quota mine 'mkdir a; for i in $(seq 40); do echo $i | dd of=a/$i conv=fsync status=none; done'
	[ ! -e "$home1/full/a/20" ] # the directory is one of the 20
	mine 'for i in $(seq 10); do dd if=/dev/zero of=a/$i bs=100k seek=1 count=1 conv=fsync,notrunc status=none; done'
	over_quota mine 'dd if=/dev/zero of=a/1 bs=1M count=100 conv=fsync'
	mine 'for i in $(seq 11 19); do mv a/$i $i; [ "$(cat $i)" = $i ]; done'
	mine 'for i in $(seq 11 19); do mv $i a/$i; [ "$(cat a/$i)" = $i ]; done'
	share_end full
}

shared_rollback() { # each user's quota covers only what the rollback restores for that user
	local rollback=(daos container rollback tank back --snap=old --force)
	mine() { as_user bash -euc "cd '$home1/back'; $1"; }
	others() { as_other_user bash -euc "cd '$home1/back'; $1"; }
	share_begin back
	mine 'mkdir a; touch a/kept; sync .'
	others 'mkdir b; touch b/{1..5}; sync .'
	daos container create-snap tank back --snap=old
	others 'rm -r b'
	over_quota mine 'for i in $(seq 40); do dd of=a/$i conv=fsync status=none </dev/null; done'
	dmg pool set-quota tank --user "$user2@" --files 2
	fails_with "more files, and the quota of user $user2@" "${rollback[@]}"
	dmg pool set-quota tank --user "$user2@" --files default
	unmounted_for "$home1/back" "${rollback[@]}"
	[ "$(cd "$home1/back" && echo */*)" = "a/kept b/1 b/2 b/3 b/4 b/5" ]
	share_end back
}

users_of_a_gateway() {
	local gateway
	put() { # put KEY MIB
		head -c "$2M" /dev/zero >"$work/upload"
		curl -sS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
			--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -T "$work/upload" "http://127.0.0.1:$((port + 1))/bucket/$1"
	}
	command -v curl || skip "curl is not installed"
	share_begin bucket
	allow_users tank
	dmg pool update-acl tank -e "A::$user3@:rc"
	daos container update-acl tank bucket -e "A::$user3@:rwta"
	daos container update-acl tank bucket -e "A::$user2@:rwt"
	eval "$(as_third_user daos s3 key create tank --buckets bucket --user "$user2")"
	as_third_user sh -c 'echo $$ >"$HOME/pid"; exec daos_s3 start --pool tank --listen "$0"' "127.0.0.1:$((port + 1))" &
	gateway=$!
	eventually omits Error put first 5
	[ "$(row user "$user2@" bytes)" -ge $((5 << 20)) ]
	says QuotaExceeded put second 100
	kill "$(<"$home3/pid")"
	wait "$gateway" || true
	share_end bucket
}

top_names_count() { # names, links and attributes at the top of a shared container
	local mode
	need_users
	mine() { as_user bash -euc "cd '$home1/top'; $1"; }
	is_emptied() { [ "$(row user "$user1@" bytes)" -lt $((1 << 20)) ]; }
	has_files() { [ "$(row user "$user1@" files)" = "$1" ]; }
	chmod 755 "$home1"
	mkdir "$home1/top"
	daos container create --type=POSIX --properties=rd_fac:1,user_directories:on tank top
	daos filesystem chmod tank top --dfs-path=/ --mode=1777
	dmg pool set-quota tank --user "$user1@" --files 20 --size 20MiB
	for mode in off all; do
		dfuse -m "$home1/top" --pool tank --cont top --multi-user --write-behind=$mode
		mine 'mkdir dir; touch file dir/in; ln -s file link; ln file hard; mkfifo fifo; echo text >file; not() { ! "$@"; }; not mkdir dir'
		mine 'mv dir/in up; mv link dir; mv file renamed; mv up fifo; echo more >>hard; sync .'
		eventually has_files 5
		daos container create-snap tank top --snap $mode
		over_quota mine 'for i in $(seq 500); do touch t$i; done'
		eventually has_files 20
		mine 'touch t1; echo text >>t1; mv t1 t0; mv t0 dir; mv dir/t0 t1'
		daos filesystem diff "$home1/top" --from $mode | grep -w t1
		mine 'rm t[0-9]*'
		over_quota mine 'python3 -c "import os; [os.setxattr(\"fifo\", f\"user.{i}\", bytes(60000)) for i in range(2000)]"'
		mine 'rm -r ./*; sync .'
		eventually has_files 0
		unmount "$home1/top"
		daos container destroy-snap tank top --snap $mode
		daos filesystem check tank top --flags=print | tee checked
		grep 'leaked OIDs in namespace = 0' checked
		eventually is_emptied
	done
	dmg pool set-quota tank --user "$user1@" --files default --size default
	daos container destroy tank top
}

user_directories_turned_off() { # what counts for a user can still be moved, and stops counting when it is removed
	need_users
	mine() { as_user bash -euc "cd '$home1/former'; $1"; }
	has_files() { [ "$(row user "$user1@" files)" = "$1" ]; }
	chmod 755 "$home1"
	mkdir "$home1/former"
	daos container create --type=POSIX --properties=user_directories:on tank former
	daos filesystem chmod tank former --dfs-path=/ --mode=1777
	dfuse -m "$home1/former" --pool tank --cont former --multi-user
	mine 'mkdir dir; touch file dir/in; ln -s file link; sync .'
	eventually has_files 4
	unmount "$home1/former"
	daos container set-prop tank former user_directories:off
	dfuse -m "$home1/former" --pool tank --cont former --multi-user
	mine 'touch free; rm file link; sync .'
	eventually has_files 2
	mine 'python3 -c "import os; os.rename(\"dir/in\", \"up\")"; rm -r dir up; sync .'
	eventually has_files 0
	unmount "$home1/former"
	daos container destroy tank former
}

container_quota() {
	local first limit=$((40 << 20))
	daos container create --type=POSIX --properties=rd_fac:1,quota:40MiB tank limited
	daos container get-prop tank limited quota | grep '40 MiB'
	two_mounts limited
	echo small >"$work/a/small"
	write "$work/a/large" 1
	truncate -s 100M "$work/a/large"
	ln "$work/a/large" "$work/a/link"
	mkdir "$work/a/dir"
	not fill "$work/a/a" 2>"$work/a.said" &
	first=$!
	over_quota fill "$work/b/b"
	wait "$first"
	grep 'Disk quota exceeded' "$work/a.said"
	[ "$(used limited bytes)" -ge "$limit" ]
	[ "$(used limited bytes)" -le $((limit + (4 << 20))) ]
	eventually df_is "$work/a" pcent 100%
	[ $(($(df -B1 --output=size "$work/a" | tail -n 1) >> 20)) = $((limit * 2 / 3 >> 20)) ] # what fits with EC_2P1
	over_quota write "$work/a/small" 1 100
	over_quota mkdir "$work/a/new"

	# All that a user needs to clean up still works.
	chmod 600 "$work/a/large"
	flock "$work/a/large" true
	mv "$work/a/small" "$work/a/dir/moved"
	truncate -s 50M "$work/a/large" # the new end is in a hole
	[ "$(stat -c %s "$work/b/large")" = $((50 << 20)) ]
	truncate -s 1000 "$work/a/large"
	rm "$work/a/link" "$work/a/dir/moved"
	rmdir "$work/a/dir"
	rm "$work"/a/a[0-9]* "$work"/b/b[0-9]*
	eventually write "$work/b/again" 4
	eventually files_are limited 2 # each mount frees its removed files in batches

	daos container set-prop tank limited quota:1MiB 2>&1 | grep 'WARNING: .* already has'
	over_quota write "$work/a/more" 1
	daos container set-prop tank limited quota:none,quota_files:10
	rm -f "$work/a/more"
	for i in $(seq 8); do eventually write "$work/a/f$i" 1 100; done
	over_quota touch "$work/b/eleventh"
	write "$work/a/f1" 2 1k
	mv "$work/a/f1" "$work/a/renamed"
	eventually df_is "$work/b" iavail 0
	unmount_both
}

project_quota() {
	daos container create --type=POSIX --properties=rd_fac:0 tank projects # so that df shows raw sizes
	two_mounts projects
	mkdir -m 2750 "$work/a/p" "$work/a/q" "$work/a/old"
	setfattr -n user.kept -v yes "$work/a/p"
	echo text >"$work/a/old/file"
	fails_with 'is not empty; set the quota on a new directory' daos filesystem set-quota --path "$work/a/old" --size 1GiB
	daos filesystem set-quota --path "$work/a/p" --size 8MiB
	daos filesystem set-quota --path "$work/a/q" --files 3
	[ "$(stat -c %a "$work/a/p")" = 2750 ]
	[ "$(getfattr --only-values -n user.kept "$work/a/p")" = yes ]
	mkdir "$work/b/p/sub"
	fails_with 'do not nest' daos filesystem set-quota --path "$work/b/p/sub" --size 1MiB
	over_quota fill "$work/b/p/sub/f"
	write "$work/a/outside" 10
	[ "$(row directory /p bytes)" -ge $((8 << 20)) ]
	[ "$(row directory /p bytes)" -le $((10 << 20)) ]
	eventually df_is "$work/a/p/sub" size $((8 << 20))
	not df_is "$work/a" size $((8 << 20))
	mv "$work/a/p" "$work/a/p.full"
	mv "$work/a/p.full" "$work/a/p"
	over_quota write "$work/a/p/more" 1

	fails_with 'Invalid cross-device link' ln "$work/a/old/file" "$work/a/q/link"
	fails_with 'Invalid cross-device link' python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$work/a/old/file" "$work/a/q/file"
	mv "$work/a/old/file" "$work/a/q/"
	touch "$work/a/q/2" "$work/a/q/3"
	over_quota touch "$work/a/q/4"
	mv "$work/a/q" "$work/a/old/q"
	[ "$(row directory /q files)" = 3 ]
	daos filesystem remove-quota --path "$work/a/old/q"
	touch "$work/a/old/q/4"
	rm -r "$work/a/p"
	daos filesystem remove-quota tank projects --dfs-path /p
	not grep directory <(daos container list-quotas tank projects)
	unmount_both
	daos filesystem check tank projects --flags=print
}

# A rollback comes to its end or changes nothing.
rollback_under_quota() {
	local a=$work/a before
	local rollback=(daos container rollback tank rolled --snap=old --force) # a refused one evicts nobody
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2GX tank rolled
	two_mounts rolled
	mkdir "$a/p"
	daos filesystem set-quota --path "$a/p" --size none
	write "$a/large" 6
	write "$a/p/large" 4
	touch "$a"/{1..20} "$a"/p/{1..10}
	daos container create-snap tank rolled --snap=old
	rm "$a"/{large,{1..20}} "$a"/p/*
	touch "$a/newer"
	daos container create-snap tank rolled --snap=new
	before=$(used rolled bytes)

	daos container set-prop tank rolled quota:$((before + (10 << 20)))
	fails_with 'is unchanged: it needs up to 20 MiB, and the quota of container rolled' "${rollback[@]}"
	daos container set-prop tank rolled quota:none,quota_files:20
	fails_with 'is unchanged: it needs up to 32 more files, and the quota of container rolled leaves 18' "${rollback[@]}"
	daos container set-prop tank rolled quota:$((before + (21 << 20))),quota_files:34
	daos filesystem set-quota --path "$a/p" --size 12MiB
	fails_with 'is unchanged: ' "${rollback[@]}"
	fails_with 'quota of directory /p' "${rollback[@]}"
	daos filesystem set-quota --path "$a/p" --size 17MiB --files 10
	fails_with 'is unchanged: it needs up to 11 more files, and the quota of directory /p' "${rollback[@]}"
	daos filesystem set-quota --path "$a/p" --files 11
	dmg pool set-quota tank --default --size 1MiB
	fails_with 'is unchanged: ' "${rollback[@]}"
	fails_with 'quota of user' "${rollback[@]}"
	dmg pool set-quota tank --default --size none
	[ -z "$(daos filesystem diff "$a" --from new)" ]
	unmounted_for "$a" unmounted_for "$work/b" "${rollback[@]}"
	[ -z "$(diff -r "$work/b/.snapshots/old" "$work/b")" ]

	# Beyond the quota, a rollback that only removes still works, but only without a snapshot.
	daos container set-prop tank rolled quota:none,quota_files:none
	eventually write "$a/junk" 4
	daos container set-prop tank rolled quota:1MiB,quota_files:5
	fails_with 'with --no-snapshot' "${rollback[@]}"
	unmounted_for "$a" unmounted_for "$work/b" "${rollback[@]}" --no-snapshot
	not test -e "$a/junk"
	unmount_both
}

owner_quota() {
	local c
	need_users
	allow_users tank
	dmg pool set-quota tank --default --size 12MiB
	dmg pool set-quota tank --user "$user2" --size none
	for c in one two; do
		as_user daos container create --type=POSIX tank "$c"
		as_user mkdir "$home1/$c"
		as_user dfuse -m "$home1/$c" --pool tank --cont "$c"
	done
	as_user dd if=/dev/zero of="$home1/one/f" bs=1M count=8 conv=fsync
	as_user daos container set-prop tank two quota:1GiB
	over_quota as_user dd if=/dev/zero of="$home1/two/f" bs=1M count=16 conv=fsync
	[ "$(row user "$user1@" bytes)" = $(($(row container one bytes) + $(row container two bytes))) ]
	[ "$(row user "$user2@" quota_bytes)" = null ]
	fails_with 'Operation not permitted' as_user daos container set-owner tank one --user "$user2@"
	fails_with DER_NO_PERM as_user daos container create --group "$user2@" tank three
	as_user daos container update-acl tank one -e "A::$user2@:rwtT"
	fails_with "for the container's owner" as_other_user daos container set-prop tank one quota:none
	dmg container set-owner tank one --user "$user2@"
	eventually as_user dd if=/dev/zero of="$home1/two/g" bs=1M count=2 conv=fsync
	dmg pool set-quota tank --group "$user1@" --files 1 2>&1 | grep 'WARNING: group .* already has'
	over_quota as_user touch "$home1/two/h"
	dmg pool set-quota tank --group "$user1@" --files none
	dmg pool set-quota tank --default --size none
	dmg pool set-quota tank --user "$user2" --size default
	as_user touch "$home1/two/h"
	unmount "$home1/one"
	unmount "$home1/two"
}

quota_input() {
	local size
	for size in 10XB -1 '' 0.1 1e3; do
		fails_with 'is not a size; write a number with a unit' daos container set-prop tank home "quota:$size"
	done
	fails_with 'is too large' daos container set-prop tank home quota:9EiB
	fails_with 'not a number of files' dmg pool set-quota tank --user a@ --files 1GiB
	fails_with 'give one of' dmg pool set-quota tank --user a@ --default --size 1GiB
	fails_with 'unable to find pool' dmg pool set-quota nowhere --user a@ --size 1GiB
	fails_with "the root's quota is the container's" daos filesystem set-quota --path "$mnt" --size 1GiB
	fails_with 'has no quota' daos filesystem remove-quota --path "$mnt/none"
	fails_with 'only a POSIX container' daos container create --properties=quota_files:5 tank raw
	fails_with DER_NONEXIST daos container query tank raw
}

df_of_full_metadata() {
	dmg pool create --ranks=0 --scm-size=16MiB --nvme-size=256MiB tiny
	daos container create --type=POSIX tiny c
	dfuse -m "$work/a" --pool tiny --cont c
	python3 - "$work/a" <<'END'
import errno, os, sys, time
try:
    for i in range(40000):
        with open(f'{sys.argv[1]}/f{i}', 'wb') as f:
            f.write(b'x' * 480)  # too small for the bulk tier
    sys.exit('the metadata tier did not fill')
except OSError as e:
    assert e.errno == errno.ENOSPC
time.sleep(1.1)
s = os.statvfs(sys.argv[1])
assert s.f_bavail < s.f_blocks / 10 and s.f_favail < s.f_files / 5, s
END
	unmount "$work/a"
	dmg pool destroy --recursive tiny
}

handles_listed() {
	need_users
	allow_users tank
	daos container create --type=POSIX tank held
	SLURM_JOB_ID=4711 dfuse -m "$work/a" --pool tank --cont held
	fails_with 'daos container list-handles tank held' daos container destroy tank held
	daos container list-handles tank held | grep -E "^root@ +$(hostname) +4711 +[0-9]+m[0-9]+s +read-write"
	dmg pool update-acl tank -e "A::$user3@:r"
	fails_with DER_NO_PERM as_third_user daos container list-handles tank held
	unmount "$work/a"
	daos container list-handles tank held | grep 'No handles'
}

page() {
	python3 -c 'import sys, urllib.request
print(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1]).read().decode())' \
		"http://127.0.0.1:$(telemetry_port)/$1"
}
usage_shown() {
	mkdir "$mnt/secret"
	daos filesystem set-quota --path "$mnt/secret" --size 4MiB
	write "$mnt/secret/file" 1 2560k # with its parity, 94 % of that
	daos container list -v tank | grep -E '^ +home .*POSIX +[0-9.]+ MiB +2'
	[ "$(metric daos_usage_files name=home)" = 2 ]
	[ "$(metric daos_quota_fullest_percent type=directory)" -ge 90 ]
	page status.json | jq -e 'any(.usage[]; .type == "directory" and .quota_bytes == 4194304)'
	not grep -e secret -e root@ <(page status.json && page metrics)
	qs --stop
	echo 'telemetry_owners: true' >>"$work/sys/etc/daos_server.yml"
	qs --no-copy
	page metrics | grep '^daos_quota_bytes{.*name="/secret"} 4194304'
	page metrics | grep '^daos_usage_bytes{.*type="user",name="root@"}'
}

# Does the service say what vos_dump finds on the engines that are in the pool? It ends the system.
agrees_with_dump() { # agrees_with_dump [ENGINE that has left]
	local s uuid
	uuid=$(daos -j container query tank kept | jq -r .response.container_uuid)
	daos -j container list-quotas tank kept | jq -c '[.response.usage[] | [.bytes, .files]]' >"$work/told"
	qs --stop
	verify_targets
	for s in "$work"/sys/storage/engine*/scm; do
		[ "$s" = "$work/sys/storage/engine${1:-}/scm" ] || vos_dump -j usage "$s"
	done | jq -cs --arg uuid "$uuid" '[.[].response.usage[] | select(.container == $uuid)] | group_by(.project) |
		map([(map(.scm_used_bytes + .nvme_used_bytes) | add), (map(.files) | add | round)])' | diff "$work/told" -
}
rebuilt() { dmg pool query tank | grep 'Rebuild done'; }
usage_survives() {
	local engine nr
	dmg pool set-prop tank reclaim:disabled # which would change the figures while they are compared
	daos container create --type=POSIX --properties=rd_fac:1,quota:1GiB tank kept
	dfuse -m "$work/a" --pool tank --cont kept
	mkdir "$work/a/p"
	daos filesystem set-quota --path "$work/a/p" --size 1GiB
	cp -r "$small_tree" "$work/a/p/tree"
	cp -r "$tree" "$work/a/tree" &
	eventually has_entries "$work/a/tree" 20
	signal_engines KILL
	wait $!
	rm -r "$work/a/p/tree"
	cp -r "$small_tree" "$work/a/p/again"
	nr=$(find "$work/a" -mindepth 1 | wc -l)
	unmount "$work/a"
	whole tank
	eventually files_are kept "$nr"
	agrees_with_dump
	qs --no-copy
	whole tank

	engine=$(dmg -j system query --ranks="$(dmg -j pool query tank | jq .response.svc_ldr)" | jq -r '.response.members[0].fault_domain')
	engine=${engine##*rank}
	dmg system stop --ranks="$(ranks_of "$engine")"
	dmg pool exclude tank --force --ranks="$(ranks_of "$engine")" # the other containers have no replicas
	eventually rebuilt
	eventually files_are kept "$nr"
	agrees_with_dump "$engine"
}

rebuilt_data_counts_once() { # the drive holds enough for a rebuild in parts, and its engine keeps running
	local i drive
	qs --clean
	setup
	dmg pool create --scm-size=32MiB --nvme-size=64MiB parts
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G1 parts tight
	dfuse -m "$work/a" --pool parts --cont tight
	for i in $(seq 60); do write "$work/a/$i" 1; done
	daos container set-prop parts tight quota:124MiB
	counts_once() { daos -j container query parts tight | jq -e '.response.usage.bytes / 1048576 | ., (. >= 120 and . < 122)'; }
	counts_once
	drive=$(dmg -j storage query list-devices --rank=3 | jq -r '[.response.host_storage_map[].storage.smd_info.devices[].uuid] | last')
	dmg storage set nvme-faulty --force --uuid="$drive"
	dmg pool exclude parts --ranks=3 --wait &
	while kill -0 $! 2>/dev/null; do counts_once; done
	wait $!
	for i in 1 2 3 4 5; do counts_once; done # each query is a round, and the cap ends after two
	write "$work/a/more" 1
	unmount "$work/a"
}

# The write needs nearly all of the margin beyond the limit, while the logs' engines hold allowances.
long_write_beside_logs() {
	local i logs=()
	daos container create --type=POSIX --file-oclass RP_3GX tank long
	daos container set-prop tank long quota:35MiB
	two_mounts long
	for i in $(seq 8); do
		while [ ! -e "$work/long-ended" ]; do
			dd if=/dev/zero of="$work/b/log$i" bs=8K seek=8 count=1 conv=notrunc 2>/dev/null || true
			sleep 0.5
		done &
		logs+=($!)
	done
	eventually test -s "$work/b/log8"
	sleep 2 # the allowances grow
	over_quota timeout 20 env LD_PRELOAD="$prefix/lib64/libioil.so" dd if=/dev/zero of="$work/a/file" bs=100M seek=1 count=1
	touch "$work/long-ended"
	wait "${logs[@]}"
	unmount_both
	daos container destroy tank long
}
