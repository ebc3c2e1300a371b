"""The base of the action plugins, which run on the administrator's machine."""
import json
import os
from typing import Any

from ansible.plugins.action import ActionBase

from ..module_utils.common import Json, Refusal


def plain(value: Any) -> Any:
    """Returns a copy of a value in which Ansible's own types of strings, lists and mappings are those of Python."""
    return json.loads(json.dumps(value))


class Action(ActionBase):
    def act(self, args: Json) -> Json:
        raise NotImplementedError

    def run(self, tmp: Any = None, task_vars: Any = None) -> Json:
        super().run(tmp, task_vars)
        self.variables = task_vars
        try:
            return self.act(plain(self._task.args))
        except (Refusal, OSError) as error:
            return {"failed": True, "msg": str(error)}
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)

    def module(self, name: str, **args: Any) -> Json:
        return self._execute_module(module_name=f"daos.deploy.{name}", module_args=args, task_vars=self.variables)

    def send(self, directory: str, files: list[str]) -> str:
        """Copies files to a directory of the host that lasts as long as the task, and returns its path."""
        remote = self._connection._shell.tmpdir or self._make_tmp_path()
        for name in files:
            self._transfer_file(os.path.join(directory, name), os.path.join(remote, name))
        return remote
