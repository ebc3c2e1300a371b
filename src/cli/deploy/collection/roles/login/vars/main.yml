---
# Root needs no sudo, and a bare system has none.
daos_become: "{{ 'daos-needs-sudo' in daos_login.stdout }}"
