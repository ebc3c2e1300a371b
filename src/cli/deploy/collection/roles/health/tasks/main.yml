---
- name: Check the system's health
  daos.deploy.manage:
    step: health
    settings: "{{ daos_system.health }}"
  become: "{{ daos_become }}"
  when: not ansible_check_mode and daos_system.health is defined and inventory_hostname == daos_system.dmg_host
  tags: [daos_health]
