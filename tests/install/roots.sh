# shellcheck shell=bash disable=SC2154
# Bare Debian systems in directories. The caller sets top to the clone, and root to the system to enter.
roots=${DAOS_TEST_ROOTS:-$top/build/roots}

bootstrap() ( # bootstrap RELEASE: creates $roots/RELEASE, unless it exists. A second caller waits for the first.
	mkdir -p "$roots"
	exec 9>"$roots/$1.lock"
	flock 9
	[ ! -d "$roots/$1" ] || exit 0
	command -v debootstrap >/dev/null || apt-get install -y debootstrap
	rm -rf --one-file-system "$roots/$1.new"
	unshare --mount debootstrap --variant=minbase "$1" "$roots/$1.new" # nobody else sees the /proc that it mounts
	mv "$roots/$1.new" "$roots/$1"
)

# enter online|offline COMMAND...: run it in the root, as process 1. Its mounts and processes end with it. Offline it has its own loopback.
enter() {
	local -a network=()
	[ "$1" = online ] || network=(--net)
	# shellcheck disable=SC2016
	unshare --mount --pid --fork --uts --ipc --cgroup "${network[@]}" bash -ec '
		[ "$1" = online ] || { ip link set lo up; hostname localhost; }
		mount --bind "$0" "$0"
		cd "$0"
		mount -t proc proc proc
		mount --bind -o ro proc/sys proc/sys
		mount -t sysfs -o ro sysfs sys
		mount -t tmpfs -o mode=755 dev dev
		cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
		mkdir -m 1777 dev/shm
		mknod -m 666 dev/fuse c 10 229
		mkdir dev/pts
		mount -t devpts -o ptmxmode=666 devpts dev/pts
		ln -s pts/ptmx dev/ptmx
		mount --move . / # nsenter --mount would leave a mere chroot
		exec chroot . "${@:2}"' "$root" "$@"
}
