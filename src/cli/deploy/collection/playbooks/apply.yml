---
- name: Carry out the plan in daos_host and daos_system
  hosts: all
  gather_facts: false
  any_errors_fatal: true
  roles:
    - daos.deploy.login
    - daos.deploy.server
    - daos.deploy.system
    - daos.deploy.client
    - daos.deploy.health
