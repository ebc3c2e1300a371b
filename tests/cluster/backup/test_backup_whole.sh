# shellcheck shell=bash disable=SC2016
# Status 0 means that a backup is whole, and a restore brings back everything.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests running_backup_is_not_overtaken inner_backup_is_incomplete
full_tests backup_damaged backup_excludes backup_dry_run backup_lost_parts backup_full_disk backup_manifest_cost
full_tests restore_verifies backup_nested backup_parts_beside_encoding copy_beside_two_writers
full_tests restore_layout restore_s3_objects backup_of_last_release backup_after_truncate backup_troubles

copy() { daos filesystem copy --keep-set-id --src "$1" --dst "${@:2}"; }
findings() { jq -r '.response.findings[] | .finding + " " + .path' said | LC_ALL=C sort | paste -sd ,; }
untouched() { # untouched DIRECTORY COMMAND...
	find "$1" -printf '%p %C@\n' >before
	"${@:2}"
	find "$1" -printf '%p %C@\n' | cmp before -
}
gateway() { # gateway as_user|as_other_user
	unset "${!AWS_@}"
	eval "$("$1" daos s3 key create tank --buckets '*')"
	export AWS_ENDPOINT_URL=http://127.0.0.1:$((port + 1)) AWS_EC2_METADATA_DISABLED=true no_proxy=127.0.0.1
	export AWS_CONFIG_FILE=/nonexistent AWS_SHARED_CREDENTIALS_FILE=/nonexistent
	"$1" daos_s3 start --pool tank --listen "127.0.0.1:$((port + 1))" >gateway.log 2>&1 &
	eventually s3 '' 2>/dev/null
}
user_fs() { # daos filesystem as the first user, with the gateway's key, for at most $limit seconds
	local settings
	mapfile -t settings < <(env | grep '^AWS_')
	as_user env "${settings[@]}" timeout --foreground -s KILL "${limit:-0}" daos filesystem "$@"
}

backup_damaged() {
	mounted tank rot
	local file
	mkdir -p rot/d/gone
	for file in flipped short lost mode sound gone/f; do head -c 100000 /dev/urandom >rot/d/$file; done
	ln -s sound rot/d/link
	backup rot rotten
	mv rot/d rot/e
	backup rot rotten
	untouched rotten backup rot rotten --check
	printf 12345678 | dd of=rotten/e/flipped bs=1 seek=70000 conv=notrunc
	touch -r rot/e/flipped rotten/e/flipped
	truncate -s 5 rotten/e/short
	ln -sfn wrong rotten/e/link
	rm -r rotten/e/{lost,gone}
	chmod 600 rotten/e/mode
	touch rotten/e/stray
	untouched rotten not backup -j rot rotten --check >said
	[ "$(findings)" = "altered e/,altered e/mode,damaged e/flipped,damaged e/link,damaged e/short,extra e/stray,missing e/gone/,missing e/gone/f,missing e/lost" ]
	for file in "rotten rot.back" "rotten rot.back" "rotten/e rot.part" "rotten nowhere --dry-run --verify"; do
		# shellcheck disable=SC2086
		not copy $file 2>said
		[ "$(sed -nE 's/.*\/(\w+): cannot restore it: it is (\w+).*/\2 \1/p' said | sort | xargs)" = \
			"damaged flipped damaged link damaged short missing gone missing lost" ]
	done
	cmp rot/e/sound rot.back/e/sound
	cmp rotten/e/flipped rot.back/e/flipped
	echo precious >kept
	fails_with 'damaged in the backup' copy rotten/e/flipped kept --replace-newer
	[ "$(cat kept)" = precious ]

	backup rot rotten --full
	backup rot rotten --check
	rm rot/e/sound
	for file in rotten/.daos-backup/manifest/*; do
		cp "$file" intact
		printf 12345678 | dd of="$file" bs=1 seek=20 conv=notrunc
		untouched rotten refused 'manifest.* is damaged.*--full' backup rot rotten
		refused 'manifest.* is damaged.*--full' backup rot rotten --check
		rm -r "$file" rot.back
		refused 'manifest.* is damaged.*--full' copy rotten rot.back
		equal rotten rot.back
		mv intact "$file"
	done
	rm -r rotten/.daos-backup/manifest
	backup rot rotten --full
	backup rot rotten --check
	unmount "$work/rot"
}

restore_verifies() {
	user_mounted doubt
	gateway as_user
	s3 doubted -X PUT
	local m=$home1/doubt dir=$home1/doubt.dir to
	in_dir "$m" 'mkdir .daos-s3.x; for f in a b c fixed .daos-s3.x/f; do echo $f >$f; done; ln c d
		setfattr -n user.a -v 1 fixed; chmod 444 fixed; chmod 755 .'
	# A file with the right size and time can have the wrong contents.
	for to in "$dir" daos://tank/doubt-cont s3://doubted/b; do
		user_fs backup "$m" "$to"
		user_fs copy --src "$to" --dst "$home1/sure"
		in_dir "$home1/sure" 'echo X | tee a >c; touch -r ../doubt/a a; touch -r ../doubt/c c'
		user_fs copy --src "$to" --dst "$home1/sure" -j >said
		said '.copy_stats.bytes_written == 4 and .notices == []'
		as_user touch -r "$m" "$home1/sure"
		equal "$m" "$home1/sure" as_user
		rm -r "$home1/sure"
	done
	touch "$dir/stray"
	copy "$dir" strayed -j >said
	said '[.notices[].path] == ["stray"]'
	# Either of two joined names can be read first.
	for to in a:b b:a; do
		cp -a "$dir" "joined$to"
		ln -f "joined$to/${to%:*}" "joined$to/${to#*:}"
		not copy "joined$to" strayed 2>said
		grep "/${to#*:}: cannot restore it: it is damaged" said
		[ "$(cat strayed/{a,b} | xargs)" = "a b" ]
	done
	cp -a "$dir" foreign
	chmod 755 foreign
	not as_other_user daos filesystem copy --src "$work/foreign" --dst "$work/nowhere" --dry-run --verify 2>said
	grep 'cannot be verified without its manifest' said
	unmount "$m"
}

backup_nested() {
	need_users
	gateway as_user
	s3 nest -X PUT
	mounted tank outer
	local to
	mkdir outer/d
	for to in nest daos://tank/nest-cont s3://nest/b; do
		backup outer $to
		refused 'is inside the backup at' backup outer/d $to/d/inner
		refused 'is inside the backup at' backup outer/d $to/d --full --force
		backup outer $to --check
	done
	unmount "$work/outer"
}

backup_excludes() {
	mounted tank choosy
	local pattern round options
	mkdir -p names/{a,b,a.x}/{a,b,c}/{a,d}
	touch names/{,a/,b/c/,a/b/d/}{e,f.o,'*','x\y',7}
	for pattern in a a/ e/ /a /e '*.o' '/*.o' a/b /a/b/ '*/e' '/*/e' 'a/**' 'a/***' 'e/***' '**/e' '/**/e' 'a/**/e' 'a**d' '?.?' '[a-b]' \
		'[!a-d]' '[[:digit:]]' '\*' 'x\y' 'b/*/a' '- a' '+ */,+ *.o,*' 'a,!,b' '+ /a/***,*'; do
		IFS=, read -ra options <<<"$pattern"
		rm -rf ours theirs
		rsync -a "${options[@]/#/--exclude=}" names/ theirs
		copy names ours "${options[@]/#/--exclude=}" >/dev/null
		diff -r ours theirs || { echo "$pattern" && false; }
	done
	refused 'without its end' copy names ours --exclude 'a['

	for round in $(seq 16); do
		options=(--exclude='*.x' --exclude=/a/b --exclude=c/)
		[ $((round / 4 % 2)) = 0 ] || options=(--exclude='d/*' --exclude=b)
		churn choosy "choosy$round" 20
		backup choosy chosen --force "${options[@]}" | grep -F "Left out:    ${options[0]#*=}:"
		backup choosy chosen --check
		rm -rf back
		copy chosen back
		rsync -aHAXn -i --checksum --delete-excluded "${options[@]}" choosy/ back | diff /dev/null -
	done
	unmount "$work/choosy"
}

backup_dry_run() {
	mounted tank dry
	local to
	mkdir dry/d
	touch dry/{d/f,gone,grows,stays}
	for to in wet daos://tank/wet; do
		backup -j dry $to --dry-run --exclude 'g*' >said
		[ "$(findings)" = "copy d/f,copy stays,create d/" ]
		copy dry $to --dry-run | grep -x 'copy *d/f'
		copy dry/stays $to --dry-run | grep -x 'copy *stays'
	done
	not test -e wet
	fails_with DER_NONEXIST daos container query tank wet
	refused 'is not a backup' backup dry wet --check
	backup dry wet
	untouched wet backup -j dry wet --dry-run --exclude gone >said
	[ "$(findings)" = "remove gone" ]
	mv dry/d dry/e
	rm dry/gone
	echo more | tee dry/new >dry/grows
	untouched wet backup -j dry wet --dry-run >said
	[ "$(findings | sed 's/update ,//')" = "copy new,remove gone,rename d/ -> e/,update grows" ]
	untouched wet copy dry wet --dry-run -j >said
	[ "$(findings)" = "copy e/f,copy grows,copy new,create e/" ]
	[ "$(snapshot_nr dry)" = 1 ]
	unmount "$work/dry"
}

copy_beside_two_writers() {
	mounted tank torn --properties=rd_fac:1 --file-oclass=EC_2P1G1
	mkdir torn.other
	dfuse -m "$work/torn.other" --pool tank --cont torn
	python3 "$helpers/backup/torn_copies.py" torn torn.other daos://tank/torn
	unmount "$work/torn.other"
	unmount "$work/torn"
}

night() { # night PART...: of three, one after the other
	local part
	date +%N | tee nights/f{1..20}
	for part; do backup -j nights nightly --part "$part/3" >said; done
}

backup_lost_parts() {
	mounted tank nights
	local came part
	for came in 1 2 3 '1 2' '1 3' '2 3'; do
		# shellcheck disable=SC2086
		night $came
		night 1 2 3
		said .complete
		equal nights nightly
	done
	# After some hours the parts share the work again, and end together although the source keeps changing.
	night 2 3
	sed -i 's/"saved": [0-9]*/"saved": 1/' nightly/.daos-backup/state.json
	for part in 1 2 3; do
		night $part
		said ".parts_left == 3 - $part"
	done
	equal nights nightly
	[ "$(snapshot_nr nights)" = 1 ]
	unmount "$work/nights"
}

backup_full_disk() {
	mounted tank large
	mkdir small
	mount -t tmpfs -o size=10m small small
	touch large/{a,b,c}
	head -c 6M /dev/urandom >large/one
	backup large small
	rm large/one
	head -c 6M /dev/urandom >large/two
	refused 'is full.*--force' backup large small
	refused 'is full.*--force' backup large small
	[ -s small/one ]
	backup large small --force
	equal large small
	# Two versions of one file do not fit.
	echo more >>large/two
	refused 'is full.*--force' backup large small
	backup large small --force
	equal large small
	# Only the snapshot of the stopped run is too large.
	head -c 12M /dev/urandom >large/huge
	refused 'is full.*--exclude' backup large small --force
	rm large/huge
	backup large small
	# Not even the state fits.
	fails_with 'No space left' cp /dev/zero small/filler
	touch large/d
	refused 'is full.*--force' backup large small
	backup large small --force
	backup large small --check
	equal large small
	[ "$(snapshot_nr large)" = 1 ]
	umount small
	unmount "$work/large"
}

# A change and a rename of everything cost the same in a manifest of any size.
backup_manifest_cost() {
	mounted tank many
	local nr
	mkdir many/d
	for nr in 1000 10000; do
		mkdir "files$nr"
		(cd "files$nr" && seq $nr | xargs touch)
		copy "files$nr" many/d
		backup many listed
		touch stamp
		mkdir many/e
		mv many/d many/e/d
		mv many/e many/d
		echo x >"many/d/d/files$nr/1"
		backup many listed
		[ "$(find listed/.daos-backup -type f -newer stamp -exec cat {} + | wc -c)" -lt 2000 ]
	done
	rm listed/d/d/files10000/9999
	not copy listed nowhere --dry-run --verify -j >said
	said '[.errors[].path] == ["listed/d/d/files10000/9999"]'
	unmount "$work/many"
}

layouts() { # layouts POOL CONTAINER
	local path
	for path in / /plain /safe /safe/{file,sub} /later; do
		daos filesystem get-attr "$1" "$2" --dfs-path "$path" | grep -iv oid
	done
}

restore_layout() {
	need_users
	gateway as_user
	s3 vault -X PUT
	mounted tank laid --file-oclass=RP_2G2 --chunk-size=2MiB
	local to nr=0 places=(laid.dir daos://tank/laid_cont s3://vault/laid)
	mkdir laid/{safe,later}
	daos filesystem set-attr --path laid/safe --oclass RP_3G1 --chunk-size 300000
	mkdir laid/safe/sub
	head -c 12M /dev/urandom | tee laid/plain >laid/safe/file
	for to in "${places[@]}"; do backup laid "$to"; done
	fallocate -p -o 2M -l 8M laid/plain
	daos filesystem set-attr --path laid/later --oclass EC_2P1G1
	layouts tank laid >expected
	for to in "${places[@]}"; do
		backup laid "$to"
		copy "$to" daos://tank/laid$((++nr))
		layouts tank laid$nr | diff expected -
		copy "$to/plain" sparse$nr
		cmp laid/plain sparse$nr
		[ "$(du -m sparse$nr | cut -f 1)" -le 5 ]
	done
	[ "$(du -m laid.dir/plain | cut -f 1)" -le 5 ]

	daos container create-snap tank laid --snap=old
	cp -a laid/plain laid/safe/other
	mv laid/safe/other laid/plain
	rm -r laid/safe
	daos filesystem reset-attr --path laid/later
	daos filesystem restore --snap old --path laid/safe/file
	daos filesystem restore --snap old --path laid
	layouts tank laid | diff expected -

	dmg pool create --size=256MiB --ranks=0,1 narrow
	daos container create --type=POSIX tank strict --properties=rd_fac:2
	copy laid.dir daos://narrow/laid 2>said
	[ "$(grep -c 'class RP_3G1 does not fit' said)" = 1 ]
	copy laid.dir daos://tank/strict 2>said
	not grep -v '^NOTICE' said
	grep 'class RP_2G2 does not fit.*default class' said
	daos container destroy tank strict
	dmg pool destroy narrow --recursive --force
	unmount "$work/laid"
}

objects() { # objects BUCKET: what S3 knows
	local key
	for key in small d/large; do
		s3 "$1/$key" -I | grep -iE '^(etag|content-type|last-modified|x-amz-meta)' | sort
		s3 "$1/$key?tagging="
	done
}

# The gateway's user is not the one who makes the backups.
restore_s3_objects() {
	user_mounted objects
	gateway as_other_user
	local m=$home1/objects key to nr=0 places=("$home1/objects.dir" daos://tank/objects-cont s3://cellar/objects)
	as_user daos container update-acl tank objects -e "A::$user2@:rwtT"
	as_user daos container update-acl tank objects -e A::root@:rwtT
	as_user chmod 777 "$m"
	s3 cellar -X PUT
	echo small >small.data
	head -c 5M /dev/urandom >large.data # so large that the gateway stages it
	for key in small d/large; do s3 objects/$key -T "${key#d/}.data" -H content-type:a/b -H x-amz-meta-run:7; done
	for to in "${places[@]}"; do user_fs backup "$m" "$to" | grep 'Left out: *.daos-s3'; done
	s3 'objects/d/large?tagging=' -X PUT -H content-type:text/xml -d '<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>'
	objects objects >expected
	grep "$(md5sum <large.data | cut -c -32)" expected
	for to in "${places[@]}"; do
		user_fs backup "$m" "$to"
		user_fs copy --src "$to" --dst daos://tank/objects$((++nr))
		as_user daos container update-acl tank objects$nr -e "A::$user2@:rwtT"
		objects objects$nr | diff expected -
	done
	as_user daos container clone --src daos://tank/objects --dst daos://tank/cloned
	objects cloned | diff expected -
	as_user daos container create-snap tank objects --snap=old
	for to in "filesystem restore --path daos://tank/objects" "container rollback --force tank objects"; do
		s3 objects/small -T large.data
		s3 objects/d/large -X DELETE
		# shellcheck disable=SC2086
		daos $to --snap=old
		objects objects | diff expected -
	done
	unmount "$m"
}

# Release 5e59c7e2 wrote the same files, a state of version 1, and no manifest.
backup_of_last_release() {
	mounted tank aged
	local part
	churn aged aged 30
	head -c 3M /dev/urandom >aged/large
	for part in 1/1 1/2; do
		echo old >>aged/large
		backup aged aged.dir --part $part
		jq '.version = 1 | del(.manifest, .draft, .saved, .overdue)' aged.dir/.daos-backup/state.json >state.json
		rm -r aged.dir/.daos-backup/*
		mv state.json aged.dir/.daos-backup
		not copy aged.dir nowhere --dry-run --verify 2>said
		grep 'has no manifest yet' said
		echo new >>aged/large
		backup -j aged aged.dir >said
		said '.complete and .copy_stats.bytes_written <= 8'
		backup aged aged.dir --check
		equal aged aged.dir
	done
	unmount "$work/aged"
}

# The servers mend the parity some seconds later, which must not change the file's time.
backup_after_truncate() {
	mounted tank coded --properties=rd_fac:1
	head -c 2300000 /dev/urandom >coded/file
	python3 -c 'import os; os.truncate("coded/file", 1000001)'
	backup coded coded.dir
	sleep 8
	backup -j coded coded.later
	equal coded.dir coded.later
	unmount "$work/coded"
}

# --- the random test ---

room() { # room full|free: of all three destinations
	local cont
	rm -f "$home1/disk/filler"
	[ "$1" = free ] || fallocate -l $(($(stat -f -c %a*%S "$home1/disk") - RANDOM * 8)) "$home1/disk/filler"
	for cont in shelf attic; do
		as_user daos filesystem set-quota tank $cont --dfs-path /p --size "$([ "$1" = free ] && echo none || echo 1MiB)"
	done
}
rebuilt() { dmg pool query tank | grep -qE 'Rebuild (done|idle)'; }
all_parts() { # all_parts DESTINATION HOW
	local part status=0 pids=() first=$RANDOM
	for part in 0 1 2; do
		[ "$2$part" = alone0 ] || [ "$2" != alone ] || break
		user_fs backup "$m" "$1" --force --part "$([ "$2" = alone ] && echo 1/1 || echo $(((first + part) % 3 + 1))/3)" &
		pids+=($!)
		[ "$2" = together ] || wait $! || true
	done
	for part in "${pids[@]}"; do wait "$part" || status=1; done
	return $status
}
trouble_make() { # trouble_make KIND ROUND
	local to
	case $1 in
	unreadable)
		in_dir "$m/tree" "find . -depth -type d -print0 | awk -v RS='\0' -v ORS='\0' 'NR % 3 == $2 % 3' | xargs -0r chmod $((RANDOM % 3 * 3))00"
		;;
	lost_part)
		for to in "${places[@]}"; do user_fs backup "$m" "$to" --force --part $((RANDOM % 3 + 1))/3; done
		as_user python3 "$helpers/backup/churn.py" "$m/tree" "$seed.later$2" 8
		;;
	killed)
		for to in "${places[@]}"; do limit=0.$((RANDOM % 30 + 10)) user_fs backup "$m" "$to" --force || true; done
		as_user python3 "$helpers/backup/churn.py" "$m/tree" "$seed.later$2" 8
		;;
	upload)
		head -c $((RANDOM * 4 + 40000)) /dev/urandom >upload.data
		s3 "troubled/uploads/$((RANDOM % 3))" -T upload.data
		;;
	link)
		in_dir "$m" "mv links* links$2; daos container create --type=POSIX --path links$2/linked$2 tank"
		;;
	rollback)
		unmounted_for "$m" as_user daos container rollback tank troubled --force --no-snapshot --snap="round$(($2 - RANDOM % 3))"
		;;
	full) room full ;;
	rebuild) dmg pool "$([ $((rebuilds++ % 2)) = 0 ] && echo exclude || echo reintegrate)" tank --ranks=3 ;;
	esac
}
restores_equal() { # restores_equal DESTINATION TROUBLE
	local link
	for link in seen/links*/*; do [[ $link = *\* ]] || grep "${link#seen/}: it links to another container" said; done
	rm -rf "$home1/back"
	if [ "$2" = unreadable ]; then copy "$1" "$home1/back"; else user_fs copy --src "$1" --dst "$home1/back" --keep-set-id; fi
	rsync -aHAXn -i --checksum --delete --modify-window=-1 --exclude='.daos-s3.*' --exclude='linked*' seen/ "$home1/back" | diff /dev/null - ||
		{ find seen/{,.snapshots/*/}tree "$home1/back" -type f -printf '%T+ %C+ %s %n %p\n' && false; }
}

# An ordinary user backs up to each kind of destination, with one trouble in every round.
backup_troubles() {
	user_mounted troubled --properties=rd_fac:1
	gateway as_user
	local m=$home1/troubled seed=${DAOS_TEST_SEED:-1} rebuilds=0 round to trouble hows=(alone alone in_turn together)
	local places=("$home1/disk/backup" daos://tank/shelf/p/backup s3://attic/p/backup)
	local troubles=(upload unreadable lost_part link rollback full killed rebuild)
	RANDOM=$seed
	as_user mkdir "$home1/disk" "$home1/p" "$m/tree" "$m/links"
	mount -t tmpfs -o size=300m disk "$home1/disk"
	for to in shelf attic; do
		as_user daos container create --type=POSIX tank $to --properties=rd_fac:1
		user_fs copy --src "$home1/p" --dst daos://tank/$to
	done
	for to in troubled shelf; do as_user daos container update-acl tank $to -e A::root@:rt; done
	room free
	mkdir seen
	for round in $(seq "$([ "${DAOS_TEST_LONG:-0}" = 0 ] && echo 9 || echo 50)"); do
		trouble=${troubles[round <= 8 ? round - 1 : RANDOM % 8]}
		echo "$(date +%T) seed $seed, round $round: $trouble"
		as_user daos container create-snap tank troubled --snap="round$round"
		[ "$round" -le 3 ] || as_user daos container destroy-snap tank troubled --snap="round$((round - 3))"
		as_user python3 "$helpers/backup/churn.py" "$m/tree" "$seed.$round" 15
		trouble_make "$trouble" "$round"
		dfuse -m "$work/seen" --pool tank --cont troubled --read-only
		for to in "${places[@]}"; do
			if all_parts "$to" "${hows[RANDOM % 4]}" 2>said; then
				restores_equal "$to" "$trouble"
			else
				cat said
				echo "incomplete: $trouble, $to"
				grep -qE "$([ "$trouble" = full ] && echo 'is full' || echo 'Permission denied')" said
				[[ $trouble = @(full|unreadable) ]]
			fi
		done
		unmount "$work/seen"
		case $trouble in
		unreadable) in_dir "$m" 'find tree -type d ! -perm -700 -exec chmod u+rwx {} \;' ;;
		full) room free ;;
		rebuild) eventually rebuilt ;;
		esac
	done
	for to in "${places[@]}"; do
		user_fs backup "$m" "$to" --force
		user_fs backup "$m" "$to" --check
	done
	umount "$home1/disk"
	unmount "$m"
}

backup_parts_beside_encoding() { # the servers encode the files meanwhile, which must not leave the backup incomplete
	user_mounted encoded --properties=rd_fac:1 --file-oclass=EC_2P1G1
	as_user python3 "$helpers/backup/churn.py" "$home1/encoded" 1.1 60
	user_fs backup "$home1/encoded" "$home1/encoded.backup"
	for _ in 1 2 3 4; do
		sleep 4 # the backups meet several stages of aggregation
		user_fs backup "$home1/encoded" "$home1/encoded.backup" --part 3/3 | grep "Successfully backed up"
	done
}

running_backup_is_not_overtaken() {
	local name pid
	for name in first second; do
		mkdir "$name"
		seq -f "$name %g" 400 | split -l 1 - "$name/"
		daos filesystem copy --src "$name/." --dst "daos://tank/$name"
	done
	daos filesystem backup daos://tank/first contested --threads 1 2>said.first &
	pid=$!
	until compgen -G 'contested/*' >/dev/null; do :; done
	kill -STOP $pid
	refused 'another backup to contested is running' backup daos://tank/second contested --full --force

	# A backup of another system shows no lock here.
	sed -i 's|daos://tank/|daos://elsewhere/|' contested/.daos-backup/state.json
	says 'this backup gets a new id' backup daos://tank/second contested --full --force
	kill -CONT $pid
	not wait $pid
	backup daos://tank/second contested
	diff -r --exclude=.daos-backup second contested
}

inner_backup_is_incomplete() { # although the backup that holds it is complete
	daos filesystem copy --src "$small_tree/." --dst daos://tank/results
	daos container create --type=POSIX tank archive
	backup daos://tank/results daos://tank/archive/results --part 1/2
	backup daos://tank/archive tape
	fails_with 'is an incomplete backup' daos filesystem copy --src tape/results --dst from-tape
}
