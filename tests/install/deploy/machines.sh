# shellcheck shell=bash disable=SC2154,SC2016
# Machines with systemd and sshd in namespaces. Their two networks have no way out, and each sees only its own loop devices.
# The caller sets top to the clone and work to an empty directory.
. "$top/tests/install/roots.sh"
declare -A number_of=([srv1]=1 [srv2]=2 [srv3]=3 [srv4]=4 [cn1]=11 [cn2]=12 [cn3]=13 [admin]=100)
cgroups=$(findmnt -nft cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/${work##*/}

# make_images PACKAGE...: $images/bare has systemd, sshd and Python, and these packages in a local repository. $images/ready has them installed.
make_images() {
	local root apt='DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends'
	images=$roots/deploy-$(md5sum <<<"$*" | cut -c 1-8)
	[ ! -d "$images" ] || return 0
	bootstrap bookworm
	rm -rf --one-file-system "$images.new"
	mkdir "$images.new"
	root=$images.new/bare
	cp -a "$roots/bookworm" "$root"
	cp /etc/resolv.conf /etc/hosts "$root/etc"
	echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/test"
	enter online sh -ec "apt-get update -qq; $apt systemd systemd-sysv dbus openssh-server python3 sudo; apt-get clean; $apt --download-only $*
		mkdir /srv/mirror; mv /var/cache/apt/archives/*.deb /srv/mirror; rm -r /var/lib/apt/lists/*; groupadd physics
		useradd -m -g physics alice; useradd -m -g physics bob; useradd -m operator1
		systemctl mask getty.target timers.target e2scrub_reap.service systemd-binfmt.service systemd-remount-fs.service"
	(cd "$root/srv/mirror" && dpkg-scanpackages . >Packages)
	echo 'deb [trusted=yes] file:/srv/mirror ./' >"$root/etc/apt/sources.list"
	: >"$root/etc/resolv.conf"
	: >"$root/etc/machine-id"
	cp -a "$root" "$images.new/ready"
	root=$images.new/ready
	enter offline sh -ec "apt-get update -qq; $apt $*; systemctl disable firewalld"
	mv "$images.new" "$images"
}

make_network() {
	mkdir -p "$cgroups/switch" "$work/shared"
	(echo $BASHPID >"$cgroups/switch/cgroup.procs" && exec unshare --net sh -ec \
		'ip link add switch0 up type bridge; ip link add switch1 up type bridge; echo $$ >"$0/switch"; exec sleep infinity' "$work") &>/dev/null &
	disown
	eventually test -s "$work/switch"
	ssh-keygen -q -t ed25519 -N '' -f "$work/key"
}

install_system() { # install_system NAME: gives a machine that does not run a new system disk
	local dir=$work/$1 name
	rm -rf --one-file-system "$dir"/{overlay,files}
	mkdir -p "$dir"/{overlay,files/{etc/ssh,root/.ssh}}
	echo "$1" >"$dir/files/etc/hostname"
	{
		printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$1" # as Debian's installer writes it
		for name in "${!number_of[@]}"; do [ "$name" = "$1" ] || echo "10.92.0.${number_of[$name]} $name"; done
	} >"$dir/files/etc/hosts"
	cp -p "$dir"/ssh_host_* "$dir/files/etc/ssh"
	cp "$work/key.pub" "$dir/files/root/.ssh/authorized_keys"
}

make_machine() { # make_machine NAME IMAGE DRIVES: the drives appear as NVMe devices
	local dir=$work/$1 i
	mkdir -p "$dir/root"
	ln -s "$images/$2" "$dir/image"
	ssh-keygen -q -t ed25519 -N '' -f "$dir/ssh_host_ed25519_key"
	echo "$1 $(<"$dir/ssh_host_ed25519_key.pub")" >>"$work/shared/known_hosts"
	install_system "$1"
	: >"$dir/drives"
	for ((i = 0; i < $3; i++)); do
		truncate -s 2G "$dir/drive$i"
		losetup --find --show "$dir/drive$i" >>"$dir/drives"
	done
}

boot() { # boot NAME...
	local name
	for name; do
		mkdir "$cgroups/$name"
		(echo $BASHPID >"$cgroups/$name/cgroup.procs" && exec setsid unshare --mount --pid --fork --uts --ipc --cgroup --net \
			"$top/tests/install/deploy/boot.sh" "$work" "$name" "${number_of[$name]}") </dev/null &>"$work/$name/console" &
		disown
	done
	for name; do eventually on "$name" systemctl -q is-active ssh; done
}

on() { # on NAME COMMAND...: runs it as root in /root
	local pid
	read -r pid <"$cgroups/$1/init.scope/cgroup.procs" &&
		nsenter --target "$pid" --mount --pid --uts --ipc --net env -i -C /root HOME=/root PATH=/usr/sbin:/usr/bin:/usr/local/bin "${@:2}"
}

remove_cgroup() { eventually grep -qx 'populated 0' "$1/cgroup.events" && find "$1" -depth -type d -delete; }

shut_down() { # shut_down NAME...
	local name
	for name; do on "$name" systemctl --no-block exit || true; done # the machine may end before the command does
	for name; do remove_cgroup "$cgroups/$name"; done
}

reinstall() { # reinstall NAME...: they lose power together, and boot with new system disks
	local name
	for name; do echo 1 >"$cgroups/$name/cgroup.freeze"; done
	for name; do echo 1 >"$cgroups/$name/cgroup.kill"; done
	for name; do remove_cgroup "$cgroups/$name" && install_system "$name"; done
	boot "$@"
}

remove_machines() {
	if [ -d "$cgroups" ]; then
		echo 1 >"$cgroups/cgroup.kill"
		remove_cgroup "$cgroups"
	fi
	find "$work" -maxdepth 2 -name drives -exec xargs -r -a {} losetup --detach ';'
	rm -rf --one-file-system "$work"
}

eventually() {
	local end=$((SECONDS + 240))
	until "$@" &>/dev/null; do
		[ $SECONDS -lt $end ] || { echo "in vain: $*" >&2 && return 1; }
		sleep 0.5
	done
}
