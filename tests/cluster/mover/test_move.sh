# shellcheck shell=bash disable=SC2016
# `daos pool move`. A second system of this product stands in for the old one.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests move_whole_pool
full_tests move_into_tight_pool move_names_other_objects move_unlisted_akeys move_unreadable_source move_refused_link_target move_keeps_etags
full_tests move_from_later_daos move_charges_users
full_tests move_refusals move_interrupted move_in_parts move_by_user move_between_pools clone_into_small_pool

setup() {
	qs --ranks 2 --size 4GiB --no-copy
	gcc -o "$work/sample_objects" "$helpers/mover/sample_objects.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos
}

old() {
	[ "$1" != dmg ] || set -- dmg -o "$work/old/etc/daos_control.yml" "${@:2}"
	DAOS_AGENT_DRPC_DIR=$work/old/run/agent command "$@"
}
old_system() { # old_system POOL [RANKS]: start it, and create the pool on both systems
	trap 'umount -l "$work"/at-* 2>/dev/null || true; daos-local remove --dir "$work/old"' EXIT
	daos-local start --dir "$work/old" --mount "$work/old.mnt" --port $((port + 1)) --ranks "${2:-2}" --size 2GiB
	pools_create "$1"
}
pools_create() {
	pool=$1
	old dmg pool create --scm-size=64MiB --nvme-size=100MiB "$pool"
	dmg pool create --scm-size=64MiB --nvme-size=100MiB "$pool"
}
remote=(--remote-program "env DAOS_AGENT_DRPC_DIR=$work/old/run/agent daos_remote")
move() { daos pool move --src "local:daos://$pool${only:+/$only}" --dst "daos://$pool" "${remote[@]}" "$@"; }
noted() { "$@" 2>notices || { cat notices >&2 && false; }; }
mount_old() { mkdir -p "$work/at-old" && old dfuse -m "$work/at-old" --pool "$pool" --cont "$@"; }
mount_new() { mkdir -p "$work/at-new" && dfuse -m "$work/at-new" --pool "$pool" --cont "$@"; }
same() { python3 "$helpers/mover/same_tree.py" "$@"; }
listing() { (cd "$1" && find . -path ./sub/linked -prune -o -printf '%p %y %m %U %G %n %T@ %l\n' | sort); }
dicts() { PYTHONPATH=$(echo "$prefix"/lib64/python3*/site-packages) python3 -c "import pydaos, sys; $1" "${@:2}"; }
old_dicts() { DAOS_AGENT_DRPC_DIR=$work/old/run/agent dicts "$@"; }
uuid_of() { "$@" | jq -er .response.container_uuid; }
unfinished() { echo "unfinished-move.$(uuid_of old daos -j container query "$pool" "$1")"; }
snapshot_nr() { "$@" | jq '.response | length'; }
property() { "${@:2}" | jq -e --arg name "$1" '.response[] | select(.name == $name).value'; }

move_from_later_daos() { # its structures are longer than ours
	old_system later
	old daos container create --type=POSIX later files
	old daos filesystem copy --src "$small_tree/." --dst daos://later/files
	cc -shared -fPIC -I"$prefix/include" -o later.so -x c - <<-'END'
		#define _GNU_SOURCE
		#include <dlfcn.h>
		#include <string.h>
		#include <daos.h>
		#include <daos_fs.h>
		int dfs_query(dfs_t *dfs, dfs_attr_t *attr) {
			memset(attr + 1, 0xff, 512);
			return ((typeof(dfs_query) *)dlsym(RTLD_NEXT, "dfs_query"))(dfs, attr);
		}
		int dfs_obj_get_info(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_info_t *info) {
			memset(info + 1, 0xff, 512);
			return ((typeof(dfs_obj_get_info) *)dlsym(RTLD_NEXT, "dfs_obj_get_info"))(dfs, obj, info);
		}
	END
	local remote=(--remote-program "env DAOS_AGENT_DRPC_DIR=$work/old/run/agent LD_PRELOAD=$work/later.so daos_remote")
	move --final
	daos filesystem copy --src daos://later/files --dst later.back
	diff -r "$small_tree" later.back
}

move_whole_pool() {
	local at=$work/at-old
	local -x SAMPLE_XSF=1
	old_system lake
	old daos pool set-attr lake site:north
	old daos container create --type=POSIX --properties=rd_fac:1,cksum:crc64 --chunk-size=2MiB --group=daemon@ lake results
	old daos container update-acl lake results --entry=A::root@:rwtaAo
	old daos container set-attr lake results 'note:a b,dfuse-attr-time:60'
	old daos container set-attr lake results --attr=bytes --value=$'\xff\xfe'
	old daos container create --properties=rd_fac:0,cksum:off lake raw
	old "$work/sample_objects" write lake raw
	old daos container create-snap lake raw --snap first
	old daos container create --type=HDF5 lake
	old daos container set-owner --user=bin@ lake results
	mount_old results
	cp -a "$small_tree" "$at/tree"
	mkdir "$at/sub" "$at/was-dir"
	old daos container create --type=PYTHON --path="$at/sub/dicts" lake dicts
	old daos container create --type=POSIX --path="$at/sub/linked" lake inner
	echo inside >"$at/sub/linked/file"
	old_dicts 'pydaos.DCont("lake", "dicts").dict("old", {str(i): b"x" * (i + 1) for i in range(300)})'
	echo one | tee "$at"/{same-time,marked,gone,was-file} >"$at/owned"
	ln "$at/owned" "$at/second-name"
	ln -s nowhere "$at/symlink"
	chown -h 4321:4322 "$at/owned" "$at/symlink"
	chmod 4750 "$at/owned"
	setfacl -m u:bin:rw "$at/tree"
	setfattr -n trusted.lov -v any "$at/owned"
	touch -d @1000 "$at/same-time"
	old daos filesystem set-attr --path "$at/sub" --chunk-size 64KiB
	echo small >"$at/sub/chunked"
	chattr +i "$at/gone"
	old daos container create-snap lake results --snap monday
	cp -a "$at/tree" monday

	move --dry-run | grep "results .* to move"
	[ "$(daos -j container list lake | jq '.response | length')" = 0 ]
	noted move >said
	not grep complete said
	grep "results: the attribute dfuse-attr-time is left out" notices
	fails_with DER_NONEXIST daos container query lake results
	[ "$(move -j | jq '[.response.containers[].bytes_written] | add')" = 0 ]

	# Changes of every kind, also those that keep the size and the time.
	echo two >"$at/same-time"
	touch -d @1000 "$at/same-time"
	setfattr -n user.mark -v new "$at/marked"
	chown -h 77 "$at/symlink"
	chattr -i "$at/gone"
	chattr +a "$at/marked"
	rm -r "$at"/{gone,was-file,was-dir}
	mkdir "$at/was-file"
	echo file >"$at/was-dir"
	old "$work/sample_objects" print lake raw >first
	old "$work/sample_objects" change lake raw
	old daos container del-attr lake results note
	listing "$at" >listed
	only=results fails_with "results: it is in use on the old system" move --final
	unmount "$at"
	move --final | grep -x "The move of pool lake is complete."

	mount_new results
	listing "$work/at-new" | diff listed -
	same monday "$work/at-new/tree"
	[ "$(cat "$work"/at-new/{same-time,sub/linked/file,.snapshots/monday/{same-time,gone}} | xargs)" = "two inside one one" ]
	[ "$(getfattr --only-values -n user.mark "$work/at-new/marked")" = new ]
	[ "$(getfattr --only-values -n trusted.lov "$work/at-new/owned")" = any ]
	lsattr "$work/at-new/marked" | grep '^-*a-* '
	getfacl "$work/at-new/tree" | grep user:bin:rw-
	dicts 'cont = pydaos.DCont(path=sys.argv[1])
cont.dict("new", {"0": b"other"})
assert cont["old"].dump() == {str(i): b"x" * (i + 1) for i in range(300)}' "$work/at-new/sub/dicts"
	diff <(old daos container get-acl lake results) <(daos container get-acl lake results)
	daos container get-prop lake results | grep crc64
	says crc32 daos container get-prop lake raw cksum
	daos filesystem get-attr --path "$work/at-new" | grep 2097152
	daos filesystem get-attr --path "$work/at-new/sub/chunked" | grep 65536
	daos -j container list-attrs --verbose lake results | jq -e '.response == {bytes: "//4="}'
	daos pool get-attr lake site | grep north
	diff <(old "$work/sample_objects" print lake raw) <("$work/sample_objects" print lake raw)
	[ "$(property alloc_oid daos -j container get-prop lake raw)" = "$(property alloc_oid old daos -j container get-prop lake raw)" ]
	daos container clone --src daos://lake/raw --dst daos://lake/then --snap first
	"$work/sample_objects" print lake "then" | diff first -
	[ "$(snapshot_nr old daos -j container list-snaps lake raw) $(snapshot_nr daos -j container list-snaps lake raw)" = "1 1" ]

	# What has been handed over stays as its users leave it.
	echo mine >"$work/at-new/mine"
	fails_with "raw: somebody has opened it on the old system since" move --final
	fails_with "raw: somebody has opened it on the old system since" move --final --part 1/1000
	[ "$(cat "$work/at-new/mine")" = mine ]
}

move_refusals() {
	local copy
	old_system pond 3
	fails_with "--src must be" daos pool move --src daos://pond --dst daos://pond
	fails_with "--dst must be" daos pool move --src local:daos://pond --dst daos://pond/x
	fails_with "the same pool" daos pool move --src local:daos://pond --dst daos://pond
	fails_with "is not I/N" move --part 3/2
	only=missing fails_with 'no container "missing"' move

	old daos container create --type=POSIX pond taken
	daos container create --type=POSIX pond taken
	daos filesystem copy --src "$small_tree/." --dst daos://pond/taken
	old daos container create --type=POSIX --properties=rd_fac:2 pond redundant
	old daos container create --type=POSIX pond closed
	old daos container set-owner --user=bin@ --group=bin@ pond closed
	old daos container create --type=POSIX pond files
	mount_old files
	old daos container create --type=PYTHON --path="$work/at-old/wide" pond wide
	old_dicts 'pydaos.DCont("pond", "wide").dict("d", {"k": b"v"}, cid="RP_3G1")'
	touch "$work/at-old/.daos-copy.0123456789abcdef"
	unmount "$work/at-old"
	old daos pool set-attr pond site:north
	daos pool set-attr pond site:south
	not move --final >said 2>errors
	not grep complete said
	grep "taken: pool pond has another container with this label" errors
	grep "redundant: pool pond cannot give it its properties" errors
	grep "closed: the old system does not let you read it" errors
	grep "wide: object .* must keep its id" errors
	grep "files/wide: .* links to a container that has not been moved" errors
	grep "files/.daos-copy.0123456789abcdef: .* reserved" errors
	grep '"site" has another value' errors
	daos filesystem copy --src daos://pond/taken --dst kept
	diff -r --no-dereference "$small_tree" kept
	[ "$(snapshot_nr old daos -j container list-snaps pond wide)" = 0 ]
	daos pool del-attr pond site

	# Nobody writes an unfinished copy without the move's knowledge.
	copy=$(unfinished files)
	fails_with 'not permitted' daos filesystem copy --src "$small_tree" --dst "daos://pond/$copy"
	mount_new "$copy" --read-only
	only=files fails_with "is in use" move
	unmount "$work/at-new"
	daos container update-acl pond "$copy" --entry=A::OWNER@:rwdtTaAo
	daos filesystem copy --src "$small_tree" --dst "daos://pond/$copy"
	only=files fails_with "others may have written it" move
	daos container set-prop pond "$copy" label:mine
	only=files move --final --ignore-links --exclude '.daos-copy.*' | grep "4 of its containers are still to move"
	daos filesystem copy --src daos://pond/mine/small_tree --dst mine
	same "$small_tree" mine
}

move_interrupted() {
	local pid how
	old_system river
	old daos filesystem copy --src "$tree" --dst daos://river/files
	old daos container create --properties=rd_fac:0 river raw
	old "$work/sample_objects" write river raw
	old daos container create-snap river files
	for how in 100000 3000000 12000000; do # the link breaks after so many bytes
		fails_with "the same command continues it" daos pool move --src local:daos://river --dst daos://river --final \
			--remote-program "${remote[1]} | { stdbuf -o0 head -c $how; kill \$\$; }"
	done
	daos pool move --src local:daos://river --dst daos://river "${remote[@]}" &
	pid=$!
	eventually has_two_snapshots
	kill -KILL $pid || true
	wait $pid || true
	move --final | grep complete
	diff <(old "$work/sample_objects" print river raw) <("$work/sample_objects" print river raw)
	[ "$(snapshot_nr old daos -j container list-snaps river raw)" = 0 ]
	daos filesystem copy --src daos://river/files/tree --dst moved
	same "$tree" moved
	daos container list-snaps river files | grep epoch-0x
}
has_two_snapshots() { [ "$(snapshot_nr old daos -j container list-snaps river files)" -ge 2 ]; }

move_into_tight_pool() { # two versions of a file do not fit
	local i
	old_system puddle
	dmg pool destroy puddle
	dmg pool create --scm-size=16MiB --nvme-size=72MiB --properties=rd_fac:0 puddle
	old daos container create --type=POSIX --properties=rd_fac:0 puddle full
	mount_old full
	for i in 1 2 3; do head -c 38M /dev/urandom >"$work/at-old/$i"; done
	ln "$work"/at-old/{1,4}
	move
	for i in 1 2 3; do echo more >>"$work/at-old/$i"; done
	(cd "$work/at-old" && md5sum ./?) >sums
	unmount "$work/at-old"
	move --final
	mount_new full
	(cd "$work/at-new" && md5sum ./?) | diff sums -
}

move_names_other_objects() { # and none of those that libdfs keeps for itself
	local at=$work/at-old
	old_system marsh
	old daos container create --type=POSIX --properties=rd_fac:0 marsh mixed
	mount_old mixed
	mkdir "$at/dir" "$at/excluded"
	head -c 2M /dev/urandom | tee "$at"/{migrated,open,linked,excluded/file} >"$at/renamed"
	ln "$at/linked" "$at/dir/linked"
	mv "$at/renamed" "$at/dir"
	old daos filesystem migrate --path "$at/migrated" --chunk-size 64KiB
	exec 3<"$at/open"
	rm "$at/open"
	old daos container create-snap marsh mixed --snap early
	move --exclude excluded
	exec 3<&-
	unmount "$at"
	old "$work/sample_objects" write marsh mixed
	old "$work/sample_objects" arrays marsh mixed
	fails_with "mixed: 296 of its objects (" move --final
	fails_with DER_NONEXIST daos container query marsh mixed
	noted move --final --ignore-objects | grep complete
	grep "objects beside the files of POSIX containers are left out" notices
	[ "$(snapshot_nr old daos -j container list-snaps marsh mixed)" = 1 ]
	mount_new mixed
	cmp "$work"/at-new/{migrated,.snapshots/early/excluded/file} # the last run excludes nothing
}

move_unlisted_akeys() {
	old_system fen
	gcc -shared -fPIC -o flat_keys.so "$helpers/mover/flat_keys.c" -I"$prefix/include"
	old daos container create --properties=rd_fac:0 fen arrays
	old "$work/sample_objects" arrays fen arrays >written
	old daos container create-snap fen arrays --snap unfinished-move
	daos pool move --src local:daos://fen --dst daos://fen --final --remote-program "env LD_PRELOAD=$work/flat_keys.so ${remote[1]}"
	"$work/sample_objects" print-arrays fen arrays | diff written -
	daos container list-snaps fen arrays | grep unfinished-move
}

move_unreadable_source() { # its copy may be the only whole one
	old_system bog 3
	old daos container create --type=PYTHON --properties=rd_fac:0 bog dicts
	old_dicts 'cont = pydaos.DCont("bog", "dicts")
for name in "abcdefgh": cont.dict(name, {str(i): b"v" for i in range(50)}, cid="S2")'
	move
	local copy
	copy=$(unfinished dicts)
	old dmg system stop --ranks=2 --force
	old dmg pool exclude bog --ranks=2 --force
	eventually old daos container set-prop bog dicts status:healthy
	fails_with "dicts: cannot" move
	dicts 'cont = pydaos.DCont("bog", sys.argv[1], open_mode="RO")
assert [len(cont[name]) for name in "abcdefgh"] == [50] * 8' "$copy"
}

move_refused_link_target() { # a link is not handed over while it names a copy that will be replaced
	local first last copy
	old_system creek
	old daos container create --type=POSIX creek x
	old daos container create --type=POSIX creek y
	read -r first last < <(old daos -j container list creek | jq -r '.response | sort_by(.uuid) | map(.label) | join(" ")')
	mount_old "$first"
	old daos container link creek "$last" --path="$work/at-old/in"
	echo earlier >"$work/at-old/in/file"
	move
	echo later >"$work/at-old/in/file"
	unmount "$work/at-old"
	copy=$(unfinished "$last")
	daos container update-acl creek "$copy" --entry=A::nobody@:rt
	fails_with "links to a container that has not been moved" move --final
	daos container set-prop creek "$copy" label:aside
	move --final | grep complete
	mount_new "$first"
	[ "$(cat "$work/at-new/in/file")" = later ]
}

etag() { # etag old|env [OPTION of curl]...: the ETag of the object "o" in that system's gateway
	local at=127.0.0.2:$((port + 1)) agent pid
	eval "$("$1" daos s3 key create "$pool" --buckets bucket)"
	[ "$1" = old ] && agent=$work/old/run/agent || agent=$DAOS_AGENT_DRPC_DIR
	DAOS_AGENT_DRPC_DIR=$agent daos_s3 start --pool "$pool" --listen "$at" >gateway.log 2>&1 &
	pid=$!
	eventually curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H x-amz-content-sha256:UNSIGNED-PAYLOAD -D headers -o /dev/null "${@:2}" "http://$at/bucket/o"
	kill $pid
	wait $pid || true
	grep -i ^etag headers
}
move_keeps_etags() {
	old_system spring
	old daos container create --type=POSIX spring bucket
	etag old -X PUT -d hello >before
	move --final
	etag env | diff before -
}

move_in_parts() {
	local i pid
	old_system sea
	old daos container create --type=POSIX sea top
	mount_old top
	for i in 1 2 3 4 5 6 7; do
		old daos container create --type=POSIX --path="$work/at-old/$i" sea "c$i"
		echo "$i" >"$work/at-old/$i/file"
	done
	unmount "$work/at-old"
	move -j --part 1/2 >one &
	pid=$!
	move -j --part 2/2 >two
	wait $pid
	jq -se '[.[].response.containers[] | select(.state == "verified").label] | length == 8 and . as $all | unique | length == 8' one two
	move --final --part 2/2
	move --final --part 1/2 | grep complete
	mount_new top
	[ "$(cat "$work"/at-new/?/file | xargs)" = "1 2 3 4 5 6 7" ]
}

move_by_user() { # files keep their owners, whoever moves them
	need_users
	old_system brook
	allow_users brook
	old dmg pool update-acl brook -e "A::$user1@:rw"
	old daos container create --type=POSIX brook shared
	mount_old shared
	echo secret >"$work/at-old/file"
	chown "$user2:$user2" "$work/at-old/file"
	chmod 2600 "$work/at-old/file"
	listing "$work/at-old" >listed
	unmount "$work/at-old"
	old daos container update-acl brook shared --entry="A::$user1@:rwta"
	as_user daos pool move --src local:daos://brook --dst daos://brook "${remote[@]}" --final | grep complete
	mount_new shared
	listing "$work/at-new" | diff listed -
}

move_charges_users() {
	need_users
	old_system charged
	old daos container create --type=POSIX --properties=user_directories:on charged scratch
	mount_old scratch --multi-user
	chmod 777 "$work/at-old"
	python3 "$helpers/programs/charges.py" work "$work/at-old" 1 "$user1" "$user2"
	unmount "$work/at-old"
	dmg pool set-quota charged --default --files 1
	says "now exceeds the quota of files" move --final
	dmg pool set-quota charged --default --files none
	mount_new scratch
	daos -j container list-quotas charged scratch | python3 "$helpers/programs/charges.py" compare "$work/at-new"
}

move_between_pools() { # a link into another pool, and one to nothing
	old_system far
	pools_create near
	old daos container create --type=POSIX near top
	mount_old top
	old daos container create --type=POSIX --path="$work/at-old/away" far away
	echo there >"$work/at-old/away/file"
	old daos container create --type=HDF5 --path="$work/at-old/dangling" near destroyed
	unmount "$work/at-old"
	old daos container destroy near destroyed
	fails_with "top/away/: " move --final
	pool=far move --final
	noted move --final | grep complete
	grep "no longer exist" notices
	mount_new top
	[ "$(cat "$work/at-new/away/file")" = there ]
}

clone_into_small_pool() { # without a bulk tier, one update holds less than a chunk
	dmg pool create --scm-size=64MiB small
	daos container create --type=POSIX --chunk-size=4MiB tank chunks
	seq 500000 >numbers
	daos filesystem copy --src numbers --dst daos://tank/chunks
	daos container clone --src daos://tank/chunks --dst daos://small/chunks
	daos filesystem copy --src daos://small/chunks/numbers --dst cloned
	cmp numbers cloned
}
