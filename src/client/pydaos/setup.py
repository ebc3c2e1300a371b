"""Builds the extension against the installation that DAOS_PREFIX names. pyproject.toml has the rest."""
import os
import sys
from pathlib import Path

from setuptools import Extension, setup

prefix = Path(os.environ.get("DAOS_PREFIX") or "/usr").resolve()
if not (prefix / "include/daos_fs.h").exists():
    sys.exit(f"pydaos: DAOS is not installed in {prefix}; run `module load daos`, or set DAOS_PREFIX to the installation")

setup(
    ext_modules=[Extension(
        "pydaos._native", ["native/module.c", "native/files.c", "native/kv.c", "native/system.c"], depends=["native/native.h"],
        py_limited_api=True,
        include_dirs=[f"{prefix}/include"], library_dirs=[f"{prefix}/lib64"], runtime_library_dirs=[f"{prefix}/lib64"],
        libraries=["dfs", "duns", "daos", "daos_common", "gurt", "uuid"], extra_compile_args=["-fvisibility=hidden"])],
    options={"bdist_wheel": {"py_limited_api": "cp311"}},
)
