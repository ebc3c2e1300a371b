# The configuration of daos_server(8). As it stands, it describes a system of one rank that only this machine can reach.
# The server reads its certificates from /etc/daos/certs; "daos_server generate-certs" creates them.

name: daos_server

# For several servers: name up to three of them, and the interface on which the management API listens.
#mgmt_svc_replicas: ["srv[1-3]"]
#control_iface: eth0

# The log goes to standard error, and under systemd to the journal.
#control_log_file: /var/log/daos_server/daos_server.log

transport_config:
  allow_insecure: false
  #encrypt_fabric: false # plain TCP between hosts, instead of TLS

engines:
- targets: 2 # one thread each; it cannot change after formatting
  fabric_iface: lo # the interface for data
  fabric_iface_port: 31416
  storage:
  - class: file
    scm_mount: /var/lib/daos_server/engine0/scm
  - class: file
    bdev_list: [/var/lib/daos_server/engine0/nvme]
