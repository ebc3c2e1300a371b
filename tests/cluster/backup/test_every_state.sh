# shellcheck shell=bash disable=SC2119
# The random test of backups: after each run, every kept state of every kind of destination comes back. rsync judges them.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests every_state_comes_back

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

every_state_comes_back() {
	local seed=${DAOS_TEST_SEED:-1} round to name
	local places=(changing.dir daos://tank/shelf local:daos://tank/far s3://bucket/changing s3://versioned/changing)
	local -A round_of
	RANDOM=$seed
	if command -v minio >/dev/null; then minio_s3; else moody_s3; fi
	dmg pool create --ranks=0-1 --scm-size=64MiB --nvme-size=128MiB lake
	daos container create --type=POSIX lake changing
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
		for to in "${places[@]}"; do
			backup -j daos://lake/changing "$to" --force >said
			round_of[$(jq -r .response.snapshot said)]=$round
			comes_back "was$round" "$to"
			[[ $to = *daos://* || $to = *versioned* ]] || continue
			daos -j filesystem list-backups "$to" | jq -r '.response[].snapshot' >kept
			[ "$(wc -l <kept)" = $round ]
			while read -r name; do
				rm -rf back
				daos filesystem copy --src "$to" --snap "$name" --dst back --keep-set-id
				equal "was${round_of[$name]}" back
			done <kept
		done
	done
}
