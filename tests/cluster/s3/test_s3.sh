# shellcheck shell=bash
# The S3 gateway, with a client of our own (s3/checks.py).
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests s3_objects
full_tests s3_bad_input
full_tests s3_gateway_killed s3_multipart s3_wide_listing s3_keys s3_buckets s3_new_label s3_options s3_slow_connections s3_quota s3_classes
full_tests s3_undeleted s3_symlinks s3_symlink_search s3_cached_directories s3_evicted

s3_objects() {
	use_gateway
	start_gateway --threads 2
	check objects
	check shared_files
	check kept_directories
	check caching_mount "$mnt"
	check counter
	check listings 0
	rm -r "$MNT/l"
}

s3_bad_input() {
	use_gateway
	start_gateway --domain s3.test --log-requests --metrics 0 --timeout 1000 # a closed connection must not need that
	check bad_keys
	check bad_bodies
	check signatures
	grep -F ' PUT /home/k/line%0Abreak%0D 200' "$gateway_log"
	not grep -v '^daos_s3: ' "$gateway_log"
	not grep -e X-Amz-Signature -e "$AWS_SECRET_ACCESS_KEY" "$gateway_log"
	python3 -c 'import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())' \
		"$(sed -n 's/.*metrics are at //p' "$gateway_log")" | grep -x 'daos_s3_requests_total{operation="DeleteObjects",status="4xx"} 4'
}

s3_symlinks() {
	local plain_log began=$SECONDS
	eval "$(daos s3 key create tank --buckets home --prefix sym/in/)"
	start_gateway
	plain_log=$gateway_log
	start_gateway --follow-symlinks
	python3 "$helpers/s3/symlinks.py"
	grep 'a listing of home leaves out 17 symbolic links, such as sym/in/.*--follow-symlinks' "$plain_log"
	grep 'leaves out 1 symbolic link, such as sym/in/latest/;' "$plain_log"
	grep 'leaves out 11 symbolic links' "$gateway_log"
	not grep -v '^daos_s3: ' "$plain_log" "$gateway_log"
	(($(grep -c 'leaves out' "$plain_log") <= 10 * ((SECONDS - began) / 60 + 2)))
	rm -r "$MNT/sym"
}

s3_symlink_search() { # a link needs the permission to search each directory on its way
	local top=$MNT/search
	install -d -m 755 "$top"
	install -d -m 700 "$top/private"
	install -m 644 /dev/null "$top/f"
	ln -s private/../f "$top/link"
	install -d -m 711 "$top/open"
	ln -s open/./../f "$top/allowed"
	dmg pool update-acl tank -e A::nobody@:r
	daos container update-acl tank home -e A::nobody@:rt
	eval "$(daos s3 key create tank --buckets home --user nobody)"
	start_gateway --follow-symlinks
	check answers GET /home/search/allowed 200
	check answers GET /home/search/link 403
	check answers GET /home 200
	daos container delete-acl tank home --principal u:nobody@
	dmg pool delete-acl tank --principal u:nobody@
	rm -r "$top"
}

s3_cached_directories() {
	use_gateway
	start_gateway --threads 2
	check cached_directories "$gateway"
	rm -r "$MNT/deep"
}

s3_undeleted() {
	use_gateway
	dmg pool set-prop tank keep_destroyed:1h
	check undeleted
	dmg pool set-prop tank keep_destroyed:off
}

nothing_staged() { ! compgen -G "$MNT/.daos-s3.0/[tu].*"; }
s3_gateway_killed() {
	use_gateway
	start_gateway
	check killed "$gateway"
	start_gateway --upload-expiry 1s
	eventually nothing_staged
	check answers GET /home/parts 200
}

s3_multipart() {
	use_gateway
	start_gateway
	check multipart
	check changed_while_read
}

s3_wide_listing() {
	use_gateway
	start_gateway
	check listings 3000
}

s3_keys() {
	need_users
	allow_users tank
	daos container create --type=POSIX tank private
	as_user daos container create --type=POSIX tank users
	for cont in home private; do daos container update-acl tank $cont -e "A::$user1@:rwt"; done
	run_gateway="setpriv --reuid=$user1 --regid=$user1 --init-groups" start_gateway

	# Root's key is not for this user's gateway, and no other user reads or makes its keys.
	eval "$(local_system env)"
	check answers GET /home 403 InvalidAccessKeyId
	eval "$(as_user daos s3 key create tank --buckets 'ho*' --read-only)"
	check limited_key
	as_user daos s3 key list tank --secrets | grep "^$AWS_ACCESS_KEY_ID  *read-only .* $AWS_SECRET_ACCESS_KEY"
	as_user daos -j s3 key list tank | not grep "$AWS_SECRET_ACCESS_KEY"
	as_other_user daos s3 key list tank | grep -x 'No keys.'
	fails_with 'you have no key' as_other_user daos s3 key delete tank "$AWS_ACCESS_KEY_ID"
	fails_with DER_NO_PERM as_other_user daos container list-attr tank "s3_keys:$(id -u "$user1")" --verbose
	fails_with DER_NO_PERM daos container list-attr tank "s3_keys:$(id -u "$user1")" --verbose
	daos container create tank "s3_keys:$(id -u "$user2")"
	daos container update-acl tank "s3_keys:$(id -u "$user2")" -e "A::$user2@:rwtTa"
	fails_with DER_NO_PERM as_other_user daos s3 key create tank --buckets '*'
	fails_with 'takes labels' as_user daos s3 key create tank --buckets 'a b'
	as_user daos s3 key delete tank "$AWS_ACCESS_KEY_ID"
	within 9 check answers GET /home 403 InvalidAccessKeyId # the promise is 10 s

	# The files' modes apply to the gateway's user.
	eval "$(as_user daos s3 key create tank --buckets home,users)"
	(umask 077 && echo secret >"$MNT/secret")
	check answers GET /home/secret 403 AccessDenied
	check answers DELETE /home/secret 403 AccessDenied
	check answers PUT /home/new 403 AccessDenied
	check answers PUT /users/new 200
	install -d -m 2777 -g 1234 "$MNT/open"
	install -d -m 700 -o "$user1" "$MNT/.daos-s3.$(id -u "$user1")"
	check put_both /home/open/d
	[ "$(stat -c '%U %g %a' "$MNT"/open/d/* | uniq -c | xargs)" = "3 $user1 1234 644" ]
	check answers GET "/s3_keys:$(id -u "$user1")" 403 AccessDenied
}

s3_buckets() {
	use_gateway
	check answers PUT /made 200
	check answers PUT /made/a/b 200
	check answers PUT /Bad_Name 400 InvalidBucketName
	check answers GET /s3_keys:0 404 NoSuchBucket
	start_gateway
	check answers DELETE /made 409 BucketNotEmpty
	check answers DELETE /made/a/b 204
	daos container create-snap tank made --snap kept
	check answers DELETE /made 409 BucketNotEmpty
	daos container destroy-snap tank made --snap kept
	mkdir made
	dfuse -m made --pool tank --cont made
	check answers DELETE /made 409 OperationAborted
	ln -s nowhere made/link
	check answers DELETE /made 409 BucketNotEmpty
	rm made/link
	unmount made
	GATEWAYS=${GATEWAYS#* } check answers GET /made 200 # the other gateway has it open
	eventually check answers DELETE /made 204
	fails_with DER_NONEXIST daos container query tank made
}

s3_new_label() {
	use_gateway
	check new_label
}

s3_options() {
	use_gateway
	refuses() { not daos_s3 start "${@:2}" 2>said && [ "$(wc -l <said)" = 1 ] && grep -F -- "$1" said; }
	echo '-----BEGIN CERTIFICATE-----' >bad.pem
	refuses 'name the pool'
	refuses 'cannot connect to pool none' --pool none --listen 0
	refuses 'Address already in use' --pool tank --listen "${GATEWAYS}"
	refuses 'takes PORT or HOST:PORT' --pool tank --listen 127.0.0.1:99999
	refuses 'such as 90m' --pool tank --upload-expiry 7
	refuses 'takes 1 to 256' --pool tank --threads 0
	(ulimit -n 1024 && refuses '1024 open files is too low for --threads 256' --pool tank --listen 0 --threads 256)
	refuses 'both --cert and --key' --pool tank --cert bad.pem
	refuses 'not a certificate and its key' --pool tank --listen 0 --cert bad.pem --key bad.pem
	start_gateway
	grep -F 'http://127.0.0.1:' "$gateway_log"
	kill -TERM "$gateway"
	wait "$gateway"
	local_system status | grep 'daos_s3 *running'
	local_system start --s3 | grep -F "AWS_ACCESS_KEY_ID=$AWS_ACCESS_KEY_ID"
	grep -x User=daos_s3 "$prefix/share/daos/systemd/daos_s3.service"
}

s3_slow_connections() {
	use_gateway
	start_gateway --timeout 2 --max-connections 8
	check slow_connections
}

s3_quota() {
	use_gateway
	mkdir "$MNT/project"
	daos filesystem set-quota --path "$MNT/project" --size 1MiB
	check quota
}

s3_classes() { # a balanced container with erasure code, as bucket "home" of a second system
	local work=$work/coded port=$((port + 1))
	local mnt=$work/mnt
	export MNT=$work/uncached DAOS_AGENT_DRPC_DIR=$work/sys/run/agent
	mkdir -p "$MNT"
	# shellcheck disable=SC2064 # the variables are local
	trap "fusermount3 -uz '$MNT'; daos-local remove --dir '$work/sys'" EXIT
	local_system start --ranks 3 --size 1GiB --s3
	use_gateway
	daos container destroy --force tank home
	daos container create --type=POSIX tank home --mode=balanced --properties=rd_fac:1,ec_cell_sz:65536 --file-oclass=EC_2P1G1
	dfuse -m "$MNT" --pool tank --cont home --disable-caching
	eventually check answers GET /home 200
	check objects
	check shared_files
	check multipart
}

s3_evicted() { # the last test, because the mounts end too
	use_gateway
	check answers PUT /home/before 200
	dmg pool evict tank
	eventually check answers GET /home/before 200
	check answers PUT /after 200
}
