"""Returns the files from which a lost directory of daos-deploy can be made again, and when the choices were written."""
from pathlib import Path

from ansible_collections.daos.deploy.plugins.module_utils.common import AGENT_YML, CERTS, CHOICES_YML, MARK, SERVER_YML, Json
from ansible_collections.daos.deploy.plugins.module_utils.host import read, serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule


def collect() -> Json:
    paths = [path for path in (CHOICES_YML, SERVER_YML, AGENT_YML) if read(path).startswith(MARK)]
    files: Json = {str(path): read(path) for path in [*paths, *Path(CERTS).glob("*.crt"), *Path(CERTS).glob("*.key")]}
    return {"files": {**files, "written": Path(CHOICES_YML).stat().st_mtime if CHOICES_YML in files else 0}}


if __name__ == "__main__":
    serve(UnloggedModule({}), collect, changes=False)
