# shellcheck shell=bash
# Space in a pool, and the properties that control its use.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests full_pool
full_tests checkpoints thresholds
full_tests given_back

full_pool() { # a full pool tells the writer, and keeps what it has
	dmg pool create --scm-size=64MiB --nvme-size=256MiB full
	daos container create --type=POSIX full c
	mkdir -p "$work/full"
	dfuse -m "$work/full" --pool full --cont c
	cp -a "$tree" "$work/full/before"
	not dd if=/dev/zero of="$work/full/fill" bs=1M count=4096 2>"$work/dd.err"
	grep -q 'No space left on device' "$work/dd.err"
	diff -r --no-dereference "$tree" "$work/full/before"
	rm "$work/full/fill"
	cp -a "$tree" "$work/full/after"
	diff -r --no-dereference "$tree" "$work/full/after"
	unmount "$work/full"
	dmg pool destroy --recursive full
}

checkpoints() { # as the pool's properties say: each one is noted in the first blocks of a log
	local uuid before
	noted() { for log in "$work"/sys/storage/engine*/scm/"$uuid".*.wal; do head -c 8192 "$log" | md5sum; done; }
	dmg pool create --size=1GiB --properties=checkpoint:disabled ckpt
	uuid=$(dmg -j pool query ckpt | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	before=$(noted)
	[ "$(wc -l <<<"$before")" -ge 4 ]
	daos container create --type=POSIX ckpt c
	sleep 7 # by default it would be 5 seconds
	[ "$(noted)" = "$before" ]
	dmg pool set-prop ckpt checkpoint:timed,checkpoint_freq:1
	while [ "$(noted)" = "$before" ]; do sleep 0.2; done
	dmg pool destroy --recursive ckpt
}

thresholds() { # what is smaller than the pool's data_thresh stays in the SCM tier: from the next write on, and after a kill -9
	local m=$work/thresh i used
	nvme() { daos -j pool query thresh | python3 -c 'import json, sys; t = json.load(sys.stdin)["response"]["tier_stats"][1]; print((t["total"] - t["free"]) >> 10)'; }
	add() { # add KIB: writes 200 KiB; that much more of the NVMe tier is used
		local before
		before=$(nvme)
		i=$((${i:-0} + 1))
		dd if=/dev/urandom of="$m/$i" bs=200K count=1 iflag=fullblock
		echo "$(nvme) of the NVMe tier after $before"
		[ $(($(nvme) - before)) -eq "$1" ]
	}
	dmg pool create --size=1GiB --properties=data_thresh:256KiB thresh
	dmg pool get-prop thresh data_thresh | grep -q '(data_thresh) *256 KiB'
	daos container create --type=POSIX --properties=rd_fac:0 thresh c # the test counts the bytes of one copy
	mkdir -p "$m"
	dfuse -m "$m" --pool thresh --cont c
	add 0
	dmg pool set-prop thresh data_thresh:8KiB
	add 200
	dmg pool set-prop thresh data_thresh:0 # all that can stay there
	add 0
	used=$(nvme)
	signal_engines KILL
	for _ in $(seq 100); do [ "$(nvme)" != "$used" ] || break; sleep 0.2; done
	add 0
	unmount "$m"
	dmg pool destroy --recursive thresh
}

given_back() { # with bdev_discard the space of what is deleted goes back to the file system below
	local conf=$work/sys/etc/daos_server.yml m=$work/back uuid full i
	backed() { du -ck "$work"/sys/storage/engine*/nvme/"$uuid".* | tail -n 1 | cut -f 1; }
	cp "$conf" "$work/conf.before"
	sed -i 's/^\( *\)bdev_list: .*/&\n\1bdev_discard: true/' "$conf"
	qs --stop
	qs --no-copy
	dmg pool create --size=2GiB given # where nothing else is moved into holes meanwhile
	uuid=$(dmg -j pool query given | grep -m 1 -o '"uuid": "[^"]*"' | cut -d '"' -f 4)
	daos container create --type=POSIX given c
	mkdir -p "$m"
	dfuse -m "$m" --pool given --cont c
	dd if=/dev/urandom of="$m/large" bs=1M count=200 iflag=fullblock
	full=$(backed)
	rm "$m/large"
	for ((i = 0; i < 100; i++)); do
		[ "$(backed)" -lt $((full - 190000)) ] && break
		sleep 1
	done
	echo "$((full - $(backed))) KiB given back after $i s"
	[ "$i" -lt 100 ]
	unmount "$m"
	dmg pool destroy --recursive given
	cp "$work/conf.before" "$conf"
	qs --stop
	qs --no-copy
}
