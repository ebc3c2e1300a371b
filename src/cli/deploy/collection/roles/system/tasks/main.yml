---
- name: Bring the system to its planned state
  become: "{{ daos_become }}"
  when: not ansible_check_mode
  block:
    - name: Recover the management service
      daos.deploy.manage:
        step: recover
      when: daos_host.recover is defined
      tags: [daos_recover]

    - name: Convert the system
      daos.deploy.manage:
        step: convert
      when: daos_system.convert is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_convert]

    - name: Close the handles from before the new keys
      daos.deploy.manage:
        step: evict
      when: daos_system.evict is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_evict]

    - name: Record that they are closed
      daos.deploy.certificates:
        directory: "{{ daos_system.evict }}"
        how: evicted
      when: daos_system.evict is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_evict, daos_quiet]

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
      when: daos_host.restarted is defined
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

    - name: Ask what the removal would end, now that the new servers count
      daos.deploy.manage: {step: foresee, settings: "{{ daos_system.remove }}"}
      when: daos_system.remove is defined and daos_system.format is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_remove, daos_drain, daos_quiet]

    - name: Move the data and remove the ranks; dmg pool query shows the progress
      daos.deploy.manage:
        step: remove
        settings: "{{ daos_system.remove }}"
      when: daos_system.remove is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_remove]

    - name: Destroy the pools
      daos.deploy.manage:
        step: destroy
      when: daos_system.destroy is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_destroy]

    - name: Clear the hosts
      daos.deploy.retire:
        mounts: "{{ daos_host.retire.mounts }}"
        lazy: "{{ daos_host.retire.lazy }}"
        units: "{{ daos_host.retire.units }}"
        erase: "{{ daos_host.retire.erase }}"
        files: "{{ daos_host.retire.files }}"
      when: daos_host.retire is defined
      tags: [daos_retire]

    - name: Give up the keys that are to be revoked
      daos.deploy.certificates:
        directory: "{{ daos_system.give_up.directory }}"
        how: give up
        names: "{{ daos_system.give_up }}"
      when: daos_system.give_up is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_give_up, daos_quiet]

    - name: Revoke the keys
      daos.deploy.manage:
        step: revoke
        settings:
          certificates: "{{ daos_system.revoke.certificates }}"
      when: daos_system.revoke is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_revoke]

    - name: Record that they are revoked
      daos.deploy.certificates:
        directory: "{{ daos_system.revoke.directory }}"
        how: revoked
      when: daos_system.revoke is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_revoke, daos_quiet]

    - name: Make keys for the next system  # noqa: run-once[task]
      daos.deploy.certificates:
        directory: "{{ daos_system.new_keys }}"
        how: next system
      run_once: true
      when: daos_system.new_keys is defined
      tags: [daos_new_keys]

    - name: Report that they are clear
      ansible.builtin.set_fact:
        daos_cleared: true
      when: daos_system.retired is defined
      tags: [daos_retired, daos_quiet]

    - name: Check the health before the clients are upgraded
      daos.deploy.manage:
        step: health
      when: daos_system.client_upgrade is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_client_upgrade]
