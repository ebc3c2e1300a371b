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
