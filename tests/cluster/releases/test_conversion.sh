# shellcheck shell=bash
# Converting the stopped systems of releases before 10.0.0.
#
# A sample is a system of several ranks on one server, with the containers plain, rp2 and ec21 in pool tank. Each release is built to
# write its sample, unless the directory $DAOS_TEST_SAMPLES has it as COMMIT.tar.xz. $DAOS_TEST_SEED repeats the points of the kills.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests killed_384feaa killed_750b0af9 killed_5e59c7e2 killed_4_0_0 killed_5_0_0 killed_6_0_0 killed_7_0_0 killed_8_0_0 killed_9_0_0 rank_returns_later
full_tests converted_by_8_0_0 older_programs_are_refused rolling_upgrade_is_refused old_storage_and_backup encrypted_state_is_restored move_is_finished

releases=(384feaa 750b0af9 5e59c7e2 55226260 1cfd71b3 d372f110 e77f1351 25741c0a 330b9248)
containers=(plain rp2 ec21)
sys=$work/sample

here() { on host env DAOS_AGENT_DRPC_DIR="$sys/run/agent" "$@"; }
dmg() { here dmg -o "$sys/etc/daos_control.yml" "$@"; }
serve() { launch host daos_server start -o "${1:-$sys/etc/daos_server.yml}" "${@:2}"; }
serve_agent() {
	rm -f "$sys/run/agent/daos_agent.sock"
	launch host daos_agent -o "$sys/etc/daos_agent.yml"
	eventually test -S "$sys/run/agent/daos_agent.sock"
}
stop_agent() {
	kill "$(cat "$nodes/host.daos_agent.pid")"
	wait "$(cat "$nodes/host.daos_agent.pid")"
}
kill_all() {
	local all
	all="$(server_pid host) $(engine_pid host)"
	# shellcheck disable=SC2086
	kill -KILL $all || true
	wait "$(server_pid host)" || true
	eventually not listens_at_all
}
listens_at_all() { [ -n "$(on host ss -Hltn)" ]; }
ranks_are() { # ranks_are STATE [NUMBER-OF-OTHERS]
	[ "$(dmg -j system query 2>&1 | grep -c "\"state\": \"$1\"")" = $(($(grep -c '^- targets' "$sys/etc/daos_server.yml") - ${2:-0})) ]
}
awaits_conversion() { dmg -j system query | grep -q conversion_needed; }
mount_it() { here start-dfuse.sh -m "$work/m" --pool tank --cont "$1"; }
unmount_it() { here fusermount3 -u "$work/m"; }
sums() { # sums [CONTAINER...]: prints the checksums of all files
	local cont
	[ $# -gt 0 ] || set -- "${containers[@]}"
	for cont; do
		mount_it "$cont" >&2
		here sh -c 'cd m && find . -type f -print0 | sort -z | xargs -0 md5sum'
		unmount_it
	done
}

write_config() {
	local i common=$'name: daos_server\nport: 10001\ntransport_config:\n  allow_insecure: true'
	printf '%s\n' "$common" "hostlist: [localhost]" >"$sys/etc/daos_control.yml"
	printf '%s\n' "$common" "access_points: [localhost]" "runtime_dir: $sys/run/agent" >"$sys/etc/daos_agent.yml"
	{
		printf '%s\n' "$common" "mgmt_svc_replicas: [localhost]" "provider: ofi+tcp" "socket_dir: $sys/run" engines:
		for i in 0 1 2 3; do
			cat <<-END
				- targets: 1
				  fault_path: /local/rank$i
				  fabric_iface: lo
				  fabric_iface_port: $((31416 + 4 * i))
				  storage:
				  - class: file
				    scm_mount: $sys/storage/engine$i/scm
				  - class: file
				    bdev_list: [$sys/storage/engine$i/nvme]
			END
		done
	} >"$sys/etc/daos_server.yml"
}
write_sample() { # write_sample COMMIT[-encrypted]
	local old cont PATH=$PATH
	local -A classes=([plain]=SX [rp2]=RP_2GX [ec21]=EC_2P1GX)
	need_release "${1%-encrypted}"
	PATH=$old/bin:$PATH
	rm -rf "$sys"
	mkdir -p "$sys"/{etc,storage,run/agent}
	write_config
	[[ $1 != *-encrypted ]] || echo 'encryption_key_command: "echo sample | sha256sum | cut -c1-64"' >>"$sys/etc/daos_server.yml"
	serve "" --auto-format
	eventually ranks_are joined
	serve_agent
	dmg pool create --scm-size=32MiB --nvme-size=128MiB tank
	for cont in "${containers[@]}"; do
		here daos container create --type=POSIX --file-oclass="${classes[$cont]}" \
			--properties="rd_fac:$([ "$cont" = plain ] && echo 0 || echo 1)" tank "$cont"
		mount_it "$cont"
		here cp -r "$small_tree" /bin/bash "$work/m"
		unmount_it
	done
	sums >"$sys/sums"
	stop_agent
	stop_server host
	sed -i "s|$sys|@DIR@|" "$sys"/etc/*.yml
	tar -C "$sys" --sparse -cJf "$work/$1.tar.xz" etc storage sums
}
unpack() { # unpack COMMIT
	local archive=${DAOS_TEST_SAMPLES:-$work}/$1.tar.xz
	[ -e "$archive" ] || archive=$work/$1.tar.xz
	[ -e "$archive" ] || write_sample "$1"
	rm -rf "$sys"
	mkdir -p "$sys"/{log,run/agent} "$work/m"
	tar -C "$sys" -xf "$archive"
	sed -i "s|@DIR@|$sys|" "$sys"/etc/*.yml
}
make_host() {
	families=4
	mkdir -p "$work/m"
	make_nodes host
}
is_converted() { # and the data is as it was
	eventually ranks_are joined
	says "needs no upgrade" dmg system upgrade
	dmg -j pool list --no-query | jq -e '.response.pools | length > 0 and all(.pool_layout_ver == 9)'
	serve_agent
	sums | diff "$work/want" -
	stop_agent
}
convert_undisturbed() { # convert_undisturbed COMMIT: it notes the checksums, and sets $took_ms
	local began
	unpack "$1"
	serve
	eventually ranks_are ready
	says "dmg system upgrade" dmg system query
	fails_with "dmg system upgrade" dmg pool query tank
	fails_with "dmg system upgrade" dmg pool upgrade tank
	began=${EPOCHREALTIME/./}
	says converted dmg system upgrade
	eventually ranks_are joined
	serve_agent
	mount_it rp2 # a rank may still be recorded as joined from before the stop, but a mount needs the engines
	took_ms=$(((${EPOCHREALTIME/./} - began) / 1000))
	unmount_it
	sums >"$work/want"
	[ ! -e "$sys/sums" ] || diff "$sys/sums" "$work/want"
	[ "$(wc -l <"$work/want")" -ge 30 ]
	stop_agent
	stop_server host
}

killed() { # killed COMMIT: half of the points are in the first tenth of the time, where the service converts
	local seed=${DAOS_TEST_SEED:-$SRANDOM} took_ms i ms asker
	make_host
	convert_undisturbed "$1"
	echo "DAOS_TEST_SEED=$seed; the conversion took $took_ms ms"
	RANDOM=$seed
	for i in {1..20}; do
		ms=$((RANDOM % (i % 2 ? took_ms + 200 : took_ms / 10 + 100)))
		unpack "$1"
		serve
		eventually ranks_are ready
		dmg system upgrade &
		asker=$!
		sleep "${ms}e-3"
		kill_all
		wait $asker || true
		serve
		eventually dmg system upgrade
		is_converted
		compgen -G "$sys/storage/*/scm/service.unconverted"
		stop_server host
	done
}
killed_384feaa() { killed 384feaa; }
killed_750b0af9() { killed 750b0af9; }
killed_5e59c7e2() { killed 5e59c7e2; }
killed_4_0_0() { killed 55226260; }
killed_5_0_0() { killed 1cfd71b3; }
killed_6_0_0() { killed d372f110; }
killed_7_0_0() { killed e77f1351; }
killed_8_0_0() { killed 25741c0a; }
killed_9_0_0() { killed 330b9248; }

converted_by_8_0_0() { # that has left the system at level 8, and its pool at level 7
	local old took_ms
	need_release 25741c0a "${DAOS_TEST_8_0_0:-}"
	make_host
	convert_undisturbed d372f110
	unpack d372f110
	PATH=$old/bin:$PATH serve
	PATH=$old/bin:$PATH eventually says converted dmg system upgrade
	eventually ranks_are joined
	stop_server host
	serve
	eventually awaits_conversion
	eventually says converted dmg system upgrade
	is_converted
	eventually says "release 11" dmg pool upgrade tank
}

replicas_are_stored() { # and no file is left of the one that was removed
	local nr
	nr=$(here daos_server ms status -j -o "$sys/etc/daos_server.yml" | jq '[.response.ranks[] | select(.is_replica)] | length')
	[[ $nr -ge 3 && $(compgen -G "$sys/storage/*/scm/ms.*" | xargs dirname | sort -u | wc -l) = "$nr" ]]
}

rank_returns_later() { # engine 1 has a replica of the service
	local release took_ms
	make_host
	for release in "${releases[@]}"; do
		convert_undisturbed "$release"
		unpack "$release"
		awk '/^- targets/ { n++ } n != 2' "$sys/etc/daos_server.yml" >others.yml
		serve "$work/others.yml"
		eventually ranks_are ready 1
		dmg system upgrade
		eventually ranks_are joined 1
		serve_agent
		[ "$release" != 384feaa ] || here daos filesystem upgrade tank rp2
		mount_it rp2
		here cp /bin/bash "$work/m/later"
		unmount_it
		stop_server host

		serve
		eventually ranks_are joined
		eventually redundancy_is tank normal
		eventually replicas_are_stored
		sums | grep -v ' ./later$' | diff "$work/want" -
		mount_it rp2
		here cmp /bin/bash "$work/m/later"
		unmount_it
		stop_agent
		stop_server host
	done
}

older_programs_are_refused() { # 8.0.0 still serves a system of 7.0.0
	local old took_ms other last
	need_release 25741c0a "${DAOS_TEST_8_0_0:-}"
	make_host
	convert_undisturbed e77f1351
	unpack e77f1351
	PATH=$old/bin:$PATH serve
	PATH=$old/bin:$PATH eventually ranks_are joined
	PATH=$old/bin:$PATH serve_agent
	PATH=$old/bin:$PATH mount_it rp2
	fails_with "is below level 10" here daos pool query tank
	fails_with "the old dfuse goes on serving" here dfuse --replace "$work/m"
	stop_server host

	# The last engine runs under a server of its own. It has no replica, so it cannot lead.
	last=$(grep -c '^- targets' "$sys/etc/daos_server.yml")
	awk -v last="$last" '/^- targets/ { n++ } n != last' "$sys/etc/daos_server.yml" >others.yml
	mkdir -p "$sys/run/other"
	awk -v last="$last" '/^- targets/ { n++ } n == 0 || n == last' "$sys/etc/daos_server.yml" |
		sed "s/^port:.*/port: 10002/; /^telemetry_port/d; s|^socket_dir:.*|&/other|" >last.yml
	PATH=$old/bin:$PATH serve "$work/last.yml"
	other=$(server_pid host)
	serve "$work/others.yml"
	eventually awaits_conversion
	fails_with "an older release runs on rank" dmg system upgrade
	kill "$other"
	wait "$other"
	stop_server host
	serve
	eventually awaits_conversion
	fails_with "still run: root@" dmg system upgrade

	# The refusals have left the way back open.
	stop_server host
	PATH=$old/bin:$PATH serve
	PATH=$old/bin:$PATH eventually ranks_are joined
	unmount_it
	stop_agent
	stop_server host
	serve
	eventually dmg system upgrade
	need_release ceeaf65ba "${DAOS_TEST_10_0_0:-}" # its clients may use the converted pool
	PATH=$old/bin:$PATH serve_agent
	PATH=$old/bin:$PATH sums | diff "$work/want" -
}

rolling_upgrade_is_refused() { # 10.0.0 still serves a system of 9.0.0
	local old program
	need_release ceeaf65ba "${DAOS_TEST_10_0_0:-}"
	make_host
	unpack 330b9248
	ln -sfn "$old" installed
	PATH=$work/installed/bin:$PATH serve
	eventually ranks_are joined
	ln -sfn "$prefix" installed
	for program in "$prefix" "$old"; do
		PATH=$program/bin:$PATH not dmg system restart --rolling --force 2>said
		grep -E "level 10: the system, (pool \w+, )*pool tank[,;]" said # a sample may have further pools
	done
	PATH=$old/bin:$PATH eventually dmg system upgrade
	not dmg system restart --rolling --force 2>said
	grep -E "level 10: (pool \w+, )*pool tank.*; with release 10.0.0 on all servers, run .*'dmg pool upgrade tank'" said
	ranks_are joined

	# Only the pool is left to convert.
	stop_server host
	serve
	eventually awaits_conversion
	eventually says converted dmg system upgrade
	eventually ranks_are joined
	eventually redundancy_is tank normal
}

old_storage_and_backup() {
	local took_ms
	make_host
	unpack d372f110
	rm -rf before
	cp -a "$sys/storage" before
	convert_undisturbed d372f110
	cp "$sys"/storage/*/scm/service.unconverted backup

	# One rank returns with its storage from before the conversion.
	rm -r "$sys/storage/engine1"
	cp -a before/engine1 "$sys/storage"
	serve
	# Accepting beside another absent rank would give up redundant data, and such a rank may still be recorded as joined.
	serve_agent
	mount_it rp2
	here tar -C "$work/m" -c . | wc -c
	unmount_it
	accepted() { ranks_are joined || { dmg system accept-storage --ranks=1 && false; }; }
	eventually accepted
	eventually redundancy_is tank normal
	here daos container set-prop tank plain status:HEALTHY # it has no redundancy, and may have lost writes
	stop_agent
	is_converted
	stop_server host

	# Nothing is left of the service but the state from before the conversion.
	rm "$sys"/storage/*/scm/{ms.*,service.copy,service.news}
	here daos_server ms restore -o "$sys/etc/daos_server.yml" -p backup --force
	serve
	is_converted
}

encrypted_state_is_restored() {
	local saved
	make_host
	unpack 5e59c7e2-encrypted
	serve
	eventually says converted dmg system upgrade
	eventually ranks_are joined
	stop_server host
	saved=$(compgen -G "$sys/storage/*/scm/service.unconverted")
	not grep -a tank "$saved"

	rm -f "$sys"/storage/*/scm/{ms.*,service.copy,service.news}
	sed 's/echo sample/echo other/' "$sys/etc/daos_server.yml" >other.yml
	fails_with key here daos_server ms restore -o other.yml -p "$saved" --force
	here daos_server ms restore -o "$sys/etc/daos_server.yml" -p "$saved" --force
	serve
	eventually dmg system upgrade # the engines may have stopped before they joined
	eventually ranks_are joined
	eventually redundancy_is tank normal
}

# A rank returns after its data was rebuilt, and the power fails before it has stored the present time. After the conversion the
# leader resumes the move at once, while that rank's clock is still below what the others have aggregated.
move_is_finished() {
	local old until_s
	need_release e77f1351 "${DAOS_TEST_7_0_0:-}"
	make_host
	unpack 750b0af9
	sed -i '/log_file:/d' "$sys/etc/daos_server.yml"
	PATH=$old/bin:$PATH serve
	eventually ranks_are joined
	PATH=$old/bin:$PATH serve_agent
	PATH=$old/bin:$PATH mount_it rp2
	dmg system stop --ranks=2
	for ((until_s = SECONDS + 80; SECONDS < until_s; )); do # the rebuild begins after 60 s, and aggregation lags as much
		here cp /bin/bash "$work/m/later"
		sleep 2
	done
	unmount_it
	stop_agent
	python3 - "$(log_of host daos_server)" "$(server_pid host)" >watching <<-'END' &
		import os, signal, subprocess, sys, time
		log, said = open(sys.argv[1]), ""
		others = subprocess.check_output(["pgrep", "-P", sys.argv[2]]).split()
		print(log.seek(0, os.SEEK_END), flush=True)
		while "joined as rank 2" not in said:
		    said += log.read()
		    time.sleep(0.001)
		for pid in others:
		    os.kill(int(pid), signal.SIGSTOP)
	END
	local watcher=$!
	eventually test -s watching
	dmg system start --ranks=2 &
	wait $watcher
	kill_all

	serve
	eventually says converted dmg system upgrade
	eventually ranks_are joined
	eventually says "Rebuild done" dmg pool query tank
	serve_agent
	mount_it rp2
	here cmp /bin/bash "$work/m/later"
}
