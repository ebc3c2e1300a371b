# shellcheck shell=bash
# The image, the chart and real pods.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/kubernetes.sh"

full_tests chart_is_valid image_runs_a_system pods_share_a_volume

setup() { :; }
need_kubernetes() {
	[ -z "$(obstacle)" ] || skip "$(obstacle)"
	install_kubernetes
}
need_cluster() { # need_cluster NODES
	need_kubernetes
	[ -e "$work/image.tar" ] || build_image "$DAOS_TEST_PREFIX"
	trap 'kubectl get pods -o wide || true; kubectl logs --prefix --tail 30 -l "!none" || true; rig down' EXIT
	trap 'exit 1' TERM INT
	start_cluster "$1"
}

chart_is_valid() {
	need_kubernetes
	local chart=$prefix/share/daos/csi/chart helm=(env HOME="$work" "$KUBE/helm") value
	local needed=(--set 'image=daos,agent.config.access_points={s1},controller.sidecarRegistry=example.org')
	"${helm[@]}" lint "$chart"
	"${helm[@]}" lint --strict "$chart" "${needed[@]}" --set storageClass.parameters.pool=tank
	for value in image agent.config.access_points controller.sidecarRegistry; do
		fails_with "set $value to" "${helm[@]}" template "$chart" "${needed[@]}" --set $value=null
	done
	fails_with "set agent.config.access_points to" "${helm[@]}" template "$chart" --set image=daos,controller.enabled=false
	fails_with "set controller.sidecarRegistry to" "${helm[@]}" template "$chart" --set image=daos,agent.hostDir=/run/daos_agent
	fails_with colour "${helm[@]}" template "$chart" "${needed[@]}" --set agent.colour=red
	fails_with Pool "${helm[@]}" template "$chart" "${needed[@]}" --set storageClass.parameters.Pool=tank
	fails_with "set storageClass.parameters.pool" "${helm[@]}" template "$chart" "${needed[@]}" --set storageClass.parameters.chunk-size=1MiB
	"${helm[@]}" template "$chart" "${needed[@]}" | grep 'image: "example.org/sig-storage/csi-provisioner:'
	omits daos_agent.yml "${helm[@]}" template "$chart" --set image=daos,agent.hostDir=/run/daos_agent,controller.enabled=false
}

# --- the image ---

has_ended() { [[ $(kubectl get pod "$1" -o 'jsonpath={.status.phase}') = @(Succeeded|Failed) ]]; }
run_image() { # run_image NAME SECURITY-CONTEXT SCRIPT [DEVICE]: its volume is that of all runs
	jq -n --arg name "$1" --arg image $image --argjson context "$2" --arg script "$3" --arg device "${4:-/dev/null}" --arg data "$RIG/data" '{
		apiVersion: "v1", kind: "Pod", metadata: {name: $name}, spec: {restartPolicy: "Never",
		volumes: [{name: "data", hostPath: {path: $data}}, {name: "device", hostPath: {path: $device}}],
		containers: [{name: "ci", image: $image, args: ["--ranks", "1", "--size", "1GiB", "--", "sh", "-ec", $script], securityContext: $context,
			volumeMounts: [{name: "data", mountPath: "/data"}, {name: "device", mountPath: $device}]}]}}' | kubectl apply -f -
	eventually has_ended "$1" || eventually has_ended "$1"
	kubectl logs "$1"
	return "$(kubectl get pod "$1" -o 'jsonpath={.status.containerStatuses[0].state.terminated.exitCode}')"
}

image_runs_a_system() {
	local plain='{"runAsUser": 1234, "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}'
	local status=0
	need_cluster 1
	rig on hub mkdir -m 1777 "$RIG/data"
	install -m 644 "$root"/tests/cluster/{pods/in_image.py,s3/client.py} "$RIG/data"
	run_image first "$plain" 'grep -x "SigIgn:.*[0189]" /proc/self/status # SIGINT and SIGQUIT are not ignored
		python3 /data/in_image.py write'
	[ "$(kubectl logs first | grep -c SECRET_ACCESS_KEY)" = 0 ]
	run_image second "$plain" 'python3 /data/in_image.py read && exit 7' || status=$?
	[ $status = 7 ]
	rig on hub find "$RIG/data" -mindepth 1 -delete
	# shellcheck disable=SC2016
	run_image mounting '{"privileged": true}' 'echo text >/tmp/daos/tank/home/file; daos filesystem find daos://tank/home | grep file
		test -z "$(grep -rlsI -- "^-----BEGIN.*PRIVATE KEY" /etc /root /var /usr/share/daos)"' /dev/fuse
}

# --- pods ---

start_pod() { # start_pod NAME NODE UID
	jq -n --arg name "$1" --arg node "$2" --argjson uid "$3" --arg image $image --rawfile program "$root/tests/cluster/pods/workload.py" '{
		apiVersion: "v1", kind: "Pod", metadata: {name: $name}, spec: {restartPolicy: "Never", terminationGracePeriodSeconds: 1, nodeName: $node,
		securityContext: {runAsUser: $uid, runAsGroup: $uid, fsGroup: 5000}, volumes: [{name: "volume", persistentVolumeClaim: {claimName: "shared"}}],
		containers: [{name: "work", image: $image, command: ["python3", "-c", $program, $name], securityContext: {capabilities: {drop: ["ALL"]}},
			volumeMounts: [{name: "volume", mountPath: "/volume"}]}]}}' | kubectl apply -f -
}
has_rounds() { # has_rounds POD N: and has seen the other pod's. Sets rounds and losses
	local writers
	read -r rounds losses writers <<<"$(kubectl logs --tail 1 "$1")"
	[[ $writers = 2 && $rounds -ge $2 ]]
}
pods_go_on() { # pods_go_on [lossless]
	local pod rounds losses
	for pod in one two; do
		eventually has_rounds $pod 0
		eventually has_rounds $pod $((rounds + 5))
		echo "$(date +%T) $pod: $rounds rounds, $losses with EIO"
		[[ -z ${1:-} || $losses = 0 ]]
	done
}
has_pods() { [ "$(kubectl get pods -o json | jq '[.items[].status.containerStatuses[0].ready] | select(all) | length')" = "$1" ]; }
fill() { kubectl exec two -- dd if=/dev/zero of=/volume/large bs=1M count=200 conv=fsync; }
listener() { rig on hub ss -Hltnp "sport = :$1" | grep -oP -m 1 'pid=\K[0-9]+'; }
restart_server() {
	rig on hub kill -KILL "$(listener $((RIG_PORT + 10)))" "$(listener $((RIG_PORT + 11)))"
	eventually not listener $((RIG_PORT + 11))
	# shellcheck disable=SC2016
	rig on hub sh -c 'PATH=$0:$PATH setsid -f daos_server start -o "$RIG/daos/server.yml" </dev/null >>"$RIG/log/daos_server" 2>&1' "$prefix/bin"
}

agents() { kubectl get pods -l app.kubernetes.io/component=agent -o json | jq -c "[.items[] | select(.status.containerStatuses[0].ready == $1).metadata.name]"; }
probe_has_failed() { kubectl get events | grep "/$(agents false | jq -r '.[0]') .*Startup probe failed"; }
has_config() { kubectl exec "$1" -c agent -- grep -x "port: $2" /config/daos_agent.yml; }
wrong_upgrade() { # no server has this port
	local before old
	before=$(agents true)
	rig on hub helm upgrade daos "$prefix/share/daos/csi/chart" --reuse-values --set agent.config.port=$((RIG_PORT + 19))
	eventually probe_has_failed
	pods_go_on lossless
	[[ $(agents true) = "$before" && $(agents false | jq length) = 1 ]]

	old=$(jq -r '.[0]' <<<"$before")
	eventually has_config "$old" $((RIG_PORT + 19))
	[ "$(kubectl exec "$old" -c agent -- cat /run/daos_agent.d/daos_agent.yml | grep -x 'port: .*')" = "port: $((RIG_PORT + 10))" ]
	rig on hub helm rollback daos
	eventually has_pods 9
	[ "$(agents true)" = "$before" ]
}
restarts() { kubectl get pods -o json | jq '[.items[].status.containerStatuses[].restartCount] | add'; }

pods_share_a_volume() {
	local volume node before
	need_cluster 2
	install_chart
	volume=$(eventually csi_call CreateVolume '{"name": "shared", "parameters": {"pool": "tank"}, "capacity_range": {"required_bytes": 64000000},
		"volume_capabilities": [{"mount": {}, "access_mode": {"mode": 5}}]}' | jq -r .volume.volume_id)
	kubectl apply -f - <<-YAML
		---
		{apiVersion: v1, kind: PersistentVolume, metadata: {name: shared},
		 spec: {capacity: {storage: 64M}, accessModes: [ReadWriteMany], csi: {driver: daos.csi, volumeHandle: $volume}}}
		---
		{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: shared},
		 spec: {volumeName: shared, storageClassName: "", accessModes: [ReadWriteMany], resources: {requests: {storage: 64M}}}}
	YAML
	kubectl wait --for 'jsonpath={.status.phase}=Bound' --timeout 5m pvc/shared
	start_pod one node1 1234
	start_pod two node2 2345
	kubectl wait --for condition=Ready --timeout 5m pod/one pod/two
	pods_go_on lossless

	wrong_upgrade
	for node in node1 node2; do rig on $node ctr -n k8s.io images tag $image localhost/daos:2; done
	install_chart --set image=localhost/daos:2
	eventually has_pods 9
	pods_go_on lossless
	kill_container node node1
	pods_go_on lossless
	kubectl delete pod -l 'app.kubernetes.io/component in (node, mounts)' --field-selector spec.nodeName=node2
	eventually has_pods 9
	pods_go_on lossless

	kill_container agent node1
	pods_go_on
	kill_container mounts node2
	pods_go_on
	eventually has_pods 9
	before=$(restarts)
	restart_server
	pods_go_on
	[ "$(restarts)" = "$before" ]

	csi_call ControllerExpandVolume "{\"volume_id\": \"$volume\", \"capacity_range\": {\"required_bytes\": 300000000}}"
	fill # far more than the first size
	pods_go_on
	kubectl delete pod one two
	eventually csi_call DeleteVolume "{\"volume_id\": \"$volume\"}"
	for node in node1 node2; do eventually not rig on $node grep fuse.daos /proc/self/mountinfo; done
	rig cost
}
