"""Sends package files to a host and installs them."""
from ..module_utils.common import Json
from ..plugin_utils.action import Action


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        return self.module("packages", files=args["files"], received=self.send(args["directory"], args["files"]))
