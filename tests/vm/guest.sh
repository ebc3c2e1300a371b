#!/usr/bin/env bash
# In the guest: prepares the system, and then runs what the host asks for on the second serial port.
# A request is a line "FILE FUNCTION ARGUMENT...". Its output ends with a line "@status N".
export PATH=/prefix/bin:/build/vm:/usr/sbin:/usr/bin LANG=C
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mkdir /dev/shm
ln -s /proc/self/fd /dev/fd
ln -s /proc/self/fd/0 /dev/stdin
for dir in /dev/shm /tmp /run; do mount -t tmpfs -o size=90% tmpfs $dir; done
ip link set lo up
exec </dev/ttyS1 >/dev/ttyS1 2>&1
stty raw -echo
echo "@status 0"
while read -r -a request; do
	# shellcheck disable=SC2016
	bash -c 'set -Eeuo pipefail
		trap '\''[ $BASH_SUBSHELL -gt 0 ] || echo "failed at ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND"'\'' ERR
		. "/tests/$1"
		"${@:2}"' - "${request[@]}" </dev/null
	printf '\n@status %d\n' $?
done
