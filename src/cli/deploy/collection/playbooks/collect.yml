---
- name: Copy the hosts' configuration and keys into daos_directory
  hosts: all
  gather_facts: false
  any_errors_fatal: true
  roles:
    - daos.deploy.login
  tasks:
    - name: Read the configuration and the keys
      daos.deploy.collect:
        directory: "{{ daos_directory }}"
      become: "{{ daos_become }}"
      no_log: "{{ ansible_verbosity > 0 }}"
