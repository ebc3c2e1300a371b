# shellcheck shell=bash
# What administrators expect of a daemon: rotation of its logs, renewed certificates, options in any place, and any path.
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

full_tests logs_reopened
full_tests logrotate_files site_certificates agent_certificate_expires agent_secret_renewed options_first odd_paths json_of_any_bytes

certs=$work/sys/etc/certs

setup() { qs --ranks 1 --size 1GiB --no-copy; }

pid_of() { cat "$work/sys/run/daos_$1.pid"; }
all_pids() { echo "$(pid_of server) $(pid_of agent) $(engines)"; }
logs_are_new() { for name in daos_server daos_agent engine0; do grep -qs 'log file reopened' "$work/sys/log/$name.log" || return; done; }

logs_reopened() {
	local before name
	before=$(all_pids)
	for name in daos_server daos_agent engine0; do mv "$work/sys/log/$name.log"{,.old}; done
	kill -HUP "$(pid_of server)" "$(pid_of agent)"
	eventually logs_are_new
	echo text >"$mnt/file"
	daos pool query tank

	mv "$work/sys/log/daos_agent.log"{,.old}
	mkdir "$work/sys/log/daos_agent.log"
	kill -HUP "$(pid_of agent)"
	eventually grep -q 'cannot reopen .*: Is a directory' "$work/sys/log/daos_agent.log.old"
	rmdir "$work/sys/log/daos_agent.log"
	kill -HUP "$(pid_of agent)"
	eventually logs_are_new
	[ "$(all_pids)" = "$before" ]
}

logrotate_files() { # with a systemctl that runs the ExecReload of the units
	local daemon before
	before=$(all_pids)
	mkdir -p bin
	cat >bin/systemctl <<-SH
		#!/bin/sh
		[ "\$1" = reload ] || exit 0
		export MAINPID=\${MAINPID:-\$(cat "$work/sys/run/\${2%.service}.pid")}
		eval "\$(sed -n 's/[$][$]/$/g; s/^ExecReload=//p' "$prefix/share/daos/systemd/\$2")"
	SH
	chmod +x bin/systemctl
	sed -e '/^\tsu /d' -e "s|/var/log/daos_agent/\*|$work/sys/log/daos_agent|" \
		-e "s|/var/log/daos_server/\*|$work/sys/log/daos_server.log $work/sys/log/engine*|" "$prefix"/share/daos/logrotate/* >rotate.conf
	PATH=$work/bin:$PATH:/usr/sbin logrotate --force --state rotate.state rotate.conf
	for daemon in daos_server daos_agent engine0; do test -s "$work/sys/log/$daemon.log.1"; done
	eventually logs_are_new
	[ "$(all_pids)" = "$before" ]
}

issue() { # issue ROLE EXTENSION...: by the CA in $certs, for the key that is there
	openssl req -new -key "$certs/$1.key" -subj "/O=Site/CN=${common_name:-$1}" |
		openssl x509 -req -days 100 -CA "$certs/daosCA.crt" -CAkey "$certs/private/daosCA.key" -out "$certs/$1.crt" \
			-extfile <(printf '%s\n' "${@:2}")
}
shown() { # the certificate that the server shows
	openssl s_client -connect "127.0.0.1:$port" </dev/null 2>/dev/null | sed -n '/BEGIN CERT/,/END CERT/p'
}
shows_file() { [ "$(shown)" = "$(cat "$certs/server.crt")" ]; }
reload_refused() { # reload_refused TEXT: the server goes on with what it had
	local before
	before=$(shown)
	kill -HUP "$(pid_of server)"
	eventually grep -q "keeps its old certificates: .*$1" "$work/sys/log/daos_server.log"
	[ "$(shown)" = "$before" ]
	dmg system query
}
site_certificates() {
	local before names='subjectAltName = DNS:srv1.site, IP:10.0.0.1'
	before=$(all_pids)
	# Another CA, and certificates as it would issue them for a web server.
	openssl req -x509 -newkey rsa:2048 -nodes -days 100 -subj '/O=Site/CN=Site CA' -keyout new.key -out new.crt
	mv -f new.key "$certs/private/daosCA.key"
	mv -f new.crt "$certs/daosCA.crt"
	issue server "$names" 'extendedKeyUsage = serverAuth'
	issue agent "$names" 'extendedKeyUsage = clientAuth'
	issue admin 'subjectAltName = email:admin@site.invalid'
	fails_with certificate dmg system query
	kill -HUP "$(pid_of server)" "$(pid_of agent)"
	eventually shows_file
	dmg system query
	daos pool query tank
	[ "$(all_pids)" = "$before" ]
	qs --stop
	qs --no-copy

	cp -a "$certs" good
	issue server 'extendedKeyUsage = clientAuth'
	reload_refused "extended key usage lacks serverAuth"
	fails_with "server.crt: the certificate's extended key usage lacks serverAuth" daos_server start -o "$work/sys/etc/daos_server.yml"
	common_name=srv1.site issue server "$names"
	reload_refused "common name is not 'server'"
	rm -f "$certs/server.key"
	(umask 077 && openssl genpkey -algorithm RSA -out "$certs/server.key")
	issue server "$names"
	reload_refused "this is another key"
	cp -af good/server.{crt,key} "$certs"

	# Only the server's call to itself finds this one.
	qs --stop
	issue server 'keyUsage = critical, cRLSign'
	fails_with "server.crt: other programs would refuse this certificate" daos_server start -o "$work/sys/etc/daos_server.yml"
	cp -af good/server.crt "$certs"
	qs --no-copy
}

agent_certificate_expires() { # while the agent runs
	local before
	before=$(all_pids)
	openssl req -new -key "$certs/agent.key" -subj /O=DAOS/CN=agent |
		openssl x509 -req -days -1 -CA "$certs/daosCA.crt" -CAkey "$certs/private/daosCA.key" -out "$certs/agent.crt"
	eventually fails_with "the certificate of daos_agent has expired" daos pool query tank
	fails_with "$certs/agent.crt: the certificate expired on" env D_LOG_MASK=ERR daos pool query tank
	grep "$certs/agent.crt: the certificate expired on" "$work/sys/log/daos_agent.log"
	issue agent 'extendedKeyUsage = clientAuth'
	kill -HUP "$(pid_of agent)"
	daos pool query tank
	[ "$(all_pids)" = "$before" ]
}

agent_secret_renewed() { # the kubelet replaces the file, and sends no signal
	local dir=$work/secret agent
	mkdir "$dir"
	cp "$certs/agent.crt" "$dir/valid.crt"
	openssl req -new -key "$certs/agent.key" -subj /O=DAOS/CN=agent |
		openssl x509 -req -days -1 -CA "$certs/daosCA.crt" -CAkey "$certs/private/daosCA.key" -out "$dir/expired.crt"
	ln -s valid.crt "$dir/agent.crt"
	sed -E "/^(log_file|telemetry|cache_expiration)/d; s|[^ \"']*/agent.crt|$dir/agent.crt|; \$a cache_expiration: 600" \
		"$work/sys/etc/daos_agent.yml" >"$work/sys/etc/secret.yml"
	daos_agent -o "$work/sys/etc/secret.yml" -s "$dir" -l "$dir/log" start &
	agent=$!
	# shellcheck disable=SC2064
	trap "kill $agent" EXIT
	DAOS_AGENT_DRPC_DIR=$dir eventually daos pool list
	ln -sf expired.crt "$dir/agent.crt"
	DAOS_AGENT_DRPC_DIR=$dir daos pool list || true
	grep "$dir/agent.crt: the certificate expired on" "$dir/log" # so it has read the new file
	ln -sf valid.crt "$dir/agent.crt"
	DAOS_AGENT_DRPC_DIR=$dir daos pool list
}

options_first() {
	fails_with "key 'port': cannot listen" daos_server -o "$work/sys/etc/daos_server.yml" --auto-format start
	fails_with "key 'port': cannot listen" daos_server --config "$work/sys/etc/daos_server.yml" -p "$port" start
	daos_server -o topology dump-topology
	test -s topology
	dmg --verbose system query | grep -i 'fault domain'
	daos --type POSIX container create tank first | grep POSIX
}

odd_paths() {
	local dir="$work/it's #1: [a], \"b\" \\ é&*" path
	local own=(--dir "$dir" --mount "$dir.mnt" --port $((port + 1)))
	daos-local start "${own[@]}" --ranks 1 --size 1GiB
	echo kept >"$dir.mnt/file"
	test -f "$dir/storage/engine0/scm/engine.sb"
	[ "$(daos-agent-dir.sh "$dir/etc/daos_agent.yml")" = "$dir/run/agent" ]
	daos-local stop "${own[@]}"
	not mountpoint "$dir.mnt"
	daos-local start "${own[@]}"
	daos-local status "${own[@]}"
	[ "$(cat "$dir.mnt/file")" = kept ]
	daos-local remove "${own[@]}"
	not test -e "$dir"
	for path in $'two\nlines' $'latin\xe9'; do
		fails_with "has a control character or is not UTF-8" daos-local start --dir "$work/$path"
		not test -e "$work/$path"
	done
}

json_of_any_bytes() {
	local bad=$'caf\xe9' line
	for line in "dmg pool query $bad" "dmg pool create --size=$bad p" "dmg pool set-prop tank $bad:1" "dmg $bad" \
		"dmg pool update-acl tank -a $bad" "dmg pool overwrite-acl tank -a /dev/zero" "dmg system set-attr $bad:1" \
		"dmg system query --ranks=$bad" "dmg pool create --size=1GiB $bad" "daos pool query $bad" \
		"daos container create tank $bad" "daos filesystem get-attr --path=$bad" "daos_server start -o $bad" \
		"daos_agent -o $bad"; do
		# shellcheck disable=SC2086
		not ${line%% *} -j ${line#* } >said
		python3 -c 'import json; doc = json.load(open("said")); assert doc["status"] < 0 and doc["error"], doc'
	done
}
