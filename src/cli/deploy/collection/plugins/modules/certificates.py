"""Generates the certificates of a system in memory and returns them. The host keeps none."""
import tempfile
from pathlib import Path

from ansible_collections.daos.deploy.plugins.module_utils.common import Json
from ansible_collections.daos.deploy.plugins.module_utils.host import RUN, run, serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule


def generate() -> Json:
    with tempfile.TemporaryDirectory(dir=RUN) as name:
        run("daos_server", "generate-certs", "--dir", name)
        return {"files": {str(file.relative_to(name)): file.read_text() for file in Path(name).rglob("*") if file.is_file()}}


if __name__ == "__main__":
    serve(UnloggedModule({}), generate)
