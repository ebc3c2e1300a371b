"""Returns the files from which a lost directory of daos-deploy can be made again."""
from pathlib import Path

from ansible_collections.daos.deploy.plugins.module_utils.common import AGENT_YML, CERTS, CHOICES_YML, MARK, SERVER_YML, Json
from ansible_collections.daos.deploy.plugins.module_utils.host import read, serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule


def collect() -> Json:
    paths = [path for path in (CHOICES_YML, SERVER_YML, AGENT_YML) if read(path).startswith(MARK)]
    return {"files": {str(path): read(path) for path in [*paths, *Path(CERTS).glob("*.crt"), *Path(CERTS).glob("*.key")]}}


if __name__ == "__main__":
    serve(UnloggedModule({}), collect, changes=False)
