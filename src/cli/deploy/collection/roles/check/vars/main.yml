---
daos_options:
  force: "{{ daos_force | bool }}"
  allow_pause: "{{ daos_allow_pause | bool }}"
  convert: "{{ daos_convert | bool }}"
  skip_absent: "{{ daos_skip_absent | bool }}"
  limit: "{{ daos_limit }}"
  remove: "{{ daos_remove }}"
  destroy: "{{ daos_destroy }}"
  certificates: "{{ daos_certificates }}"
  revoke_key: "{{ daos_revoke_key }}"
  from_drives: "{{ daos_from_drives | bool }}"
  without_lost: "{{ daos_without_lost | bool }}"
