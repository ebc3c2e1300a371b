# shellcheck shell=bash
# How check.sh runs a command, counts its results, shows progress, resumes and stops.
#
# A runner is a command that prints "ok|fail NAME (N s)" or "skip NAME (REASON)" for each test. It may print "plan N" before N tests, and
# "repeat COMMAND" for a failure. Other lines are shown as they are. The caller defines command_for and source_state.

passed=0 failed=0 skipped=0
durations=()  # "SECONDS NAME" of every test
cpu_times=()  # "SECONDS PART" of every part that has run
skips=()      # "PART: NAME (REASON)" of every skipped test
repeats=()    # a command for each failure
retried=()    # the tests that failed in an earlier run with this journal
unfinished=() # the parts that the time budget ended, or did not reach
journal=""    # if set, a folder with a file for each part, which names the tests that have passed
deadline=""   # if set, the value of $SECONDS at which commands are ended
declare -A pid_of=() # of the parts that are running

say() { printf '[%4ds] %s\n' $SECONDS "$*"; }
log_of() { echo "build/${1//[^a-z0-9]/-}.log"; }
passed_in() { # passed_in PART: prints the name of its file in the journal
	if [ -n "$journal" ]; then echo "$journal/${1//[^a-z0-9]/-}"; else echo /dev/null; fi
}
open_journal() { # open_journal PREFIX: continues the journal of the source as it is now
	journal=$1-$(source_state)
	mkdir -p "$journal"
	# After an edit during the run, nobody knows which source a test has passed with.
	# shellcheck disable=SC2064
	trap "[ '$1'-\$(source_state) = '$journal' ] || rm -rf '$journal'" EXIT
}
count() { # count ok|fail|skip NAME
	case $1 in
	ok) passed=$((passed + 1)) ;;
	skip) skipped=$((skipped + 1)); skips+=("$2") ;;
	*) failed=$((failed + 1)); say "FAILED  $2" ;;
	esac
}

record() { # record FILE: copies a runner's output, and adds each test to FILE or FILE.failed
	local line
	while IFS= read -r line; do
		[[ ! $line =~ ^ok\ (.*)\ \([0-9]+\ s\)$ ]] || echo "${BASH_REMATCH[1]}" >>"$1"
		[[ -z $journal || $line != "fail "* ]] || echo "${line#fail }" >>"$1.failed"
		printf '%s\n' "$line"
	done
}
supervise() { # supervise PART SECONDS RUNNER...: passes SIGTERM on to the runner's process group, and waits for its cleanup
	local runner recorder status
	exec 3> >(trap '' INT TERM HUP; record "$(passed_in "$1")")
	recorder=$!
	timeout "${@:2}" >&3 2>&1 3>&- &
	runner=$!
	exec 3>&-
	trap 'trap "" INT TERM HUP; kill "$runner"; wait "$runner"' INT TERM HUP
	wait "$runner"
	status=$?
	wait "$recorder"
	times >"$(log_of "$1 times")"
	return $status
}

begin() { # begin PART RUNNER...: starts it in the background, unless it has passed before or the time is over
	local file earlier_nr limit=0
	file=$(passed_in "$1")
	: >>"$file"
	earlier_nr=$(sort -u "$file" | wc -l)
	[ ! -e "$file.failed" ] || mapfile -t -O ${#retried[@]} retried < <(sed "s/^/$1: /" "$file.failed")
	if [ -e "$file.complete" ]; then
		passed=$((passed + earlier_nr))
		say "$1: passed earlier on this commit"
		return
	fi
	if [ -n "$deadline" ] && (((limit = deadline - SECONDS) <= 0)); then
		unfinished+=("$1")
		return
	fi
	if [[ $earlier_nr -gt 0 && " $* " = *" --except "* ]]; then
		passed=$((passed + earlier_nr))
		say "$1: resuming after $earlier_nr tests"
	else
		say "$1"
	fi
	: >"$(log_of "$1")"
	supervise "$1" "$limit" "${@:2}" >>"$(log_of "$1")" </dev/null &
	pid_of[$1]=$!
}

finish() { # finish PART: waits for it and counts its results; fails unless it ran to its end without a failure
	local part=$1 word rest nr=0 plan="" shown=$SECONDS failed_before=$failed skipped_before=$skipped repeat_nr=${#repeats[@]} status
	[ -v "pid_of[$part]" ] || { [ -e "$(passed_in "$part").complete" ]; return; }
	while read -r word rest; do
		case $word in
		ok | fail | skip)
			count "$word" "$part: $rest"
			nr=$((nr + 1))
			[[ ! $rest =~ ^(.*)\ \(([0-9]+)\ s\)$ ]] || durations+=("${BASH_REMATCH[2]} $part: ${BASH_REMATCH[1]}")
			((SECONDS - shown < 15)) || { shown=$SECONDS; say "$part: $nr${plan:+ of $plan} done, $((failed - failed_before)) failed"; }
			;;
		plan) plan=$rest ;;
		repeat) repeats+=("$rest") ;;
		*) say "$part: $word $rest" ;;
		esac
	done < <(exec tail -n +1 -s 0.1 -f --pid "${pid_of[$part]}" "$(log_of "$part")")
	wait "${pid_of[$part]}"
	status=$?
	unset "pid_of[$part]"
	cpu_times+=("$(awk -F '[ms ]+' '{ sum += 60 * ($1 + $3) + $2 + $4 } END { print int(sum) }' "$(log_of "$part times")") $part")
	if [[ $status = 124 && -n $deadline ]]; then
		unfinished+=("$part")
	elif [[ $failed = "$failed_before" && ($status != 0 || $nr -lt ${plan:-1}) ]]; then
		count fail "$part: broke off"
	fi
	[[ $failed = "$failed_before" || ${#repeats[@]} -gt $repeat_nr ]] || repeats+=("$(command_for "$part")")
	[[ $failed = "$failed_before" && $status = 0 ]] || return 1
	[[ -z $journal || $skipped != "$skipped_before" ]] || touch "$(passed_in "$part").complete"
}

results() { # results PART RUNNER...
	begin "$@"
	finish "$1"
}
step() { # step PART COMMAND...: one check that passes or fails as a whole
	begin_step "$@"
	finish "$1"
}
begin_step() {
	# shellcheck disable=SC2016
	begin "$1" bash -c 'trap "exit 1" TERM
		"$@" >"$0" 2>&1
		case $? in
		0) echo "ok all ($SECONDS s)" ;;
		77) echo "skip all ($(tail -n 1 "$0"))" ;;
		143) exit 1 ;;
		*) tail -n 40 "$0" | sed "s/^/| /"; echo "fail all (its log is $0)" ;;
		esac' "$(log_of "$1 output")" "${@:2}"
}

ten_longest() { printf '%s\n' "$@" | sort -rn | awk 'NR <= 10 { seconds = $1; $1 = ""; printf "%6d s %s\n", seconds, $0 }'; }
summary() { # prints the last lines, and fails if a test has failed
	if [ ${#durations[@]} -gt 1 ]; then
		echo "The slowest tests:"
		ten_longest "${durations[@]}"
		echo "The parts that took the most CPU time, without their daemons:"
		ten_longest "${cpu_times[@]}"
	fi
	if [ ${#skips[@]} -gt 0 ]; then
		echo "These tests were skipped:"
		printf '%s\n' "${skips[@]}" | awk '{
			at = index($0, " ("); reason = at ? substr($0, at + 2, length($0) - at - 2) : "no reason given"
			name = at ? substr($0, 1, at - 1) : $0; sub(/: all$/, "", name); sub(/.*: /, "", name)
			if (!(reason in nr)) order[++reason_nr] = reason
			nr[reason]++; names[reason] = names[reason] " " name
		} END { for (i = 1; i <= reason_nr; i++) printf "  %s (%d):\n   %s\n", order[i], nr[order[i]], names[order[i]] }' | fmt -s -w 140
	fi
	if [ ${#unfinished[@]} -gt 0 ]; then
		echo "The time was too short for these parts. The same command continues with them:"
		printf '  %s\n' "${unfinished[@]}"
	fi
	if [ ${#retried[@]} -gt 0 ]; then
		echo "These tests failed in an earlier run on this commit:"
		printf '  %s\n' "${retried[@]}"
	fi
	if [ ${#repeats[@]} -gt 0 ]; then
		echo "These commands repeat the failures:"
		printf '  %s\n' "${repeats[@]}"
	fi
	say "done"
	echo "$passed passed, $failed failed, $((skipped + ${#unfinished[@]})) skipped"
	[ "$failed" -eq 0 ]
}

interrupted() {
	trap '' INT TERM HUP PIPE
	say "interrupted; cleaning up${journal:+. The same command resumes this run}"
	[ ${#pid_of[@]} = 0 ] || { kill "${pid_of[@]}" 2>/dev/null; wait "${pid_of[@]}"; }
	[ ${#repeats[@]} = 0 ] || printf 'This repeats a failure: %s\n' "${repeats[@]}"
	exit 130
}
trap interrupted INT TERM HUP PIPE
