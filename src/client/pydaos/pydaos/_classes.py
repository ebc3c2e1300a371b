"""Object classes by name."""
from __future__ import annotations

import enum

from . import _native

_IDS = {f"OC_{name}": _native.class_id(name) for name in _native.class_names().replace(",", " ").split()}

ObjClassID = enum.Enum("ObjClassID", {"OC_UNKNOWN": 0, **_IDS}, module="pydaos")  # type: ignore[misc]
DObjClass = ObjClassID


def class_id(name: str | ObjClassID) -> int:
    """The id of a class such as "OC_RP_2GX" or "RP_2GX". "0" and "OC_UNKNOWN" leave the choice to the container."""
    if isinstance(name, ObjClassID):
        return int(name.value)
    bare = str(name).removeprefix("OC_")
    if bare in ("0", "UNKNOWN"):
        return 0
    if f"OC_{bare}" not in _IDS:
        raise ValueError(f"there is no object class {name!r}; pydaos.ObjClassID lists them")
    return _IDS[f"OC_{bare}"]
