# shellcheck shell=bash
# Five servers and two client nodes.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests server_cut_off servers_parted large_frames_lost first_host_cut_off first_host_in_the_future

server_cut_off() { # writers go on without an error while one server is cut off, and while another one is dead
	start_cluster 5
	make_containers
	start_writers
	isolate s4
	eventually redundancy_is tank degraded
	heal
	eventually rank_is 3 joined
	eventually redundancy_is tank normal
	kill_server s5
	eventually redundancy_is tank degraded
	start_server s5
	eventually redundancy_is tank normal
	stop_writers
}

has_finding() { dmg -j system query | jq -e "any(.response.findings[]; (.kind | test(\"^($1)$\")) and ($2))"; } # has_finding KINDS CONDITION
is_healthy() { dmg -j system query | jq -e .response.healthy; }
lasting_fault() { # lasting_fault KIND RANK-CONDITION COMMAND...: writers end without an error while it lasts, and the rank returns by itself
	start_cluster 5
	make_containers
	start_writers
	"${@:3}"
	eventually redundancy_is tank degraded
	eventually has_finding "$1" ".ranks[0] | $2" # a new leader first has to hear the ranks' reports
	on c1 daos health check | grep '^warning: .*is out of service'
	stop_writers
	on c2 dd if=/dev/urandom of=/srv/ec/during bs=1M count=8 conv=fsync
	[ "$(dmg -j system query | jq -c '[.response.members[].state | select(. != "joined")]')" = '["excluded"]' ]
	heal
	eventually is_healthy
}
servers_parted() { lasting_fault ranks_unreachable '. >= 3' cut_links s4 s5; }
large_frames_lost() { lasting_fault large_frames_lost '. == 0' drop_large s1 1200; }

first_host_cut_off() { # dmg reaches it, and shows the judgement of the service all the same
	start_cluster 5
	cut_links s1 s2 s3 s4 s5
	eventually has_finding rank_silent '.ranks == [0]'
	not has_finding service_down true
}

first_host_in_the_future() { # all certificates have expired for it, so dmg asks the next server
	local faketime
	faketime=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)
	[ -f "$faketime" ] || skip "libfaketime is not installed"
	start_cluster 3
	stop_server s1
	echo +0 >"$work/clock"
	launch s1 env LD_PRELOAD="$faketime" FAKETIME_TIMESTAMP_FILE="$work/clock" FAKETIME_CACHE_DURATION=1 \
		DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 daos_server start
	eventually dmg -l s1 system query
	eventually rank_is 0 joined
	echo +20y >"$work/clock"
	eventually fails_with "a clock is wrong" dmg -l s1 system query
	eventually says "The clock of rank 0 is about" dmg system query
	dmg pool list
}
