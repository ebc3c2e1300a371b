---
- name: Check the hosts
  daos.deploy.survey:
    choices: "{{ daos_choices }}"
  become: "{{ daos_become }}"
  register: daos_survey

- name: Make the plan  # noqa: run-once[task]
  daos.deploy.plan:
    choices: "{{ daos_choices }}"
    force: "{{ daos_force | bool }}"
    allow_pause: "{{ daos_allow_pause | bool }}"
  run_once: true
  register: daos_planned
  tags: [daos_quiet]

- name: Give each host its part of the plan
  ansible.builtin.set_fact:
    daos_host: "{{ daos_planned.plan.hosts[inventory_hostname] }}"
    daos_system: "{{ daos_planned.plan.system }}"
  tags: [daos_quiet]
