# shellcheck shell=bash
# Access control lists and owners of pools and containers.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests acls
full_tests administrator_helps new_owner_works

administrator_helps() { # while the owner's mount stays
	need_users
	allow_users tank
	local m=$home1/m
	as_user daos container create --type=POSIX tank thesis
	as_user mkdir "$m"
	as_user dfuse -m "$m" --pool tank --cont thesis
	as_user dd if=/dev/urandom of="$m/notes" bs=1M count=8 conv=fsync
	as_user daos container create-snap tank thesis -s monday
	as_user rm "$m/notes"
	held() { dmg pool list-quotas tank | grep -E "thesis .* $user1@ +1 +[0-9.]+ MiB"; }
	eventually held
	dmg -j pool list-quotas tank | jq -e '.response.usage[] | select(.name == "home") | .snapshot_bytes == 0'

	fails_with DER_NO_PERM daos filesystem du daos://tank/thesis
	fails_with 'rights of the owner' dmg container update-acl tank thesis -e A::OWNER@:r
	fails_with 'rights of the owner' dmg container delete-acl tank thesis -p OWNER@
	fails_with 'container "nosuch"' dmg container update-acl tank nosuch -e A::root@:r
	fails_with 'name the container' dmg container update-acl tank '' -e A::root@:r
	fails_with 'has no entry' dmg container delete-acl tank thesis -p u:root@
	dmg container update-acl tank thesis -e A::root@:rwt
	as_user daos container get-acl tank thesis | grep -x A::root@:rwt
	daos filesystem du daos://tank/thesis
	daos filesystem restore --snap monday daos://tank/thesis/notes
	[ "$(as_user stat -c '%U %s' "$m/notes")" = "$user1 8388608" ]
	as_user daos container update-acl tank thesis -e "A::$user2@:rt"
	as_user daos container clone --src daos://tank/thesis --dst daos://tank/cloned
	as_user daos filesystem copy --src daos://tank/thesis --dst daos://tank/copied
	[ "$(dmg container get-acl tank cloned | grep -o '^A::[^@]*' | xargs)" = "A::OWNER A::$user2" ]
	dmg container get-acl tank copied | not grep root@:
	start-dfuse.sh -m "$work/his" --pool tank --cont thesis
	dmg container delete-acl tank thesis -p u:root@
	not touch "$work/his/late"
	as_user touch "$m/still"
	dmg container get-acl tank thesis | not grep root@:
	dmg system history --container thesis | grep 'container update-acl.*A::root@:rwt'
	dmg system history --container thesis | grep 'container delete-acl'
	unmount "$work/his"
	unmount "$m"
}

new_owner_works() {
	need_users
	allow_users tank
	local m=$home1/left
	as_user mkdir "$m" "$home1/given"
	daos container create --type=POSIX tank left
	daos filesystem chmod --path daos://tank/left/ --mode 0700
	dmg container set-owner tank left --user "$user2@"
	dmg container set-owner tank left --user "$user1@"
	dmg container set-owner tank left --group daemon@
	as_user daos filesystem copy --src "$home1/given" --dst daos://tank/left
	as_user dfuse -m "$m" --pool tank --cont left
	[ "$(as_user stat -c '%U %G' "$m")" = "$user1 daemon" ]
	as_user chgrp "$(id -gn "$user1")" "$m"
	unmount "$m"
	as_user dfuse -m "$m" --pool tank --cont left
	[ "$(as_user stat -c %G "$m")" = "$(id -gn "$user1")" ]

	# The manual's way to give her the files too.
	dmg container update-acl tank left -e A::root@:rwt
	start-dfuse.sh -m "$work/left" --pool tank --cont left
	install -m 600 /etc/passwd "$work/left/private"
	not as_user cat "$m/private"
	chown -hR "$user1" "$work/left"
	eventually as_user cat "$m/private"
	unmount "$work/left"
	unmount "$m"
}

acls() { # access control lists and owners, and that they decide who gets in
	local f=$work/acl err
	as_nobody() { runuser -u nobody -- env PATH="$PATH" DAOS_AGENT_DRPC_DIR="$DAOS_AGENT_DRPC_DIR" "$@"; }
	fails() { # fails with status 1 and one line on stderr that has this text
		local text=$1
		shift
		err=$("$@" 2>&1 >/dev/null) && { echo "no failure: $*"; return 1; }
		{ [ "$(grep -c . <<<"$err")" -eq 1 ] && grep -qF -- "$text" <<<"$err"; } || { echo "$*: $err"; return 1; }
	}
	printf '# who\n\nA::OWNER@:rw\nA:G:GROUP@:r\n' >"$f"
	dmg pool create --size=1GiB --acl-file="$f" -u root -g daemon -P reclaim:disabled -P scrub:lazy --nsvc=3 secret
	[ "$(dmg pool get-prop secret reclaim,scrub | grep -cw 'disabled\|lazy')" = 2 ]
	diff - <(dmg pool get-acl secret) <<-TXT
		# Owner: root@
		# Owner Group: daemon@
		# Entries:
		A::OWNER@:rw
		A:G:GROUP@:r
	TXT
	fails DER_NO_PERM as_nobody daos container list secret
	diff - <(dmg pool update-acl secret -e A::nobody@:r) <<-TXT
		Pool-update-ACL command succeeded, ID: secret
		# Owner: root@
		# Owner Group: daemon@
		# Entries:
		A::OWNER@:rw
		A::nobody@:r
		A:G:GROUP@:r
	TXT
	as_nobody daos container list secret
	fails DER_NO_PERM as_nobody daos container create secret c
	printf 'A::OWNER@:r\nA::nobody@:rc\n' >"$f"
	dmg -j pool update-acl secret -a "$f" | python3 -c 'import json, sys; assert json.load(sys.stdin) == {"response": {"ACL": {"entries": ["A::OWNER@:r", "A::nobody@:rc", "A:G:GROUP@:r"],
	"owner_user": "root@", "owner_group": "daemon@"}}, "error": None, "status": 0}'
	as_nobody daos container create secret his
	dmg pool delete-acl secret -p GROUP@ | grep -c . | grep -qx 6
	fails DER_NONEXIST dmg pool delete-acl secret -p GROUP@
	printf 'A::OWNER@:rwd\nA::nobody@:rwcd\n' >"$f"
	dmg pool overwrite-acl secret -a "$f" >/dev/null
	dmg pool get-acl secret -O "$work/acl.out"
	fails 'file already exists' dmg pool get-acl secret -O "$work/acl.out"
	dmg pool get-acl secret -v -f -O "$work/acl.out"
	grep -q '^# Allow::Owner:Read/Write/Delete-Container$' "$work/acl.out"
	[ "$(dmg pool overwrite-acl secret -a "$work/acl.out" | tail -n +2)" = "$(dmg pool get-acl secret)" ]

	# containers
	diff - <(daos container get-acl tank home) <<-TXT
		# Owner: root@
		# Owner Group: root@
		# Entries:
		A::OWNER@:rwdtTaAo
	TXT
	fails DER_NO_PERM daos container get-acl secret his
	[ "$(as_nobody daos container get-acl secret his | head -1)" = '# Owner: nobody@' ]
	as_nobody daos container update-acl secret his -e A::root@:rt >/dev/null
	daos container get-prop secret his status >/dev/null
	fails DER_NO_PERM daos container get-acl secret his # may look at properties, but not at this one
	not grep -q 'OWNER@' <(daos container get-prop secret his)
	fails DER_NO_PERM daos container update-acl secret his -e A::root@:rw
	as_nobody daos container update-acl secret his -e A::root@:tT >/dev/null # attributes and snapshots are data
	fails DER_NO_PERM daos container list-attr secret his
	fails DER_NO_PERM daos container set-attr secret his a:b
	fails DER_NO_PERM daos container list-snap secret his
	as_nobody daos container update-acl secret his -e A::root@:rwdtTaAo >/dev/null
	daos -j container get-acl secret his | python3 -c 'import json, sys; assert json.load(sys.stdin)["response"] == {"entries": ["A::OWNER@:rwdtTaAo", "A::root@:rwdtTaAo"],
	"owner_user": "nobody@", "owner_group": sys.argv[1] + "@"}' "$(id -gn nobody)"
	daos container delete-acl secret his -P u:root@ >/dev/null
	fails DER_NO_PERM daos container delete-acl secret his -P u:root@
	fails 'DER_NONEXIST(-1005)' as_nobody daos container delete-acl secret his -P u:root@
	dmg container set-owner secret his -u root
	[ "$(daos container get-acl secret his | head -1)" = '# Owner: root@' ]
	daos container set-owner secret his --user daemon --group daemon
	fails DER_NO_PERM daos container set-owner secret his --user root
	printf 'A::OWNER@:rwo\nA::nobody@:r\nA::root@:rw\n' >"$f"
	daos container create --type=POSIX --acl-file="$f" tank ours
	daos container get-acl tank ours | grep -qx 'A::nobody@:r'
	daos container set-owner tank ours --user nobody
	mkdir -p "$work/ours"
	dfuse -m "$work/ours" --pool tank --cont ours
	[ "$(stat -c %U "$work/ours")" = nobody ]
	unmount "$work/ours"
	fails 'no user "nosuch@"' daos container set-owner tank ours --user nosuch

	# what is wrong, and where
	printf 'A::OWNER@:rw\n# x\nA::bob:rw\n' >"$f"
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" dmg pool create --size=1GiB --acl-file="$f" x
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" dmg pool overwrite-acl secret -a "$f"
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" daos container create -A "$f" tank x
	fails "ACL file '$f', line 3: \"A::bob:rw\": invalid principal" daos container overwrite-acl -f "$f" tank home
	fails 'permission c is for pools' daos container update-acl tank home -e A::bob@:c
	fails "unknown permission 'q'" dmg pool update-acl secret -e A::bob@:q
	fails 'unable to find pool service with label "nosuch"' dmg pool get-acl nosuch
	fails 'unable to find pool service with label "nosuch"' dmg pool update-acl nosuch -e A::bob@:r
	fails 'cannot be opened' daos container update-acl tank home -f /nonexistent

	# properties of pools
	dmg pool get-prop secret | grep -Eq '^Checksum scrubbing frequency \(scrub_freq\) +604800 *$'
	dmg pool set-prop secret scrub:timed,scrub_freq:77 | grep -qx 'pool set-prop succeeded'
	[ "$(dmg -j pool get-prop secret scrub,scrub_freq | grep -cE '"value": ("timed"|77)')" -eq 2 ]
	fails 'fixed' dmg pool set-prop secret svc_rf:1
	dmg pool destroy --recursive secret
}
