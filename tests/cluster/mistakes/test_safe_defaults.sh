# shellcheck shell=bash
# Defaults that keep a user's mistake from costing data, and errors that name their cause.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests rollback_keeps_the_present rollback_without_room copy_names_other_objects snapshot_is_not_the_container
full_tests label_begins_with_uuid weak_class_is_named insecure_agent_is_named user_without_a_name help_sets_things_apart dmg_examples

kept_names() { daos container list-snaps tank "$1" | grep -o 'before-rollback-[0-9TZ-]*'; }

rollback_keeps_the_present() { # also what an evicted mount has written last
	local kept writer
	daos container create --type=POSIX tank thesis
	start-dfuse.sh -m "$work/thesis" --pool tank --cont thesis
	mount | grep "^dfuse:tank/thesis on $work/thesis type fuse.daos"
	echo first >thesis/text
	daos container create-snap tank thesis --snap=old
	fails_with 'others have it open' daos container rollback tank thesis --snap=old
	not kept_names thesis
	for ((i = 0; ; i++)); do
		{ touch "thesis/$i" && sync "thesis/$i"; } || break
		echo "$i" >last
	done &
	writer=$!
	eventually test -s last
	kept=$(daos -j container rollback tank thesis --snap=old --force | jq -r .response.snapshot)
	wait $writer
	unmount "$work/thesis"
	[ "$(kept_names thesis)" = "$kept" ]
	not daos filesystem get-attr --path daos://tank/thesis/0
	says 'destroy-snap tank thesis --snap=before-rollback-' daos container rollback tank thesis --snap="$kept"
	daos filesystem get-attr --path "daos://tank/thesis/$(cat last)"
	daos container rollback tank thesis --snap=old --no-snapshot
	[ "$(kept_names thesis | wc -l)" = 2 ]
}

rollback_without_room() {
	daos container create --type=POSIX tank full
	daos container create-snap tank full --snap=empty
	head -c 4M /dev/urandom >data
	daos filesystem copy data daos://tank/full
	daos container set-prop tank full quota:1MiB
	fails_with 'with --no-snapshot' daos container rollback tank full --snap=empty
	not kept_names full
	daos filesystem get-attr --path daos://tank/full/data
	daos container rollback tank full --snap=empty --no-snapshot
	not daos filesystem get-attr --path daos://tank/full/data
}

with_library() { # with_library CONTAINER: runs the Python program on standard input, with daos, dfs and the handle coh
	python3 -c '
import ctypes as c, errno, os, sys
daos, dfs = (c.CDLL(f"{sys.argv[1]}/lib64/lib{name}.so") for name in ("daos", "dfs"))
class Id(c.Structure): _fields_ = [("lo", c.c_uint64), ("hi", c.c_uint64)]
poh, coh, label = c.c_uint64(), c.c_uint64(), sys.argv[2].encode()
assert dfs.dfs_init() == 0 and daos.daos_pool_connect2(b"tank", None, 2, c.byref(poh), None, None) == 0
assert daos.daos_cont_open2(poh, label, 2, c.byref(coh), None, None) == 0
exec(sys.stdin.read())
assert daos.daos_cont_close(coh, None) == 0 and daos.daos_pool_disconnect(poh, None) == 0' "$prefix" "$1"
}

copy_names_other_objects() {
	daos container create --type=POSIX tank results
	start-dfuse.sh -m "$work/results" --pool tank --cont results
	head -c 3M /dev/urandom | tee results/index >results/orphan
	# shellcheck disable=SC2094 # the file stays open while it is removed
	{ rm results/orphan && daos filesystem copy daos://tank/results plain; } <results/orphan
	daos container create-snap tank results --snap=plain
	with_library results <<-'P'
		oid, oh = Id(4711, 0), c.c_uint64()
		assert daos.daos_obj_generate_oid2(coh, c.byref(oid), 8, 0, 0, 0) == 0 and daos.daos_kv_open(coh, oid, 4, c.byref(oh), None) == 0
		assert daos.daos_kv_put(oh, c.c_uint64(0), c.c_uint64(0), b"step", c.c_uint64(1), b"1", None) == 0
		assert daos.daos_kv_close(oh, None) == 0
	P
	fails_with 'container clone' daos filesystem copy daos://tank/results copy
	fails_with 'container clone' daos filesystem copy "$work/results" through_mount
	fails_with 'container clone' daos filesystem backup daos://tank/results backup
	cmp results/index copy/index
	cmp results/index backup/index
	daos filesystem copy daos://tank/results copy --ignore-objects
	daos filesystem backup daos://tank/results backup --ignore-objects
	daos filesystem copy daos://tank/results/index one
	daos filesystem copy daos://tank/results@plain older
	unmount "$work/results"
}

snapshot_is_not_the_container() {
	local command
	daos container create-snap tank home --snap=shown
	start-dfuse.sh -m "$work/shown" --pool tank --cont home --snap=shown
	for command in evict 'set-attr --attr k --value v' 'set-owner --user root@'; do
		# shellcheck disable=SC2086
		fails_with 'shows a snapshot' daos container $command --path "$work/shown"
	done
	fails_with 'shows a snapshot' dmg container set-owner "$work/shown" --user root@
	daos container query --path "$work/shown"
	unmount "$work/shown"
}

label_begins_with_uuid() {
	local label=12345678-1234-1234-1234-123456789012.h5
	daos container create --type=POSIX tank $label
	daos container query tank $label | grep -F $label
	daos filesystem find daos://tank/$label
	daos container destroy tank $label
}

weak_class_is_named() {
	daos container create --type=POSIX --properties=rd_fac:1 tank strict
	with_library strict 2>refusals <<-'P' || { cat refusals; false; }
		SX, mount, obj, oid = daos.daos_oclass_name2id(b"SX"), c.c_void_p(), c.c_void_p(), Id(1, 0)
		assert dfs.dfs_sys_mount(poh, coh, os.O_RDWR, 0, c.byref(mount)) == 0
		assert dfs.dfs_sys_open(mount, b"/new", 0o100644, os.O_RDWR | os.O_CREAT, SX, c.c_uint64(0), None, c.byref(obj)) == errno.EINVAL
		assert dfs.dfs_sys_umount(mount) == 0
		assert daos.daos_obj_generate_oid2(coh, c.byref(oid), 0, SX, 0, 0) == 0
		assert daos.daos_obj_open(coh, oid, 4, c.byref(obj), None) == -1003
	P
	cat refusals
	[ "$(grep -c 'class SX tolerates' refusals)" = 2 ]
	not grep 'Remove a directory' refusals
	omits 'stays on' daos container create --properties=cksum:off,srv_cksum:off tank unchecked
}

insecure_agent_is_named() {
	local agent
	mkdir insecure
	echo "{port: $port, access_points: [localhost], runtime_dir: $work/insecure, transport_config: {allow_insecure: true}}" >insecure.yml
	daos_agent -o insecure.yml &
	agent=$!
	eventually test -S insecure/daos_agent.sock
	DAOS_AGENT_DRPC_DIR=$work/insecure fails_with 'allow_insecure must be the same' daos pool query tank
	kill $agent
}

user_without_a_name() {
	local as=(setpriv --reuid=54321 --regid=54321 --clear-groups env -i HOME="$work/nameless" PATH="$PATH")
	need_users
	install -d -o 54321 nameless
	trap '"${as[@]}" daos-local remove --dir "$work/nameless/sys"' EXIT
	"${as[@]}" daos-local start --dir "$work/nameless/sys" --port $((port + 1)) --ranks 1 --size 256MiB >started
	grep 'going on without a mount; .*a name for the user id 54321' started
}

help_sets_things_apart() {
	dmg system --help | sed -n '/^Commands that exist only/,$p' | grep -w erase
	dmg pool set-prop --help | sed -n '/^Properties that exist only/,$p' | grep -w rp_pda
	daos container create --help | sed '/^Properties that exist only/,$d' | not grep -w dedup
}

dmg_examples() { # all but those that format, stop or start the system
	local command words
	for command in 'storage query usage' 'system '{query,top,history} \
		'pool '{create,list,query,update-acl,set-prop,set-quota,list-quotas,destroy} 'container '{update,delete}-acl; do
		# shellcheck disable=SC2086
		read -ra words < <(dmg $command --help | sed -n '/^Example:/ { n; p }')
		"${words[@]}"
	done
}
