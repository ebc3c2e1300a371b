"""Builds the extension against the installation that DAOS_PREFIX names. setup.cfg has the rest."""
import os
import re
import sys
from pathlib import Path

from setuptools import Extension, setup

prefix = Path(os.environ.get("DAOS_PREFIX") or "/usr").resolve()
if not (prefix / "share/pkgconfig/daos.pc").exists():
    sys.exit(f"pydaos: DAOS's development files are not in {prefix}; install them, run `module load daos`, or set DAOS_PREFIX")

# The wheel has the version of the libraries that it loads.
installed = dict(re.findall(r"(?m)^(\w+)=(.*)", (prefix / "share/pkgconfig/daos.pc").read_text()))
if "release" not in installed:
    sys.exit(f"pydaos: the DAOS in {prefix} is older than this source; upgrade it, or set DAOS_PREFIX to another installation")
libdir = installed["libdir"].replace("${prefix}", str(prefix))
stable_abi = sys.version_info >= (3, 11)  # as in native/native.h

setup(
    version=installed["release"],
    ext_modules=[Extension(
        "pydaos._native", sorted(map(str, Path("native").glob("*.c"))),
        depends=["native/native.h"], py_limited_api=stable_abi,
        include_dirs=[f"{prefix}/include"], library_dirs=[libdir], runtime_library_dirs=[libdir],
        libraries=["dfs", "duns", "daos", "daos_common", "gurt", "uuid"], extra_compile_args=["-fvisibility=hidden"])],
    options={"bdist_wheel": {"py_limited_api": "cp311"}} if stable_abi else {},
)
