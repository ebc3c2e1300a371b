# shellcheck shell=bash
# What a file costs while several nodes have its pages, and what open directories cost dfuse.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests flushed_array_streams other_parts_cost_nothing random_parts_stay_current
full_tests idle_readers_leave listings_keep_few_names

setup() {
	qs --ranks 3 --no-copy
	for node in 1 2 3; do start-dfuse.sh -m "$work/node$node" --pool tank --cont home; done
}
sharing() {
	METRICS=http://127.0.0.1:$(telemetry_port)/metrics python3 "$helpers/programs/sharing.py" "${FUNCNAME[1]}" "$mnt" "$work"/node?
}

flushed_array_streams() { sharing; }
other_parts_cost_nothing() { sharing; }
idle_readers_leave() { sharing; }
random_parts_stay_current() { sharing; }

listings_keep_few_names() { # from the cache and from the servers, at their middle and at their end
	local option
	start-dfuse.sh -m "$work/maker" --pool tank --cont home --write-behind=all
	mkdir maker/long
	seq -f 'maker/long/%0240g' 3000 | xargs touch
	unmount "$work/maker"
	for option in --enable-caching --disable-caching; do
		start-dfuse.sh -m "$work/lister" --pool tank --cont home "$option"
		python3 - "$work/lister/long" "$(pgrep -f -- "dfuse -m $work/lister ")" <<-'PY'
			import itertools, os, re, sys
			top, pid = sys.argv[1:]
			memory = lambda: int(re.search(r"RssAnon:\s*(\d+)", open(f"/proc/{pid}/status").read())[1]) << 10
			names, before = sorted(os.listdir(top)), memory()
			listings = [os.scandir(top) for _ in range(48)]
			seen = [[entry.name for entry in itertools.islice(listing, 2800)] for listing in listings]
			print(memory() - before)
			assert memory() - before < 16 << 20
			for first, listing in zip(seen, listings):
			    assert sorted(first + [entry.name for entry in listing]) == names
		PY
		unmount "$work/lister"
	done
}
