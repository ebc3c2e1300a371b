# shellcheck shell=bash
# SIGKILL for all processes of a job, while a notification of dfuse waits in the kernel.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests killed_beside_read_request
full_tests killed_beside_unread_request
full_tests epilogue_clears_dead_mount keeper_outranks_cleanup

setup() {
	qs --ranks 1 --size 1GiB --no-copy
	gcc -U_FORTIFY_SOURCE -Wall -Werror -shared -fPIC -o "$work/held.so" "$helpers/programs/held_notification.c" -ldl
	mkdir -m 777 "$work/signals"
}

has_ended() { # has_ended PID...: no thread is left
	local pid
	for pid; do
		if grep -qs '^State:.[^ZX]' /proc/"$pid"/task/*/status; then return 1; fi
	done
}
notifier_waits() { grep -ls '^notify' /proc/"$server"/task/*/comm | sed 's/comm$/wchan/' | xargs -r cat | grep request_wait_answer; }

# mount_and_hold DIR read|unread POOL CONTAINER [PREFIX...]: sets $server, $keeper and $program. The program has the lock of
# DIR/lock, and a notification waits for a request that dfuse has read, or for one that it has not.
mount_and_hold() {
	"${@:5}" mkdir "$1"
	"${@:5}" env LD_PRELOAD="$work/held.so" HELD_REQUEST="$2" HELD_FILE="$1/lock" HELD_ARMED="$work/signals/armed" \
		HELD_CLOSING="$work/signals/closing" dfuse -m "$1" --pool "$3" --cont "$4"
	server=$(pgrep -f -- "^([^ ]*/)?dfuse -m $1 ")
	keeper=$(pgrep -P "$server" -x dfuse-keeper)
	rm -f signals/*
	# shellcheck disable=SC2016 # the inner shell expands them
	"${@:5}" bash -c 'exec 7>"$1/lock" && flock 7 && touch "$1/file" "$2/armed" && echo $$ >"$2/pid" &&
		exec daos filesystem evict "$1/file"' - "$1" "$work/signals" &
	eventually test -e signals/closing
	eventually notifier_waits
	program=$(<signals/pid)
	if [ "$2" = read ]; then sleep 1; fi # for dfuse to read it
}
is_dead() { grep -s '^State:.Z' "/proc/$server/status"; }

killed_beside_read_request() {
	mount_and_hold "$work/read" read tank home
	kill -KILL "$keeper" "$server" "$program"
	eventually has_ended "$server" "$program"
	flock -w 60 "$mnt/lock" true
	clean-dfuse.sh "$work/read"
}

killed_beside_unread_request() {
	mount_and_hold "$work/unread" unread tank home
	kill -KILL "$keeper" "$server" "$program"
	flock -w 60 "$mnt/lock" true
	notifier_waits
	clean-dfuse.sh "$work/unread/"
	eventually has_ended "$server" "$program"
	not grep -F " $work/unread " /proc/mounts
}

epilogue_clears_dead_mount() {
	local pool=killed$$
	need_users
	dmg pool create --size=200MiB "$pool"
	allow_users "$pool"
	as_user daos container create --type=POSIX "$pool" c
	daos-prologue.sh --state-dir state --system sys/etc/daos_agent.yml 1 "$user1"
	rmdir "/tmp/$pool"
	mount_and_hold "$home1/job" unread "$pool" c as_user
	kill -KILL "$keeper" "$server" "$program"
	eventually is_dead
	notifier_waits
	daos-epilogue.sh --state-dir state 1 "$user1"
	eventually has_ended "$server" "$program"
	not grep -F " $home1/job " /proc/mounts
}

keeper_outranks_cleanup() {
	start-dfuse.sh -m "$work/unrelated" --pool tank --cont home
	mount_and_hold "$work/kept" unread tank home
	kill -STOP "$keeper"
	kill -KILL "$server" "$program"
	eventually is_dead
	clean-dfuse.sh "$work/unrelated"
	notifier_waits
	kill -CONT "$keeper"
	eventually has_ended "$server" "$program"
	echo served >"$work/kept/file"
	clean-dfuse.sh "$work/kept"
}
