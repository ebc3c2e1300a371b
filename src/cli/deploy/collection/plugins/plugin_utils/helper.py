"""Calls daos-deploy-helper (cli/deploy/helper.c), which plans engines, expands host lists, makes certificates and chooses redundancy."""
import json
import os
import subprocess
from pathlib import Path

from ..module_utils.common import Json, Refusal


def call(verb: str, request: Json) -> Json:
    program = os.environ.get("DAOS_DEPLOY_HELPER") or Path(__file__).resolve().parents[8] / "lib64/daos/daos-deploy-helper"
    done = subprocess.run([program, verb], input=json.dumps(request), capture_output=True, encoding="utf-8", errors="replace")
    if done.returncode != 0:
        raise Refusal(f"{program} failed; install daos-deploy again ({done.stderr.strip()})")
    result = json.loads(done.stdout)
    if "error" in result:
        raise Refusal(result["error"])
    return result
