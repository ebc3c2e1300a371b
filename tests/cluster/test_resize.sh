# shellcheck shell=bash disable=SC2154
# Pools that grow, and ranks that leave the system.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests full_pool_grows
full_tests resize_refusals grows_without_a_rank ranks_removed

setup() {
	qs --ranks 6 --size 256MiB --no-copy
	head -c 5000000 /dev/urandom >"$work/input"
	mkdir "$work/m"
}

refused() { not dmg "${@:2}" 2>"$work/said" && grep -- "$1" "$work/said" && [ "$(grep -c ERROR "$work/said")" = 1 ]; }
make_pool() { # make_pool OPTION...: pool p with a mounted container
	dmg pool create "$@" p
	daos container create --type=POSIX --properties=rd_fac:1 --file-oclass=RP_2GX p c
	dfuse -m "$work/m" --pool p --cont c --disable-caching
}
end_pool() {
	for f in "$work"/m/copy*; do cmp "$work/input" "$f"; done
	unmount "$work/m"
	dmg pool destroy --recursive --force p
}
fill_up() { # fill_up LEAST: at least so many more copies fit, and then the pool is full
	local n=0 name
	while name=$(mktemp -u "$work/m/copy.XXXXXX") && cp "$work/input" "$name" 2>"$work/said"; do n=$((n + 1)); done
	grep 'No space left' "$work/said"
	[ ! -e "$name" ] || mv "$name" "$work/m/cut.${name##*.}"
	[ $n -ge "$1" ]
}
nvme_total() { # nvme_total RANK: in MiB
	dmg -j pool query-targets p --rank="$1" | python3 -c 'import json, sys
print(json.load(sys.stdin)["response"]["Infos"][0]["space"][1]["total"] >> 20)'
}
replicas() { dmg -j pool query p | python3 -c 'import json, sys
print(len(json.load(sys.stdin)["response"]["svc_reps"]))'; }
five_replicas() { [ "$(replicas)" = 5 ]; }
reader() { until [ -e "$work/enough" ]; do cmp "$work/input" "$work/m/copy.first"; done; }

full_pool_grows() {
	make_pool --scm-size=16MiB --nvme-size=16MiB --ranks=0-2
	cp "$work/input" "$work/m/copy.first"
	fill_up 2
	reader &
	local reader=$!
	dmg pool resize p --size=192MiB | grep -x 'Pool p has 201 MB: 34 MB of SCM and 34 MB of NVMe on each rank'
	dmg pool resize p --size=192MiB
	touch "$work/enough"
	wait $reader
	fill_up 3
	end_pool
}

resize_refusals() {
	dmg pool create --scm-size=16MiB --ranks=0-2 p
	refused 'give either --size' pool resize p
	refused 'give either --size' pool resize p --size=1GB --scm-size=1GB
	refused 'is not a size' pool resize p --size=much
	refused 'cannot shrink to 0' pool resize p --nvme-size=0
	refused 'needs --size' pool resize p --scm-size=1GB --tier-ratio=50,50
	refused 'it has 50 MB, and 20 MB were asked for' pool resize p --size=20MB
	refused 'each rank has 17 MB of SCM, and would get 8.4 MB' pool resize p --scm-size=8MiB
	refused 'needs .* more of NVMe, and rank . has .* free' pool resize p --nvme-size=7TB
	refused 'a target can have' pool resize p --size=1PB
	refused 'nowhere' pool resize nowhere --size=1GB
	dmg -j pool resize p --nvme-size=32MiB | grep '"total_bytes": 150994944'
	[ "$(nvme_total 1)" -gt 30 ]
	dmg pool destroy p
}

grows_without_a_rank() { # a rank that is down, or dies in the middle, grows when it is back
	make_pool --scm-size=16MiB --nvme-size=16MiB --properties=self_heal:exclude
	cp "$work/input" "$work/m/copy.first"
	resize_without() { dmg pool resize p --nvme-size=32MiB | grep -x "Ranks that grow when they are back: $(ranks_of 4)"; }
	without stopped 4 resize_without
	has() { [ "$(nvme_total "$(ranks_of 4)")" -gt "$1" ]; }
	eventually has 30
	whole p
	dmg pool resize p --scm-size=64MiB --nvme-size=64MiB &
	local resize=$!
	kill -KILL "$(engine_process 4)"
	wait $resize || true
	dmg pool resize p --scm-size=64MiB --nvme-size=64MiB
	eventually has 60
	whole p
	fill_up 20
	end_pool
}

ranks_removed() { # last, since they do not come back
	local leader lost
	make_pool --size=512MiB --tier-ratio=25,75 --properties=rd_fac:1 # the four ranks that stay could not keep the default of six
	cp "$work/input" "$work/m/copy.first"
	daos container create --type=POSIX --properties=rd_fac:0 tank plain
	eventually five_replicas
	leader=$(dmg -j pool query p | sed -n 's/.*"svc_ldr": \([0-9]*\).*/\1/p')
	refused 'name the ranks' system remove
	refused 'rank 17 is not a member' system remove --ranks=17
	refused 'no running rank would be left' system remove --ranks=0-5
	refused "rank $leader holds .*B of pool .*dmg system drain --ranks=$leader" system remove --ranks="$leader"
	after() { for i in "$@"; do echo $(((leader + i) % 6)); done | paste -sd,; }
	rd_fac() { dmg -j pool get-prop "$1" rd_fac | jq -r '.response[0].value'; }
	dmg pool create --size=256MiB --tier-ratio=25,75 --ranks="$(after 0 1 2 3)" replaced
	dmg pool create --size=320MiB --tier-ratio=25,75 --ranks="$(after 0 1 2 3 4)" shrunk
	dmg pool extend replaced --ranks="$(after 4)" --wait
	[ "$(rd_fac replaced)" = 2 ]
	dmg pool drain replaced --ranks="$(after 4)" --wait
	dmg pool release replaced --ranks="$(after 4)"
	[ "$(rd_fac replaced)" = 1 ]
	dmg pool extend replaced --ranks="$(after 5)" --wait # the released rank counts no longer
	[ "$(rd_fac replaced)" = 2 ]
	dmg system drain --ranks="$leader" --wait
	dmg system remove --ranks="$leader" | grep -x "Removed from the system: rank $leader"
	[ "$(rd_fac replaced) $(rd_fac shrunk)" = '1 2' ]
	dmg pool destroy replaced
	dmg pool destroy shrunk
	dmg system remove --ranks="$leader"
	refused 'was removed from the system' pool reintegrate p --ranks="$leader"
	eventually five_replicas

	lost=$(dmg -j pool query p | sed -n 's/.*"svc_ldr": \([0-9]*\).*/\1/p')
	dmg system stop --force --ranks="$lost"
	refused 'container plain has rd_fac 0 and would lose data' system remove --ranks="$lost"
	unmount "$mnt"
	dmg pool destroy --recursive --force tank
	dmg system remove --ranks="$lost"
	dmg -j pool query p | jq -e --argjson lost "$lost" '.response.svc_reps | length <= 4 and all(. != $lost)'
	three_replicas() { [ "$(replicas)" = 3 ]; } # a fourth would survive no further failure
	eventually three_replicas
	calm() { [ "$(dmg -j system query | grep -c '"state": ')" = 4 ] && dmg -j system query | grep '"findings": \[\]'; }
	eventually calm
	dmg pool query p | grep 'ntarget=4, disabled=0.*state=Ready'
	dmg pool resize p --nvme-size=128MiB | not grep 'when they are back'
	daos container create-snap p c
	unmount "$work/m"

	dmg -j system stop | jq -e '.response.results | length == 4'
	dmg -j system start | jq -e '[.response.results[].errored] == [false, false, false, false]'
	eventually calm
	dfuse -m "$work/m" --pool p --cont c
	end_pool
}
