# shellcheck shell=bash
# Incomplete stripes at rest: their space, and reads while ranks are lost.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests stripes_of_4_0_0
long_tests stripes_on_22_ranks

setup() { :; }

# NAME:FILES:BYTES:LIMIT, where the limit is in raw bytes for each byte.
wide_kinds=(40k:8:40000:4.4 110k:8:110000:4.2 1m:8:1000000:1.5 2m:4:2000000:1.3 3m:4:3000000:1.35 10m:2:10000000:1.3
	33m:1:33000000:1.25 log:1:300000:2.8 gaps:1:16777216:1.3 chunks:1:16777216:1.45 rewritten:1:16777216:1.25)

write_file() { # write_file NAME FROM TO
	local i
	case $1 in
	log) dd if="$2" of="$3" bs=200 oflag=append conv=notrunc status=none ;;
	gaps)
		for ((i = 0; i < $(stat -c %s "$2"); i += 1048576)); do
			dd if="$2" of="$3" bs=1048064 count=1 skip=$i seek=$i iflag=skip_bytes oflag=seek_bytes conv=notrunc status=none
		done
		;;
	rewritten) for i in 1 2 3 4; do dd if="$2" of="$3" bs=1M conv=notrunc status=none; done ;;
	*) cp "$2" "$3" ;;
	esac
}

listing() { (cd "$work/m" && stat -c '%n %s %y' -- *); }

write_kind() { # write_kind KIND OPTION...: a container of that name, and the same files in $work/want
	local name nr bytes n
	IFS=: read -r name nr bytes _ <<<"$1"
	daos container create --type=POSIX "${@:2}" tank "$name"
	mkdir -p "$work/m" "$work/want/$name"
	dfuse -m "$work/m" --pool tank --cont "$name" --disable-caching
	for n in $(seq "$nr"); do
		head -c "$bytes" /dev/urandom >"$work/random"
		write_file "$name" "$work/random" "$work/want/$name/$n"
		write_file "$name" "$work/random" "$work/m/$n"
	done
	unmount "$work/m"
	dfuse -m "$work/m" --pool tank --cont "$name"
	listing >"$work/want/$name.listing"
	unmount "$work/m"
}

has_shrunk() { # has_shrunk KIND...
	local kind name nr bytes limit
	sleep 3 # a pause between attempts
	daos -j container list -v tank >"$work/usage"
	for kind; do
		IFS=: read -r name nr bytes limit <<<"$kind"
		jq -r --arg name "$name" '.response[] | select(.label == $name).usage.bytes' "$work/usage" |
			awk -v name="$name" -v size=$((nr * bytes)) -v limit="$limit" \
				'{ raw = $1 / size } END { printf "%s: %.2f\n", name, raw; exit raw < 1 || raw > limit }' || return
	done
}

read_kinds() { # read_kinds KIND...
	local name
	for name in "${@%%:*}"; do
		dfuse -m "$work/m" --pool tank --cont "$name"
		diff -r "$work/want/$name" "$work/m"
		listing | diff "$work/want/$name.listing" -
		unmount "$work/m"
	done
}

stripes_of_4_0_0() { # they shrink after the conversion
	local old kind kinds=(short:8:250000:1.65 gaps:1:4194304:1.55)
	need_release 55226260 "${DAOS_TEST_4_0_0:-}"
	PATH=$old/bin:$PATH daos-local start --dir "$work/sys" --mount "$mnt" --port "$port" --ranks 4 --size 2GiB
	for kind in "${kinds[@]}"; do
		PATH=$old/bin:$PATH write_kind "$kind" --properties=rd_fac:1,ec_cell_sz:131072,cksum:crc32 --file-oclass=EC_2P1GX
	done
	sleep 120 # the targets record that nothing is left to encode
	PATH=$old/bin:$PATH daos-local stop --dir "$work/sys"
	qs --no-copy
	whole tank
	read_kinds "${kinds[@]}"
	eventually has_shrunk "${kinds[@]}"
	without stopped "$(dispensable | cut -d ' ' -f 1)" read_kinds "${kinds[@]}"
	qs --clean
	rm -r "$work/want"
}

call_on_c1() { on c1 bash -eEo pipefail -c "$(declare -p work; declare -f); \"\$@\"" - "$@"; } # call_on_c1 FUNCTION ARGUMENT...

lose_ranks() { # lose_ranks RANK...
	local rank
	for rank; do kill_server "s$((rank + 1))"; done
	for rank; do eventually not rank_is "$rank" joined; done
}

stripes_on_22_ranks() { # three servers are lost and rebuilt, and then three more are down
	local kind chunk
	. "$root/tests/cluster/cluster.sh"
	server_yml="transport_config: {allow_insecure: true}" # so many TLS handshakes at once time out on a small machine
	make_cluster 22
	echo "$server_yml" | tee -a "$work"/nodes/{c1,c2}/etc/daos/daos_agent.yml "$work/nodes/adm/etc/daos/daos_control.yml"
	format_cluster
	dmg pool create --scm-size=64MiB --nvme-size=256MiB --properties=rd_fac:3 tank
	no_rebuilds
	for kind in "${wide_kinds[@]}"; do
		if [[ $kind = chunks:* ]]; then chunk=1048576; else chunk=2097152; fi
		call_on_c1 write_kind "$kind" --chunk-size=$chunk --properties=rd_fac:3,ec_cell_sz:131072,cksum:crc32,srv_cksum:on \
			--file-oclass=EC_16P3GX --dir-oclass=RP_4G1
	done
	eventually call_on_c1 has_shrunk "${wide_kinds[@]}"
	lose_ranks 9 14 20
	call_on_c1 read_kinds "${wide_kinds[@]}"
	dmg pool exclude tank --ranks=9,14,20 --wait
	call_on_c1 read_kinds "${wide_kinds[@]}"
	eventually call_on_c1 has_shrunk "${wide_kinds[@]}"
	lose_ranks 8 12 17
	call_on_c1 read_kinds "${wide_kinds[@]}"
}
