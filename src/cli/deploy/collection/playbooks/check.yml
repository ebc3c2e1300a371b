---
- name: Check the hosts and make a plan
  hosts: all
  gather_facts: false
  any_errors_fatal: true
  roles:
    - daos.deploy.login
    - daos.deploy.check
