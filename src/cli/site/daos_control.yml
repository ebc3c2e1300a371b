# The configuration of dmg(8). dmg reads daosCA.crt, admin.crt and admin.key from /etc/daos/certs.

name: daos_server

# All servers, as in ["srv[1-8]"].
hostlist: [localhost]

transport_config:
  allow_insecure: false
