"""Makes, renews or replaces the certificates on the administrator's machine. The key of the CA never leaves it."""
from pathlib import Path

from ..module_utils.common import Json
from ..plugin_utils import certificates
from ..plugin_utils.action import Action


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        certificates.change(Path(args["directory"]).resolve(), args["how"], args.get("names", {}))
        return {"changed": True}
