# shellcheck shell=bash
# The daos and dmg commands: their output and their errors.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
unset DAOS_TEST_TRANSPORT # loading libfabric would slow down hundreds of commands

default_tests bad_input few_files long_attributes outputs storage_query versions
full_tests limits_are_named
mountless_tests few_files long_attributes outputs storage_query versions

answers() { # answers EXPRESSION COMMAND...: python, about the response r of a command with -j
	local r=$1; shift
	"$@" | python3 -c "import json, sys; r = json.load(sys.stdin)['response']; assert $r, r"
}

limits_are_named() {
	daos container create --type=POSIX tank bounded
	daos container create-snap tank bounded --snap=only
	python3 -c 'import ctypes as c, sys
daos, pool, cont, epoch = c.CDLL(sys.argv[1]), c.c_uint64(), c.c_uint64(), c.c_uint64()
READ_WRITE = 2
assert daos.daos_init() == 0
assert daos.daos_pool_connect2(b"tank", None, READ_WRITE, c.byref(pool), None, None) == 0
assert daos.daos_cont_open2(pool, b"bounded", READ_WRITE, c.byref(cont), None, None) == 0
for _ in range(2047):
    assert daos.daos_cont_create_snap(cont, c.byref(epoch), None, None) == 0
' "$(dirname "$(type -P daos)")/../lib64/libdaos.so"
	[[ $(daos filesystem diff daos://tank/bounded --from=only 2>&1) = *"has 2,048 snapshots"* ]]
	[[ $(daos container create-snap tank bounded 2>&1) = *"has 2,048 snapshots"* ]]
	daos container destroy --force tank bounded
}

few_files() { # whichever descriptor is one too many, the limit is named
	local nr refused=0
	for nr in $(seq 4 16); do
		DAOS_OP_TIMEOUT=1 prlimit --nofile="$nr" daos pool query tank >/dev/null 2>"$work/said" && continue
		cat "$work/said"
		grep -q "only $nr open files; raise the limit with 'ulimit -n" "$work/said"
		refused=$((refused + 1))
	done
	for nr in 8 12 40; do
		not prlimit --nofile="$nr" daos_server start -o "$work/sys/etc/daos_server.yml" 2>"$work/said"
		grep "only $nr open files.*raise the limit with 'ulimit -n" "$work/said"
	done
	[ $refused -gt 0 ] && [ $refused -lt 13 ]
}

long_attributes() { # the commands take the longest name and value that the API takes
	local name names value
	name=$(printf %0511d 1) value=$(printf %032768d 2)
	daos container create --attrs="first:$value" tank long
	daos container set-attr tank long "$name:$value,last:1"
	[ "$(daos container get-attr tank long "first,$name,last" | grep -cF "$value")" = 2 ]
	daos container set-attr tank long --attr=json --value='{"a":1,"b":2}'
	daos container get-attr tank long json | grep -F '{"a":1,"b":2}'
	not daos container set-attr tank long "new:1,x$name:1" 2>"$work/said"
	grep 'name .*at most 511 bytes' "$work/said"
	not daos container set-attr tank long "new:1,last:x$value" 2>"$work/said"
	grep 'value of attribute "last" .*at most 32768 bytes' "$work/said"
	answers 'len(r) == 4' daos -j container list-attrs tank long
	names=$(seq -s , -f %0400g 200) # more than one request holds
	daos container set-attr tank long "${names//,/:1,}:1"
	answers 'len(r) == 200' daos -j container get-attr tank long "$names"
	D_INTERFACE='' D_PROVIDER='' daos container destroy tank long
	daos pool set-attr tank "$name:$value"
	[ "$(daos pool get-attr tank "$name" | grep -cF "$value")" = 1 ]
	daos pool del-attr tank "$name"
}

bad_input() { # each fails with status 1 and one clear line on stderr
	local line err
	quickstart() { "$root/quickstart.sh" "$@"; } # the path may have spaces
	printf 'name: x\nprot: 1\n' >"$work/bad.yml"
	while read -r line; do
		err=$($line 2>&1 >/dev/null) && { echo "no failure: $line"; return 1; }
		[ "$(grep -c . <<<"$err")" -eq 1 ] || { echo "not one line: $line: $err"; return 1; }
		grep -q '^ERROR: ' <<<"$err" || { echo "no ERROR: $line: $err"; return 1; }
	done <<TXT
daos pool query nosuch
daos pool query
daos pool frobnicate
daos pool query --frobnicate tank
daos container create --type=POSIX tank home
daos container create --type=NOSUCH tank x
daos container create --type=POSIX --oclass=NOSUCH tank x
daos container create --properties=nosuch:1 tank x
daos container create tank bad/label
daos container create --attrs=bad tank unmade
daos container create --properties=encryption:aes-xts128 tank unmade
daos container create --properties=compression:lz4 tank unmade
daos container create --properties=dedup:hash tank unmade
daos container create --properties=dedup_threshold:8KiB tank unmade
daos container set-prop tank home compression:lz4
daos container create --type=POSIX --mode=strict tank unmade
daos container query tank unmade
daos container query tank nosuch
daos container destroy tank nosuch
daos container destroy tank home
daos container query --pool=tank --cont=$(printf 'x%.0s' {1..200})
daos container query --pool=tank home more
daos container destroy --path=$mnt tank nosuch
daos container destroy --path=$mnt --pool=tank --cont=nosuch
daos container set-prop tank home cksum:crc32
daos fs set-attr tank home --dfs-path /nosuch/x --oclass RP_2G1
dmg pool create tank --size=1G
dmg pool create huge --size=1000TB
dmg pool create small --size=1M
dmg pool create bad/label --size=1G
dmg pool create small --size=1G --properties=label:other
dmg pool create small --size=1% --tier-ratio=50,50
dmg pool create x
dmg pool destroy nosuch
dmg pool query nosuch
dmg storage set nvme-faulty --force
dmg storage query list-pools --rank x
dmg system query --ranks=x
dmg system stop --rank-hosts=192.0.2.1
dmg pool list --rebuild-only --no-query
dmg -l localhost:$((port + 1)) system query
command dmg -o /nonexistent.yml system query
dfuse -m /nonexistent --pool tank --cont home
dfuse --frobnicate -m $work --pool tank --cont home
dfuse -x -m $work --pool tank --cont home
dfuse -m $work --pool tank --cont
dfuse -m $mnt --pool tank --cont home
dfuse -m $work --pool nosuch --cont home
dfuse -m $work --pool tank --cont nosuch
daos_server start -o $work/bad.yml
daos_server start -o $work/sys/etc/daos_server.yml --targets=0
daos_server start -o $work/sys/etc/daos_server.yml --storage=$work
daos_agent -o $work/bad.yml
env DAOS_AGENT_DRPC_DIR=/nonexistent daos pool query tank
env DAOS_AGENT_DRPC_DIR=/nonexistent dfuse -m $work --pool tank --cont home
start-dfuse.sh -m $mnt --pool tank --cont home
quickstart --frobnicate
quickstart --ranks 21
quickstart --port=x
quickstart --dir= --clean
quickstart --dir $prefix
quickstart --dir $work/sys --ranks 3
quickstart --dir $work/sys --port 1024
quickstart --dir $work/second --port $port --mount $work/second.mnt
TXT
	not env DAOS_AGENT_DRPC_DIR=/nonexistent daos pool query tank 2>"$work/bad.err"
	grep -q 'DER_AGENT_COMM.* is daos_agent running' "$work/bad.err"
	mkdir -m 700 "$work/closed"
	not setpriv --reuid=65534 env DAOS_AGENT_DRPC_DIR="$work/closed/agent" daos pool query tank 2>"$work/bad.err"
	grep -q 'DER_AGENT_COMM.* you may not enter' "$work/bad.err"
	printf 'access_points: [localhost]\nport: %d\ntransport_config:\n  allow_insecure: true\n' $((port + 1)) >"$work/alone.yml"
	daos_agent -o "$work/alone.yml" start --check | grep -qx 'The configuration is valid.'
	daos_agent -o "$work/alone.yml" -s "$work/alone" 2>"$work/alone.log" &
	while [ ! -S "$work/alone/daos_agent.sock" ]; do sleep 0.05; done
	not env DAOS_AGENT_DRPC_DIR="$work/alone" daos pool query tank 2>"$work/bad.err"
	kill $!
	[ "$(grep -c . "$work/bad.err")" -eq 1 ]
	grep -q 'ERROR: .* is daos_server running' "$work/bad.err"
	daos_server start -o "$work/bad.yml" 2>"$work/bad.err" || true
	grep -q 'line 2.*prot' "$work/bad.err"
	not dmg pool create --size=1M small 2>"$work/bad.err"
	grep -q 'at least 268 MiB' "$work/bad.err" # 4 MiB for each of 4 targets are 6 %
	not dmg pool create --size=1G --ranks=0-9 small 2>"$work/bad.err"
	grep -q 'a rank .* is not a member' "$work/bad.err"
	not dmg pool create --size=1G 01234567-89ab-cdef-0123-456789abcdef 2>"$work/bad.err"
	grep -q 'invalid label' "$work/bad.err"
	dmg --debug --log-file="$work/dmg.log" --allow-proxy system query 2>"$work/bad.err"
	grep -q 'v1/system-query: .*HTTP 200' "$work/dmg.log"
	grep -q 'NOTE: dmg: --allow-proxy has no effect' "$work/bad.err"
	daos --debug pool query tank 2>&1 >/dev/null | grep 'request .* to ofi+[a-z]*://' >/dev/null
	daos --verbose pool query tank 2>&1 >/dev/null | grep 'attached to system' >/dev/null
	not daos container create --properties=compression:lz4 tank plain 2>"$work/bad.err"
	grep -q 'compression:lz4 is not supported' "$work/bad.err"
	daos container create --properties=compression:off,encryption:off,dedup:off,dedup_threshold:4KiB tank plain
	daos container destroy tank plain
}

outputs() { # what scripts read, as they know it
	local about="r['svc_reps'] and r['uuid']" uuid
	answers "$about and r['label'] == 'tank'" daos -j pool query tank
	answers "$about and r['self_heal_policy'] == 'exclude;rebuild'" dmg -j pool query tank
	answers "r['dead_ranks'] == []" dmg -j pool query --health-only tank
	answers "r['providers'] == ['$(sed -n 's/^provider: //p' "$work/sys/etc/daos_server.yml")'] and all(m['incarnation'] > 0 for m in r['members'])" dmg -j system query
	answers "len(r['members']) == 4" dmg -j system query --rank-hosts=localhost
	answers "r['replicas'] == [r['current_leader']]" dmg -j system leader-query
	uuid=$(daos container create tank | sed -n 's/^  Container UUID : //p')
	daos container destroy tank "$uuid"
	daos container create --pool=tank outputs # as old scripts name things
	daos container destroy --pool=tank outputs
	daos container create --attrs=a:b,c:d tank outputs
	answers "r == {'a': 'Yg==', 'c': 'ZA=='}" daos -j container list-attr --verbose tank outputs
	daos container destroy tank outputs
	daos container create --type=POSIX --mode=balanced tank outputs
	answers "r['cons_mode'] == 4" daos -j container query tank outputs
	daos container destroy tank outputs
	answers "'cons_mode' not in r" daos -j container query tank home
	not daos container query tank nosuch 2>"$work/nosuch.err"
	grep 'DER_NONEXIST(-1005): The specified entity does not exist' "$work/nosuch.err"
}

storage_query() { # what dmg says of the NVMe tier is what lies in it
	local uuid
	uuid=$(dmg -j pool list | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	dmg storage query list-pools | grep -q "^    UUID:$uuid\$"
	[ "$(dmg storage query list-pools -u "$uuid" | grep -c '^      Rank:[0-3] Targets:\[0\]$')" -eq 4 ]
	[ "$(dmg storage query list-pools -v -r 2 | grep -c 'Rank:2 Targets:\[0\] Blobs:\[[0-9]*\]')" -eq 1 ]
	dmg storage query list-pools -u 00000000-0000-0000-0000-000000000001 | grep -q 'No pools with NVMe found'
	[ "$(dmg storage query list-devices | grep -c 'Roles:data Targets:\[0\] Rank:[0-3] State:NORMAL')" -eq 4 ]
	dmg -j storage query list-devices -r 1 | grep -q '"rank": 1'
	dmg storage query list-devices -e | grep -q 'No devices found'
	# all tiers together are the one disk that they are on
	dmg -j storage query usage | python3 -c 'import json, os, sys
h = json.load(sys.stdin)["response"]["HostStorage"]["1"]["storage"]
tiers = [n["mount"] for n in h["scm_namespaces"]] + h["nvme_devices"]
disk = os.statvfs(sys.argv[1])
assert len(tiers) == 8 and 0.99 < sum(t["total_bytes"] for t in tiers) / (disk.f_blocks * disk.f_frsize) <= 1, tiers' "$work"
}

versions() { # the standard output and the field "version" stay those of DAOS, because scripts compare them
	local release tool
	release=$(sed -n "s/^  version: '\(.*\)',/\1/p" "$root/meson.build")
	for tool in daos dmg daos_server daos_agent daos_s3; do
		[[ $($tool version 2>&1) = *" version 2.8.0"*$'\n'"DAOS in C $release" ]]
	done
	answers "r['version'] == '2.8.0' and r['release'] == '$release'" dmg -j version
	[ "$(dmg version)" = "DAOS Admin Tool version 2.8.0" ]
	dfuse --version 2>&1 | grep -Fx "DAOS in C $release"
	dmg system query -v | grep " $release .* 2.8.0"
	[ "$(PKG_CONFIG_PATH=$prefix/share/pkgconfig pkg-config --modversion daos)" = 2.8.0 ]
	[[ $(head -n 1 "$root/debian/changelog") = "daos ($release) "* ]]
	grep "^## .*$release" "$root/CHANGELOG.md"
}
