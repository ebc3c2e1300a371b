# The configuration of daos_agent(8). The agent reads daosCA.crt, agent.crt and agent.key from /etc/daos/certs.

name: daos_server

# Some of the servers, as in ["srv[1-3]"].
access_points: [localhost]

# The log goes to standard error, and under systemd to the journal.
#log_file: /var/log/daos_agent/daos_agent.log

transport_config:
  allow_insecure: false
