# shellcheck shell=bash
# A system with certificates and three ordinary users: sharing, each right of an ACL, a user without rights, bad certificates.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests sharing
full_tests no_rights
full_tests each_right pool_rights many_groups domains bad_certificates rsa_certificates quiet_logs insecure_system new_keys_close_handles

certs=$work/sys/etc/certs

setup() {
	start_system
	gcc -O2 -Wall -Wextra -Werror -o "$work/rights" "$root/tests/cluster/security/rights.c" -I"$prefix/include" \
		-L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos -ldaos_common -lgurt
	[ ! -d "$home1" ] || echo "team:x:59999:$user1,$user2" >>/etc/group
}

fails() { # fails TEXT COMMAND...: with one line on stderr that has this text
	local err
	err=$(not "${@:2}" 2>&1 >/dev/null) || { echo "no clean failure: ${*:2}: $err"; return 1; }
	{ [ "$(grep -c . <<<"$err")" -eq 1 ] && grep -qF -- "$1" <<<"$err"; } || { echo "${*:2}: $err"; return 1; }
}
methods() { python3 "$helpers/security/methods.py" "$port" "$certs/daosCA.crt" "$@"; }
mount_as() { # mount_as USER CONT: at ~/CONT
	run_as "$1" mkdir -p "$work/$1/$2"
	run_as "$1" dfuse -m "$work/$1/$2" --pool tank --cont "$2"
}

share_with() { # share_with CONT ENTRY: the guide's steps, and then both users write at once
	local dir1=$home1/$1/shared-dir dir2=$home2/$1/shared-dir user writers=()
	as_user daos container create --type=POSIX tank "$1"
	mount_as "$user1" "$1"
	as_user mkdir "$dir1"
	as_user chgrp team "$dir1"
	fails_with DER_NO_PERM mount_as "$user2" "$1"
	as_user daos container get-prop tank "$1" | grep 'Access Control List (acl) *A::OWNER@:rwdtTaAo *$'
	as_user daos cont update-acl -e "$2" tank "$1"
	as_user daos container get-prop tank "$1" | grep -F "$2"
	as_other_user groups | grep -w team
	as_user chmod -R 775 "$dir1"
	mount_as "$user2" "$1"
	# shellcheck disable=SC2016
	as_user sh -c 'umask 2; : >"$0/log"; chgrp team "$0/log"' "$dir1"
	for user in "$user1" "$user2"; do
		# shellcheck disable=SC2016
		run_as "$user" sh -ec 'cp -r "$1" "$0/$USER"; for i in $(seq 100); do echo "$USER $i" >>"$0/log"; done' \
			"$work/$user/$1/shared-dir" "$small_tree" &
		writers+=($!)
	done
	for user in "${writers[@]}"; do wait "$user"; done
	eventually as_user diff -r "$small_tree" "$dir1/$user2"
	eventually as_other_user diff -r "$small_tree" "$dir2/$user1"
	[ "$(as_other_user sort -u "$dir2/log" | wc -l)" = 200 ]
	fails_with DER_NO_PERM mount_as "$user3" "$1"

	# The owner takes the right away: the other user's mount stops working at once.
	as_user daos cont delete-acl -P "$3" tank "$1"
	unmount "$home1/$1"
	fails_with 'endpoint shutdown' as_other_user touch "$dir2/late"
	unmount "$home2/$1"
	fails_with DER_NO_PERM mount_as "$user2" "$1"
}
sharing() {
	need_users
	dmg pool update-acl tank -e A:G:team@:rw
	share_with by_user "A::$user2@:rw" "u:$user2@"
	share_with by_group A:G:team@:rwta g:team@
	dmg pool delete-acl tank -p g:team@
}

system_state() {
	dmg -j system query | grep -E '"(rank|state|incarnation)"'
	dmg -j pool list --no-query
	dmg pool get-acl tank
	dmg pool get-prop tank
	daos container list tank
	daos container get-prop tank home
	daos container list-objects tank home | sort
	dd if="$mnt/secret" iflag=noatime status=none # an access time would be a new object
}
no_rights() {
	need_users
	local names pool cont
	echo "for nobody else" >"$mnt/secret"
	system_state >before
	read -ra names <<<"$(sed -n 's/^    {"\([a-z-]*\)", .*CERT_.*/\1/p' "$root/src/server/control/api/api.c" | xargs)"
	[ ${#names[@]} -gt 20 ]

	fails "$certs/admin.key: permission denied" as_third_user dmg -o "$work/sys/etc/daos_control.yml" pool destroy tank
	fails 'uses certificates' as_third_user dmg -i -l "localhost:$port" system query
	fails DER_NO_PERM as_third_user daos pool query tank
	not grep -q tank <(as_third_user daos pool list)
	as_third_user daos_server generate-certs --dir "$home3/own"
	for cert in - "$home3/own/admin" "$home3/own/server"; do
		[ "$(as_third_user python3 "$helpers/security/methods.py" "$port" "$certs/daosCA.crt" "$cert" "${names[@]}" | grep -c ' 403$')" = ${#names[@]} ]
	done
	[ "$(methods "$certs/agent" "${names[@]}" | grep -v ' 403$')" = 'attach-info 200' ]
	[ -z "$(methods "$certs/admin" --key)" ]

	AGENT_KEY=$(methods "$certs/agent" --key) LD_LIBRARY_PATH=$prefix/lib64 "$helpers/outsider" sign root@ 400 >"$work/expired"
	pool=$(daos -j pool query tank | python3 -c 'import json, sys; print(json.load(sys.stdin)["response"]["uuid"])')
	cont=$(daos -j container query tank home | python3 -c 'import json, sys; print(json.load(sys.stdin)["response"]["container_uuid"])')
	as_third_user env LD_LIBRARY_PATH="$prefix/lib64" "$helpers/outsider" try "$pool" "$cont" "$work/expired"
	grep -q 'credential .* is refused: it has expired\|refused: there is none' "$work"/sys/log/engine*.log
	[ "$(methods "$certs/admin" --idle 700)" = 200 ]
	system_state | diff before -
}

each_right() { # through libdaos, then daos, then dfuse
	need_users
	local perms expected got reading="read list-attr list-snap" writing="write set-attr snap" name mounts
	dmg pool update-acl tank -e "A::$user1@:rc"
	while read -r perms mounts expected; do
		daos container create --type=POSIX tank one
		mkdir -p "$work/one"
		dfuse -m "$work/one" --pool tank --cont one
		echo text >"$work/one/file"
		chmod 777 "$work/one"
		unmount "$work/one"
		daos container update-acl tank one -e "A::$user1@:${perms#-}"

		if [ "$mounts" = - ]; then
			fails_with 'container one: ' mount_as "$user1" one
		else
			mount_as "$user1" one
			[ "$(as_user cat "$home1/one/file")" = text ]
			if as_user touch "$home1/one/new"; then [ "$mounts" = rw ]; else [ "$mounts" = ro ]; fi
			unmount "$home1/one"
		fi
		for name in list-attr: list-snap: set-attr:a:b create-snap: get-prop: set-prop:label:one get-acl: update-acl:--entry=A::x@:r; do
			# shellcheck disable=SC2086
			got=$(as_user daos container "${name%%:*}" tank one ${name#*:} 2>&1 >/dev/null) && got=allowed
			name=$(sed 's/:.*//; s/create-snap/snap/; s/update-acl/set-acl/' <<<"$name")
			if [[ " $expected " = *" $name "* ]]; then [ "$got" = allowed ]; else [[ $got = *DER_NO_PERM* ]]; fi ||
				{ echo "$perms: daos container $name: $got"; false; }
		done
		got=$(as_user "$work/rights" tank one | xargs)
		[ "$got" = "$expected" ] || { echo "$perms allows '$got', not '$expected'"; false; }
		[[ $expected = *destroy ]] || daos container destroy --force tank one
	done <<-TXT
		- -
		r ro open-ro $reading
		w -
		rw rw open-rw $reading $writing
		t - open-ro get-prop
		tw - open-rw $writing get-prop
		tT - open-rw get-prop set-prop
		a - open-ro get-acl
		aA - open-rw get-acl set-acl
		to - open-rw get-prop set-owner
		rT ro open-rw $reading set-prop
		d - destroy
		rwdtTaAo rw open-rw $reading $writing get-prop set-prop get-acl set-acl set-owner destroy
	TXT
	dmg pool delete-acl tank -p "u:$user1@"
}

pool_rights() {
	need_users
	local perms expected got
	while read -r perms expected; do
		dmg pool update-acl tank -e "A::$user1@:${perms#-}"
		daos container create tank theirs
		got=""
		if as_user daos pool query tank; then got+=" query"; fi
		if as_user daos pool list | grep tank; then got+=" list"; fi
		if as_user daos container create tank mine; then got+=" create"; daos container destroy tank mine; fi
		if as_user daos container destroy tank theirs; then got+=" destroy"; else daos container destroy tank theirs; fi
		[ "${got# }" = "$expected" ] || { echo "$perms allows '$got', not '$expected'"; false; }
	done <<-TXT
		-
		r query list
		t query list
		w
		rc query list create
		rd query list destroy
		rw query list create destroy
	TXT
	dmg pool delete-acl tank -p "u:$user1@"
}

many_groups() { # the last of 1,000 groups, which has 5,000 members; and a group that only the process has
	need_users
	seq 40000 40998 | sed "s/.*/g&:x:&:$user3/" >>/etc/group
	echo "crowd:x:40999:$(seq -f 'member_with_a_long_name%g' 5000 | paste -sd ,),$user3" >>/etc/group
	fails_with DER_NO_PERM as_third_user daos pool query tank
	dmg pool update-acl tank -e A:G:crowd@:r
	setpriv --reuid="$user3" --regid="$user3" --clear-groups daos pool query tank
	fails_with DER_NO_PERM as_user daos pool query tank
	setpriv --reuid="$user1" --regid="$user1" --groups=40999 daos pool query tank
	dmg pool delete-acl tank -p g:crowd@
}

domains() {
	need_users
	printf '%s:x:%d:65534::/:/bin/sh\n' alice@a 41001 alice@b 41002 alice 41003 >>/etc/passwd
	dmg pool update-acl tank -e A::alice@a:r
	setpriv --reuid=41001 --regid=65534 --clear-groups daos pool query tank
	fails_with DER_NO_PERM setpriv --reuid=41002 --regid=65534 --clear-groups daos pool query tank
	fails_with DER_NO_PERM setpriv --reuid=41003 --regid=65534 --clear-groups daos pool query tank
	dmg pool delete-acl tank -p u:alice@a
}

with_files() { # with_files DIR: copies of the three configurations that name the certificates in DIR
	local name
	for name in server agent control; do sed "s|$certs/|$1/|" "$work/sys/etc/daos_$name.yml" >"$1/$name.yml"; done
}
bad_certificates() {
	local dir=$work/bad role
	cp -a "$certs" "$dir"
	with_files "$dir"
	all_fail() { # all_fail TEXT, with ROLE for each program's role
		fails "${1//ROLE/server}" daos_server start -o "$dir/server.yml"
		fails "${1//ROLE/agent}" daos_agent -o "$dir/agent.yml"
		fails "${1//ROLE/admin}" command dmg -o "$dir/control.yml" system query
	}
	chmod 644 "$dir"/*.key
	all_fail "other users have access to this key (mode 0644); run: chmod 400 $dir/ROLE.key"
	chmod 400 "$dir"/*.key
	for role in server agent admin; do
		openssl req -new -key "$dir/$role.key" -subj "/O=DAOS/CN=$role" |
			openssl x509 -req -days -1 -CA "$dir/daosCA.crt" -CAkey "$dir/private/daosCA.key" -out "$dir/$role.crt"
	done
	all_fail "$dir/ROLE.crt: the certificate expired on"
	[ "$(methods "$dir/admin" system-query)" = 'system-query 403' ]
	daos_server generate-certs --dir "$dir"
	command dmg -o "$dir/control.yml" system query

	daos_server generate-certs --dir "$work/foreign"
	with_files "$work/foreign"
	fails "with the CA $work/foreign/daosCA.crt" command dmg -o "$work/foreign/control.yml" system query
	cp -f "$work"/foreign/{server,agent,admin}.{crt,key} "$dir"
	all_fail "$dir/ROLE.crt: the certificate is not from the CA $dir/daosCA.crt"
}

own_system() {
	local where=(--mount "$work/own.mnt")
	[[ " $* " != *" --no-mount "* ]] || where=()
	"$root/quickstart.sh" --dir "$work/own" "${where[@]}" --port $((port + 1)) "$@"
}
rsa_certificates() { # as sites make them with openssl: RSA, and no alternative names; and the list of agents
	local dir=$work/own/etc/certs role usage
	own_system --ranks 1 --size 1GiB --no-copy
	echo kept >"$work/own.mnt/file"
	own_system --stop
	rm -r "${dir:?}"/*
	openssl req -x509 -newkey rsa:2048 -nodes -sha512 -days 100 -subj '/O=DAOS/CN=DAOS CA' -keyout "$work/ca.key" -out "$dir/daosCA.crt"
	for role in server agent admin; do
		usage=clientAuth
		[ $role != server ] || usage+=,serverAuth
		openssl req -newkey rsa:2048 -nodes -subj "/O=DAOS/CN=$role" -keyout "$dir/$role.key" |
			openssl x509 -req -sha512 -days 100 -CA "$dir/daosCA.crt" -CAkey "$work/ca.key" -out "$dir/$role.crt" \
				-extfile <(printf 'keyUsage = critical,digitalSignature,keyEncipherment\nextendedKeyUsage = %s\n' $usage)
	done
	install -D "$dir/agent.crt" "$dir/clients/agent.crt"
	sed -i "s|^transport_config:|&\n  client_cert_dir: $dir/clients|" "$work/own/etc/daos_server.yml"
	own_system --no-copy
	[ "$(cat "$work/own.mnt/file")" = kept ]
	rm "$dir/clients/agent.crt"
	fails client_cert_dir daos_agent -o "$work/own/etc/daos_agent.yml" dump-attachinfo
	own_system --clean
}

quiet_logs() { # at the most talkative level, no log has a key or a handle, which would give its holder's rights
	local secrets
	own_system --ranks 1 --size 1GiB --no-copy
	own_system --stop
	sed -i 's/^  log_file: .*/&\n  log_mask: DEBUG/; 1a control_log_mask: DEBUG' "$work/own/etc/daos_server.yml"
	echo 'control_log_mask: DEBUG' >>"$work/own/etc/daos_agent.yml"
	D_LOG_MASK=DEBUG D_LOG_FILE=$work/own/log/client.log own_system --no-copy
	echo text >"$work/own.mnt/file"
	secrets=$(
		python3 "$helpers/security/methods.py" $((port + 1)) "$work/own/etc/certs/daosCA.crt" "$work/own/etc/certs/agent" --key | cut -d : -f 2 | cut -c 1-16
		sed -sn 2p "$work"/own/etc/certs/*.key | cut -c 49-
		find "/proc/$(cat "$work/own/run/daos_agent.pid")/fd" -lname '*/daos_agent.*/*' -printf '%l\n' | grep -oE '[0-9a-f]{12}$'
	)
	[ "$(wc -l <<<"$secrets")" -ge 6 ]
	command dmg -o "$work/own/etc/daos_control.yml" pool evict tank
	own_system --stop
	grep -q DEBUG "$work/own/log/engine0.log" || grep DBUG "$work/own/log/engine0.log"
	not grep -rF -- "$secrets" "$work/own/log"
	own_system --clean
}

insecure_system() {
	own_system --ranks 1 --size 1GiB --no-copy --insecure | grep -F 'this system has no certificates'
	grep -q 'insecure mode: .* can administer it' "$work/own/log/daos_server.log"
	grep -q 'insecure mode' "$work/own/log/daos_agent.log"
	command dmg -i -l "localhost:$((port + 1))" system query
	fails 'runs with allow_insecure' dmg -l "localhost:$((port + 1))" system query
	own_system --clean
}

new_keys_close_handles() { # so do the first keys, but neither a restart nor a renewal does
	local own=$work/own holders=()
	local -x DAOS_AGENT_DRPC_DIR=$own/run/agent
	hold() {
		"$work/holder" open tank home "$work/$1" 2>"$work/$1.log" &
		holders+=($!)
		eventually test -e "$work/$1.pid"
	}
	restart_after() { own_system --stop && "$@" && own_system --no-copy --no-mount; }
	has_holders() { [ "$(daos -j container query tank home | jq .response.num_handles)" = $(($1 + 1)) ]; }
	closings() { [ "$(grep -c 'all handles were closed' "$own/log/engine0.log" || true)" = "$1" ]; }
	insecure() { sed -i "s/allow_insecure: .*/allow_insecure: $1/" "$own"/etc/daos_*.yml; }
	gcc -O2 -o "$work/holder" "$root/tests/cluster/programs/holder.c" -I"$prefix/include" \
		-L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos -ldfs -lgurt
	own_system --ranks 1 --size 1GiB --no-copy --no-mount
	hold first
	restart_after daos_server generate-certs --dir "$own/etc/certs" --renew
	eventually has_holders 1
	closings 0
	restart_after rm -r "$own/etc/certs"
	has_holders 0
	closings 1
	restart_after insecure true
	hold plain
	restart_after true
	eventually has_holders 1
	restart_after insecure false
	has_holders 0
	closings 3
	kill -KILL "${holders[@]}"
	own_system --clean
}
