"""Only declares the module's name to Ansible. The action plugin of that name does all the work, on the administrator's machine."""
