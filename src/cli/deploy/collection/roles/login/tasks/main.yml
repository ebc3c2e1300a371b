---
- name: Log in
  ansible.builtin.raw: >-
    /bin/sh -c '
    /usr/bin/python3 -S -c "list[str]" 2>/dev/null || { echo "it lacks Python 3.9 or later; install the package python3"; exit 1; };
    [ "$(id -u)" = 0 ] && exit;
    sudo -n true 2>/dev/null || { echo "sudo does not work without a password; allow that, or add --ssh-user root"; exit 1; };
    echo daos-needs-sudo'
  become: false
  check_mode: false
  changed_when: false
  register: daos_login
