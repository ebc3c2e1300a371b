#!/usr/bin/env bash
# The last step of "daos-local start --copy": local-trial-failure.sh POOL CONTAINER MOUNT SCRATCH_FILE SERVER_PID
# Kills an engine while a program writes files, prints the longest wait, compares the files, and waits for the rank's return.
# If MOUNT is empty, the program writes under libpil4dfs.so. The caller ensures that the system has no user's data.
set -euo pipefail
pool=$1 cont=$2 mnt=$3 stream=$4 server_pid=$5
fetched=$stream.fetched to=$mnt/killed-engine writer="" under=()
prefix=$(realpath "$(dirname "$0")/../..")
# There are so many files that some of them are stored on the engine that is killed.
file_mib=2 before_nr=2 after_nr=12
# After this time the script ends, and the rank returns in the background.
limit_ms=8000

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
seconds() { printf '%d.%02d s' $(($1 / 1000)) $(($1 % 1000 / 10)); }
numbers() { tr -d ' \n' | sed -nE "s/.*\"$1\":\[?([0-9,]*[0-9]).*/\1/p" | tr , ' '; } # numbers KEY <JSON
write_files() { # appends the time that each file took, in ms, to $stream.waits
	local nr=0 left=$after_nr begin
	while [ $left -gt 0 ] && [ -e "$stream" ]; do
		[ ! -e "$stream.killed" ] || left=$((left - 1))
		begin=$(now_ms)
		"${under[@]}" dd if="$stream" of="$to/$((nr += 1))" bs=1M status=none conv=fsync
		echo $(($(now_ms) - begin)) >>"$stream.waits"
	done
}
is_back() {
	local state
	state=$(dmg -j pool query --health-only "$pool") && [[ $state = *'"degraded": false'* && $state = *'"disabled_targets": 0'* ]] &&
		[[ $(dmg -j system query --ranks="$victim") = *'"state": "joined"'* ]]
}
clean_up() {
	trap '' TERM
	rm -f -- "$stream"
	[ -z "$writer" ] || wait "$writer" || true
	"${under[@]}" rm -rf -- "$to" || true
	rm -rf -- "$stream".{waits,killed} "$fetched"
}

began=$(now_ms)
if [ "$(daos -j container query "$pool" "$cont" | numbers redundancy_factor)" = 0 ]; then
	echo "container $cont has no redundancy, so no engine is killed"
	exit 0
fi
# The management service must keep its majority. An election would lengthen the pause, so its leader is spared too.
state=$(dmg -j pool query --health-only "$pool")
read -ra replicas <<<"$(numbers svc_reps <<<"$state")"
victim=""
for ((rank = $(numbers total_engines <<<"$state") - 1; rank >= 0; rank--)); do
	[[ " ${replicas[*]} " = *" $rank "* ]] || { victim=$rank && break; }
	[[ ${#replicas[@]} -lt 3 || $rank = "$(numbers svc_ldr <<<"$state")" ]] || victim=$rank
done
if ! engine=$(pgrep -P "$server_pid" -f -- "--fault-domain=/local/rank$victim( |\$)"); then
	echo "the management service needs every rank, so no engine is killed"
	exit 0
fi
if [ -z "$mnt" ]; then
	exec {lib_dir}<"$prefix/@libdir@" # LD_PRELOAD cannot name a path with spaces or colons
	under=(env "LD_PRELOAD=/proc/self/fd/$lib_dir/libpil4dfs.so" D_IL_MOUNT_POINT=/daos-trial "D_IL_POOL=$pool" "D_IL_CONTAINER=$cont")
	to=/daos-trial$to
fi

rm -rf -- "$stream.killed" "$fetched"
trap clean_up EXIT
trap 'exit 1' TERM
head -c ${file_mib}M /dev/urandom >"$stream"
: >"$stream.waits"
"${under[@]}" mkdir "$to"
write_files &
writer=$!
while [ "$(wc -l <"$stream.waits")" -lt $before_nr ] && kill -0 $writer; do sleep 0.01; done
echo "killing the engine of rank $victim while a program writes"
kill -KILL "$engine"
killed_at=$(now_ms)
: >"$stream.killed"
wait $writer
file_nr=$(wc -l <"$stream.waits")
echo "no write failed; the longest pause was $(seconds "$(sort -n "$stream.waits" | tail -n 1)")"
daos filesystem copy --src "daos://$pool/$cont/${to##*/}/." --dst "$fetched" >&2 # from the servers, and not from a cache
for ((nr = 1; nr <= file_nr; nr++)); do cmp "$stream" "$fetched/$nr" >&2; done
echo "all $file_nr files of that program equal their source, byte for byte"
until is_back; do
	if [ $(($(now_ms) - began)) -ge $limit_ms ]; then
		echo "rank $victim is still returning; 'daos health check' shows its progress"
		exit 0
	fi
	sleep 0.1
done
echo "rank $victim is back with all that it missed, $(seconds $(($(now_ms) - killed_at))) after it was killed"
