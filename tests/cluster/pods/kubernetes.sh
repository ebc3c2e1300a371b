# shellcheck shell=bash disable=SC2154
# A cluster of two nodes with the chart of daos-csi, on the rig that DAOS_TEST_KUBE_RIG names. The caller sets root, work and prefix.
rig_dir=${DAOS_TEST_KUBE_RIG:-$root/../shared/kube-rig}
roots=${DAOS_TEST_ROOTS:-$root/build/roots}
image=localhost/daos:1
export RIG=$work/rig KUBE=${DAOS_TEST_KUBE:-/var/tmp/daos-test-kubernetes}/bin RIG_PORT=12200 # the ports are in the rig's own network

rig() { "$rig_dir/rig.sh" "$@"; }
kubectl() { rig kubectl "$@"; }

obstacle() { # prints why this machine cannot run the rig
	if [ ! -x "$rig_dir/rig.sh" ]; then
		echo "there is no rig of Kubernetes in $rig_dir; DAOS_TEST_KUBE_RIG names its folder"
	elif ! grep -qsx VERSION_CODENAME=bookworm /etc/os-release || [ ! -d /sys/fs/cgroup/memory ] || ! unshare --user --net true; then
		echo "the rig of Kubernetes needs Debian 12, cgroup v1 and user namespaces"
	elif [ ! -x "$KUBE/helm" ] && ! command -v micromamba >/dev/null; then
		echo "there is no Kubernetes with Helm in $KUBE, and no micromamba to install them"
	fi
}
install_kubernetes() {
	"$root/tools/install-packages.sh" --kubernetes
	[ -x "$KUBE/helm" ] || micromamba create -y -q -p "${KUBE%/bin}" -c conda-forge kubernetes-{server,node,client,helm} etcd
}

buildah() { command buildah --root "$work/images" --runroot "$work/images.run" "$@"; }
build_image() { # build_image PREFIX: writes $work/image.tar. The base is kept, with the dependencies of our packages
	local top=$root needed base file
	. "$top/tests/install/deploy/packages.sh"
	DH_OPTIONS='-Ndaos-deploy -Ndaos-examples' package_installation "$1" "$work/packages"
	needed=$(for file in "$work"/packages/*.deb; do dpkg-deb --field "$file" Depends; done |
		tr , '\n' | awk '$1 !~ /daos/ { print $1 }' | LC_ALL=C sort -u | paste -sd ,)
	base=$roots/image-$(sha256sum <<<"$needed" | cut -c -8).tar
	if [ ! -e "$base" ]; then
		mkdir -p "$roots"
		mmdebstrap --variant=apt --format=tar --include="$needed" bookworm "$base.$$"
		mv "$base.$$" "$base"
	fi
	buildah from --name base scratch
	buildah add base "$base" /
	buildah commit --rm --disable-compression base localhost/base
	buildah build --isolation chroot --pull-never --build-arg BASE=localhost/base -f "$root/Containerfile" -t $image "$work/packages"
	buildah push $image "docker-archive:$work/image.tar:$image"
	buildah rmi --all
}

start_cluster() { # start_cluster NODES: with the image, and a server outside of Kubernetes
	rig up "$1"
	rig load "$work/image.tar"
	"$rig_dir/storage.sh" "$prefix"
	kubectl create secret generic daos-agent --from-file="$RIG/daos/agent"/{daosCA.crt,agent.crt,agent.key}
}
install_chart() { # install_chart [OPTION-OF-HELM...]: or upgrade it. No package has the sidecars
	rig on hub helm upgrade --install daos "$prefix/share/daos/csi/chart" --set "image=$image,imagePullPolicy=Never" \
		--set "agent.config.access_points={10.77.0.1},agent.config.port=$((RIG_PORT + 10)),storageClass.parameters.pool=tank" \
		--set controller.provisionerImage=,controller.resizerImage= "$@"
	kubectl rollout status --timeout 10m daemonset/daos-{agent,node,mounts} deployment/daos-controller
}
csi_call() { # csi_call CALL JSON: what a sidecar would do
	kubectl exec -i deployment/daos-controller -c controller -- python3 - /usr /csi/controller.sock "$@" <"$root/tests/cluster/pods/csi.py"
}
kill_container() { # kill_container COMPONENT NODE: all its processes at once
	local id
	id=$(kubectl get pod -l "app.kubernetes.io/component=$1" --field-selector "spec.nodeName=$2" -o json |
		jq -er '.items[].status.containerStatuses[0] | select(.state.running).containerID')
	rig on "$2" ctr -n k8s.io tasks kill --all --signal KILL "${id#*//}"
}
