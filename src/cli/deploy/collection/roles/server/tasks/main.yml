---
- name: Set up the servers and the administrators' hosts
  become: "{{ daos_become }}"
  when: not ansible_check_mode
  block:
    - name: Move the data and remove the ranks; dmg pool query shows the progress
      daos.deploy.manage:
        step: remove
        settings: "{{ daos_system.remove_first }}"
      when: daos_system.remove_first is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_remove_first]

    - name: Unmount the container before the conversion
      ansible.builtin.systemd:
        name: "{{ daos_host.unmount }}"
        state: stopped
      when: daos_host.unmount is defined
      tags: [daos_unmount]

    - name: Let the services enter their directories
      daos.deploy.manage:
        step: directories
        settings: "{{ daos_host.directories }}"
      when: daos_host.directories is defined
      tags: [daos_directories]

    - name: Install the packages on the servers
      daos.deploy.packages:
        directory: "{{ daos_host.server_packages.directory }}"
        files: "{{ daos_host.server_packages.files }}"
      when: daos_host.server_packages is defined
      tags: [daos_server_packages]

    - name: Issue the certificates
      daos.deploy.certificates:
        directory: "{{ daos_system.certificates.directory }}"
        how: "{{ daos_system.certificates.how }}"
        names: "{{ daos_system.certificates.names }}"
      when: daos_system.certificates is defined and inventory_hostname == daos_system.dmg_host
      tags: [daos_certificates]

    - name: Open the ports
      daos.deploy.manage:
        step: firewall
        settings: "{{ daos_host.firewall }}"
      when: daos_host.firewall is defined
      tags: [daos_firewall]

    - name: Try the opened ports
      daos.deploy.reach:
        engines: "{{ daos_system.trial }}"
        scope: "{{ daos_host.trial }}"
      when: daos_host.trial is defined
      tags: [daos_trial, daos_lines]

    - name: Erase the drives of other engines
      daos.deploy.manage:
        step: unlabel
        settings: "{{ daos_host.unlabel }}"
      when: daos_host.unlabel is defined
      tags: [daos_unlabel]

    - name: Stop the servers
      ansible.builtin.systemd:
        name: daos_server
        state: stopped
      when: daos_host.stop is defined
      tags: [daos_stop]

    - name: Configure and start the servers
      daos.deploy.configure:
        unit: "{{ daos_host.server.unit }}"
        files: "{{ daos_host.server.files }}"
        rolling: "{{ daos_host.server.rolling }}"
        keys: "{{ daos_host.server.root_keys }}"
      when: daos_host.server is defined
      tags: [daos_server]

    - name: Store the choices on the servers
      daos.deploy.configure:
        files: "{{ daos_host.choices.files }}"
      when: daos_host.choices is defined
      tags: [daos_choices]

    - name: Configure dmg
      daos.deploy.configure:
        files: "{{ daos_host.admin.files }}"
      when: daos_host.admin is defined
      tags: [daos_admin]

    - name: Delete the key of a former administrator
      daos.deploy.manage:
        step: former_admin
        settings: "{{ daos_host.former_admin }}"
      when: daos_host.former_admin is defined
      tags: [daos_former_admin]
