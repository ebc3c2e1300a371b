"""Runs the module of this name. It reads the certificates here, so that no key is in a variable or in the task's result."""
from pathlib import Path

from ..module_utils.common import Json
from ..plugin_utils.action import Action


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        for file in args["files"]:
            if "source" in file:
                file["content"] = Path(file.pop("source")).read_bytes().decode()
        return self.module("configure", **args)
