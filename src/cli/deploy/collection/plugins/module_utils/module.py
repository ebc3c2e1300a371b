"""The base of our modules."""
from typing import Any

from ansible.module_utils.basic import AnsibleModule


class UnloggedModule(AnsibleModule):
    def log(self, msg: str, log_args: Any = None) -> None:
        """Keeps the arguments out of the host's journal. "no_log" misses a nested value of several lines, such as a key."""
