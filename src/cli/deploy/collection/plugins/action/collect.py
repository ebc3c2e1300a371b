"""Copies a host's configuration and keys into a directory of the administrator's machine. No key enters the task's result."""
import json
from pathlib import Path

from ..module_utils.common import Json, Refusal, replace_file
from ..plugin_utils.action import Action, plain


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        result = self.module("collect")
        if "files" not in result:
            raise Refusal(result["msg"])
        replace_file(Path(args["directory"], self.variables["inventory_hostname"]), json.dumps(plain(result["files"])), 0o600)
        return {}
