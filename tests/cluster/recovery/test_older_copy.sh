# shellcheck shell=bash
# A directory goes on with an older copy, while the objects of its files are newer. The checker makes them agree.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests older_directory

setup() {
	qs --ranks 4 --size 1GiB --no-copy
	no_rebuilds
	mkdir m
	head -c 300000 /dev/urandom >data
}

mounted() {
	DFS_WIDEN_NAMES=16 dfuse -m "$work/m" --pool old --cont c --disable-caching
	"$@"
	unmount "$work/m"
}
before() { # only d has two replicas
	mkdir m/other
	daos filesystem set-attr --path m --oclass=RP_2G1
	mkdir m/d
	daos filesystem set-attr --path m/d --oclass=RP_3G1
	for name in renamed linked migrated deleted; do cp data m/d/$name; done
	ln m/d/linked m/other/linked
	daos filesystem set-attr --path m/d --oclass=RP_2G1
	for i in {1..8}; do head -c 100 data >"m/d/grown$i"; done
}
meanwhile() {
	mv m/d/renamed m/other
	rm m/d/linked m/d/deleted
	daos filesystem migrate --chunk-size=2MiB m/d/migrated
	for i in {1..8}; do tail -c +101 data >>"m/d/grown$i"; done
	touch m/d/later{1..80}
}
afterwards() {
	[ ! -e m/d/renamed ]
	[ ! -e m/d/migrated ]
	cmp data m/lost+found/*/*
	rm -r m/d/linked m/lost+found
	cmp data m/other/linked
	cmp data m/other/renamed
	for i in {1..8}; do # the array of some has an older copy too
		cmp -s data "m/d/grown$i" && continue
		truncate -s 200000 "m/d/grown$i"
		cmp -i 100 -n 199900 /dev/zero "m/d/grown$i"
	done
	touch m/d/new{1..80}
	[ "$(find m/d -name 'new*' | wc -l)" = 80 ]
}
is_rebuilt() { dmg pool query old | grep 'Rebuild done'; }
older_directory() {
	local ranks
	dmg pool create --scm-size=16MiB --nvme-size=64MiB --properties=self_heal:exclude old
	daos container create --type=POSIX --properties=rd_fac:1 --dir-oclass=RP_3G1 old c
	mounted before
	mapfile -t ranks < <(daos object query old c --oid "$(daos filesystem get-attr old c --dfs-path /d | awk '/^OID/ { print $3 }')" |
		awk -F'[ :]' '/^replica/ { print $3 }')
	dmg system stop --ranks="${ranks[0]}"
	mounted meanwhile
	dmg system stop --force --ranks="${ranks[1]}"
	dmg system start --ranks="${ranks[0]}"
	eventually dmg pool exclude old --ranks="${ranks[1]}" --force
	daos container set-prop old c status:HEALTHY
	eventually is_rebuilt
	fails_with 'Number of damaged files' daos filesystem check --flags=evict old c
	daos filesystem check --flags=evict,unlink,relink old c | tee said
	[ "$(sed -n 's/.*empty file that may have been deleted or replaced: //p' said | sort -u)" = /d/deleted ]
	daos filesystem check --flags=remove old c
	daos filesystem check old c | grep 'leaked OIDs in namespace = 0'
	mounted afterwards
}
