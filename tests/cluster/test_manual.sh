# shellcheck shell=bash disable=SC2154
# What the manual shows is what the product does.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests tutorial findings_are_explained
mountless_tests findings_are_explained

setup() { :; }

tutorial() {
	local status=0
	need_users
	unset DAOS_DEFAULT_RD_FAC
	sed "s/daos-local start/& --port $port --size 1GiB/" "$root/docs/tutorial.md" |
		as_user /usr/bin/python3 "$helpers/programs/transcript.py" || status=$?
	if [ $status != 0 ]; then
		as_user fusermount3 -uz "$home1/results" || true
		as_user daos-local remove --dir "$home1/first"
	fi
	return $status
}

findings_are_explained() { # a kind is a string of lower-case words, and begins with its subject
	local subjects='access|certificate|client|clock|container|conversion|data|device|engine|file|io|large|master|metadata|old|pool|ranks?|rebuild|repair|roles|rolling'
	subjects+='|drives|key|fault|neighbour|rack|server|service|snapshot|storage|system|targets?'
	diff <(sed -n 's/^### //p' "$root/docs/findings.md" | sort) \
		<(cat "$root"/src/{server/mgmt,server/control,client}/health/*.c "$root/src/proto/conversion.h" | grep -oE "\"($subjects)_[a-z_]+\"" | tr -d '"' | grep -vxE 'service_up|client_nodes' | sort -u)
}
