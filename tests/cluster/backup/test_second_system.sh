# shellcheck shell=bash disable=SC2016,SC2154
# The results of a job go to a second system over ssh, and come back when the first system is gone.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests site_is_lost

pool=site-${shared##*[./]} # the job mounts at /tmp/POOL, which is the machine's
second=$work/second

setup() { qs --ranks 20 --no-copy; }

find_sshd() { # installing the package would start a daemon, so a machine without it gets only the programs
	local cache=$root/build/sshd
	if [ -x /usr/sbin/sshd ]; then
		echo /usr/sbin/sshd
		return
	fi
	if [ ! -d "$cache/files" ]; then
		(mkdir -p "$cache" && cd "$cache" && apt-get download -qq openssh-server libwrap0 &&
			for package in *.deb; do dpkg-deb -x "$package" files; done) >&2 || return
	fi
	cp -r "$cache/files" "$work/sshd"
	echo "$work/sshd/usr/sbin/sshd"
}

# The second user runs it on loopback, and admits the first user's key. Its sessions reach only the second system.
start_sshd() {
	local sshd free_port
	if ! command -v ssh || ! sshd=$(find_sshd); then skip "this machine has no ssh or no sshd"; fi
	free_port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
	as_user mkdir -m 700 "$home1/.ssh"
	as_user ssh-keygen -q -t ed25519 -N "" -f "$home1/.ssh/id_ed25519"
	as_other_user ssh-keygen -q -t ed25519 -N "" -f "$home2/host_key"
	cp "$home1/.ssh/id_ed25519.pub" "$home2/authorized_keys"
	cat >"$home2/sshd_config" <<-END
		ListenAddress 127.0.0.1:$free_port
		HostKey $home2/host_key
		AuthorizedKeysFile $home2/authorized_keys
		PidFile none
		StrictModes no
		PasswordAuthentication no
		SetEnv PATH=$prefix/bin:/usr/bin:/bin DAOS_AGENT_DRPC_DIR=$second/run/agent
	END
	find "$work/sshd" -name sshd-session -printf 'SshdSessionPath %p\n' -o -name sshd-auth -printf 'SshdAuthPath %p\n' >>"$home2/sshd_config" || true
	printf 'Host site2.invalid\nHostName 127.0.0.1\nPort %s\nBatchMode yes\n' "$free_port" | as_user tee "$home1/.ssh/config"
	echo "[127.0.0.1]:$free_port $(cat "$home2/host_key.pub")" | as_user tee "$home1/.ssh/known_hosts"
	as_other_user env LD_LIBRARY_PATH="$(dirname "$(find "$work/sshd" -name libwrap.so.0)")" "$sshd" -D -e -f "$home2/sshd_config" &
	eventually as_user ssh "$user2@site2.invalid" true
}

leave_clean() {
	awk -v top="/tmp/$pool/" 'index($2, top) == 1 { print $2 }' /proc/mounts | xargs -rn 1 umount --lazy --no-canonicalize
	rm -rf --one-file-system "/tmp/$pool"
	daos-local remove --dir "$second"
}

run_job() { # prints the directory of its results
	as_user env PATH=/usr/bin:/bin UCX_NET_DEVICES=lo HYDRA_IFACE=lo "$prefix/share/daos/examples/job.sh" "$pool" results |
		sed -n 's/^Verified 4 files; they stay in \([^ ]*\) .*/\1/p' | grep .
}

site_is_lost() {
	local far=$user2@site2.invalid:daos://tank/results first_run second_run monday rank
	need_users
	trap leave_clean EXIT
	daos-local start --dir "$second" --mount "$work/second.mnt" --port $((port + 1)) --ranks 1 --size 2GiB
	command dmg -o "$second/etc/daos_control.yml" pool update-acl tank -e "A::$user2@:rw"
	start_sshd
	unmount "$mnt"
	dmg pool destroy --recursive --force tank
	dmg pool create --size 4GiB "$pool"
	allow_users "$pool"
	as_user daos container create --type=POSIX --chunk-size=2097152 --file-oclass=EC_16P3GX --dir-oclass=RP_4G1 \
		--properties=rd_fac:3,ec_cell_sz:131072,cksum:crc32,srv_cksum:on "$pool" results

	first_run=$(run_job)
	user_backup "daos://$pool/results" "$far"
	as_user daos filesystem copy --src "daos://$pool/results" --dst "$home1/monday"
	second_run=$(run_job)
	as_user bash -c 'echo overwritten >"$1/rank.0" && daos filesystem copy --src "$1/rank.0" --dst "$2"' - "$home1" "daos://$pool/results/$first_run"
	user_backup "daos://$pool/results" "$far"
	user_backup "daos://$pool/results" "$far" --check
	as_user daos filesystem copy --src "daos://$pool/results" --dst "$home1/tuesday"

	qs --clean
	monday=$(as_user ssh "${far%%:*}" daos -j container list-snaps tank results | jq -r '.response[0].name')
	as_user daos filesystem copy --src "$far" --dst "$home1/last"
	as_user daos filesystem copy --src "$far" --snap "$monday" --dst "$home1/earlier"
	as_user daos filesystem copy --src "$far@$monday/$first_run/rank.0" --dst "$home1/one"
	equal "$home1/tuesday" "$home1/last"
	equal "$home1/monday" "$home1/earlier"
	for rank in 0 1 2 3; do
		seq -f %015.0f $((rank * 262144)) $(((rank + 1) * 262144 - 1)) >expected
		cmp expected "$home1/earlier/$first_run/rank.$rank"
		cmp expected "$home1/last/$second_run/rank.$rank"
	done
	cmp "$home1/one" "$home1/earlier/$first_run/rank.0"
	[ "$(cat "$home1/last/$first_run/rank.0")" = overwritten ]
}
