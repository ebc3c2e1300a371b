# shellcheck shell=bash disable=SC2154,SC2016,SC2034
# The steps of run.sh, which follow one system through its life. The administrator works on the machine "admin".
steps=(machines ansible_lint unfit_hosts used_drives closed_ports dry_run old_system unhealthy_upgrade upgrade second_run dead_mount
	faster_network added_server users revoked_client lost_first_server lost_directory reboot_all own_playbook
	one_reinstalled all_reinstalled nothing_but_drives removed_server new_keys unrecorded_member destroyed from_packages from_archive
	node_image archive_upgrade)
first=(--servers 'srv[1-3]' --clients cn1 --packages '/srv/shared/new {{ 1 + 1 }} $(x)')
last_release=ceeaf65ba

deploy() { on admin daos-deploy "$@" 2>&1 | tee "$work/said"; }
said() { grep -qE -- "$1" "$work/said" || { echo "it did not say: $1" && return 1; }; }
not() { ! "$@" && [[ $1 != grep || ${PIPESTATUS[0]} = 1 ]]; } # grep has status 2 if its file is missing
refused() { not deploy "$@" && said '^No host was changed'; }
as_alice() { on cn1 runuser -u alice -- "$@"; }
dmg() { on "${dmg_host:-srv1}" dmg "$@"; }
healthy() { dmg -j system query | jq -e '.response.healthy'; }
ranks() { dmg -j system query -v | jq -r ".response.members[].$1"; }
drive_sum() { on "$1" head -c 8M "$2" | cksum; }
keys_on() { local name; for name; do on "$name" find /etc /run /root /tmp /var/tmp -name '*.key' -printf "$name %f %u %m\n" | sort; done; }
data_is_intact() { as_alice cmp /usr/bin/python3 /scratch/first; }

state() { # state NAME...: prints the files that a deployment could change, and its processes
	local name
	for name; do
		(cd "$work/$name/files" && find . \( -path ./var/log/journal -o -path ./var/lib/daos_server \) -prune -o \
			! -type d ! -name '?tmp' ! -name lastlog ! -name '*.pyc' -printf "$name %p %T@\n" | sort)
		on "$name" systemctl show -p InvocationID daos_server daos_agent scratch.mount
	done
}

forbid_root() { on "$1" sh -ec 'mv .ssh ~operator1; chown -R operator1 ~operator1; echo "operator1 ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/test'; }
machines() {
	local name needed new=$work/shared/${first[-1]##*/}
	"$top/tools/install-packages.sh" --deploy
	[ -n "$packages" ] || package_installation "$top/out" "${packages:=$work/packages}"
	mapfile -t needed < <(dependencies_of "$packages")
	make_images "${needed[@]}" firewalld nftables
	make_network
	mkdir "$new" "$work/shared/archive"
	cp "$packages"/*.deb "$new"
	ln -s "${new##*/}" "$work/shared/new"
	package_installation "${DAOS_TEST_10_0_0:-$("$top/tools/build-commit.sh" $last_release)}" "$work/shared/old" $last_release
	make_machine srv1 ready 3
	for name in srv2 srv3; do make_machine $name ready 2; done
	make_machine srv4 bare 2
	for name in cn1 admin; do make_machine $name ready 0; done
	cp "$work/key" "$work/admin/files/root/.ssh/id_ed25519"
	cp "$work/shared/known_hosts" "$work/admin/files/root/.ssh"
	printf 'StrictHostKeyChecking no\nKexAlgorithms curve25519-sha256\nHost srv3\nUser operator1\n' >"$work/admin/files/root/.ssh/config"
	mkfs.ext4 -q "$(tail -n 1 "$work/srv1/drives")"
	truncate -s 2G "$work/srv2/read-only"
	losetup --find --show --read-only "$work/srv2/read-only" >>"$work/srv2/drives"
	boot srv{1..4} cn1 admin
	forbid_root srv3
	on admin sh -c 'dpkg --install /srv/shared/new/daos-deploy_*.deb'
}

ansible_lint() {
	local collections=$work/lint/usr/share/ansible/collections
	dpkg-deb --extract "$work"/shared/new/daos-deploy_*.deb "$work/lint"
	# ansible-lint finds our modules only if the path ends with a slash.
	(cd "$collections/ansible_collections/daos/deploy" && HOME=$work/lint LC_ALL=C.UTF-8 ANSIBLE_COLLECTIONS_PATH=$collections/ \
		unshare --net ansible-lint --offline --strict --nocolor {meta,playbooks,roles/*/*}/*.yml)
}

unfit_hosts() {
	on admin sed -i '/^srv2 /d' .ssh/known_hosts
	on srv4 mv /usr/bin/python3{,.away}
	refused "${first[@]}" --servers srv4,srv9 --yes
	said 'srv2: its host key is not known'
	said 'srv4: .*install the package python3'
	said 'srv9: ssh does not reach it'
	on admin cp /srv/shared/known_hosts .ssh
	on srv4 mv /usr/bin/python3{.away,}

	on srv2 sh -ec 'mkdir -p p/DEBIAN; printf "%s\n" "Package: daos-server" "Version: 2.8.0" "Architecture: all" "Maintainer: daos-stack" \
		"Description: a stand-in" >p/DEBIAN/control; dpkg-deb --build p; dpkg --install p.deb'
	refused --servers srv2 --packages /srv/shared/new --yes
	said 'srv2: the original DAOS is installed'
	on srv2 dpkg --purge daos-server

	printf '%s\r\n' 'servers: srv2' 'clients: cn1' 'engine_options: {memory_budget: much}' 'agent_options: {colour: red}' | on admin tee wrong.yml
	refused --file wrong.yml --packages /srv/shared/new --yes
	said 'srv2: correct server_options or engine_options: .*memory_budget'
	said 'cn1: correct agent_options: .*colour'

	on srv2 systemd-run --unit=squatter --socket-property=ListenStream=31417 true
	on cn1 mkdir -p /mnt/old
	refused --servers srv2 --clients cn1 --mount /mnt --packages /srv/shared/new --yes
	said 'srv2: port 31417 is in use'
	said 'cn1: /mnt is not an empty directory'
	on srv2 systemctl stop squatter.socket
	on cn1 rmdir /mnt/old
}

used_drives() {
	refused --servers srv1 --packages /srv/shared/new --drives '/dev/nvme[2-3]n1' --yes
	said 'srv1: /dev/nvme2n1 holds ext4'
	said 'srv1: /dev/nvme3n1: No such file'
	on srv1 mount /dev/nvme2n1 /mnt
	refused --servers srv1 --packages /srv/shared/new --drives /dev/nvme2n1 --force --yes
	said 'srv1: /dev/nvme2n1 is mounted'
	on srv1 umount /mnt
}

closed_ports() { # the planner needs only ssh to reach a network, so it takes the fast one
	on srv2 nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }; add rule inet test in tcp dport 31417 reject'
	refused "${first[@]}" --targets 2 --yes
	said 'cn1,srv\[1-2\]: it cannot reach port 31417 of srv2 at 10.93.0.2 \(rejected\); open TCP ports 31416-31418'
	on srv2 nft delete table inet test
}

dry_run() { # srv4 lacks the libraries that the check of its drives needs
	state srv{1..4} cn1 admin >"$work/before"
	tar -cf "$(head -n 1 "$work/srv3/drives")" -C "$top" README.md
	deploy "${first[@]}" --servers srv4 --dry-run
	said 'srv3: 0000:80:00.0 .* has no signature but is not empty, and is left alone'
	said 'srv\[1-2\],srv4: format 0000:80:00.0, 0000:81:00.0 for'
	said 'srv2: 0000:82:00.0 is read-only'
	said 'srv\[1-4\]: port eth0 \(1 Gb/s\) is left out: data goes through eth1'
	state srv{1..4} cn1 admin | diff "$work/before" -
}

old_system() { # 10.0.0 deploys itself
	on admin sh -c 'dpkg --install /srv/shared/old/daos-deploy_*.deb'
	drive_sum srv1 /dev/nvme2n1 >"$work/foreign"
	deploy --servers 'srv[1-3]' --clients cn1 --packages /srv/shared/old --targets 2 --yes \
		--interfaces eth0 --status-page off --admins srv1
	as_alice cp /usr/bin/python3 /scratch/first
	on admin sh -c 'dpkg --install /srv/shared/new/daos-deploy_*.deb'
}

second_run() {
	on admin sh -c 'echo "# a comment of the site" >>daos-deploy.yml'
	state srv{1..3} cn1 admin >"$work/before"
	deploy --force --yes
	said '^Nothing to do'
	state srv{1..3} cn1 admin | diff "$work/before" -
}

dead_mount() {
	on cn1 systemctl kill --signal=KILL scratch.mount
	refused --yes
	said 'cn1: the mount on /scratch has lost its dfuse.*umount -l /scratch'
	on cn1 umount -l /scratch
	deploy --yes
	data_is_intact
}

interrupt() { # interrupt CONDITION OPTION...: sends SIGINT to a deployment when the function succeeds
	on admin systemd-run --collect --unit=deployment --same-dir -p KillSignal=SIGINT -p KillMode=mixed daos-deploy --yes "${@:2}"
	eventually "$1"
	on admin systemctl stop deployment
	on admin journalctl -o cat -n 12 -u deployment | tee "$work/said"
	said 'The next run finishes the rest'
}

unhealthy_upgrade() {
	dmg pool set-prop tank self_heal:exclude
	dmg system stop --ranks=2
	refused "${first[@]}" --yes
	said 'an upgrade needs a healthy system: Rank 2 is stopped'
	dmg system start --ranks=2
	eventually healthy
	dmg pool set-prop tank 'self_heal:exclude;rebuild'
}

start_writer() {
	on cn1 rm -f /tmp/enough
	as_alice bash -ec 'exec 3>/scratch/log; i=0
		until [ -e /tmp/enough ]; do seq $((i + 1)) $((i += 1000)) >&3; sync /scratch/log; sleep 0.2; done; echo $i' >"$work/written" &
	writer=$!
}

stop_writer() {
	on cn1 touch /tmp/enough
	wait "$writer"
	on cn1 systemctl restart scratch.mount
	[ "$(<"$work/written")" -gt 10000 ]
	as_alice cat /scratch/log | cmp - <(seq "$(<"$work/written")")
}

runs_no_old_program() { local name; for name; do not on "$name" sh -c 'ls -l /proc/[0-9]*/exe | grep deleted' || return; done; }
all_have_new_packages() { on admin journalctl -u deployment | grep 'Restart the servers'; }
upgrade() { # cn2 never runs
	local name keys
	keys=$(keys_on srv{1..3} cn1)
	refused "${first[@]}" --clients cn2 --yes
	said 'to go on without cn2, add --skip-absent'
	start_writer
	interrupt all_have_new_packages --packages /srv/shared/new --clients cn2 --skip-absent
	deploy --yes --skip-absent
	said '^ABSENT: cn2: ssh does not reach it'
	for name in srv{1..3} cn1; do on "$name" dpkg-query -W daos-client | grep -v '\s8\.'; done
	runs_no_old_program srv{1..3} cn1
	stop_writer
	[ "$(keys_on srv{1..3} cn1)" = "$keys" ]
	not on srv2 bash -c ': </dev/tcp/127.0.0.1/9191'
	dmg system upgrade
	dmg pool upgrade tank
	dmg support collect-log -t /root/logs
	on srv1 find logs -name daos_engine.0.log -size +0 | grep -c . | grep -x 3
	deploy --limit cn1
	said '^Nothing to do'
	deploy --remove cn2 --yes
	not on admin grep cn2 daos-deploy.yml
}

faster_network() { # 6.0.0 has taken the first interface
	start_writer
	deploy --interfaces eth1 --yes
	said 'srv\[1-3\]: in daos_server.yml, set engines\[0\].fabric_iface to eth1'
	stop_writer
	[ "$(ranks fabric_uri | grep -c //10.93.0)" = 3 ]
}

is_refused() { not "$@" 2>&1 | tee "$work/said" && said 'revoked or suspended'; }

srv4_is_installing() { on srv4 test -e /usr/bin/dmg; }
added_server() { # one of its drives is a copy of a member's, which 10.0.0 has formatted without a signature
	local before options=(--servers srv4 --drives '/dev/nvme[0-1]n1')
	before=$(ranks incarnation)
	dd if="$work/srv2/drive0" of="$(head -n 1 "$work/srv4/drives")" bs=1M count=8 conv=fsync
	not on srv4 blkid -p /dev/nvme0n1
	refused "${options[@]}" --yes
	said 'srv4: /dev/nvme0n1 holds data of pools'
	interrupt srv4_is_installing "${options[@]}" --force
	{ eventually said 'Carry out' && mkfs.ext4 -q "$(tail -n 1 "$work/srv4/drives")" >&2 && echo yes; } | not deploy --force
	said 'srv4: /dev/nvme1n1 has changed since the plan was made'
	on srv4 blkid -p /dev/nvme1n1 | grep ext4
	deploy --force --yes
	said 'srv4: ERASE /dev/nvme0n1'
	[ "$(ranks incarnation | head -n 3)" = "$before" ]
	on srv1 dmg -j pool query tank | jq -e '.response.total_engines == 4'
	on admin grep 'a comment of the site' daos-deploy.yml
	data_is_intact
}

run_job() { as_alice env -C /home/alice HYDRA_IFACE=lo UCX_NET_DEVICES=lo "$1/share/daos/examples/job.sh" | grep '^Verified 4 files'; }
no_permission() { not on cn1 runuser -u bob -- "$@" 2>&1 | tee "$work/said" && said NO_PERM; }
users() {
	local cont
	on cn1 sh -c 'dpkg --install /srv/shared/new/daos-dev_*.deb /srv/shared/new/daos-examples_*.deb'
	no_permission daos pool query tank
	deploy --users physics --yes
	run_job /usr
	on cn1 runuser -u bob -- daos container create --type=POSIX tank own
	on cn1 runuser -u bob -- daos container destroy tank own
	for cont in job-alice scratch; do
		no_permission daos container query tank $cont
		no_permission daos container destroy --force tank $cont
	done
}

on_cn3() { on cn3 runuser -u alice -- env -C /home/alice LD_LIBRARY_PATH=/usr/lib64 "$@"; }
in_background() { # in_background UNIT COMMAND...: as alice on cn3
	on cn3 systemd-run --unit="$1" --uid=alice --working-directory=/home/alice --setenv=LD_LIBRARY_PATH=/usr/lib64 "${@:2}"
}
holder_says() { # holder_says NAME TEXT: of a write through that program's handles
	on_cn3 sh -ec 'rm -f "$0.result"; kill -USR1 "$(cat "$0.pid")"' "$1"
	eventually on_cn3 test -e "$1.result"
	on_cn3 grep "$2" "$1.result"
}
s3_put() { # s3_put NAME: through the gateway on cn3
	on_cn3 env AWS_EC2_METADATA_DISABLED=true PYTHONPATH=/srv/shared python3 -B -c 'import client, json, sys
key = json.load(open("s3.json"))["response"]
client.Client(9000, key["access_key_id"], key["secret_access_key"])("PUT", "/theirs/" + sys.argv[1], body=b"text").ok()' "$1"
}
what_cn3_wrote() {
	as_alice timeout 100 sh -ec 'cd; find /scratch/cn3 theirs -type f -exec cksum {} + | sort -k 3'
}
start_cn3() { # it has writers, a lock, a frozen mount with delayed writes, saved handles and a gateway
	make_machine cn3 ready 0
	cp "$work/shared/known_hosts" "$work/admin/files/root/.ssh"
	boot cn3
	cp "$top/tests/cluster/s3/client.py" "$work/shared"
	gcc -o "$work/shared/holder" "$top/tests/cluster/programs/holder.c" -I"$top/out/include" -L"$top/out/lib64" -ldaos -ldfs -lgurt -ldaos_common
	deploy --clients cn3 --admins cn3 --yes
	on cn3 dmg pool list
	on cn3 sh -c 'dpkg --install /srv/shared/new/daos-s3_*.deb'
	on_cn3 sh -ec 'mkdir /scratch/cn3 behind; daos container create --type=POSIX tank theirs; daos container create --properties=rd_fac:0 tank values
		daos -j s3 key create tank --buckets theirs >s3.json'
	in_background gateway daos_s3 start --pool tank --listen 127.0.0.1:9000
	in_background behind dfuse --foreground --write-behind=all behind tank theirs
	in_background opener /srv/shared/holder open tank values saved
	in_background locker flock /scratch/cn3/lock sleep infinity
	in_background writer sh -c 'while :; do i=$((i + 1)); date >>/scratch/cn3/log; date >/scratch/cn3/$((i % 20)); sleep 0.2; done'
	eventually s3_put early
	eventually on_cn3 test -e saved.pid
	in_background importer /srv/shared/holder import saved.pool saved.cont imported
	eventually on_cn3 test -e imported.pid
	holder_says imported DER_SUCCESS
	eventually on_cn3 mountpoint behind
	not as_alice flock -n /scratch/cn3/lock true
	on_cn3 sh -ec 'mkdir behind/delayed; sync behind; for i in $(seq 40); do seq 1000 >behind/delayed/$i; done; kill -STOP $0' \
		"$(on cn3 systemctl show -P MainPID behind)"
}

revoked_client() {
	local before key
	start_cn3
	start_writer
	dmg pool set-prop tank self_heal:exclude
	shut_down srv2
	eventually on_cn3 sh -c 'echo text | dd of=/scratch/cn3/without-srv2 conv=fsync'
	key=$(dmg -j system list-keys | jq -r '.response.keys[] | select([.name, .role, .state] == ["cn3", "agent", "valid"]) | .key')
	dmg system revoke-key "$key" | tee "$work/said"
	said ': cn3\.$'
	dmg system revoke-key cn3 # only its key for dmg is left
	as_alice flock -w 30 /scratch/cn3/lock true
	sleep 30
	as_alice sh -ec 'cd; mkdir theirs; dfuse --disable-caching theirs tank theirs'
	before=$(what_cn3_wrote)
	grep theirs/early <<<"$before"
	[ "$(grep -c "^$(seq 1000 | cksum) theirs/delayed" <<<"$before" || true)" -lt 40 ] # some writes were still delayed

	boot srv2
	eventually on cn3 bash -c ': </dev/tcp/srv2/10001'
	is_refused on cn3 dmg -l 10.92.0.2 storage query usage
	eventually healthy
	on cn3 systemctl kill --signal=CONT behind
	not on_cn3 timeout 60 sync behind
	holder_says saved DER_NO_HDL
	holder_says imported DER_NO_HDL
	not s3_put late
	on cn3 systemctl restart daos_agent
	not on_cn3 timeout 60 sh -c 'echo text | dd of=/scratch/cn3/late conv=fsync'
	not on_cn3 daos pool query tank
	[ "$(what_cn3_wrote)" = "$before" ]
	as_alice fusermount3 -u /home/alice/theirs
	dmg system history --operation revoke-key | grep name:cn3

	shut_down cn3
	deploy --remove cn3 --yes
	said 'cn3: revoke its key for the agent'
	stop_writer
	dmg pool set-prop tank 'self_heal:exclude;rebuild'
	as_alice daos container destroy tank values
}

cn3_stays_revoked() { [ "$(dmg -j system list-keys | jq -r '.response.keys[] | select(.name == "cn3") | .state' | sort -u)" = revoked ]; }

lost_first_server() { # only srv1 has the administrator's key
	local dmg_host=srv2
	dmg_host=srv1 dmg pool set-prop tank self_heal:exclude
	shut_down srv1
	refused --skip-absent --yes
	said 'add --admins srv2'
	not deploy --skip-absent --admins 'srv[2-3]' --yes
	said 'the system is not healthy: Rank . (is stopped|does not answer)'
	said '^All steps of the plan are done'
	dmg system query 2>&1 | grep 'Where: rank . on srv1 '
	data_is_intact
	boot srv1
	eventually healthy
	dmg pool set-prop tank 'self_heal:exclude;rebuild'
}

lost_directory() {
	local before
	before=$(on srv3 cat /etc/daos/certs/server.crt)
	on admin sh -c 'mkdir lost; mv daos-deploy.yml daos-certs lost'
	refused "${first[@]}" --yes
	said 'daos-certs is missing.*--restore'
	deploy --restore --servers srv3 --packages /srv/shared/new
	deploy --yes
	not said 'restart|format|in daos_server.yml'
	deploy --renew-certificates --yes
	[ "$(on srv3 cat /etc/daos/certs/server.crt)" != "$before" ]
	as_alice daos pool query tank
}

removed_server() {
	refused --remove 'srv[2-4]' --yes
	said 'pool tank needs 2 fault domains'
	dmg system query -v | grep "$(on srv4 od -An -tx1 -j 32 -N 4 /var/lib/daos_server/daos_engine0/engine.sb | tr -d ' ')-"
	deploy --remove srv4 --yes
	[ "$(ranks addr | grep -c .) $(keys_on srv4)" = "3 " ]
	on srv4 daos_server nvme inspect /dev/nvme0n1 | grep blank
	shut_down srv4
	on cn1 systemctl restart scratch.mount
	data_is_intact
}

new_keys() {
	local before
	before=$(on cn1 cat /etc/daos/certs/agent.key)
	deploy --replace-certificates --allow-pause --yes
	[ "$(on cn1 cat /etc/daos/certs/agent.key)" != "$before" ]
	data_is_intact
	deploy
	said '^Nothing to do'
}

reboot_all() {
	shut_down cn1
	shut_down srv{1..4}
	boot cn1
	boot srv{1..4}
	eventually data_is_intact
	eventually healthy
}

own_playbook() { # the manual's playbook applies an edited file, and shows no key however verbose it is
	sed -n '/^# site.yml/,/^```/p' "$top/src/cli/deploy/README.md" | sed '$d' | on admin tee site.yml
	on admin sed -i -e 's/^status_page:.*/status_page: any/' -e 's/^keep_destroyed:.*/keep_destroyed: 2w/' daos-deploy.yml
	on cn1 rm /etc/daos/certs/agent.key
	on admin env LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=1 ansible-playbook -vvv -i srv1,srv2,srv3,srv4,cn1 site.yml 2>&1 | tee "$work/said"
	not grep -q 'PRIVATE KEY' "$work/said"
	on srv4 bash -c ': </dev/tcp/127.0.0.1/9191'
	on srv1 dmg pool get-prop tank keep_destroyed | grep 14d
	deploy
	said '^Nothing to do'
}

one_reinstalled() { # the container "plain" has no redundancy, so its data can only come from the drives
	as_alice daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=SX tank plain
	as_alice daos filesystem copy --src /usr/bin/python3.11 --dst daos://tank/plain
	start_writer
	reinstall srv2
	deploy --force --yes
	said 'srv2: bring it back from its drives'
	stop_writer
	plain_is_intact
}

plain_is_intact() { as_alice sh -ec 'cd; rm -f python3.11; daos filesystem copy --src daos://tank/plain/python3.11 --dst .; cmp python3.11 /usr/bin/python3'; }
all_reinstalled() {
	reinstall srv{1..4}
	forbid_root srv3
	deploy --yes
	said 'recover the management service'
	data_is_intact
	plain_is_intact
	cn3_stays_revoked
}

nothing_but_drives() { # the directory is lost together with all system disks
	local options=(--servers 'srv[1-4]' --clients cn1 --packages /srv/shared/new)
	reinstall srv{1..4}
	forbid_root srv3
	on admin sh -ec 'mkdir lost2; mv daos-deploy.yml daos-certs lost2'
	refused "${options[@]}" --yes
	said 'can come back with its data.*--restore'
	deploy --restore "${options[@]}"
	said 'srv2: its drives hold rank'
	deploy --yes
	said 'recover the management service'
	data_is_intact
	deploy --users physics --keep-destroyed 2w --yes
	not said 'keep_destroyed|let group' # the recovery has left the pool as it was
	plain_is_intact
	as_alice daos container destroy tank plain
}

unrecorded_member() { # srv1 has lost all its disks, dmg works nowhere, and the file does not say that srv1 was formatted
	local name
	for name in srv2 srv3; do on $name rm /etc/daos/daos_control.yml; done
	on admin sed -i '/^formatted:/d' daos-deploy.yml
	on srv1 sh -ec 'systemctl stop daos_server; rm -r /var/lib/daos_server /etc/daos/*; blkdiscard /dev/nvme0n1; blkdiscard /dev/nvme1n1'
	not deploy --yes
	said '10.92.0.1 is a member, and is not formatted again'
	on srv1 daos_server nvme inspect /dev/nvme0n1 | grep blank
}

destroyed() {
	dmg -l 10.92.0.1 storage format --replace
	eventually healthy
	as_alice daos container set-prop tank job-alice protect:on
	not deploy --destroy tank --yes
	said 'is called daos_server'
	refused --destroy daos_server --yes
	said 'container tank/job-alice is protected'
	dmg container unprotect tank job-alice
	deploy --destroy daos_server --yes
	[ -z "$(keys_on srv{1..3} cn1)" ]
	not on cn1 mountpoint /scratch
	[ "$(drive_sum srv1 /dev/nvme2n1)" = "$(<"$work/foreign")" ]
}

start_again() {
	local name
	for name in srv{1..3} cn1; do on "$name" dpkg --purge daos-{examples,dev,server,client}; done
	on admin rm -r daos-deploy.yml daos-certs
}

put_key() { local name; for name; do on "$name" sh -ec 'mkdir -p /etc/daos; umask 077; printf "%064d\n" 7 >/etc/daos/storage.key'; done; }
from_packages() { # a new, encrypted system, which then loses most replicas of its service
	start_again
	dd if=/dev/zero of="$(head -n 1 "$work/srv3/drives")" bs=1M count=1 conv=fsync # dry_run has left data there
	put_key srv{1..3}
	echo 'server_options: {encryption_key_file: /etc/daos/storage.key}' | on admin tee daos-deploy.yml
	deploy --servers 'srv[1-3]' --clients cn1 --packages /srv/shared/new --yes
	python3 "$top/tests/cluster/programs/transcript.py" "$work/said" <"$top/docs/setup/deploy.md"
	dmg system query -v | grep -c storage: | grep -x 3
	as_alice cp /usr/bin/python3 /scratch/first
	reinstall srv1 srv2
	put_key srv1 srv2
	deploy --yes
	said 'recover the management service'
	data_is_intact
	deploy --destroy daos_server --yes
	for name in srv{1..3}; do on "$name" rm /etc/daos/storage.key; done
}

from_archive() { # a new system, with firewalld on one server
	local name options=(--servers 'srv[1-3]' --clients cn1 --packages /srv/shared/archive --users physics)
	cp "$packages"/daos-*-linux-*.tar.gz "$work/shared/archive" 2>/dev/null || "$top/tools/archive/make.py" "$top/out" "$work/shared/archive"
	start_again
	on srv2 systemctl start firewalld
	refused "${options[@]}" --yes
	said 'run on srv2: firewall-cmd --permanent --zone=public --add-port=10001/tcp'
	deploy "${options[@]}" --firewall open <<<yes
	said 'serve the status page on port 9191 to everybody with a login on the server'
	not grep -q PRIVATE "$work/said"
	for name in srv1 srv3 cn1; do on $name journalctl --all -o verbose; done >"$work/journals"
	not grep -qE 'PRIVATE KEY|server_options' "$work/journals"
	[ "$(ranks fabric_uri | grep -c //10.93.0)" = 3 ]
	[ "$(dmg -j pool get-prop tank keep_destroyed,rd_fac | jq -r '.response[].value' | sort | xargs)" = "1 7d" ]
	keys_on srv3 cn1 | diff - <(printf '%s 400\n' 'srv3 admin.key root' 'srv3 server.key daos_server' 'cn1 agent.key daos_agent')
	on srv3 python3 -c 'import urllib.request as r; print(r.urlopen("http://localhost:9191/status.json").read().decode())' |
		jq -e '.client_nodes == 1 and ([.ranks[].drives[]] | length) == 6'
	not on cn1 bash -c ': </dev/tcp/srv3/9191'
	as_alice cp /usr/bin/python3 /scratch/first
	as_alice daos container bench --path /scratch --time 0.05 --processes 1
	run_job /opt/daos
}

node_image() { # daos-deploy never logs in to cn2
	local key
	deploy --export image
	key=$(grep -o 'image@[0-9-]*' "$work/said")
	make_machine cn2 ready 0
	cp -a "$work/admin/files/root/image/etc" "$work/cn2/files"
	boot cn2
	on cn2 sh -ec 'mkdir /opt/daos; tar -xf /srv/shared/archive/*.tar.gz -C /opt/daos --strip-components=1; /opt/daos/share/daos/set-up-host.sh'
	shut_down cn2
	boot cn2
	eventually on cn2 cmp /usr/bin/python3 /scratch/first
	deploy --revoke-key "$key" --yes
	not on cn2 sh -c 'echo text | dd of=/scratch/late conv=fsync'
	data_is_intact
	shut_down cn2
}

archive_upgrade() {
	local file
	for file in "$work"/shared/archive/*; do cp "$file" "${file/-linux/.1-linux}"; done
	start_writer
	deploy --yes
	said 'install version .*\.1 in place of'
	runs_no_old_program srv{1..3} cn1
	stop_writer
}
