#!/usr/bin/env bash
# An interrupted test on real processes runs its EXIT trap. This uses a copy of run_file.sh, and starts no system.
set -euo pipefail
top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
mkdir -p "$top"/{build,tests/cluster}
cp "$(dirname "$0")"/../cluster/{run_file,lib,shape}.sh "$top/tests/cluster"
ln -s /bin/true "$top/quickstart.sh"
cat >"$top/tests/cluster/test_fake.sh" <<'END'
setup() { :; }
waits() {
	trap 'sleep 0.2; touch "$shared/cleaned"' EXIT
	sh -c ': >"$0"; exec sleep 600' "$shared/begun"
}
END

for signal in TERM HUP; do
	"$top/tests/cluster/run_file.sh" "$top" 0 600 fake waits &
	until [ -e "$top/begun" ]; do
		kill -0 $!
		sleep 0.05
	done
	kill -$signal $!
	if wait $!; then exit 1; fi
	rm "$top/begun" "$top/cleaned"
done
