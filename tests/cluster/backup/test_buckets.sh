# shellcheck shell=bash disable=SC2016,SC2119
# Earlier states of a bucket with versions, full buckets, and datasets of other programs.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests dataset_comes_in
full_tests hidden_keys_on_minio resumed_from_other_state refused_state_is_told equal_inodes_stay_apart repeated_copy_joins_links parts_read_one_state
full_tests habits_of_servers versioning_suspended changed_object_comes_in
full_tests earlier_states earlier_states_on_minio bucket_is_full backup_after_disaster copy_in_parts gateway_as_source

copy() { daos filesystem copy --src "$1" --dst "${@:2}"; }
request_nr() { curl -fsS "$AWS_ENDPOINT_URL/count"; }

states_come_back() { # states_come_back CONTAINER
	local url=s3://versioned/$1 round names=()
	mounted tank "$1"
	for round in 0 1 2 3 4 5; do
		rm -rf "$1/kind"
		if [ $((round % 2)) = 0 ]; then echo $round >"$1/kind"; else mkdir -p "$1/kind/a/b" && echo $round >"$1/kind/a/b/f"; fi
		mkdir -p "$1/tree"
		churn "$1/tree" "states$round" 12
		backup -j "$1" "$url" --force >said
		said '.notices == []'
		names+=("$(jq -r .response.snapshot said)")
		rsync -aHAX --modify-window=-1 "$1/" "$1.$round"
	done
	backup "$1" "$url" --check
	backup "$1" "$url" --full
	echo later >"$1/kind/a/b/f"
	backup "$1" "$url" --part 1/2
	eventually s3 "versioned/$1/.daos-backup/state.json" -X DELETE
	unmount "$work/$1"

	local -x DAOS_AGENT_DRPC_DIR=/nonexistent
	daos -j filesystem list-backups "$url" >said
	[ "$(jq -r '.response[:6][].snapshot' said | xargs) $(jq '.response | length' said)" = "${names[*]} 7" ]
	for round in 0 1 2 3 4 5; do
		copy "$url" "$1.back$round" --snap "${names[round]}"
		equal "$1.$round" "$1.back$round"
	done
	copy "$url/kind" "$1.file" --snap "${names[2]}"
	daos filesystem restore --path "$url/kind/a/b/f" --dst "$1.deep" --snap "${names[3]}"
	[ "$(cat "$1".{file,deep} | xargs)" = "2 3" ]
	refused 'has no s3://' copy "$url/kind/a/b/f" nowhere --snap "${names[4]}"
	refused 'list-backups' copy "$url" nowhere --snap yesterday
	refused 'needs --dst' daos filesystem restore --path "$url" --snap "${names[0]}"
}
earlier_states() { moody_s3 && states_come_back moody; }
earlier_states_on_minio() { minio_s3 && states_come_back real; }

versioning_set() { s3 "$1?versioning=" -X PUT -H content-type:text/xml -d "<VersioningConfiguration><Status>$2</Status></VersioningConfiguration>"; }
versioning_suspended() {
	local bucket name
	minio_s3
	mounted tank paused --file-oclass=RP_2G1 # EC aggregation between two backups would give the file a version
	mkdir paused/dir
	echo small >paused/dir/small
	head -c 9M /dev/urandom >paused/large
	chmod 640 paused/{dir/small,large}
	backup paused s3://bucket/paused # these objects have no versions
	versioning_set bucket Enabled
	echo more >paused/more
	cp -a paused paused.then
	for bucket in bucket versioned; do backup -j paused s3://$bucket/paused | jq -r .response.snapshot >$bucket.name; done
	chmod 666 paused/{dir/small,large}
	for bucket in bucket versioned; do
		versioning_set $bucket Suspended
		says 'keeps only the last state' backup paused s3://$bucket/paused
		comes_back paused s3://$bucket/paused
	done
	copy s3://versioned/paused paused.kept --snap "$(<versioned.name)"
	equal paused.then paused.kept

	not copy s3://bucket/paused paused.lost --snap "$(<bucket.name)" 2>said
	cat said
	[ "$(grep -c 'cannot restore its attributes.*suspended' said)" = 3 ] # with the directory
	diff -r -x '.daos-copy.*' paused.then paused.lost
	[ "$(stat -c %a paused.lost/{dir/small,large} | xargs)" = "600 600" ]
	fails_with suspended copy s3://bucket/paused/large paused.one --snap "$(<bucket.name)"
	name=$(daos -j filesystem list-backups s3://bucket/paused | jq -r '.response[-1].snapshot')
	copy s3://bucket/paused paused.last --snap "$name"
	equal paused paused.last
	unmount "$work/paused"
}

changed_object_comes_in() { # its size and the time in its metadata stay the same
	local to text
	moody_s3
	for to in imported "$mnt/imported"; do
		for text in one two; do
			eventually s3 public/changing/file -X PUT -H x-amz-meta-mtime:1500000000 -H x-amz-meta-mode:100444 -d $text
			mkdir -p "$to"
			copy s3://public/changing/. "$to" --no-sign-request --dry-run | grep '^copy  *file'
			copy s3://public/changing/. "$to" --no-sign-request
			[ "$(<"$to/file")" = $text ]
		done
		setfattr -x user.daos-copy.etag "$to/file" # as release 7 left it
		says 'Unchanged:   1' copy s3://public/changing/. "$to" --no-sign-request
		getfattr -n user.daos-copy.etag "$to/file"
		[ "$(stat -c '%a %Y' "$to/file")" = "444 1500000000" ]
	done
	head -c 9M /dev/zero | tr '\0' a >replaced
	copy replaced s3://public/replaced
	copy s3://public/replaced replaced.copy
	tr a A <replaced | cmp - replaced.copy
}

hidden_keys_on_minio() { # it lists nothing below a key that was an object's
	minio_s3
	mounted tank hiding
	local step
	for step in 'touch x' 'rm x; mkdir -p x/d/e; touch x/d/{deleted,excluded}' 'rm x/d/deleted' 'rm -r x; touch x' 'rm x; mkdir -p x/d; touch x/d/excluded'; do
		(cd hiding && eval "$step")
		backup hiding s3://versioned/hiding --force
		comes_back hiding s3://versioned/hiding
	done
	not s3 versioned/hiding/x/d/deleted -I
	backup hiding s3://versioned/hiding --force --exclude excluded
	rm -r back
	copy s3://versioned/hiding back
	not test -e back/x/d/excluded
	unmount "$work/hiding"
}

resumed_from_other_state() { # both states have the same inode number, size and time
	moody_s3
	mounted tank twice
	local names=() letter
	for letter in a b; do
		head -c 120M /dev/zero | tr '\0' $letter | dd of=twice/large bs=1M conv=notrunc iflag=fullblock
		touch -d 2020-01-01 twice/large
		names+=("$(backup -j twice s3://versioned/twice | jq -r .response.snapshot)")
	done
	mkdir resumed
	(ulimit -f $((112 << 10)) && exec daos filesystem copy --src s3://versioned/twice/large --dst resumed --snap "${names[0]}") || true
	getfattr -n user.daos-copy.resume resumed/.daos-copy.* || skip "the first copy has recorded no progress"
	copy s3://versioned/twice/large resumed --snap "${names[1]}"
	cmp twice/large resumed/large
	unmount "$work/twice"
}

rewrite() { for file in $(seq 40); do head -c 70000 /dev/urandom >"crowded/$file"; done; }
bucket_is_full() {
	moody_s3
	mounted tank crowded
	rewrite
	backup crowded s3://bucket/b 2>&1 | grep 'keeps only the last state'
	refused 'lifecycle' backup crowded s3://bucket/b --keep 3
	rewrite
	eventually s3 bucket/full -X PUT
	refused 'is full.*XMinioAdminBucketQuotaExceeded' backup crowded s3://bucket/b --force
	not copy s3://bucket/b crowded.back 2>said
	[ "$(find crowded.back -type f -name '[0-9]*' | wc -l)" = 39 ]
	not copy crowded s3://bucket/plain 2>said
	[ "$(grep -c 'cannot write the copy.*XMinioAdminBucketQuotaExceeded' said)" = 40 ]
	unmount "$work/crowded"
}

backup_after_disaster() { # the restored files have other object ids
	moody_s3
	mounted tank lost
	head -c 300000 /dev/urandom | tee lost/{a,b} >lost/c
	ln lost/{c,d}
	backup lost s3://bucket/lost
	unmount "$work/lost"
	copy s3://bucket/lost daos://tank/found
	mkdir found
	dfuse -m "$work/found" --pool tank --cont found
	backup -j found s3://bucket/lost --full --force >said
	said '.complete and .copy_stats.bytes_written == 0'
	mv found/{a,e}
	backup -j found s3://bucket/lost >said
	said '.complete and .copy_stats.bytes_written == 0'
	comes_back found s3://bucket/lost
	unmount "$work/found"
}

dataset_comes_in() {
	moody_s3
	local part
	python3 - "$AWS_ENDPOINT_URL/public" <<-'END'
		import os, sys, urllib.request
		objects = {f"set/{i // 10}/{i}/sample": ({}, os.urandom(3_000_000 if i == 7 else 1000 + i)) for i in range(100)}
		objects["meta/rclone"] = {"x-amz-meta-mode": "104750", "x-amz-meta-mtime": "1500000000.25"}, b"a"
		objects["meta/s3fs"] = {"x-amz-meta-mode": "33184", "x-amz-meta-mtime": "1400000000"}, b"b"
		objects["shut/secret"] = objects["odd/.daos-dir"] = objects["odd/.daos-xattrs.mine"] = objects["odd/folder/"] = {}, b"c"
		for key, (headers, data) in objects.items():
		    urllib.request.urlopen(urllib.request.Request(f"{sys.argv[1]}/{key}", data, headers, method="PUT"))
		    os.makedirs("given/" + os.path.dirname(key), exist_ok=True)
		    open("given/" + key + "x" * key.endswith("/"), "wb").write(data)
	END
	unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
	refused 'needs --no-sign-request' copy s3://public/set nowhere
	refused 'AccessDenied' copy s3://bucket nowhere --no-sign-request
	request_nr
	(umask 077 && copy s3://public/set dataset --no-sign-request)
	[ "$(request_nr)" -le 115 ]
	diff -r given/set dataset
	[ "$(stat -c %a dataset/0/1{,/sample} | xargs)" = "700 600" ]
	copy s3://public/set/. dataset --no-sign-request -j >said
	said '.copy_stats.num_unchanged == 100'
	[ "$(request_nr)" -le 15 ]

	for part in 2 3 1; do copy s3://public/set "$mnt/parted" --no-sign-request --part $part/3; done
	[ "$(request_nr)" -le 145 ]
	diff -r given/set "$mnt/parted"

	copy s3://public/meta meta --no-sign-request
	[ "$(stat -c '%a %.2Y' meta/* | xargs)" = "750 1500000000.25 640 1400000000.00" ]
	copy s3://public/meta/. meta --no-sign-request | grep 'Unchanged: *2'
	not copy s3://public/odd odd --no-sign-request 2>said
	[ "$(grep -c 'no safe path' said)" = 3 ]
	fails_with '403 AccessDenied (on purpose)' copy s3://public/shut shut --no-sign-request
}

copy_in_parts() {
	moody_s3
	local from=whole to part pids
	mkdir whole
	churn whole parts 80
	for to in parts.dir daos://tank/parts/copy s3://bucket/parts parts.back; do
		pids=()
		for part in 1 2 3 4; do
			copy $from $to --part $part/4 &
			pids+=($!)
		done
		for part in "${pids[@]}"; do wait "$part"; done
		from=$to
	done
	equal whole parts.back
	[ "$(daos -j container list tank | jq '[.response[] | select(.label | test("^parts$|not.set|^$"))] | length')" = 1 ]
	refused 'end --src with /\.' copy whole parts.dir --part 2/4
	refused 'divides a directory' copy /bin/bash nowhere --part 1/2
	refused 'names no container' copy whole daos://tank --part 1/2
}

gateway_as_source() { # it has directories without objects
	mounted tank served
	mkdir -p served/{empty/below,full}
	echo text >served/full/file
	daos container create --type=POSIX --path served/linked tank
	use_s3
	eval "$(daos s3 key create tank --buckets served)"
	daos_s3 start --pool tank --listen "127.0.0.1:$((port + 1))" >gateway.log 2>&1 &
	eventually s3 served -I
	copy s3://served served.back 2>said
	grep 'linked: it links to another container' said
	diff -r -x linked served served.back
	unmount "$work/served"
}

refused_state_is_told() {
	moody_s3
	mounted tank sealed
	mkdir sealed/dir
	echo data >sealed/dir/file
	backup sealed s3://bucket/backup <&- >&- 2>&- # its notice must not go into a socket
	unmount "$work/sealed"
	eventually s3 bucket/sealed -X PUT -d ''
	says "verifies no checksums" copy s3://bucket/backup/dir unsealed
}

habits_of_servers() {
	moody_s3
	mounted tank habits
	touch habits/{1..200}
	head -c 9M /dev/urandom >habits/large
	cat >keys <<-'END'
		#!/bin/bash
		end=$(($(date +%s) + 3))
		echo "{\"Version\": 1, \"AccessKeyId\": \"id\", \"SecretAccessKey\": \"test\", \"SessionToken\": \"$end\",
			\"Expiration\": \"$(date -u -d @$end +%FT%T+00:00)\"}"
	END
	printf '[default]\ncredential_process = bash %s\n' "$PWD/keys" >config
	eventually s3 bucket/forgetful -X PUT -d ''
	eventually s3 bucket/slow -X PUT -d ''
	AWS_CONFIG_FILE=$PWD/config env -u AWS_ACCESS_KEY_ID -u AWS_SECRET_ACCESS_KEY daos filesystem backup habits s3://bucket/habits
	eventually s3 bucket/slow -X DELETE
	eventually s3 bucket/archived -X PUT -d ''
	fails_with 'is in an archive class' daos filesystem copy --src s3://bucket/habits --dst frozen
	echo new >habits/new
	says 'lifecycle rule' backup habits s3://bucket/habits
	comes_back habits s3://bucket/habits
	unmount "$work/habits"
}

equal_inodes_stay_apart() { # a later copy stores another file under the same inode number, size and time
	moody_s3
	mkdir staging
	echo one >staging/a
	ln staging/{a,b}
	ln staging/a outside
	touch -d @1000 staging/a
	copy staging/. s3://bucket/staged/
	mv staging/{a,c}
	mv staging/{b,d}
	echo two >staging/c
	touch -d @1000 staging/c
	copy staging/. s3://bucket/staged/
	copy s3://bucket/staged unstaged
	[ "$(cat unstaged/{a,b,c,d} | xargs)" = "one one two two" ]
}

repeated_copy_joins_links() { # a killed copy may have left either name, and the next one may begin with the other
	local name
	moody_s3
	mkdir linked
	echo one >linked/a
	ln linked/{a,b}
	copy linked/. s3://bucket/linked/
	copy s3://bucket/linked/. linked.back
	for name in a b; do
		rm "linked.back/$name"
		copy s3://bucket/linked/. linked.back --threads 1
		[ linked.back/a -ef linked.back/b ]
	done
}

parts_read_one_state() {
	local day
	mounted tank nightly
	for day in 1 2; do
		echo $day | tee nightly/{a..l} >/dev/null
		backup nightly nightly.backup
		[ $day = 2 ] || copy nightly.backup/. nightly.back --part 1/2
	done
	fails_with "1 of its parts have copied another state" copy nightly.backup/. nightly.back --part 2/2
	copy nightly.backup/. nightly.back --part 1/2
	equal nightly nightly.back
	unmount "$work/nightly"
}
