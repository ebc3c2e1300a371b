#!/usr/bin/env bash
# One workload that uses all features of pool "tank" and checks their results. test_operations.sh runs it on a client node.
#
#   workload.sh setup          creates the containers; then mount rp, ec (with --write-behind=all), tight and undo in /srv
#   workload.sh fill           stores what the rounds compare
#   workload.sh PART           repeats one part until the file "enough" exists, and counts the rounds in PART.rounds
set -Eeuo pipefail
trap 'echo "workload.sh:$LINENO: $BASH_COMMAND" >&2' ERR
prefix=$(dirname "$(dirname "$(command -v daos)")")
not() { ! "$@" && [[ $1 != grep || ${PIPESTATUS[0]} = 1 ]]; } # grep has status 2 if its file is missing
refused() { # refused TEXT COMMAND...
	local said
	{ ! said=$("${@:2}" 2>&1) && [[ $said = *"$1"* ]]; } || { echo "expected a failure with '$1' in: $said" >&2; return 1; }
}
diff() { command diff "$@" >&2; } # the rounds discard their standard output
used_mib() { daos -j container query tank "$1" | jq '.response.usage.bytes / 1048576 | floor'; }

setup() {
	local name
	for name in rp tight undo bucket; do daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2G1 tank $name; done
	daos container create --type=POSIX --properties=rd_fac:1,ec_cell_sz:64KiB,cksum:crc32 --file-oclass=EC_2P1GX tank ec
	daos container create --type=PYTHON --properties=rd_fac:1 tank dicts
	daos container set-prop tank rp quota:1GiB,quota_files:100000,snap_schedule:2min
	daos s3 key create tank --buckets bucket >s3.env
	mkdir -p ref/sub
	for name in 1 2 3 4 5 6; do head -c $((name ** 4 * 911)) /dev/urandom >ref/sub/$name; done
	ln -s sub/3 ref/link
}

fill() {
	local i
	mkdir /srv/rp/{project,two}
	daos filesystem set-quota --path /srv/rp/project --size 200MiB
	daos filesystem set-quota --path /srv/rp/two --files 2
	touch /srv/rp/two/{a,b}
	for i in rp rp/project ec undo; do cp -a ref /srv/$i/; done
	for i in $(seq 24); do head -c 1M /dev/zero >/srv/tight/"$i"; done
	daos container set-prop tank tight quota:52MiB
	sync /srv/ec
	for i in rp ec undo; do daos container create-snap tank $i --snap=first; done
}

part_files() { # names, data, links, attributes, ACLs, locks, write-behind, interception
	local top dir
	for top in rp rp/project ec; do
		dir=/srv/$top/round.$1
		diff -r --no-dereference ref /srv/$top/ref
		cp -a ref "$dir.new"
		mv "$dir.new" "$dir"
		ln "$dir/sub/4" "$dir/hard"
		python3 -Sc 'import os, sys; os.setxattr(sys.argv[1], "user.a", b"1"); assert os.getxattr(sys.argv[1], "user.a") == b"1"' "$dir/hard"
		setfacl -m u:1234:r "$dir/sub/1"
		[[ $(getfacl -pn "$dir/sub/1") = *user:1234:r* ]]
		flock "$dir/sub/2" sh -c "! flock -n $dir/sub/2 true"
		LD_PRELOAD=$prefix/lib64/libpil4dfs.so cp ref/sub/6 "$dir/direct"
		LD_PRELOAD=$prefix/lib64/libioil.so cmp ref/sub/6 "$dir/direct"
		rm "$dir/hard" "$dir/direct"
		sync "$dir"
		diff -r --no-dereference ref "$dir"
		rm -r "$dir"
	done
}

part_quotas() { # a container at 93 % of its quota, a full project directory, and a new one
	local used
	echo "$1" | dd of=/srv/tight/1 conv=notrunc status=none
	used=$(used_mib tight)
	((used >= 47 && used <= 50)) || { echo "tight uses $used MiB instead of 48" >&2 && return 1; }
	refused "quota exceeded" touch /srv/rp/two/c
	mkdir "/srv/rp/own.$1"
	daos filesystem set-quota --path "/srv/rp/own.$1" --files 10
	echo "$1" >"/srv/rp/own.$1/file"
	daos filesystem remove-quota --path "/srv/rp/own.$1"
	rm -r "/srv/rp/own.$1"
}

part_snapshots() { # taking and reading them, find, backup, and rollback
	diff -r --no-dereference ref /srv/rp/.snapshots/first/ref
	diff -r --no-dereference ref /srv/ec/.snapshots/first/ref
	daos container create-snap tank ec --snap="round.$1"
	daos container destroy-snap tank ec --snap="round.$1"
	[ "$(daos filesystem find /srv/undo -type f | wc -l)" = 6 ]
	rm -r /srv/undo/ref/sub
	echo "$1" >/srv/undo/later
	daos filesystem backup daos://tank/undo backup
	[ "$(cat backup/later)" = "$1" ]
	clean-dfuse.sh /srv/undo
	daos container rollback tank undo --snap=first --force # the mount may still be closing
	start-dfuse.sh -m /srv/undo --pool tank --cont undo
	diff -r --no-dereference ref /srv/undo/ref
	not test -e /srv/undo/later
}

part_others() { # containers, their attributes, dictionaries, and S3
	daos container create --type=POSIX --properties=rd_fac:1 tank "brief.$1"
	daos container destroy tank "brief.$1"
	daos container set-attr tank rp "round:$1"
	[[ $(daos container get-attr tank rp round) = *"$1"* ]]
	PYTHONPATH=$(echo "$prefix"/lib64/python*/site-packages) python3 -c 'import pydaos, sys
with pydaos.DCont("tank", "dicts") as cont:
    pairs = cont.dict(sys.argv[1], {"a": sys.argv[1]})
    assert pairs["a"] == sys.argv[1].encode()
    cont.destroy(sys.argv[1])' "$1"
	# shellcheck disable=SC1091
	. ./s3.env
	s3() { curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@" http://127.0.0.1:9000/bucket/object; }
	s3 -T ref/sub/5
	s3 | cmp - ref/sub/5
}

if [[ $1 = setup || $1 = fill ]]; then
	"$1"
	exit
fi
round=0
until [ -e enough ]; do
	"part_$1" "$$.$((++round))"
	echo >>"$1.rounds"
	sleep 1
done >/dev/null
