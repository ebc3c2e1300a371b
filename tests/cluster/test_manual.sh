# shellcheck shell=bash disable=SC2154
# What the manual shows is what the product does.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

default_tests tutorial findings_are_explained
default_tests page_safety page_quotas page_pools
full_tests page_production page_containers page_mpi page_snapshots page_copying page_sharing
full_tests page_monitoring page_troubleshooting page_maintenance page_data_loss # the last one damages the system
full_tests page_upgrade
mountless_tests findings_are_explained

export HOME=$work/reader
sys=$work/sys sys_port=$port

setup() { # the pages share one system, which is the quickstart's with less space
	mkdir -p "$HOME"
	[[ $* = *page_* ]] || return 0
	DAOS_LOCAL_TARGETS=1 qs --ranks 4 --size 1GiB --no-copy
	eventually has_replicas 3
}

# The pages show servers of their own. The ranks of a local system share one daos_server, which keeps running.
kept_server='s/^\( *\)Rolling restart complete/&\n\1WARNING: dmg: only the engines at .../'
page() { # page NAME [SED SCRIPT]: runs the page's examples, with root as alice and the second user as bob
	eval "$(daos-local env --dir "$sys")"
	sed -e "s,/tmp/daos/tank/home,$mnt,g; s,/home/alice,$HOME,g; s/alice/root/g; s/bob/$user2/g; s/:10001/:$sys_port/" -e "$kept_server" -e "${2:-}" \
		"$root/docs/$1.md" | python3 "$helpers/programs/transcript.py"
}
is_quiet() { [ "$(dmg system query | grep -c .)" = 3 ]; } # no finding follows the table

page_production() {
	eventually is_quiet
	page setup/production
}

page_safety() { page safety; }
page_containers() {
	need_users
	page use/containers
}

page_copying() { page use/copying; }
page_pools() {
	need_users
	page operation/pools
}

page_mpi() { # launch-dfuse.sh mounts in the machine's /tmp, so the pool needs a name of its own
	pool=manual-${shared##*[./]}
	dmg pool create --size 512MiB "$pool"
	trap 'umount --lazy "/tmp/$pool/job" 2>/dev/null || true; rm -rf --one-file-system "/tmp/$pool"
		dmg pool destroy --recursive --force "$pool"' EXIT
	unset PBS_NODEFILE PBS_JOBID SLURM_JOB_NODELIST SLURM_JOB_ID
	export UCX_NET_DEVICES=lo HYDRA_IFACE=lo
	page use/jobs "/^## A script from another site/,\$d; s/tank/$pool/g; s,module use /usr,. /usr/share/modules/init/bash; module use $prefix,"
}

page_snapshots() {
	page use/snapshots
	daos container set-prop tank home snap_schedule:off
}

page_quotas() {
	page operation/quotas
	dmg pool set-quota tank --user root@ --size none
}

job_is_on_top() { dmg system top | sed -n 3p | grep '^4711 '; } # the work of earlier tests stays in the table for some seconds
page_sharing() { # the job writes until the page evicts it
	DAOS_JOBID=4711 start-dfuse.sh -m "$work/job" --pool tank --cont home
	while dd if=/dev/zero of="$work/job/load" bs=1M count=2 conv=notrunc status=none; do sleep 0.1; done &
	eventually job_is_on_top
	page operation/sharing
	wait $!
	unmount "$work/job"
}

page_monitoring() {
	eventually is_quiet
	page operation/monitoring
}

page_troubleshooting() {
	eventually is_quiet
	dmg system stop --ranks=3
	page operation/troubleshooting
}

page_maintenance() { # the leader of the management service restarts last, and any rank can be the leader
	eventually is_quiet
	page operation/maintenance 's,/local/rank.: restarting rank .$,/local/rank...: restarting rank ...,'
}

page_data_loss() { # some of 60 files lie on both lost ranks, and the directories survive; recovery/test_salvage.sh loses those
	local lost i
	eventually is_quiet
	mkdir -p files/run7
	for i in {1..60}; do head -c 200K /dev/urandom >"files/run7/step$i"; done
	daos container create --type=POSIX --dir-oclass=RP_3G1 tank results
	daos filesystem copy --src files/run7 --dst daos://tank/results
	daos filesystem backup daos://tank/results "$HOME/results-backup"
	unmount "$mnt"
	read -ra lost < <(dispensable)
	dmg system stop --ranks="$(ranks_of "${lost[@]:0:2}")"
	for i in "${lost[@]:0:2}"; do find "$sys/storage/engine$i"/{scm,nvme} -mindepth 1 -delete; done
	fails_with "storage is empty" dmg system start --ranks="$(ranks_of "${lost[@]:0:2}")"
	page operation/recovery
	daos filesystem copy --src daos://tank/results/run7 --dst recovered
	diff -r files/run7 recovered
}

older_has_replicas() { command dmg -o "$sys/etc/daos_control.yml" -j pool query tank | jq -e '.response.svc_reps | length >= 3'; }
page_upgrade() { # on a system of its own, whose installation is overwritten as by a package
	need_release ceeaf65ba "${DAOS_TEST_10_0_0:-}"
	sys=$work/older sys_port=$((port + 1))
	cp -a "$old" installed
	trap 'daos-local remove --dir "$sys"' EXIT
	installed/bin/daos-local start --dir "$sys" --port "$sys_port" --size 1GiB --no-mount
	export DAOS_AGENT_DRPC_DIR=$sys/run/agent
	installed/bin/daos container destroy tank home # it has no redundancy
	eventually older_has_replicas
	cp -a --remove-destination "$prefix/." installed
	# A local daos_server never restarts, so it lacks the feature's name.
	page operation/upgrade 's/now has: release 11/now has: .../'
}

tutorial() {
	local status=0
	need_users
	sed "s/daos-local start/& --port $((port + 1)) --size 1GiB/" "$root/docs/tutorial.md" |
		as_user /usr/bin/python3 "$helpers/programs/transcript.py" || status=$?
	if [ $status != 0 ]; then
		as_user fusermount3 -uz "$home1/results" || true
		as_user daos-local remove --dir "$home1/first"
	fi
	return $status
}

findings_are_explained() { # a kind is a string of lower-case words, and begins with its subject
	local subjects='access|certificate|client|clock|container|conversion|data|device|engine|file|io|large|master|metadata|old|pool|ranks?|rebuild|repair|roles|rollback|rolling'
	subjects+='|copies|drives|key|fault|neighbour|rack|server|service|snapshot|storage|system|targets?'
	diff <(sed -n 's/^### //p' "$root/docs/reference/findings.md" | sort) \
		<(cat "$root"/src/{server/mgmt,server/control,client}/health/*.c "$root/src/proto/conversion.h" | grep -oE "\"($subjects)_[a-z_]+\"" | tr -d '"' | grep -vxE 'service_up|client_nodes' | sort -u)
}
