"""Reports a run to daos-deploy, as one JSON object on each line."""
import json
from typing import Any

from ansible.plugins.callback import CallbackBase


def emit(event: str, **fields: Any) -> None:
    print(json.dumps({"event": event, **fields}), flush=True)


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "daos.deploy.events"

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        emit("task", name=task.name, tags=list(task.tags))

    def v2_runner_on_ok(self, result: Any) -> None:
        emit("ok", plan=result._result.get("plan"), findings=result._result.get("findings"))

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        values = result._result
        text = values.get("module_stderr") or values.get("stdout") or values.get("msg", "")
        emit("failed", host="" if result._task.action == "daos.deploy.plan" else result._host.name, text=text.strip())

    def v2_runner_on_unreachable(self, result: Any) -> None:
        emit("unreachable", host=result._host.name, text=result._result.get("msg", ""))
