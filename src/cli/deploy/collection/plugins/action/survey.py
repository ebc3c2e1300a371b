"""Runs the module of this name with the host's part of the choices, and sends the packages that it asks for."""
import time
from pathlib import Path

from ..module_utils.common import Json
from ..plugin_utils import choices
from ..plugin_utils.action import Action
from ..plugin_utils.site import Options


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        host, base = self.variables["inventory_hostname"], Path(self.variables["playbook_dir"])
        chosen = choices.complete(choices.check(args["choices"], base), base)
        wanted = {key: value for key, value in chosen.items() if key not in ("clients", "hardware")}
        wanted.update(chosen["hardware"].get(host, {}), roles=[role for role in ("servers", "clients", "admins") if host in chosen[role]])
        options = Options(**args["options"])
        wanted.update(present=[one for one in chosen["servers"] if one in self.variables["ansible_play_batch"]],
                      destroying=bool(options.destroy), leaving=bool(options.destroy) or host in options.remove)
        offered = [] if wanted["leaving"] else choices.package_files(chosen)
        before = time.time()
        result = self.module("survey", wanted=wanted, offered=offered)
        if "send" in result:
            received = self.send(chosen["packages"], result["send"])
            before = time.time()
            result = self.module("survey", wanted=wanted, offered=offered, received=received)
        if "found" in result:
            began, ended = result["found"]["clock"]
            result["found"]["clock"] = [ended - time.time(), began - before]  # the least and the most that the host can be ahead
        return result
