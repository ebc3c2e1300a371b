---
- name: Check the hosts
  daos.deploy.survey:
    choices: "{{ daos_choices }}"
    options: "{{ daos_options }}"
  become: "{{ daos_become }}"
  register: daos_survey

- name: List the networks of the new servers  # noqa: run-once[task]
  daos.deploy.plan:
    choices: "{{ daos_choices }}"
    options: "{{ daos_options }}"
    networks: true
  run_once: true
  register: daos_candidates
  tags: [daos_quiet]

- name: Try those networks
  daos.deploy.reach:
    addresses: "{{ daos_candidates.addresses }}"
  become: "{{ daos_become }}"
  when: daos_candidates.addresses | length > 0
  register: daos_networks
  tags: [daos_quiet]

- name: Make the plan  # noqa: run-once[task]
  daos.deploy.plan:
    choices: "{{ daos_choices }}"
    options: "{{ daos_options }}"
  run_once: true
  register: daos_planned
  tags: [daos_quiet]

- name: Give each host its part of the plan
  ansible.builtin.set_fact:
    daos_host: "{{ daos_planned.plan.hosts[inventory_hostname] }}"
    daos_system: "{{ daos_planned.plan.system }}"
  tags: [daos_quiet]

- name: Ask what the removal would end
  daos.deploy.manage: {step: foresee, settings: "{{ daos_system.remove_first | default(daos_system.remove) }}"}
  become: "{{ daos_become }}"
  when:
    - daos_system.remove_first is defined or daos_system.remove is defined
    - daos_system.format is not defined and inventory_hostname == daos_system.dmg_host
  tags: [daos_drain, daos_quiet]

- name: Try the ports of the engines
  daos.deploy.reach:
    engines: "{{ daos_planned.plan.trials.engines }}"
    scope: "{{ daos_planned.plan.trials.hosts[inventory_hostname] }}"
  become: "{{ daos_become }}"
  when: inventory_hostname in daos_planned.plan.trials.hosts
  tags: [daos_quiet, daos_lines]
