"""The keys on a host, and the directories that lead to them."""
from pathlib import Path

from .common import CERTS, CONTROL_YML, MARK, Json
from .host import read


def is_closed(directory: Path, user: str) -> bool:
    """Tells whether the mode keeps a service's user from entering. That user's group has the same name."""
    try:
        bit = 0o100 if directory.owner() == user else 0o010 if directory.group() == user else 0o001
    except KeyError:
        bit = 0o001
    return not directory.stat().st_mode & bit


def closed_directories(files: list[str], users: list[str]) -> list[str]:
    return sorted({str(parent) for file in files for parent in Path(file).parents for user in users
                   if parent.is_dir() and is_closed(parent, user)})


def open_directories(paths: list[str]) -> Json:
    """Lets all users enter the directories. That does not let them list the contents."""
    for path in map(Path, paths):
        path.chmod(path.stat().st_mode & 0o7777 | 0o111)
    return {"changed": True}


def delete_admin(authorities: str) -> Json:
    """Deletes the administrator's key and dmg's configuration on this host.

    It leaves a host alone whose CA is not among "authorities", because that host belongs to another system by now."""
    if read(f"{CERTS}/daosCA.crt") not in authorities:
        return {}
    for name in ("admin.key", "admin.crt"):
        Path(CERTS, name).unlink(missing_ok=True)
    if not any(Path(CERTS).glob("*.key")):
        Path(CERTS, "daosCA.crt").unlink(missing_ok=True)
    if read(CONTROL_YML).startswith(MARK):
        Path(CONTROL_YML).unlink()
    return {"changed": True}
