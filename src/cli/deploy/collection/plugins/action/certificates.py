"""Has a server generate the certificates, and stores them on the administrator's machine. No key enters the task's result."""
import tempfile
from pathlib import Path

from ..module_utils.common import Json, Refusal, replace_file
from ..plugin_utils.action import Action, plain


class ActionModule(Action):
    def act(self, args: Json) -> Json:
        result, directory = self.module("certificates"), Path(args["directory"]).resolve()
        if "files" not in result:
            raise Refusal(result["msg"])
        with tempfile.TemporaryDirectory(dir=directory.parent, prefix=".daos-certs.") as work:
            new = Path(work, "new")
            new.mkdir(0o700)
            for name, content in plain(result["files"]).items():
                file = (new / name).resolve()
                if not file.is_relative_to(new):
                    raise Refusal(f"{name!r} is not the name of a certificate")
                file.parent.mkdir(0o700, exist_ok=True)
                replace_file(file, content, 0o400 if file.suffix == ".key" else 0o644)
            new.rename(directory)
        return {"changed": True}
