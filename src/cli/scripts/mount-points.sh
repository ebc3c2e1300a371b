# shellcheck shell=bash
# What clean-dfuse.sh, daos-epilogue.sh and job-nodes.sh share. They source this file.

# dfuse_processes [DIR]: print the /proc directories of all dfuse processes, or of those that have DIR as an argument.
dfuse_processes() {
	local comm
	while read -r comm; do
		if [ $# = 0 ] || grep -qszxF -- "$1" "${comm%/comm}/cmdline"; then echo "${comm%/comm}"; fi
	done < <(grep -lsxE 'dfuse(-.*)?' /proc/[0-9]*/comm </dev/null)
}

# mount_point_remove DIR [PREFIX-OF-RMDIR...]: remove an empty, write-protected /tmp/POOL/CONT, so that the next user creates and
# protects their own. It stays while a dfuse serves it in another mount namespace, whose mount the kernel would detach.
mount_point_remove() {
	[[ $1 =~ ^/tmp/[^/]+/[^/]+$ && -k ${1%/*} && -z $(dfuse_processes "$1") && $(stat -c %a -- "$1" 2>/dev/null) = 5?? ]] || return 0
	"${@:2}" rmdir -- "$1" 2>/dev/null || :
}

# mount_device DIR: print the device number of the mount at DIR. It asks no dfuse.
mount_device() {
	local listed=${1//\\/\\134}
	DIR=${listed// /\\040} awk '$5 == ENVIRON["DIR"] { device = $3 } END { print device }' /proc/self/mountinfo
}

# mount_survivor DIR DEVICE: after an unmount, print a line if another mount namespace has a copy of that mount. Fails if none has.
# Give dfuse time to end first, because the next mount may get the same number.
mount_survivor() {
	local info servers
	info=$(grep -lsE "^[0-9]+ [0-9]+ ${2:-none} .* - fuse\.daos " /proc/[0-9]*/mountinfo </dev/null | sed -n 1p) || :
	servers=$(dfuse_processes "$1" | sed 's|/proc/||' | xargs)
	[ -n "$info" ] && [ -n "$servers" ] || return 1
	info=${info%/mountinfo}
	echo "$1 is unmounted, but the mount namespace of process ${info#/proc/} ($(cat "$info/comm" 2>/dev/null)) has a copy," \
		"which keeps dfuse alive (process ${servers// /, })"
}
