# shellcheck shell=bash disable=SC2119
# The model of the mover: copies, backups and restores are killed at drawn moments and repeated. After each round, the copy and every
# kept state of every kind of destination come back. rsync judges them.
# A second one draws mounts inside and above the trees, and has an ordinary account at the second site.
# A third, faithful.py, changes the source during a run, and compares permissions.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests repeated_copy_completes_root every_state_comes_back mounts_are_seen copies_are_faithful access_never_widens
full_tests collision_leaves_no_wrong_data

job() { # job NAME: a new mount, whose first files have the numbers that those of all others have
	local classes=(S1 S2 SX RP_2GX) class file
	dfuse -m "$work/job" --pool lake --cont changing
	for _ in {1..12}; do
		class=${classes[RANDOM % 4]}
		[ -d "job/$class" ] || { mkdir "job/$class" && daos filesystem set-attr --path "job/$class" --oclass "$class"; }
		file=job/$class/$1.$RANDOM
		printf '%40000s' "$file" >"$file"
		touch -d 2020-01-01 "$file"
	done
	for file in job/[SR]*/*; do
		case $((RANDOM % 6)) in
		0 | 1 | 2) mv "$file" "${file%/*}/$1.$RANDOM" ;;
		3) ln "$file" "${file%/*}/$1.$RANDOM" ;;
		esac
	done
	mkdir -p job/tree
	churn job/tree "$seed.$1" 6
	unmount "$work/job"
}

killed_nr=0 took_ms=200
interrupted() { # interrupted COMMAND...: kill it once or twice, within the time that the last whole command took, and then let it end
	local ms status begin
	for _ in $(seq $((1 + RANDOM % 2))); do
		ms=$((1 + RANDOM % took_ms)) status=0 begin=${EPOCHREALTIME/./}
		timeout --foreground --preserve-status -s KILL "${ms}e-3" "$@" >attempt || status=$?
		[ $status = 137 ] || break
		killed_nr=$((killed_nr + 1))
	done
	if [ "$status" = 137 ]; then
		begin=${EPOCHREALTIME/./}
		"$@" >attempt
	else
		[ "$status" = 0 ]
	fi
	took_ms=$((1 + (${EPOCHREALTIME/./} - begin) / 1000))
	cat attempt
}

is_copied_back() { # is_copied_back DIRECTORY URL [OPTION...]
	rm -rf back
	interrupted daos filesystem copy --src "$2/." --dst back --keep-set-id "${@:3}"
	chmod --reference "$1" back # a copy that is killed after its last step but one leaves the top without attributes
	touch -r "$1" back
	equal "$1" back
}

copies_come_back() { # copies_come_back ROUND
	local to past=$((1 + RANDOM % $1))
	for to in "copy$1" "$mnt/copy$1" "daos://tank/copy$1" "local:daos://tank/far.copy$1" "s3://bucket/copy$1"; do
		interrupted daos filesystem copy --src daos://lake/changing --dst "$to" --keep-set-id
		is_copied_back "was$1" "$to"
	done
	for to in "restored$1" "$mnt/restored$1"; do
		interrupted daos filesystem restore --snap "round$past" --path daos://lake/changing/tree --dst "$to" --keep-set-id
		equal "was$past/tree" "$to"
	done
}

repeated_copy_completes_root() {
	need_users
	in_dir "$home1" 'mkdir -m 700 private && touch private/file && chmod 0 private/file'
	not as_user daos filesystem copy --src "$home1/private/." --dst daos://tank/private
	in_dir "$home1" 'chmod 600 private/file'
	as_user daos filesystem copy --src "$home1/private/." --dst daos://tank/private
	as_user daos filesystem copy --src daos://tank/private --dst "$home1/private.back"
	equal "$home1/private" "$home1/private.back"
}

every_state_comes_back() {
	local seed=${DAOS_TEST_SEED:-1} round to name keep
	local places=(changing.dir daos://tank/shelf local:daos://tank/far s3://bucket/changing s3://versioned/changing)
	local -A round_of
	RANDOM=$seed
	if command -v minio >/dev/null; then minio_s3; else moody_s3; fi
	dmg pool create --ranks=0-1 --scm-size=64MiB --nvme-size=128MiB lake
	daos container create --type=POSIX --properties=rd_fac:0 lake changing
	mkdir job
	for round in 1 2 3 4 5; do
		echo "seed $seed, round $round"
		[ $round != 2 ] || dmg pool extend lake --ranks=2 --wait
		job "a$round"
		job "b$round"
		[ $round != 4 ] || daos filesystem migrate --oclass RP_2G1 daos://lake/changing
		dfuse -m "$work/job" --pool lake --cont changing --read-only
		rsync -aHAX --modify-window=-1 job/ "was$round"
		unmount "$work/job"
		daos container create-snap lake changing --snap "round$round"
		copies_come_back $round
		for to in "${places[@]}"; do
			keep=()
			[[ $to != *daos://* ]] || keep=(--keep 20)
			interrupted daos -j filesystem backup daos://lake/changing "$to" --force --keep-set-id "${keep[@]}" --threads $((1 + RANDOM % 4)) >said
			comes_back "was$round" "$to"
			[[ $to = *daos://* || $to = *versioned* ]] || continue
			daos -j filesystem list-backups "$to" | jq -r '.response[].snapshot' >kept
			grep -x "$(jq -r .response.snapshot said)" kept
			while read -r name; do # a run that was killed at its very end has left a state of this round too
				: "${round_of[$to $name]:=$round}"
				is_copied_back "was${round_of[$to $name]}" "$to" --snap "$name" </dev/null
			done <kept
			[ "$(while read -r name; do echo "${round_of[$to $name]}"; done <kept | uniq | wc -l)" = $round ]
		done
	done
	echo "$killed_nr commands were killed"
	[ "$killed_nr" -ge 20 ]
}

# --- the same with mounts: plain reads through the source's path are the model ---

mount_undo=() # the mount points of a round
mount_at() { # mount_at POINT ARGUMENT of mount...
	mount "${@:2}" "$1"
	mount_undo=("$1" "${mount_undo[@]}")
}
dfuse_at() { # dfuse_at POINT CONTAINER [OPTION...]
	dfuse -m "$1" --pool tank --cont "${@:2}"
	mount_undo=("$1" "${mount_undo[@]}")
}

source_draw() { # mount the container at $view, and set $from to one of several ways to its directory "top"
	view=$work/view
	[ $((RANDOM % 2)) = 0 ] || view=$mnt/view # in another container
	dfuse_at "$view" drawn
	from=$view/top
	case $((RANDOM % 4)) in
	0) mount_at "$mnt/bind" --bind "$from" && from=$mnt/bind ;;
	1) mount_at "$work/bind" -t tmpfs below && mount_at "$work/bind" --bind "$view" && from=$work/bind/top ;;
	2) ln -sfn "$from" "$mnt/link" && from=$mnt/link/ ;;
	esac
}

points_draw() { # cover some entries of $from, also those of the last round, and set $points to their paths in it
	local point other drawn=() all
	mapfile -d '' all < <(cd "$from" && find . -mindepth 1 \( -type d -o -type f -size 1 \) -printf '%P\0' | sort -z)
	for point in "${points[@]}"; do [ $((RANDOM % 3)) = 0 ] || drawn+=("$point"); done
	drawn+=("${all[RANDOM % ${#all[@]}]}" "${all[RANDOM % ${#all[@]}]}")
	points=()
	for point in "${drawn[@]}"; do
		[[ $(realpath -m "$from/$point") = "$(realpath "$from")/$point" && (-d $from/$point || -f $from/$point) ]] || continue
		for other in "${points[@]}"; do [[ $point/ != "$other"/* && $other != "$point"/* ]] || continue 2; done
		points+=("$point")
		if [ -f "$from/$point" ]; then
			mount_at "$from/$point" --bind "$work/elsewhere/file"
			continue
		fi
		case $((RANDOM % 4)) in
		0) mount_at "$from/$point" -t tmpfs disk && echo "$round" >"$from/$point/shown" ;;
		1) mount_at "$from/$point" --bind "$work/elsewhere" ;;
		2) mount_at "$from/$point" --bind "$view/beside" ;;
		3) dfuse_at "$from/$point" drawn --snap "round$((round - 1))" ;;
		esac
	done
}

ancestors() { # ancestors PATH now|before: the inode numbers of the directories above it, from the list of this or the last round
	local path=$1
	while [[ $path = */* ]]; do
		path=${path%/*}
		if [ "$2" = now ]; then echo "${inodes[$path]}"; else echo "${old_inodes[$path]:-none}"; fi
	done
}

kept_as_before() { # kept_as_before POINT RESTORE LAST_RESTORE
	[ "$(ancestors "$1" now)" = "$(ancestors "$1" before)" ] || return 0
	if [[ -e $3/$1 || -L $3/$1 ]]; then
		rsync -rlDn --checksum --delete -i "$3/$1" "$2/${1%"${1##*/}"}" | tee differences
		[ ! -s differences ]
	else
		[[ ! -e $2/$1 && ! -L $2/$1 ]]
	fi
}

mounts_are_seen() {
	local seed=${DAOS_TEST_SEED:-1} round view from point points=() nr to omitted inode path
	local places=("$mnt/archive/all/drawn" daos://tank/drawn.shelf local:daos://tank/drawn.far s3://bucket/all/drawn)
	local -A inodes=() old_inodes
	local LC_ALL=C # some names are not UTF-8
	RANDOM=$seed
	need_users
	export DAOS_REMOTE_PROGRAM="setpriv --reuid=$user2 --regid=$user2 --init-groups daos_remote" # an ordinary account at the second site
	if command -v minio >/dev/null; then minio_s3; else moody_s3; fi
	daos container create --type=POSIX tank drawn
	mkdir -p changes view bind elsewhere published "$mnt"/{archive,view,bind} last.{0,1,2,3}
	echo elsewhere >elsewhere/file
	mount -t tmpfs archive "$mnt/archive" || skip "cannot mount a tmpfs"
	mkdir "$mnt/archive/all"
	dfuse -m "$work/changes" --pool tank --cont drawn
	mkdir changes/{top,beside}
	echo beside >changes/beside/file
	churn changes/top "$seed.0" 20
	for round in $(seq "$([ "${DAOS_TEST_LONG:-0}" = 0 ] && echo 6 || echo 30)"); do
		daos container create-snap tank drawn --snap "round$((round - 1))"
		churn changes/top "$seed.$round" 10
		mkdir -p changes/top/lasting
		old_inodes=()
		for path in "${!inodes[@]}"; do old_inodes[$path]=${inodes[$path]}; done
		inodes=()
		while IFS=' ' read -r -d '' inode path; do inodes[$path]=$inode; done < <(find changes/top -mindepth 1 -type d -printf '%i %P\0')
		source_draw
		if [ $((round % 5)) = 1 ]; then points=(); else points_draw; fi
		echo "seed $seed, round $round: from $from, mounts at ${points[*]@Q}"
		omitted=()
		for point in "${points[@]}"; do omitted+=("--exclude=/$point"); done

		rm -rf seen
		daos filesystem copy --src "$from/." --dst seen
		rsync -rlDn --checksum --delete -i "$from/" seen/ | tee differences
		[ ! -s differences ]
		diff <(daos filesystem find "$from" -type f -printf '%P\0' | sort -z | tr '\0' '\n') \
			<(find "$from" -type f -printf '%P\0' | sort -z | while IFS= read -r -d '' path; do
				for point in "${points[@]}"; do [[ $path/ != "$point"/* ]] || continue 2; done
				echo "$path"
			done)

		for nr in "${!places[@]}"; do
			to=${places[nr]}
			backup -j "$from" "$to" --force >said
			said ".left_out | length == ${#points[@]}"
			backup "$from" "$to" --check
			rm -rf back
			if [[ $to = */all/* ]]; then # from one level higher
				daos filesystem copy --src "${to%/*}" --dst above --keep-set-id
				rm -r above/drawn/.daos-backup
				if [[ $to != s3:* ]]; then # the copy is as closed as the backup
					[ $((0$(stat -c %a above/drawn) & 077)) = 0 ]
					chmod --reference "$from" above/drawn
				fi
				touch -r "$from" above/drawn
				mv above/drawn back
				rm -r above
			else
				daos filesystem copy --src "$to" --dst back --keep-set-id
			fi
			rsync -aHAXn --checksum --delete --modify-window=-1 -i "${omitted[@]}" "$from/" back/ | tee differences
			[ ! -s differences ]
			for point in "${points[@]}"; do kept_as_before "$point" back "last.$nr"; done
			rm -rf "last.$nr"
			mv back "last.$nr"
		done
		rsync -rlDn --checksum --delete -i --exclude=/.daos-backup "last.0/" "${places[0]}/" | tee differences
		[ ! -s differences ]

		dfuse_at "$work/published" drawn --snap "round$((round - 1))"
		rm -rf archived
		if backup published/top archived; then equal published/top archived; else [ ! -e archived ]; fi
		for point in "${mount_undo[@]}"; do umount "$point"; done
		mount_undo=()
	done
	umount "$mnt/archive"
	unmount "$work/changes"
}

copies_are_faithful() {
	mkdir plain disk
	mount -t tmpfs plain plain || skip "cannot mount a tmpfs"
	mount -t tmpfs disk disk
	trap 'umount plain disk' EXIT
	cc -shared -fPIC -w -o drawn_disk.so "$helpers/programs/drawn_disk.c"
	moody_s3
	daos container create --type=POSIX tank faithful
	mkdir faithful
	dfuse -m "$work/faithful" --pool tank --cont faithful
	python3 "$helpers/backup/faithful.py" "${DAOS_TEST_SEED:-1}" "${DAOS_TEST_SEEDS:-40}" "$work"/{faithful,plain,disk,drawn_disk.so}
	unmount "$work/faithful"
}

collision_leaves_no_wrong_data() { # although the files have the same size and time
	local name
	mkdir folding
	mount -t tmpfs folding folding || skip "cannot mount a tmpfs"
	trap 'umount folding' EXIT
	cc -shared -fPIC -w -o drawn_disk.so "$helpers/programs/drawn_disk.c"
	folds() { LD_PRELOAD=$work/drawn_disk.so DISK_DEV=$(stat -c %d folding) DISK_FOLDS=1 daos filesystem "$@"; }
	mounted tank twins
	mkdir twins/dir
	touch twins/{1..4} # a backup removes at most half of the files
	for name in file dir/file link; do echo small >"twins/$name"; done
	ln twins/link twins/link.other
	touch -d @1600000000 twins/{file,dir/file,link}
	folds backup twins folding/backup
	mkdir twins/DIR
	for name in FILE DIR/file LINK; do echo LARGE >"twins/$name"; done
	ln twins/LINK twins/first
	touch -d @1600000000 twins/{FILE,DIR/file,LINK}
	fails_with "ignores case" folds backup twins folding/backup
	fails_with "ignores case" folds copy --src twins/. --dst folding/copy
	rm -r twins/{FILE,DIR,LINK}
	folds backup twins folding/backup
	folds copy --src twins/. --dst folding/copy
	for name in backup copy; do
		diff -r -x .daos-backup twins "folding/$name"
		[ "$(stat -c %Y "folding/$name"/{file,dir/file,link,first} | uniq)" = 1600000000 ]
		[ "folding/$name/link" -ef "folding/$name/link.other" ]
	done
	unmount "$work/twins"
}

access_never_widens() {
	local change dir pid
	mkdir -p split ram listed/d{1..9}
	echo same >split/a
	ln split/a split/b
	daos filesystem copy --src split/. --dst split.copy
	cp -p --remove-destination split/a split/b
	chmod 600 split/b
	daos filesystem copy --src split/. --dst split.copy
	touch -r split split.copy
	equal split split.copy

	mkdir parts
	touch parts/{1..40}
	daos filesystem copy --src parts/. --dst parts.copy
	sleep 0.05 # a tick of the kernel's clock
	chmod 600 parts/*
	daos filesystem copy --src parts/. --dst parts.copy --part 1/2
	cp -al parts parts.links
	daos filesystem copy --src parts/. --dst parts.copy --part 2/2
	touch -r parts parts.copy
	equal parts parts.copy

	mount -t ramfs ram ram || skip "cannot mount a ramfs"
	trap 'umount ram' EXIT
	setfacl -m u:4001:rw split/b
	daos filesystem copy --src split/b --dst ram --ignore-unsupported
	[ "$(stat -c %a ram/b)" = 600 ]

	for dir in listed/*; do head -c 9M /dev/urandom >"$dir/large"; done
	daos filesystem copy --src listed --dst listed.copy --threads 1 &
	pid=$!
	until compgen -G 'listed.copy/d*' || ! kill -0 $pid; do :; done
	kill -STOP $pid || true
	for dir in listed/*; do chmod 700 "$dir" && touch "$dir/secret"; done
	kill -CONT $pid || true
	wait $pid
	for dir in listed.copy/*; do [[ ! -e $dir/secret || $(stat -c %a "$dir") = 700 ]]; done

	mounted tank early
	for change in 'chmod 700' 'setfacl -x u:4001' 'chgrp 4002'; do # before the first new file arrives
		rm -rf early/dir early.copy early.backup
		mkdir -m 755 early/dir
		setfacl -m u:4001:rx early/dir
		daos filesystem copy --src early/. --dst early.copy
		backup early early.backup
		chmod 755 early.backup
		$change early/dir
		touch early/dir/{1..40}
		daos filesystem copy --src early/. --dst early.copy --part 1/2
		backup early early.backup --part 1/2
		[ "$(stat -c %a early.{copy,backup}/dir | xargs)" = "700 700" ]
		daos filesystem copy --src early/. --dst early.copy --part 2/2
		backup early early.backup --part 2/2
		equal early/dir early.copy/dir
		equal early/dir early.backup/dir
	done
	unmount "$work/early"

	user_mounted own
	in_dir "$home1" 'mkdir -m 755 own.backup; mkdir own/dir; touch own/file
		setfacl -m u:4001:r own/*; setfattr -n user.a -v 1 own/*; chmod a-w own/*'
	user_backup "$home1/own" "$home1/own.backup"
	[ "$(stat -c %a "$home1/own.backup")" = 700 ]
	as_user daos filesystem copy --src "$home1/own.backup" --dst "$home1/own.back"
	equal "$home1/own" "$home1/own.back" as_user

	mounted tank devices
	mknod devices/null c 1 3
	daos filesystem backup devices devices.backup
	[ ! -e devices.backup/null ]
	backup devices devices.backup
	daos filesystem backup devices devices.backup --exclude nothing # a walk
	comes_back devices devices.backup

	install -d -m 700 -o 4001 devices/private
	backup devices devices.backup
	install -d -m 755 anew/private
	daos filesystem copy --src devices.backup --dst anew
	[ "$(stat -c '%u %a' anew/private)" = "0 700" ]
	unmount "$work/devices"
}
