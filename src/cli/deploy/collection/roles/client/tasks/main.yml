---
- name: Set up the client nodes
  become: "{{ daos_become }}"
  when: not ansible_check_mode
  block:
    - name: Install the packages on the clients
      daos.deploy.packages:
        directory: "{{ daos_host.client_packages.directory }}"
        files: "{{ daos_host.client_packages.files }}"
      when: daos_host.client_packages is defined
      tags: [daos_client_packages]

    - name: Configure and start the agents
      daos.deploy.configure:
        unit: "{{ daos_host.agent.unit }}"
        files: "{{ daos_host.agent.files }}"
      when: daos_host.agent is defined
      tags: [daos_agent]

    - name: Create the container
      daos.deploy.manage:
        step: container
        settings: "{{ daos_host.container }}"
      when: daos_host.container is defined
      tags: [daos_container]

    - name: Mount the container
      daos.deploy.configure:
        unit: "{{ daos_host.mount.unit }}"
        files: "{{ daos_host.mount.files }}"
        mount: "{{ daos_system.mount_point }}"
        remount: "{{ daos_host.mount.remount }}"
      when: daos_host.mount is defined
      tags: [daos_mount]
