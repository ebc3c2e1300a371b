#!/usr/bin/env bash
# The first process of the image: local-image.sh [OPTION-OF-DAOS-LOCAL...] [-- COMMAND...]
#
# It starts the local system in /data, with an S3 gateway. It stops that when the command has ended, or without one at SIGTERM.
set -uo pipefail
here=(--dir /data/system) options=() child=""
while [[ ${1:-} = -* && $1 != -- ]]; do
	case $1 in
	-h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0" && echo && exec daos-local --help ;;
	--dir | --dir=*) echo "ERROR: the image keeps its system in /data; mount a volume there instead of giving --dir" >&2 && exit 1 ;;
	--ranks | --mount | --port | --size | --copy) options+=("$1") && shift ;;
	esac
	[ $# = 0 ] || { options+=("$1") && shift; }
done
[ "${1:-}" != -- ] || shift

# The process ids in the volume mean nothing in another container, so daos-local could not tell that the system runs there.
if ! { exec 8</data && flock -n 8; }; then
	echo "ERROR: another container runs the system in /data; stop it, or use another volume" >&2
	exit 1
fi
rm -f /data/system/run/*.pid

trap 'daos-local stop "${here[@]}" >&2' EXIT
trap '[ -n "$child" ] || exit 143; kill "$child"' TERM INT
# More people can read a container's log than its volume.
daos-local start "${here[@]}" --s3 "${options[@]}" 8<&- | sed -u '/AWS_SECRET_ACCESS_KEY=/d' >&2 8<&- || exit
eval "$(daos-local env "${here[@]}")"
if [ $# = 0 ]; then
	trap "exit 0" TERM INT
	sleep infinity 8<&- &
	wait $!
	exit
fi
env --default-signal=INT,QUIT -- "$@" <&0 8<&- & # the shell would have it ignore them
child=$!
while wait "$child"; status=$?; kill -0 "$child" 2>/dev/null; do :; done
exit "$status"
