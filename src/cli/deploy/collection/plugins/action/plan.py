"""Makes the plan from the surveys of all hosts. It fails with all the problems that it finds."""
from pathlib import Path

from ..module_utils.common import Json, Refusal
from ..plugin_utils import choices
from ..plugin_utils.action import Action, plain
from ..plugin_utils.plan import make_plan


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        base, known = Path(self.variables["playbook_dir"]), self.variables["hostvars"]
        chosen = choices.complete(choices.check(args["choices"], base), base)
        for host in sorted(set(choices.all_hosts(chosen)) ^ set(self.variables["ansible_play_batch"])):
            raise Refusal(f"{host}: the play must have exactly the hosts of daos_choices, under the same names and in one batch")
        surveys = {host: plain(known[host]["daos_survey"]["found"]) for host in choices.all_hosts(chosen)}
        return {"plan": make_plan(chosen, surveys, force=args["force"] is True, allow_pause=args["allow_pause"] is True)}
