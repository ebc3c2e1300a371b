"""Only declares the name. The action plugin does all the work, on the administrator's machine."""
