# shellcheck shell=bash
# The S3 gateway as a site runs it: limited keys, many users, browsers and load balancers (s3/site_checks.py).
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests s3_key_limits s3_unversioned s3_cors s3_recipe s3_users s3_new_certificate s3_own_authority s3_strict_server s3_health

site_check() { python3 "$helpers/s3/site_checks.py" "$@"; }
refused() { not "${@:2}" 2>said && cat said && [ "$(wc -l <said)" = 1 ] && grep -q -- "$1" said; }

s3_key_limits() {
	use_gateway
	site_check prefix
	site_check expiry
	daos s3 key list tank | grep ' expired '
	for option in --expires={,7,0d,2001-01-01,2999-02-31} --prefix={,/a,a/../b,'a/*'} --user={,no-such-user}; do
		refused "${option%%=*}" daos s3 key create tank --buckets home "$option"
	done
	eval "$(daos s3 key create tank --buckets home --prefix copies-of/mine/)"
	daos container create --type=POSIX tank source
	daos filesystem copy --src "$helpers/s3" --dst daos://tank/source/s3
	daos filesystem backup daos://tank/source s3://home/copies-of/mine
	daos filesystem copy --src s3://home/copies-of/mine --dst restored
	diff -r "$helpers/s3" restored/s3
	eval "$(daos s3 key create tank --buckets home --prefix copies-of/mine/s3/)"
	daos filesystem copy --src s3://home/copies-of/mine/s3 --dst part 2>said
	grep 'verifies no checksums' said
	# A copy goes into a key's own prefix while that is empty.
	for from in part part/lib.sh; do
		eval "$(daos s3 key create tank --buckets home --prefix "empty-prefix/${from#*/}/")"
		daos filesystem copy --src $from --dst "s3://home/empty-prefix/${from#*/}/"
		daos filesystem copy --src "s3://home/empty-prefix/${from#*/}/lib.sh" --dst "back.${from#*/}"
		cmp part/lib.sh "back.${from#*/}"
	done
	# More long keys than one reply holds.
	for i in {10..79}; do
		daos s3 key create tank --buckets "$(printf many%01800d "$i")" >/dev/null
	done
	[ "$(daos s3 key list tank | grep -c many)" = 70 ]
	daos s3 key delete tank "$AWS_ACCESS_KEY_ID"
	daos s3 key list tank | not grep "$AWS_ACCESS_KEY_ID"
}

s3_unversioned() {
	use_gateway
	site_check versions
	site_check empty_directories
}

s3_cors() {
	use_gateway
	start_gateway
	site_check cors
}

s3_recipe() { # the manual's commands, with $user3 as daos_s3 and $user1 as the owner of the container
	need_users
	allow_users tank
	as_user daos container create --type=POSIX tank results
	sed -n '/^    dmg pool update-acl/,/^    sudo systemctl/s/^    //p' "$root/docs/setup/s3.md" | sed "s/daos_s3/$user3/g; s,/tmp/,$home1/,g" >recipe
	while read -r line; do
		case $line in
		dmg*) eval "$line" ;;
		'sudo -u'*) eval "$(as_third_user sh -c "${line#sudo -u "$user3"}")" ;;
		'sudo systemctl'*) run_gateway="setpriv --reuid=$user3 --regid=$user3 --init-groups" start_gateway ;;
		*) as_user sh -c "$line" ;;
		esac
	done <recipe
	check put_both /results/new
	eventually as_user rm -r "$home1/results/new"
	as_user fusermount3 -u "$home1/results"
}

nothing_staged() { ! compgen -G "$MNT/own/.daos-s3.*/u.*"; }
s3_users() {
	need_users
	export run_gateway="setpriv --reuid=$user3 --regid=$user3 --init-groups"
	for entry in "$user1@:rw" "$user2@:r" "$user3@:rw"; do dmg pool update-acl tank -e "A::$entry"; done
	for user in "$user1" "$user2" "$user3"; do daos container update-acl tank home -e "A::$user@:rwt"; done
	start_gateway --threads 2
	refused 'act as root' as_third_user daos s3 key create tank --buckets home --user root
	eval "$(as_third_user daos s3 key create tank --buckets home --user "$user1")"
	check answers GET /home 403 AccessDenied
	install -d -o "$user1" "$MNT/first"
	daos container update-acl tank home -e "A::$user3@:rta"
	check answers GET /home 200
	check answers PUT /home/first/f 403 AccessDenied
	daos container update-acl tank home -e "A::$user3@:rwta"
	start_gateway --threads 2
	site_check as_the_kernel "$user1" "$user2"
	site_check replaced_files "$user1" "$user2"
	site_check two_users "$user1" "$user2"
	eval "$(as_third_user daos s3 key create tank --buckets home --user "$user2")"
	check answers GET /home/copies/f 200
	dmg pool delete-acl tank -p "u:$user2@"
	eventually check answers GET /home/copies/f 403 AccessDenied
	not nothing_staged
	start_gateway --upload-expiry 1s
	eventually nothing_staged
	kill "$gateway"

	# A gateway of root lends none of its privileges.
	unset run_gateway
	use_gateway
	eval "$(daos s3 key create tank --buckets home --user "$user3")"
	check answers GET /home/own/d/parts 403 AccessDenied
}

s3_new_certificate() {
	serves() { python3 -c 'import ssl, sys, urllib.request as u; u.urlopen(sys.argv[1], context=ssl.create_default_context(cafile=sys.argv[2]))' "$AWS_ENDPOINT_URL/health" "$1"; }
	for name in old new; do
		openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=$name -addext subjectAltName=IP:127.0.0.1 -out $name.crt -keyout $name.key
	done
	cp old.crt s3.crt
	cp old.key s3.key
	start_gateway --cert s3.crt --key s3.key
	cp new.crt s3.crt
	kill -HUP "$gateway"
	eventually grep 'the old certificate stays' "$gateway_log"
	serves old.crt
	cp new.key s3.key
	kill -HUP "$gateway"
	eventually serves new.crt
}

s3_own_authority() { # AWS_CA_BUNDLE replaces the system's authorities
	use_gateway
	mkdir authorities
	for name in site other; do
		openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=$name -addext subjectAltName=IP:127.0.0.1 -out $name.crt -keyout $name.key
	done
	cp other.crt "authorities/$(openssl x509 -hash -noout -in other.crt).0"
	cp site.crt authorities/ca-certificates.crt
	start_gateway --cert other.crt --key other.key
	send() {
		AWS_CA_BUNDLE=$1 AWS_MAX_ATTEMPTS=1 unshare --mount sh -c \
			'mount --bind authorities /etc/ssl/certs && exec daos filesystem copy --src site.crt --dst s3://home/sent'
	}
	fails_with certificate send site.crt
	send ""
	send other.crt
}

s3_strict_server() { # the mover as a client
	use_gateway
	export AWS_SHARED_CREDENTIALS_FILE=$PWD/credentials AWS_CONFIG_FILE=/nonexistent
	relayed() { python3 "$helpers/s3/strict_relay.py" "$GATEWAYS" daos filesystem copy "$@"; }
	mkdir tree
	for i in {1..100}; do echo "$i" >"tree/$i"; done
	head -c 70000001 /dev/urandom >tree/large
	PARTS=9 relayed --threads 9 --src tree --dst s3://home/strict
	PARTS=9 relayed --threads 9 --src s3://home/strict --dst s3://home/second
	relayed --src s3://home/second --dst back
	diff -r tree back
	RENEWS=no not relayed --src tree --dst s3://home/third 2>said
	grep 'ExpiredToken.*renew the keys' said
	[ "$(grep -c ERROR said)" = 1 ]
}

s3_health() { # the last test, because it stops the system
	use_gateway
	site_check health 200
	check answers GET /health 404 NoSuchBucket
	dmg system stop --force
	site_check health 503
	dmg system start
	site_check health 200
}
