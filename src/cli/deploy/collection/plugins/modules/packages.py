"""Installs the package files that the action of the same name has sent."""
from pathlib import Path

from ansible_collections.daos.deploy.plugins.module_utils import packaging
from ansible_collections.daos.deploy.plugins.module_utils.common import Json
from ansible_collections.daos.deploy.plugins.module_utils.host import serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule


def install(files: list[str], received: str) -> Json:
    packaging.manager(files).install([Path(received, file) for file in files])
    return {"changed": True}


if __name__ == "__main__":
    serve(UnloggedModule({"files": {"type": "list", "elements": "str"}, "received": {}}), install)
