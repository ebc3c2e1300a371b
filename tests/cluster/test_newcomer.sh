# shellcheck shell=bash
# What a new user meets: one form of address for all commands, the examples of --help, and the reasons why a job is slow.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests addresses help_examples why_slow own_limits
full_tests what_would_help

addresses() {
	local command
	mkdir "$mnt/dir" && echo text >"$mnt/dir/file"
	daos container create --type=POSIX daos://tank/other
	daos container link daos://tank/other --path "$work/link"
	for address in "$mnt" "$mnt/dir/file" daos://tank/home DAOS://tank/home/dir; do
		says ': POSIX' daos container query "$address"
		says other daos container list "$address"
		says ntarget daos pool query "$address"
	done
	daos container set-attr "$work/link" colour:red
	says red daos container get-attr daos://tank/other colour
	(cd "$mnt/dir" && says OID daos filesystem get-attr file && says OID daos filesystem get-attr .)
	daos filesystem copy "$mnt/dir/file" --dst daos://tank/other
	daos container clone "$work/link" daos://tank/twin
	daos filesystem copy daos://tank/twin/file copy
	cmp copy "$mnt/dir/file"
	fails_with 'write daos://tank/data' daos filesystem copy copy tank:data
	daos container create-snap "$mnt/dir" --snap first
	echo other >"$mnt/dir/other"
	fails_with 'unexpected argument' daos filesystem restore --snap first "$mnt"/dir/*
	grep -x other "$mnt/dir/other"
	ln -s dir/file "$mnt/symlink"
	ln -s "$mnt/dir" shortcut
	fails_with '/symlink is not damaged' daos filesystem unlink "$mnt/symlink"
	diff <(daos filesystem get-attr "$mnt/symlink") <(daos filesystem get-attr daos://tank/home/symlink)
	diff <(daos filesystem get-attr shortcut) <(daos filesystem get-attr daos://tank/home/dir)
	for command in query 'query --interval 1' evict unmount accept-loss; do
		# shellcheck disable=SC2086
		fails_with 'names no mount' daos filesystem $command daos://tank/home
	done
	for command in destroy evict 'set-attr --attr k --value v' 'rollback --snap first' 'set-owner --user root@' 'update-acl -e A::EVERYONE@:r'; do
		for address in "$mnt/dir" daos://tank/home/dir "--path=$mnt/dir/file"; do
			# shellcheck disable=SC2086
			fails_with 'acts on the whole container' daos container $command "$address"
		done
	done
	fails_with 'acts on the whole container' dmg container set-owner daos://tank/home/dir --user root@
	fails_with 'neither the top' dmg container set-owner "$mnt/dir" --user root@
	for address in "$mnt" daos://tank/home daos://tank/home/dir; do
		fails_with 'acts on the whole pool' dmg pool destroy --recursive --force "$address"
		fails_with 'acts on the whole pool' dmg pool evict "$address"
		fails_with 'acts on the whole pool' daos pool set-attr "$address" k:v
		says ntarget dmg pool query "$address"
	done
	daos pool set-attr daos://tank k:v
	daos filesystem set-attr "$mnt/dir" --chunk-size 2MiB
	fails_with 'leads into snapshots' daos container evict "$mnt/.snapshots/first"
	fails_with 'leads into snapshots' daos container destroy daos://tank/home@first
	mkdir old
	dfuse -m old --pool tank --cont home --snap first
	fails_with 'shows a snapshot' daos container destroy --force ./old
	unmount old
	dmg container set-owner "$work/link" --user root@
	dmg container set-owner "$mnt" --user root@
	mkdir other
	fails_with 'mounts a whole one' dfuse other daos://tank/home/dir
	dfuse other daos://tank/twin/
	cmp copy other/file
	fails_with 'give --force' daos container destroy daos://tank/twin
	for address in "$work/twin" "$mnt/twin"; do
		daos container link daos://tank/twin --path "$address"
		fails_with 'give --force' daos container destroy "$address"
		cmp copy other/file
	done
	fails_with busy daos container destroy ./other
	daos container destroy --force ./other
	not daos container query tank twin
	unmount other
	daos container create --type=POSIX tank twin
	dfuse -m other --pool tank
	fails_with 'give --force' daos container destroy other/twin
	daos container destroy --force other/twin
	unmount other
	daos container create tank twin
	daos container destroy daos://tank/twin
	daos container destroy "$work/link"
	[ ! -e "$work/link" ]
	daos container create --type=POSIX --path "$mnt/inner" tank inner
	echo text >"$mnt/inner/file"
	daos container destroy "$mnt/inner" # the mount that shows the link does not count
	says 'cannot be mounted' daos container create tank untyped
}

help_examples() {
	local example words
	mkdir -p examples/inputs && cd examples && echo text >inputs/a.h5 && mkdir home && dfuse home daos://tank/home
	trap 'unmount home' EXIT
	sed -n 's/^ *"\(daos .*\)",$/\1/p' "$root/src/cli/daos/examples.c" >all
	[ "$(cut -d ' ' -f 2,3 all | sort -u | wc -l)" -ge 20 ]
	while read -r example; do
		read -ra words <<<"$example"
		"${words[@]:0:3}" --help | grep -xF "  $example"
		eval "$example" </dev/null
	done <all
	daos filesystem --help | sed -n '/^Commands for repairs/,$p' | grep fix-sb
}

figure() { daos -j filesystem query "$1" | jq -e ".response.activity | $2"; } # figure MOUNT EXPRESSION
why_slow() {
	mkdir first second
	for dir in first second; do DAOS_JOBID=slow dfuse -m $dir --pool tank --cont home; done
	trap 'dmg system del-limit --job slow; unmount first; unmount second' EXIT
	dd if=/dev/zero of=first/counted bs=64k count=50 conv=fsync status=none
	cat second/counted >/dev/null
	figure first '.calls | .write.calls == 50 and .write.bytes == 50 * 65536 and .create.calls == 1 and .write.from_cache == 0'
	figure second '.calls.read.bytes == 50 * 65536 and .calls.read.seconds > 0 and .calls.write.calls == 0'

	flock first/counted sh -c 'touch held; sleep 0.5' &
	eventually test -e held
	flock second/counted true
	figure second '.waited_seconds.locks > 0'
	recalled() { # a reader gets a delegation only after a pause of the writer
		sleep 2 && cat second/counted >/dev/null && ls -l second >/dev/null && echo more >>first/counted && mkdir "first/$RANDOM" &&
			figure first '.waited_seconds.recalls > 0'
	}
	within 20 recalled

	dmg system set-limit --job slow --bytes 1MB
	health_says 'limited job slow of user root@ to'
	limited() { dd if=/dev/zero of=first/counted bs=256k count=4 status=none && figure first '.waited_seconds.limits > 0.2'; }
	eventually limited
	daos -j filesystem query first --interval 1 | jq -e '.response | length == 1 and .[0].calls.write.calls == 0'
}

advice_after() { # advice_after MODE COMMAND: what a new mount with that write-behind says after the command
	mkdir -p advised
	dfuse -m advised --pool tank --cont home --write-behind="$1"
	(cd "$(mktemp -d advised/XXXXXX)" && eval "$2")
	daos filesystem query advised >said
	daos -j filesystem query advised | jq -r .response.activity.advice.write_behind
	unmount advised
}
what_would_help() {
	# shellcheck disable=SC2016
	local records='dd if=/dev/zero of=file bs=100 count=500 status=none' files='for i in {1..300}; do echo >$i; done'
	[ "$(advice_after off "$records")" = on ]
	grep 'small writes' said && grep 'those writes are lost' said
	[ "$(advice_after off "$files")" = all ]
	grep 'new files' said && grep read-only said
	[ "$(advice_after on "$records")" = null ]
	[ "$(advice_after all "$files")" = null ]
	[ "$(advice_after off "$records oflag=dsync")" = null ]
	[ "$(advice_after off 'dd if=/dev/zero of=file bs=512k count=120 status=none && rm file')" = null ]
	[ "$(advice_after off 'echo >file')" = null ]
	not grep write-behind said
}

own_limits() {
	need_users
	allow_users tank
	dmg pool set-quota tank --user "$user1@" --size 20MiB
	as_user daos container create --type=POSIX tank quota
	head -c 32M /dev/urandom >"$home1/large"
	not as_user daos filesystem copy "$home1/large" daos://tank/quota
	as_user daos health check | xargs -d "\n" | grep "quota of user $user1@.*list-quotas tank quota"
	omits quota.of as_other_user daos health check
	omits quota.of dmg system query
}
