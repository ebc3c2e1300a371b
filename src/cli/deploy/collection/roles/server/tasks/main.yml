---
- name: Set up the servers and the administrators' hosts
  become: "{{ daos_become }}"
  when: not ansible_check_mode
  block:
    - name: Install the packages on the servers
      daos.deploy.packages:
        directory: "{{ daos_host.server_packages.directory }}"
        files: "{{ daos_host.server_packages.files }}"
      when: daos_host.server_packages is defined
      tags: [daos_server_packages]

    - name: Make the certificates
      daos.deploy.certificates:
        directory: "{{ daos_host.certificates }}"
      no_log: "{{ ansible_verbosity > 0 }}"
      when: daos_host.certificates is defined
      tags: [daos_certificates]

    - name: Configure and start the servers
      daos.deploy.configure:
        unit: "{{ daos_host.server.unit }}"
        files: "{{ daos_host.server.files }}"
        rolling: "{{ daos_host.server.rolling }}"
      when: daos_host.server is defined
      tags: [daos_server]

    - name: Configure dmg
      daos.deploy.configure:
        files: "{{ daos_host.admin.files }}"
      when: daos_host.admin is defined
      tags: [daos_admin]
