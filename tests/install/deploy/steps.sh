# shellcheck shell=bash disable=SC2154,SC2016,SC2034
# The steps of run.sh, which follow one system through its life. The administrator works on the machine "admin".
steps=(machines ansible_lint unfit_hosts used_drives dry_run first_run second_run dead_mount added_server reboot_all
	unhealthy_upgrade upgrade own_playbook lost_member unrecorded_member)
first=(--servers 'srv[1-3]' --clients cn1 --packages '/srv/shared/old {{ 1 + 1 }} $(x)')

deploy() { on admin daos-deploy "$@" 2>&1 | tee "$work/said"; }
said() { grep -qE -- "$1" "$work/said" || { echo "it did not say: $1" && return 1; }; }
not() { ! "$@"; }
refused() { not deploy "$@" && said '^No host was changed'; }
as_alice() { on cn1 runuser -u alice -- "$@"; }
healthy() { on srv1 dmg -j system query | jq -e '.response.healthy'; }
ranks() { on srv1 dmg -j system query -v | jq -r ".response.members[].$1"; }
drive_sum() { on "$1" head -c 8M "$2" | cksum; }
data_is_intact() { as_alice cmp /usr/bin/python3 /scratch/first; }

state() { # state NAME...: prints the files that a deployment could change, and its processes
	local name
	for name; do
		(cd "$work/$name/files" && find . \( -path ./var/log/journal -o -path ./var/lib/daos_server \) -prune -o \
			! -type d ! -name '?tmp' ! -name lastlog ! -name '*.pyc' -printf "$name %p %T@\n" | sort)
		on "$name" systemctl show -p InvocationID daos_server daos_agent scratch.mount
	done
}

machines() {
	local name needed old=$work/shared/${first[-1]##*/}
	"$top/tools/install-packages.sh" --deploy
	[ -n "$packages" ] || package_installation "$top/out" "${packages:=$work/packages}"
	mapfile -t needed < <(dependencies_of "$packages")
	make_images "${needed[@]}"
	make_network
	mkdir "$old"
	cp "$packages"/*.deb "$old"
	ln -s "${old##*/}" "$work/shared/old"
	repackage "$packages" "$work/shared/new" +1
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
	on srv3 sh -ec 'mv .ssh ~operator1; chown -R operator1 ~operator1; echo "operator1 ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/test'
	on admin sh -c 'dpkg --install /srv/shared/old/daos-deploy_*.deb'
}

ansible_lint() {
	local collections=$work/lint/usr/share/ansible/collections
	dpkg-deb --extract "$work"/shared/old/daos-deploy_*.deb "$work/lint"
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
	refused --servers srv2 --packages /srv/shared/old --yes
	said 'srv2: the original DAOS is installed'
	on srv2 dpkg --purge daos-server

	printf '%s\r\n' 'servers: srv2' 'clients: cn1' 'engine_options: {memory_budget: much}' 'agent_options: {colour: red}' | on admin tee wrong.yml
	refused --file wrong.yml --packages /srv/shared/old --yes
	said 'srv2: correct server_options or engine_options: .*memory_budget'
	said 'cn1: correct agent_options: .*colour'

	on srv2 systemd-run --unit=squatter --socket-property=ListenStream=31417 true
	on cn1 mkdir -p /mnt/old
	refused --servers srv2 --clients cn1 --mount /mnt --packages /srv/shared/old --yes
	said 'srv2: port 31417 is in use'
	said 'cn1: /mnt is not an empty directory'
	on srv2 systemctl stop squatter.socket
	on cn1 rmdir /mnt/old
}

used_drives() {
	refused --servers srv1 --packages /srv/shared/old --drives '/dev/nvme[2-3]n1' --yes
	said 'srv1: /dev/nvme2n1 holds ext4'
	said 'srv1: /dev/nvme3n1: No such file'
	on srv1 mount /dev/nvme2n1 /mnt
	refused --servers srv1 --packages /srv/shared/old --drives /dev/nvme2n1 --force --yes
	said 'srv1: /dev/nvme2n1 is mounted'
	on srv1 umount /mnt
}

dry_run() { # srv4 lacks the libraries that the check of its drives needs
	state srv{1..4} cn1 admin >"$work/before"
	tar -cf "$(head -n 1 "$work/srv3/drives")" -C "$top" README.md
	deploy "${first[@]}" --servers srv4 --dry-run
	said ' srv3: ERASE 0000:80:00.0, which has no signature'
	said 'srv\[1-4\]: format 0000:80:00.0, 0000:81:00.0 for'
	said 'srv2: 0000:82:00.0 is read-only'
	state srv{1..4} cn1 admin | diff "$work/before" -
}

first_run() {
	local name foreign
	foreign=$(drive_sum srv1 /dev/nvme2n1)
	deploy "${first[@]}" --targets 2 <<<yes
	not grep -q PRIVATE "$work/said"
	for name in srv1 srv3 cn1; do on $name journalctl --all -o verbose; done >"$work/journals"
	not grep -qE 'PRIVATE KEY|server_options' "$work/journals"
	as_alice cp /usr/bin/python3 /scratch/first
	data_is_intact
	as_alice daos container bench --path /scratch --time 0.05 --processes 1
	[ "$(drive_sum srv1 /dev/nvme2n1)" = "$foreign" ]
	[ "$(on srv1 dmg -j pool get-prop tank keep_destroyed,rd_fac | jq -r '.response[].value' | sort | xargs)" = "1 7d" ]
	for name in srv1 srv2 cn1; do on $name find /etc /run /root /tmp /var/tmp -name '*.key' -printf "$name %f %u %m\n" | sort; done |
		diff - <(printf '%s 400\n' 'srv1 admin.key root' srv{1,2}' server.key daos_server' 'cn1 agent.key daos_agent')
}

second_run() {
	on admin sh -c 'echo "# a comment of the site" >>daos-deploy.yml'
	state srv{1..3} cn1 admin >"$work/before"
	deploy "${first[@]}" --force --yes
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

srv4_is_installing() { on srv4 test -e /usr/bin/dmg; }
added_server() { # one of its drives is a copy of a member's, which blkid takes for blank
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

reboot_all() {
	shut_down cn1
	shut_down srv{1..4}
	boot cn1
	boot srv{1..4}
	eventually data_is_intact
	eventually healthy
}

unhealthy_upgrade() {
	on srv1 dmg pool set-prop tank self_heal:exclude
	on srv1 dmg system stop --ranks=3
	refused --packages /srv/shared/new --yes
	said 'an upgrade needs a healthy system: Rank 3 is stopped'
	on srv1 dmg system start --ranks=3
	eventually healthy
	on srv1 dmg pool set-prop tank 'self_heal:exclude;rebuild'
}

all_have_new_packages() { on admin journalctl -u deployment | grep 'Restart the servers'; }
upgrade() {
	local name writer
	as_alice bash -ec 'exec 3>/scratch/log; i=0
		until [ -e /tmp/enough ]; do seq $((i + 1)) $((i += 1000)) >&3; sync /scratch/log; sleep 0.2; done; echo $i' >"$work/written" &
	writer=$!
	interrupt all_have_new_packages --packages /srv/shared/new
	deploy --yes
	on cn1 touch /tmp/enough
	wait $writer
	for name in srv{1..4} cn1; do
		on "$name" dpkg-query -W daos-client | grep '+1$'
		not on "$name" sh -c 'ls -l /proc/[0-9]*/exe | grep deleted'
	done
	on cn1 systemctl restart scratch.mount
	[ "$(<"$work/written")" -gt 10000 ]
	as_alice cat /scratch/log | cmp - <(seq "$(<"$work/written")")
}

own_playbook() { # the manual's playbook applies an edited file, and shows no key however verbose it is
	sed -n '/^# site.yml/,/^```/p' "$top/docs/setup/deploy.md" | sed '$d' | on admin tee site.yml
	on admin sed -i -e 's/^server_options:.*/server_options: {telemetry_port: 9191}/' -e 's/^keep_destroyed:.*/keep_destroyed: 2w/' daos-deploy.yml
	on cn1 rm /etc/daos/certs/agent.key
	on admin env LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=1 ansible-playbook -vvv -i srv1,srv2,srv3,srv4,cn1 site.yml 2>&1 | tee "$work/said"
	not grep -q 'PRIVATE KEY' "$work/said"
	on srv4 bash -c ': </dev/tcp/127.0.0.1/9191'
	on srv1 dmg pool get-prop tank keep_destroyed | grep 14d
	deploy
	said '^Nothing to do'
}

lost_member() { # srv2 looks new after the loss of its system disk
	local before
	on srv2 sh -ec 'systemctl stop daos_server; rm -r /var/lib/daos_server /etc/daos/*'
	before=$(drive_sum srv2 /dev/nvme0n1)
	not deploy --force --yes
	said 'srv2: this member has lost its storage.* dmg -l 10.92.0.2 storage format --replace'
	[ "$(drive_sum srv2 /dev/nvme0n1)" = "$before" ]
	on srv1 dmg -l 10.92.0.2 storage format --replace
	eventually healthy
	data_is_intact
}

unrecorded_member() { # srv1 has lost all its disks and with them dmg, and the file does not say that it was formatted
	on admin sed -i '/^formatted:/d' daos-deploy.yml
	on srv1 sh -ec 'systemctl stop daos_server; rm -r /var/lib/daos_server /etc/daos/*; blkdiscard /dev/nvme0n1; blkdiscard /dev/nvme1n1'
	not deploy --yes
	said '10.92.0.1 is a member, and is not formatted again'
	on srv1 daos_server nvme inspect /dev/nvme0n1 | grep blank
}
