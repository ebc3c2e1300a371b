# shellcheck shell=bash disable=SC2016
# daos filesystem restore, diff and backup, and s3://. rsync judges the results.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests restore_and_diff
default_tests backup_to_directory
full_tests backup_keeps_more
full_tests backup_refused backup_after_errors backup_to_container backup_in_parts backup_killed
full_tests restore_through_links backup_across_projects stored_backup stored_manifest stored_versions stored_unknown
full_tests backup_to_moody_s3 s3_hostile_keys backup_to_minio
long_tests backup_rounds

restore_and_diff() {
	user_mounted work
	local m=$home1/work
	as_user cp -a "$small_tree" "$m/tree"
	in_dir "$m" 'mkdir -p a/b/c secret; echo one >a/b/c/f; ln a/b/c/f a/hard; ln -s b a/link; echo same >same; echo x >secret/f
		head -c 3000000 /dev/urandom >big; cp big moves; touch mode saved; chmod 700 secret; cp -a . ../before'
	as_user daos container create-snap tank work --snap=monday
	in_dir "$m" 'rm -r a secret/f; mv tree wood; mv moves wood/moved; chmod 600 mode; echo new >new; mv new saved; echo x >"two
lines"; printf X | dd of=big bs=1 seek=2000000 conv=notrunc; echo SAME >same; touch -r ../before/same same; flock wood/file1 true'
	as_user daos container create-snap tank work --snap=tuesday
	as_user daos filesystem diff "$m" --from monday --to tuesday >said
	diff -u - said <<-'END'
		removed  a/
		removed  a/b/
		removed  a/b/c/
		removed  a/b/c/f
		removed  a/hard
		removed  a/link
		changed  big
		changed  mode
		changed  same
		changed  saved
		removed  secret/f
		added    two\x0alines
		renamed  tree/ -> wood/
		renamed  moves -> wood/moved
	END
	as_user daos -j filesystem diff daos://tank/work/secret --from monday >said
	said '.changes == [{change: "removed", type: "file", path: "f"}]'
	refused 'swap --from and --to' as_user daos filesystem diff "$m" --from tuesday --to monday
	refused 'has no snapshot "sunday"' as_user daos filesystem restore --snap sunday --path "$m/a"
	refused 'snapshot "tuesday" has no' as_user daos filesystem restore --snap tuesday --path "$m/a"

	# Another user gets what the modes allowed at that time.
	as_user daos container update-acl tank work -e "A::$user2@:rt"
	as_user chmod 755 "$m/secret"
	not as_other_user daos filesystem diff daos://tank/work --from monday --to tuesday >said
	grep -q big said
	not grep secret/f said
	refused 'Permission denied' as_other_user daos filesystem restore --snap monday --path daos://tank/work/secret/f --dst "$home2/f"

	as_user daos filesystem restore --snap monday --path "$m/a/b/c/f"
	[ "$(as_user cat "$m/a/b/c/f")" = one ]
	as_user daos filesystem restore --snap monday --path "$m/a"
	as_user daos filesystem restore --snap monday --path "$m/a/link"
	as_user daos filesystem restore --snap monday --path "$m/same"
	as_user daos filesystem restore --snap monday --path "$m/tree" --dst "$m/again"
	equal "$home1/before/a" "$m/a" as_user
	equal "$home1/before/tree" "$m/again" as_user
	as_user cmp "$home1/before/same" "$m/same"
	as_user daos filesystem copy --snap monday --src "$m/big" --dst "$home1/big"
	cmp "$home1/before/big" "$home1/big"
	as_user daos filesystem copy --src daos://tank/work@monday/big --dst "$home1/by_url"
	cmp "$home1/before/big" "$home1/by_url"
	as_user daos filesystem copy --src "$m/.snapshots/monday/big" --dst "$home1/by_mount"
	cmp "$home1/before/big" "$home1/by_mount"
	equal "$home1/before/a" "$m/.snapshots/monday/a" as_user
	unmount "$m"
}

# A path must not stand for another file than the one that it named in the snapshot.
restore_through_links() {
	mounted tank links
	local path
	mkdir links/{was_dir,run1,run2}
	for path in was_dir run1 run2; do echo "old $path" >links/$path/f; done
	ln -s run1 links/current
	ln -s current links/chain
	ln -s run2 links/steady
	ln -s links outside
	daos container create-snap tank links --snap=old
	rm -r links/was_dir
	ln -s run2 links/was_dir
	ln -sfn run2 links/current
	ln -s run2 links/new
	echo precious >links/run2/f
	for path in {links,outside,daos://tank/links}/{was_dir,current,chain}/f; do
		refused 'leads through the symbolic link' daos filesystem restore --snap old --path "$path"
	done
	refused 'leads through the symbolic link' daos filesystem copy --snap old --src links/was_dir --dst wrong
	refused 'leads through the symbolic link' daos filesystem diff links/was_dir --from old
	refused 'is in a snapshot already' daos filesystem restore --snap old --path links/.snapshots/old/run1
	[ "$(cat links/run2/f)" = precious ]

	daos filesystem restore --snap old --path daos://tank/links/was_dir/f --dst by_url
	daos filesystem restore --snap old --path links/was_dir --dst whole
	daos filesystem restore --snap old --path outside/steady/f --dst by_steady
	daos filesystem restore --snap old --path links/new/f --dst by_new
	[ "$(cat by_url whole/f by_steady by_new | xargs)" = "old was_dir old was_dir old run2 old run2" ]
	daos filesystem restore --snap old --path links/current
	daos filesystem restore --snap old --path daos://tank/links/chain/f
	unmount "$work/links"
}

backup_to_directory() {
	user_mounted daily
	local m=$home1/daily to=$home1/daily.backup
	as_user cp -a "$small_tree" "$m/tree"
	in_dir "$m" 'mkdir locked; head -c 9000000 /dev/urandom >locked/big; ln locked/big tree/second; echo x >locked/f; chmod 555 locked
		mkdir acl; mkfifo bare; setfacl -d -m u:1234:r acl; mkfifo acl/inherits'
	user_backup "$m" "$to" | grep 'Successfully backed up'
	equal "$m" "$to" as_user
	user_backup -j "$m" "$to" >said
	said '.complete and .copy_stats.bytes_written == 0'

	in_dir "$m" 'head -c 5000 /dev/urandom | dd of=locked/big bs=5000 seek=1000 conv=notrunc iflag=fullblock
		ln bare acl/bare; rm bare; mkfifo acl/new; setfacl -b acl/new
		mv tree wood; rm wood/file1; chmod 755 locked; mv locked/f f; chmod 555 locked'
	user_backup -j "$m" "$to" >said
	said '.copy_stats.bytes_written == 5000 and .num_renamed == 3 and .num_removed == 1'
	equal "$m" "$to" as_user
	[ "$(as_user daos -j container list-snaps tank daily | jq '.response | length')" = 1 ]
	as_user daos filesystem copy --src "$to" --dst "$to.back"
	equal "$m" "$to.back" as_user
	not test -e "$to.back/.daos-backup"
	unmount "$m"

	as_user dfuse -m "$m" --pool tank --cont daily --write-behind=all
	in_dir "$m" "mkdir -p late/er; echo delayed >late/er/f; daos filesystem backup . '$to'"
	equal "$m" "$to" as_user
	unmount "$m"
}

backup_refused() {
	mounted tank careful
	cp -a "$small_tree" careful/tree
	mkdir careful/other foreign
	echo mine >foreign/file
	refused 'is not in a container' backup foreign copy
	refused 'is in the container that it would back up' backup careful/tree careful/other
	refused 'not I/N' backup careful copy --part 3/2
	refused 'needs a container' backup careful copy --keep 2
	refused 'neither empty nor a backup' backup careful foreign
	refused 'would remove 1 of the 1 files' backup careful foreign --full
	[ "$(ls -A foreign)" = file ]
	backup careful copy
	local base
	cp -a copy copy.before
	refused 'is the backup of another source' backup careful/other copy
	refused 'is the backup of another source' backup "$mnt" copy --force
	mv careful/tree careful/moved
	backup careful copy # a rename removes nothing
	mv careful/moved careful/tree
	backup -j careful copy >said
	base=$(jq -r .response.snapshot said)
	rm -r careful/tree
	refused 'would remove' backup careful copy
	equal copy.before/tree copy/tree
	daos container destroy-snap tank careful --snap="$base"
	refused 'is based is gone' backup careful copy --force
	refused 'would remove' backup careful copy --full
	equal copy.before/tree copy/tree
	mkdir foreign/.daos-backup
	echo '{' >foreign/.daos-backup/state.json
	refused 'is damaged' backup careful foreign
	backup careful copy --full --force
	equal careful copy
	[ "$(snapshot_nr careful)" = 1 ]
	unmount "$work/careful"
}

backup_keeps_more() { # attributes, a history while a file is unreadable, long links, and no leftovers
	user_mounted more
	local m=$home1/more long
	long=$(printf 'n%.0s' {1..250})
	as_user daos container set-attr tank more color:blue
	in_dir "$m" "echo x >f; for _ in {1..17}; do mkdir $long; cd $long; done; echo x >a; ln a b"
	user_backup "$m" "$home1/more.backup"
	[ "$(find "$home1/more.backup" -type f -links 2 | wc -l)" = 2 ]
	as_user daos filesystem copy --src "$home1/more.backup" --dst daos://tank/more.back
	says blue as_user daos container get-attr tank more.back color
	user_backup "$m" daos://tank/more.shelf --keep 1
	for _ in 1 2; do
		in_dir "$m" 'chmod 600 f; echo y >>f; chmod 0 f'
		not user_backup "$m" daos://tank/more.shelf
	done
	as_user daos -j container list-snaps tank more.shelf >said
	said 'map(.name | endswith(".partial")) == [false, true]'
	unmount "$m"

	mkdir -p from to
	echo unfinished data >to/.daos-copy.0123456789abcdef
	sleep 0.1
	daos filesystem copy --src from/. --dst to
	[ -z "$(ls -A to)" ]
	echo '{' >"$home1/more.backup/.daos-backup/state.json"
	refused 'its state is damaged' daos filesystem list-backups "$home1/more.backup"
}

backup_after_errors() {
	user_mounted errors
	local m=$home1/errors to=$home1/errors.backup
	as_user cp -a "$small_tree" "$m/tree"
	in_dir "$m" 'mkdir gone; echo old >f; echo x >gone/f; touch -d 2020-01-01 f'
	user_backup "$m" "$to"
	# The change keeps the size and the time, and cannot be read.
	in_dir "$m" 'echo new >f; touch -d 2020-01-01 f; chmod 0 f; rm tree/file1'
	not user_backup "$m" "$to" 2>said
	grep 'errors/f: cannot open it: Permission denied' said
	[ -e "$to/tree/file1" ]
	refused 'is an incomplete backup' as_user daos filesystem copy --src "$to/tree" --dst "$to.back"
	in_dir "$m" 'chmod 644 f; mv f g'
	user_backup "$m" "$to"
	equal "$m" "$to" as_user

	# Somebody has removed from the backup what is then renamed.
	rm -r "$to/gone"
	in_dir "$m" 'mv gone here'
	user_backup "$m" "$to"
	equal "$m" "$to" as_user
	# Only --full finds what has changed in the backup alone.
	printf X | dd of="$to/g" conv=notrunc
	touch -d 2020-01-01 "$to/g"
	user_backup "$m" "$to" --full
	equal "$m" "$to" as_user
	unmount "$m"
}

backup_to_container() {
	mounted tank first
	local round names=() keep=(--keep 2)
	for round in 1 2 3; do
		churn first "container$round" 30
		backup -j first daos://tank/second "${keep[@]}" --force >said
		keep=()
		names+=("$(jq -r .response.snapshot said)")
		cp -a first "first.$round"
	done
	[ "$(snapshot_nr second)" = 2 ]
	equals_snapshot tank second "${names[1]}" . first.2
	equals_snapshot tank second "${names[2]}" . first.3
	unmount "$work/first"
}

# No rename crosses the border of a project directory. Only their contents tell the files apart.
backup_across_projects() {
	mounted tank plain
	mounted tank divided
	local name round
	mkdir plain/p
	backup plain divided
	daos filesystem set-quota --path divided/p --size none
	mkdir plain/p/{a,b,kind} plain/c
	for name in p/a/f p/b/f p/one p/two c/f out p/kind/f; do printf '%9s' $name >plain/$name; done
	find plain -type f -exec touch -d 2020-01-01 {} +
	backup plain divided
	for round in 'mv p/a t; mv p/b p/a; mv t p/b' 'mv out p/one' 'mv p/two two' 'rm -r p/a; mv c p/a' \
		'rm -r p/kind; echo file >p/kind' 'mv p/b b; mv two b/f'; do
		(cd plain && eval "$round")
		backup plain divided
		rm -rf back
		daos filesystem copy --src daos://tank/divided --dst back
		equal plain back
		[ -z "$(daos filesystem find divided -name '.daos-copy.*')" ]
	done
	unmount "$work/plain"
	unmount "$work/divided"
}

backup_in_parts() {
	mounted tank shared
	local round part pids
	cp -a "$small_tree" shared/tree
	churn shared parts 30
	backup -j shared parts --part 2/2 >said
	said '(.complete | not) and .parts_left == 1 and .copy_stats.num_files > 0'
	refused 'is an incomplete backup' daos filesystem copy --src parts --dst parts.back
	backup -j shared parts --part 1/2 >said
	said '.complete and .copy_stats.num_files > 0'
	equal shared parts
	for round in 1 2 3; do
		churn shared "parts$round" 30
		pids=()
		for part in 1 2 3; do
			backup shared parts --part $part/3 --force &
			pids+=($!)
		done
		for part in "${pids[@]}"; do wait "$part"; done
		equal shared parts
	done
	unmount "$work/shared"
}

killed_at() { # killed_at N COMMAND...: at its Nth rename in one thread; it may end before
	strace -f -o /dev/null --seccomp-bpf -e trace=renameat,renameat2 -e inject="renameat,renameat2:signal=KILL:when=$1" "${@:2}" || true
}

backup_killed() {
	command -v strace >/dev/null || skip "strace is not installed"
	mounted tank killed
	local at
	churn killed killed 40
	backup killed survivor
	for at in 2 3 4 5 6 8 10 12 15 18; do
		churn killed "killed$at" 25
		killed_at $at daos filesystem backup killed survivor --force --keep-set-id
		churn killed "later$at" 5
		killed_at 3 daos filesystem backup killed survivor --force --keep-set-id
		backup killed survivor --force
		equal killed survivor
		backup killed survivor --check
	done
	[ "$(find survivor/.daos-backup -mindepth 1 -maxdepth 1 -printf '%f\n' | sort | xargs)" = "manifest state.json" ]
	[ "$(snapshot_nr killed)" = 1 ]
	[ "$(daos -j container list-attrs tank killed | jq '.response | length')" = 0 ]
	unmount "$work/killed"
}

s3_rounds() { # s3_rounds CONTAINER: it is mounted, and goes to s3://bucket/CONTAINER
	local round url=s3://bucket/$1
	mkdir "$1/large" "$1/empty"
	mkfifo "$1/fifo"
	setfacl -m u:1234:r "$1/fifo"
	head -c 26000000 /dev/urandom >"$1/large/file"
	cp -a "$tree" "$1/large/tree"
	backup "$1" "$url"
	comes_back "$1" "$url"
	printf X | dd of="$1/large/file" bs=1 seek=9000000 conv=notrunc
	rm -r "$1/large/tree"
	mv "$1/large" "$1/moved"
	refused 'would remove' backup "$1" "$url"
	backup -j "$1" "$url" --force >said
	said '.copy_stats.bytes_written == 8 * 1024 * 1024'
	comes_back "$1" "$url"
	rm "$1/moved/file"
	for round in 1 2 3 4 5; do
		churn "$1" "s3$round" 30
		backup "$1" "$url" --force
		comes_back "$1" "$url"
	done
	backup -j "$1" "$url" --full >said
	said '.copy_stats.bytes_written == 0'
	comes_back "$1" "$url"
	daos filesystem copy --src "$small_tree" --dst s3://bucket/plain/copy --verify
	comes_back "$small_tree" s3://bucket/plain/copy
	refused 'into itself' daos filesystem copy --src s3://bucket/plain --dst s3://bucket/plain/copy
	refused 'NoSuchBucket' backup "$1" s3://absent/x
}

backup_to_moody_s3() {
	moody_s3
	mounted tank moody
	s3_rounds moody
	churn moody outage 40
	http PUT /outage/40
	AWS_MAX_ATTEMPTS=4 not backup moody s3://bucket/moody --force 2>said
	cat said
	grep 'has stopped.*answers 503' said # the answer to a HEAD has no text
	http DELETE /outage
	not daos filesystem copy --src s3://bucket/moody --dst partial 2>said
	grep 'is an incomplete backup' said
	churn moody after 10
	backup moody s3://bucket/moody --force
	comes_back moody s3://bucket/moody
	not grep refused moody.log

	# The files of AWS's tools, as Windows saves them.
	printf '\xef\xbb\xbf[other]\r\naws_access_key_id = a\r\naws_secret_access_key=b\r\n' >credentials
	printf '[profile other]\r\nregion = moon-1\r\n' >config
	(
		unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
		refused 'there are no keys' backup moody s3://bucket/moody
		AWS_PROFILE=other AWS_CONFIG_FILE=config AWS_SHARED_CREDENTIALS_FILE=credentials backup moody s3://bucket/moody
	)
	refused 'a part of the prefix' backup moody s3://bucket/a/../b
	unmount "$work/moody"
}

stored_backup() {
	local sample=$root/tests/formats/backup
	moody_s3 "$sample/bucket.json"
	mkdir expected
	tar -C expected --xattrs --acls -xpf "$sample/tree.tar.xz"
	comes_back expected s3://stored/sample
	refused 'another source, daos://tank/sample' backup "$mnt" s3://stored/sample
}

stored_versions() {
	moody_s3 "$root/tests/formats/backup/bucket4.json"
	daos filesystem copy --src s3://stored/sample --dst versions.back -j >said
	said '.notices == []'
	[ "$(cat versions.back/dir/file)" = text ]
}

stored_unknown() { # the sample has mode 644, but says that its source did not know the mode
	moody_s3 "$root/tests/formats/backup/unknown.json"
	install -m 600 /dev/null unknown.back
	daos filesystem copy --src s3://stored/sample/file --dst unknown.back
	[ "$(cat unknown.back) $(stat -c %a unknown.back)" = "text 600" ]
}

stored_manifest() {
	mkdir listed
	tar -C listed -xpf "$root/tests/formats/backup/manifest.tar.xz"
	daos filesystem copy --src listed --dst daos://tank/listed | grep -F 'Left out:    *.o'
	daos filesystem get-attr tank listed --dfs-path /safe/sparse | grep 'Class = RP_2G1'
	cp "$root/tests/formats/backup/state3.json" listed/.daos-backup/state.json
	daos filesystem copy --src listed --dst listed.back --dry-run --verify -j >said
	said '.notices == []'
	printf X | dd of=listed/safe/sparse bs=1 seek=5000 conv=notrunc
	not daos filesystem copy --src listed --dst listed.back 2>said
	grep 'safe/sparse: .* damaged' said
}

s3_hostile_keys() {
	moody_s3
	mkdir -p guarded/in
	not daos filesystem copy --src s3://hostile/p --dst guarded/in/out 2>said
	cat said
	[ "$(grep -c 'its key is no safe path' said)" = 8 ]
	find guarded -type f -size +0 | LC_ALL=C sort >found
	printf 'guarded/in/out/%s\n' both good sub/good $'tab\there' | diff - found
	[ -d guarded/in/out/folder ]
}

backup_to_minio() {
	minio_s3
	mounted tank real
	s3_rounds real
	AWS_SECRET_ACCESS_KEY=wrong refused 'SignatureDoesNotMatch' backup real s3://bucket/real
	unmount "$work/real"
}

# Each container goes to a directory as a whole, and one of its directories to another.
round_backup() { # round_backup CONTAINER
	backup "$1/part" "$1.part" --force
	backup -j "$1" "$1.whole" --force >said
	backup "$1/part" "$1.part" --check
	backup "$1" "$1.whole" --check
	equals_snapshot rounds "$1" "$(jq -r .response.snapshot said)" . "$1.whole" part "$1.part"
}
round_change() { # round_change ROUND
	local cont
	for cont in rp ec; do
		churn $cont/part "$cont$1" 15
		churn $cont/rest "$cont.$1" 8
		mv $cont/part/a $cont/spare 2>/dev/null || true
		mv $cont/rest/a $cont/part/a 2>/dev/null || true
		mv $cont/spare $cont/rest/a 2>/dev/null || true
	done
}
round_check() {
	round_backup rp
	round_backup ec
}
round_whole() {
	round_change "$1"
	round_check
}

settled() { daos pool query rounds | grep -q 'Data redundancy: normal' && [ "$(dmg system query -v | grep -c Joined)" = 4 ]; }

backup_rounds() {
	dmg pool create --size=1GiB --properties=self_heal:exclude,reclaim:time rounds
	mounted rounds rp --properties=rd_fac:1 --file-oclass=RP_2GX --dir-oclass=RP_2G1
	mounted rounds ec --properties=rd_fac:1,ec_cell_sz:65536 --file-oclass=EC_2P1G1 --dir-oclass=RP_2GX
	mkdir {rp,ec}/{part,rest}
	local round engine
	for round in $(seq 20); do
		echo "$(date +%T) round $round"
		engine=$((round / 4 % 4))
		case $round in
		3 | 11) without stopped $engine round_change "$round" ;; # the changes reach it by a resync
		7 | 19) without stopped $engine round_whole "$round" ;;  # the others report them
		*) round_change "$round" ;;
		esac
		case $round in
		5 | 13) signal_engines KILL ;;
		9) dmg pool exclude rounds --ranks=1 --wait ;;
		15) dmg pool reintegrate rounds --ranks=1 --wait ;;
		8 | 17) sleep 80 ;; # aggregation leaves the last minute alone
		esac
		eventually settled
		round_check
	done
	unmount "$work/rp"
	unmount "$work/ec"
}
