---
- name: Bring the system to its planned state
  become: "{{ daos_become }}"
  when: not ansible_check_mode
  block:
    - name: Restart the servers one after the other
      daos.deploy.manage:
        step: restart
        settings: "{{ daos_system.restart }}"
      when: daos_system.restart is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_restart]

    - name: Record the restart
      ansible.builtin.file:
        path: /run/daos-deploy/daos_server.restart
        state: absent
      when: daos_system.restart is defined
      tags: [daos_restart, daos_quiet]

    - name: Compare the drives with the plan
      daos.deploy.manage:
        step: drives
        settings: "{{ daos_host.drives }}"
      when: daos_host.drives is defined
      tags: [daos_drives]

    - name: Format the new servers
      daos.deploy.manage:
        step: format
        settings: "{{ daos_system.format }}"
      when: daos_system.format is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_format]

    - name: Set up the pool
      daos.deploy.manage:
        step: pool
        settings: "{{ daos_system.pool }}"
      when: daos_system.pool is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_pool]

    - name: Check the health before the clients are upgraded
      daos.deploy.manage:
        step: health
      when: daos_system.client_upgrade is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_client_upgrade]
