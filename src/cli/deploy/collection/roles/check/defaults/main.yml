---
# daos_choices has no default. It has the keys of daos-deploy.yml.
daos_force: false
daos_allow_pause: false
daos_convert: false
daos_skip_absent: false
daos_limit: null
daos_remove: []
daos_destroy: ""
daos_certificates: ""
daos_revoke_key: ""
daos_from_drives: false
daos_without_lost: false
