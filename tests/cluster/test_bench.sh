# shellcheck shell=bash disable=SC2016
# dmg system bench and daos container bench. Where a test checks a rate, the kernel holds the drive or link far below what any machine can do.
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

full_tests bench_of_container
full_tests bench_of_container_refused bench_of_container_ended bench_of_local_system bench_killed bench_of_roles bench_names_slow_parts
full_tests bench_of_site_mount
long_tests bench_of_container_frozen bench_of_even_system

setup() { qs --ranks 2 --size 1GiB --no-copy; }

report_has() { jq -e ".response | $1" report.json >/dev/null || { echo "not true: $1"; jq -c . report.json; return 1; }; }

# --- daos container bench ---

has_bench_files() { daos filesystem find "daos://tank/$1" | grep -q daos-bench; } # has_bench_files CONT
has_bench_mount() { grep -q "$work/daos-bench" /proc/mounts; }

bench_of_container() {
	need_users
	allow_users tank
	as_user daos container create --type=POSIX tank measured
	as_user env TMPDIR="$home1" daos -j container bench tank measured --time=0.01 --processes=1 >report.json
	report_has '(.results | keys) == ["libdfs", "library", "mount"] and .node.processors > 0 and .targets > 0 and (.advice | length) > 0'
	report_has '[.results[] | keys[] | select(endswith("_per_second"))] | length == 21'
	report_has '[.results[] | .samples.creates_per_second[1] == .creates_per_second and all(.samples[]; length == 3)] == [true, true, true]'
	omits daos-bench as_user daos filesystem find daos://tank/measured
	not compgen -G "$home1/daos-bench*"
}

bench_of_container_refused() {
	need_users
	allow_users tank
	fails_with "--time must be" daos container bench tank home --time=nan
	fails_with "--processes must be" daos container bench tank home --processes=0
	fails_with "too little room" daos container bench tank home --processes=256
	fails_with "No such file" daos container bench tank home --dfs-path=/absent
	daos container update-acl tank home --entry="A::$user1@:rwt"
	fails_with "name a directory of yours" as_user daos container bench tank home
	install -d -o "$user1" "$mnt/my files"
	says "1 MiB write" as_user daos container bench tank home --dfs-path="/my files" -t 0.05 -n 2
	ln -s "/../my files" "$mnt/my files/link"
	daos container bench tank home --dfs-path="/../my files/./link/../my files/link/" -t 0.01 -n 1
	rm "$mnt/my files/link"
	rmdir "$mnt/my files"

	TMPDIR=/absent not daos -j container bench --path="$mnt" -t 0.05 -n 1 >report.json
	report_has '.results | .libdfs.stats_per_second > 0 and (.mount.error | contains("set TMPDIR"))'
}

bench_of_site_mount() { # the container admits neither user, and the pool only the first
	local site=$work/site as
	need_users
	allow_users tank
	daos container create --type=POSIX tank site
	mkdir "$site"
	dfuse -m "$site" --pool tank --cont site --multi-user
	fails_with "name a directory of yours with --path" as_user daos container bench --path="$site" -n 1
	chmod 1777 "$site"
	as_user mkdir -p "$site/.daos-bench.$(id -u "$user1").$(uname -n)/0/left"
	for as in as_user as_third_user; do
		fails_with "measure an existing mount with --path" $as daos container bench tank site
		$as daos -j container bench --path="$site" -t 0.05 -n 2 >report.json
		report_has '(.results | keys) == ["mount"] and .results.mount.removes_per_second > 0 and .advice[0].kind == "ask_for_access"'
	done
	not has_bench_files site
	unmount "$site"
}

bench_of_container_ended() {
	local signal pid
	export TMPDIR=$work
	for signal in TERM KILL; do
		daos container bench tank home -t 0.5 -n 2 &
		pid=$!
		until has_bench_mount; do kill -0 $pid; sleep 0.01; done
		kill -STOP $pid
		fails_with "already measuring" daos container bench tank home
		kill -$signal $pid
		[ $signal = KILL ] || kill -CONT $pid
		not wait $pid
		eventually not has_bench_mount
		[ $signal = KILL ] || not has_bench_files home
	done
	has_bench_files home
	daos container bench tank home -t 0.01 -n 1
	not has_bench_files home
}

bench_of_container_frozen() { # without a timeout of the library, only the command's own limit ends it
	local status=0
	TMPDIR=$work DAOS_OP_TIMEOUT=0 timeout -s KILL 200 daos -j container bench tank home -t 0.3 -n 1 >report.json &
	until has_bench_mount; do kill -0 $!; sleep 0.01; done
	signal_engines STOP
	wait $! || status=$?
	signal_engines CONT
	[ $status = 1 ]
	report_has '.results | .libdfs.stats_per_second > 0 and any(.error // "" | contains("time limit"))'
	not has_bench_mount
	eventually daos container bench tank home -t 0.01 -n 1
	not has_bench_files home
}

# --- dmg system bench ---

has_scratch() { [ -n "$(find "$work/sys/storage" -name '00000000-*')" ]; }

bench_of_local_system() {
	fails_with "--time must be" dmg system bench --time=0
	while echo data >"$mnt/busy"; do sleep 0.1; done &
	eventually says root dmg system top
	fails_with "clients are using the system" dmg system bench </dev/null
	echo no | fails_with "consent not given" script -qec "dmg -o $work/sys/etc/daos_control.yml system bench" /dev/null
	dmg -j system bench --time=1 --force >report.json
	kill $!
	report_has '([.drives[] | select(.write_bytes_per_second > 0 and .read_latency_ns > 0) | .rank] | sort) == [0, 1]'
	report_has '.whole.read.bytes_per_second > 0 and .whole.read.network_bytes_per_second == null and .servers[0].kernel != ""'
	report_has '.whole.write.samples | length == 3'
	not has_scratch
}

bench_killed() {
	head -c 9000000 /dev/urandom | tee kept >"$mnt/kept"
	"$prefix/bin/dmg" -o "$work/sys/etc/daos_control.yml" system bench --force &
	eventually has_scratch
	kill -KILL $!
	fails_with "still busy with another" dmg system bench --force
	eventually not has_scratch

	eventually fails_with "it has stopped during" bench_while_engines_die
	whole tank
	eventually not has_scratch
	daos filesystem copy --src=daos://tank/home/kept --dst="$PWD/read"
	cmp kept read
}
bench_while_engines_die() {
	dmg system bench --force &
	until has_scratch || ! kill -0 $!; do sleep 0.05; done
	signal_engines KILL
	wait $!
}

bench_of_roles() { # with encryption, and a drive out of service
	local drive log one two
	make_nodes srv1
	for drive in log one two; do make_device $drive 512M; done
	configure_tiers srv1 '{class: ram, scm_mount: /srv/scm, scm_size: 1}' "{class: kdev, bdev_list: [$log], bdev_roles: [wal]}" \
		"{class: kdev, bdev_list: [$one, $two], bdev_roles: [meta, data]}"
	on srv1 sh -c 'umask 077; od -An -N32 -tx1 /dev/urandom | tr -d " \n" >/srv/key'
	on srv1 sed -i '$a encryption_key_file: /srv/key\ncontrol_metadata: {path: /srv/control}' /etc/daos/daos_server.yml
	start_server srv1 --auto-format
	eventually joined srv1 1
	fill --scm-size=64MiB --nvme-size=100MiB
	on srv1 dmg -j system bench --time=1 --force >report.json
	report_has '[.drives[] | [.roles, .read_bytes_per_second > 0]] == [["wal", true], ["data,meta", true], ["data,meta", true]]'
	verify srv1 tank files

	on srv1 dmg storage set nvme-faulty --force --uuid="$(on srv1 dmg -j storage query list-devices | jq -r '[.. | objects | select(.ctrlr).uuid][1]')"
	not on srv1 dmg -j system bench --time=1 --force >report.json
	report_has "(.findings | any(.kind == \"drive_failed\" and .path == \"$one\")) and .drives[2].write_bytes_per_second > 0"
}

# Three servers with two drives each. The drives are in memory, so that other programs' I/O does not show.
drives=() group=
limit_drive() { # limit_drive DEVICE MB/S
	local number rate=$(($2 * 1000000))
	number=$(cat "/sys/block/${1##*/}/dev")
	if [ -e "$group/io.max" ]; then
		echo "$number rbps=$rate wbps=$rate" >"$group/io.max"
	else
		echo "$number $rate" | tee "$group"/blkio.throttle.{read,write}_bps_device >/dev/null
	fi
}
limit_link() { # limit_link NODE SEND-MB/S RECEIVE-MB/S
	on "$1" tc qdisc replace dev eth0 root tbf rate "$2mbps" burst 256k limit 16m || skip "this kernel cannot limit a link"
	on_switch tc qdisc replace dev "$1-eth0" root tbf rate "$3mbps" burst 256k limit 16m
}
limited_site_end() {
	xargs -r kill -KILL <"$group/cgroup.procs" || true
	eventually rmdir "$group"
	umount -l "$work/drives"
}
limited_site() {
	local node one two parent=/sys/fs/cgroup/blkio
	[ -d $parent ] || parent=/sys/fs/cgroup
	make_nodes srv1 srv2 srv3
	mkdir -p "$work/drives"
	group=$(mktemp -d $parent/daos-test.XXXXXX) || skip "this machine does not allow control groups"
	trap limited_site_end EXIT
	mount -t tmpfs tmpfs "$work/drives"
	[ -e "$group/io.max" ] || [ -e "$group/blkio.throttle.read_bps_device" ] || skip "this kernel cannot limit a drive"
	configure_site '/^hostlist/s/srv\[1-2\]/srv[1-3]/; /^  - class/,$d' srv1 srv2 srv3
	for node in srv1 srv2 srv3; do
		nodes=$work/drives make_device one 512M
		nodes=$work/drives make_device two 512M
		drives+=("$one" "$two")
		limit_drive "$one" 10
		limit_drive "$two" 10
		limit_link $node 40 40
		printf '  - %s\n' '{class: file, scm_mount: /dev/shm/scm}' "{class: kdev, bdev_list: [$one, $two]}" |
			on $node tee -a /etc/daos/daos_server.yml >/dev/null
		(echo $BASHPID >"$group/cgroup.procs" && launch $node nice -n -10 daos_server start)
	done
	eventually on srv1 dmg network scan >/dev/null
	on srv1 dmg storage format
	eventually joined srv1 3
}
near() { echo "(. > $1 * 0.8e6 and . < $1 * 1.2e6)"; } # near MB/S: a filter of jq

bench_names_slow_parts() {
	local usage
	limited_site
	fill --scm-size=64MiB --nvme-size=200MiB
	usage=$(on srv1 dmg storage query usage)
	limit_drive "${drives[3]}" 5
	limit_link srv3 40 8
	on srv1 dmg -j system bench --time=2 --force >report.json
	jq -c '.response | .findings[].text, [.drives[].write_bytes_per_second // empty], .whole' report.json
	report_has "[.findings[] | [.kind, .server[:8], .path]] == [[\"drive_slow\", \"10.0.0.2\", \"${drives[3]}\"], [\"link_slow\", \"10.0.0.3\", null]]"
	report_has ".drives[] | select(.path == \"${drives[3]}\") | [.write_bytes_per_second, .read_bytes_per_second] | all($(near 5))"
	report_has '.findings[1].text | test("eth0 of srv3 .* receives") and (contains("sends") | not)'
	[ "$(on srv1 dmg storage query usage)" = "$usage" ]
	joined srv1 3
	verify srv1 tank files
}

bench_of_even_system() {
	local node
	limited_site
	for _ in 1 2 3 4 5; do
		on srv1 dmg -j system bench >report.json
		jq -c '.response | [.drives[], .links[] | to_entries[] | select(.key | test("^[wrs].*second")) | .value // empty], .whole' report.json
		report_has '.findings == [] and [.whole[].limit] == ["drives", "drives"]'
		report_has "[.drives[] | select(.roles == \"data\") | .write_bytes_per_second, .read_bytes_per_second] | length == 12 and all($(near 10))"
		report_has "[.links[] | .send_bytes_per_second, .receive_bytes_per_second] | length == 6 and all($(near 40))"
	done
	for node in srv1 srv2 srv3; do limit_link $node 8 8; done
	on srv1 dmg system bench | tee table
	[ "$(grep -cE '^(write|read) .* network *$' table)" = 2 ]

	on srv1 dmg pool create --scm-size=64MiB --nvme-size=1010MiB tank
	on srv1 dmg system stop --ranks=2
	not on srv1 dmg -j system bench --time=1 --force >report.json
	report_has '([.findings[].kind] | unique) == ["drive_full", "rank_failed"] and .links[0].send_bytes_per_second > 0'
}
