"""Makes the plan from the surveys of the hosts, and fails with all the problems that it finds.

With "networks", it only lists the servers' addresses that each host must try to reach before the plan is made."""
from pathlib import Path

from ..module_utils.common import Json, Refusal
from ..plugin_utils import choices, ports
from ..plugin_utils.action import Action, plain
from ..plugin_utils.plan import make_plan
from ..plugin_utils.site import Options, Site


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        base, known, batch = Path(self.variables["playbook_dir"]), self.variables["hostvars"], self.variables["ansible_play_batch"]
        chosen, options = choices.complete(choices.check(args["choices"], base), base), Options(**args["options"])
        listed = choices.all_hosts(chosen)
        for host in sorted(set(batch) - set(listed) if options.skip_absent else set(batch) ^ set(listed)):
            raise Refusal(f"{host}: the play must have exactly the hosts of daos_choices, under the same names and in one batch")
        surveys = {host: plain(known[host]["daos_survey"]["found"]) for host in listed if host in batch}
        if args.get("networks"):
            return {"addresses": ports.candidates(Site(chosen, surveys, options))}
        for host, survey in surveys.items():
            survey["unreached"] = plain(known[host]["daos_networks"].get("unreached", {}))
        return {"plan": make_plan(chosen, surveys, options)}
