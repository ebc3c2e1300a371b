# shellcheck shell=bash disable=SC2016
# In a shared container, users are charged for exactly their files, whatever the administrator does (docs/operation/quotas.md).
# $DAOS_TEST_SEED varies charges_follow_files.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests clone_keeps_users restore_exceeds_quotas rollback_at_the_limit checker_corrects_accounts time_stays_after_rollback charges_follow_files
long_tests former_users_make_room

m=$work/m
setup() {
	mkdir "$m"
	DAOS_LOCAL_TARGETS=2 qs --ranks 4 --size 1GiB --no-copy
	eventually has_replicas 3
}

enter() { # enter CONTAINER: mount it at $m
	c=$1
	! grep -qF " $m " /proc/mounts || unmount "$m" # it does not answer after a forced rollback
	dfuse -m "$m" --pool tank --cont "$c" --multi-user
	chmod 777 "$m"
}
shared_create() { daos container create --type=POSIX --properties="user_directories:on${2:+,$2}" "${@:3}" tank "$1"; }
begin() {
	need_users
	shared_create "$@"
	enter "$1"
}
end() {
	unmount "$m"
	dmg pool set-quota tank --default --size none --files none
	daos container destroy --force tank "$c"
}
by() { (cd "$m" && run_as "$1" bash -euc "$2; sync ."); } # by USER COMMANDS
agrees() { daos -j container list-quotas tank "$c" | python3 "$helpers/programs/charges.py" compare "$m"; }
settles() { sync "$m" && within 10 agrees; } # members hear of a commit later than the client
is_listed() { daos container list-quotas tank "$c" | grep "^user *$1@"; }
checked() { # checked [OPTION...]: the report is in the file `said`
	unmount "$m"
	daos filesystem check "$@" tank "$c" | tee said
	enter "$c"
}

clone_keeps_users() {
	users_files() { daos -j container list-quotas tank "$1" | jq -c '[.response.usage[] | select(.type == "user") | [.name, .files]]'; }
	are_alike() { [ "$(users_files original)" = "$(users_files clone)" ]; }
	begin original
	by "$user1" 'mkdir -p mine/project'
	daos filesystem set-quota --path "$m/mine/project" --size 1GiB
	by "$user1" 'touch mine/project/{1..3}'
	python3 "$helpers/programs/charges.py" settle "$m" 20000 20599 # so many that some get other numbers than their hashes
	daos container clone --src daos://tank/original --dst daos://tank/clone
	daos container get-prop tank clone user_directories | grep -w on
	within 10 are_alike
	users_files clone | jq -e "length == 601 and any(. == [\"$user1@\", 5])"
	daos container destroy tank clone
	dmg pool update-acl tank -e "A::$user2@:rc"
	daos container create-snap tank original --snap=given
	daos container update-acl tank original -e "A::$user2@:rwta"
	says 'count only for you' as_other_user daos container clone --src daos://tank/original --snap=given --dst daos://tank/theirs
	omits "$user1@" as_other_user daos container list-quotas tank theirs
	as_other_user daos container destroy tank theirs
	end
}

restore_exceeds_quotas() {
	begin restored
	by "$user1" 'mkdir mine; for i in $(seq 12); do head -c 300k /dev/urandom >mine/$i; done; ln -s mine top'
	daos container create-snap tank "$c" --snap=old
	by "$user1" 'rm -r mine/* top'
	dmg pool set-quota tank --default --size 1MiB --files 5
	says "user $user1@ now exceeds the quota of files" daos filesystem restore --snap=old --path "$m"
	[ "$(find "$m" -user "$user1" | wc -l)" = 14 ]
	settles
	fails_with 'Disk quota exceeded' by "$user1" 'dd of=mine/more conv=fsync </dev/null'
	end

	# The owner's quota gives way too, but not that of the container.
	daos container create --type=POSIX tank owned
	daos filesystem copy --src "$small_tree" --dst daos://tank/owned/tree
	daos container create-snap tank owned --snap=old
	dmg pool set-quota tank --user root@ --files 5
	says "user root@ now exceeds" daos filesystem restore --snap=old --path daos://tank/owned/tree --dst daos://tank/owned/again
	dmg pool set-quota tank --user root@ --files default
	daos container set-prop tank owned quota_files:5
	fails_with 'quota' daos filesystem restore --snap=old --path daos://tank/owned/tree --dst daos://tank/owned/third
	daos container destroy tank owned
}

rollback_at_the_limit() {
	local rollback=(daos container rollback tank rolled --snap=old --force --no-snapshot)
	begin rolled
	by "$user1" 'mkdir a b; touch a/{1..6} top; head -c 1M /dev/urandom >a/large'
	daos container create-snap tank rolled --snap=old
	by "$user1" 'mv a/1 b/1; mv top other; rm a/large; head -c 3M /dev/urandom >b/newer'
	dmg pool set-quota tank --default --size 1MiB --files 8 # the user exceeds both
	"${rollback[@]}"
	enter rolled
	[ "$(cd "$m" && echo top */*)" = "top a/1 a/2 a/3 a/4 a/5 a/6 a/large" ]
	settles
	dmg pool set-quota tank --default --size none
	by "$user1" 'rm a/2'
	fails_with "up to 1 more files, and the quota of user $user1@" "${rollback[@]}"
	dmg pool set-quota tank --default --size 1MiB --files none
	by "$user1" 'rm a/large'
	fails_with "and the quota of user $user1@" "${rollback[@]}"
	end

	# The same for the owner of a container, who is not root.
	allow_users tank
	as_user daos container create --type=POSIX tank own
	as_user daos filesystem copy --src "$small_tree" --dst daos://tank/own/first
	as_user daos container create-snap tank own --snap=old
	as_user daos filesystem find daos://tank/own/first -delete
	as_user daos filesystem copy --src "$small_tree" --dst daos://tank/own/second
	dmg pool set-quota tank --default --files 5
	as_user daos container rollback tank own --snap=old
	as_user daos filesystem find daos://tank/own/first >/dev/null
	dmg pool set-quota tank --default --files none
	as_user daos container destroy tank own
}

checker_corrects_accounts() {
	need_users
	gcc -o "$work/damage" "$helpers/programs/damage.c" -I"$prefix/include" -L"$prefix/lib64" -Wl,-rpath,"$prefix/lib64" -ldaos
	daos container create --type=POSIX tank checked
	enter checked
	by "$user1" 'mkdir old; touch old/file'
	daos container set-prop tank checked user_directories:on
	enter checked
	by "$user1" 'touch lost kept given'
	by "$user2" 'touch theirs'
	chown "$user2" "$m/given"
	./damage tank checked lose lost
	checked
	grep "User $user1@ was charged for 1 files that are gone, and not for 0" said
	grep "file of $user1@ that counts for no user: /old$" said
	grep "file of $user2@ that counts for $user1@: /given$" said
	grep 'daos filesystem copy' said
	not grep 'Objects of programs\|old/file\|/kept' said
	checked --flags=relink
	checked
	not grep 'was charged' said
	is_listed "$user1" | awk '$(NF - 2) == 2' | grep .

	# The advice works, and a user without files leaves the list.
	for name in old given; do
		daos filesystem copy --src "$m/$name" --dst "$m/$name.new"
		rm -r "${m:?}/$name"
		mv "$m/$name.new" "$m/$name"
	done
	settles
	checked
	not grep 'that counts for' said
	rm "$m"/{given,theirs}
	eventually not is_listed "$user2"
	end
}

time_stays_after_rollback() {
	local first class
	need_users
	time_of() { enter "$c" && stat -c %y "$m"/*; }
	shared_create timed rd_fac:0
	enter timed
	for class in SX RP_2G4 EC_2P1G2; do
		daos filesystem set-attr --path "$m/$class" --oclass=$class --chunk-size=256KiB
		head -c 40000 /dev/urandom >"$m/$class"
	done
	daos container create-snap tank timed --snap=old
	for class in SX RP_2G4 EC_2P1G2; do dd if=/dev/urandom of="$m/$class" bs=256k seek=1 count=1 conv=notrunc,fsync; done
	unmount "$m"
	daos container rollback tank timed --snap=old
	first=$(time_of)
	daos container destroy-snap tank timed --snap=old
	for _ in {1..9}; do # aggregation deletes an empty shard after a minute
		sleep 10
		[ "$(time_of)" = "$first" ]
	done
	end
}

former_users_make_room() {
	begin visited
	python3 "$helpers/programs/charges.py" visit "$m" 20000 36383
	eventually by "$user1" 'touch late'
	python3 "$helpers/programs/charges.py" visit "$m" 40000 40999
	settles
	end
}

# --- the random test; each of these functions is one operation ---

users_work() { python3 "$helpers/programs/charges.py" work "$m" "$seed.$((++work_nr))" "$user1" "$user2" "$user3" && settles; }
go_on_in() { # go_on_in CONTAINER: it replaces the present one
	local former=$c
	enter "$1"
	daos container destroy tank "$former"
}
op_clone() {
	daos container clone --src "daos://tank/$c" --dst daos://tank/cloned
	go_on_in cloned
}
op_copy() {
	daos filesystem copy --src "daos://tank/$c" --dst daos://tank/copied
	go_on_in copied
}
op_copy_from_afar() { # this system stands in for the destination's
	shared_create sent
	daos filesystem copy --src "daos://tank/$c/." --dst local:daos://tank/sent
	go_on_in sent
}
op_backup_and_restore() {
	daos filesystem backup "daos://tank/$c" "$work/backup"
	daos filesystem copy --src "$work/backup" --dst daos://tank/brought_back
	rm -r "$work/backup"
	go_on_in brought_back
}
op_backup_to_container() {
	local source=$c
	daos filesystem backup "daos://tank/$c" daos://tank/backup
	users_work
	daos filesystem backup "daos://tank/$c" daos://tank/backup
	enter backup
	settles
	enter "$source"
	daos container destroy tank backup
}
op_restore() {
	daos container create-snap tank "$c" --snap=restored
	rm -r "${m:?}"/*
	daos filesystem restore --snap=restored --path "daos://tank/$c"
	enter "$c"
}
op_rollback() {
	daos container create-snap tank "$c" --snap=rolled
	users_work
	unmount "$m"
	daos container rollback tank "$c" --snap=rolled
	enter "$c"
}
op_undelete() {
	unmount "$m"
	dmg pool set-prop tank keep_destroyed:1d
	daos container destroy tank "$c"
	daos container undelete tank "$c"
	dmg pool set-prop tank keep_destroyed:0
	enter "$c"
}
op_migration() { daos filesystem migrate --oclass=RP_3G1 "daos://tank/$c"; }
op_recovery() {
	local meta
	unmount "$m"
	qs --stop
	find "$work/sys/storage" -name ms.meta | tail -n +2 | while read -r meta; do rm "${meta%meta}"*; done
	daos_server ms recover -o "$work/sys/etc/daos_server.yml"
	qs --no-copy
	eventually has_replicas 3
	whole tank
	enter "$c"
}
op_loss() {
	local rank=$((RANDOM % 4))
	shared_create weak rd_fac:0 --dir-oclass=S2
	daos filesystem copy --src "daos://tank/$c/." --dst daos://tank/weak
	go_on_in weak
	unmount "$m"
	dmg system stop --ranks=$rank
	dmg pool exclude tank --ranks=$rank --force --wait
	daos container set-prop tank weak status:HEALTHY
	dmg system start --ranks=$rank
	daos filesystem check --flags=evict,unlink,relink tank weak
	daos filesystem check --flags=remove tank weak
	eventually dmg pool reintegrate tank --ranks=$rank --wait
	enter weak
	# The walk goes by owners, which found files and files with hard links may have lost to root.
	rm -rf "$m/lost+found"
	find "$m" -type f -user root -delete
}

charges_follow_files() {
	local seed=${DAOS_TEST_SEED:-1} work_nr=0 op
	local ops=(clone copy copy_from_afar backup_and_restore backup_to_container restore rollback undelete migration recovery loss)
	echo "DAOS_TEST_SEED=$seed"
	RANDOM=$seed
	begin first
	users_work
	while [ ${#ops[@]} -gt 0 ]; do
		op=$((RANDOM % ${#ops[@]}))
		users_work
		echo "--- ${ops[op]}"
		"op_${ops[op]}"
		settles
		ops=("${ops[@]:0:op}" "${ops[@]:op+1}")
	done
	users_work
	checked
	not grep 'charged for\|counts for\|counted for' said
	end
}
