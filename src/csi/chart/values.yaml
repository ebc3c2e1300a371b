# The image that you have built from the Containerfile, as in example.org/daos:11.0.0. It is required.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# A second system needs a second release of this chart, with another name here.
driverName: daos.csi
kubeletDir: /var/lib/kubelet
nodeSelector: {}
tolerations:
  - operator: Exists
priorityClassName: system-node-critical

agent:
  # If the nodes run daos_agent themselves, set this to its runtime_dir. The chart then starts no agent.
  hostDir: ""
  # The Secret with daosCA.crt, agent.crt and agent.key. Empty: the system has no certificates.
  secret: daos-agent
  # Keys of daos_agent.yml. access_points is required.
  config:
    access_points: []
  resources:
    requests: {cpu: 10m, memory: 32Mi}

# For the two pods of each node that can run dfuse. All volumes of the node share a limit on memory.
# If you set one, allow at least 80 MiB for each busy volume. With less, the kernel may kill dfuse, and delayed writes are lost.
resources:
  requests: {cpu: 100m, memory: 256Mi}

controller:
  # Without the controller, there are only static volumes.
  enabled: true
  # The registry that has the Kubernetes project's sidecars: the project's own, or your mirror of it. It is required.
  sidecarRegistry: ""
  # Their names in that registry. An empty name leaves that sidecar out.
  provisionerImage: sig-storage/csi-provisioner:v5.3.0
  resizerImage: sig-storage/csi-resizer:v1.14.0
  # For the sidecars.
  env: []

# The chart creates a StorageClass if there are parameters. daos-csi(8) lists them; pool is required.
storageClass:
  name: daos
  reclaimPolicy: Delete
  mountOptions: []
  parameters: {}
