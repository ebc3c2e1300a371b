"""The C extension. Handles are opaque, and close when their last reference goes."""
from typing import Any, NewType

Mount = NewType("Mount", object)
File = NewType("File", object)
Cont = NewType("Cont", object)
Kv = NewType("Kv", object)
_Oid = tuple[int, int]  # hi, lo
_Stat = tuple[int, int, float, int, int, float]  # mode, size, mtime, uid, gid, ctime

DAOS_COO_RO: int
DAOS_COO_RW: int
DAOS_COO_EX: int
DAOS_COND_KEY_INSERT: int
DAOS_COND_KEY_REMOVE: int
DER_INVAL: int
DER_NO_HDL: int
DER_NONEXIST: int

class DerError(Exception): ...  # its one argument is a negative DER code

def describe_error(rc: int) -> tuple[str, str]: ...
def class_names() -> str: ...
def class_id(name: str) -> int: ...  # 0: there is no such class
def resolve_path(path: bytes) -> tuple[str, str]: ...  # pool, container
def list_pools() -> list[str]: ...  # labels, or UUIDs
def list_conts(pool: str) -> list[str]: ...

def connect(pool: str, cont: str, writable: bool) -> Mount: ...
def evicted(mount: Mount) -> bool: ...
def uuids(mount: Mount) -> tuple[str, str]: ...  # pool, container
def read_link(link: File) -> bytes: ...
def lookup(mount: Mount, path: bytes, flags: int) -> tuple[File, int]: ...  # with its mode
def find_cont_link(mount: Mount, path: bytes) -> tuple[bytes, bytes]: ...  # the link, and the URL that the path leads to
def reserved(name: bytes, is_dir: bool) -> int: ...  # 0: no; 1: for unfinished work; 2: for the state of a backup
def create(directory: File, name: bytes, mode: int, class_id: int, chunk_bytes: int) -> File: ...  # exclusive
def require(file: File, access: int) -> None: ...  # os.R_OK, os.W_OK or os.X_OK
def copy_permissions(old: File, new: File) -> None: ...  # mode and ACL; group and owner where the user may
def remove(directory: File, name: bytes, recursive: bool) -> None: ...
def move(directory: File, name: bytes, new_directory: File, new_name: bytes, exclusive: bool = False) -> None: ...
def version(directory: File, name: bytes, found: File = ...) -> tuple[int, bytes]: ...  # the size, and the argument of replace()
def replace(directory: File, name: bytes, new_name: bytes, version: bytes) -> None: ...  # ESTALE if new_name has changed
def stat(file: File) -> _Stat: ...
def size(file: File) -> int: ...
def truncate(file: File, size: int) -> None: ...  # or extend
def list_dir(directory: File, batch: int) -> list[tuple[bytes, _Stat]]: ...
def read(file: File, buffer: Any, offset: int, chunk_bytes: int, in_flight: int) -> int: ...
def read_ahead(file: File, buffer: Any, offset: int, file_bytes: int) -> bool: ...  # False: call read()
def write(file: File, buffer: Any, offset: int, chunk_bytes: int, in_flight: int) -> int: ...
def append(file: File, buffer: Any) -> None: ...  # atomically; FileNotFoundError if it has no name
# A request has a directory and a name, and for STORE the data and a mode. A result is a file with its mode, id and size, or the data
# of LOAD, or an errno value.
def call_each(requests: tuple[tuple[Any, ...], ...], verb: int, flags: int) -> list[tuple[File, int, _Oid, int] | bytes | int]: ...
def read_ranges(requests: tuple[tuple[File, int, int], ...]) -> list[bytes | int]: ...  # offset, length; ESTALE if one is short
def read_files(requests: tuple[tuple[File, int, str], ...]) -> list[bytearray | int]: ...  # an int is an errno value

def cont_open(pool: str, cont: str, flags: int) -> Cont: ...
def cont_root(cont: Cont) -> _Oid | None: ...  # None: the type is not PYTHON
def cont_new_oid(cont: Cont, class_id: int) -> _Oid: ...
def cont_list_kvs(cont: Cont) -> list[_Oid]: ...
def kv_open(cont: Cont, oid: _Oid, writable: bool) -> Kv: ...
def kv_destroy(kv: Kv) -> None: ...
def kv_keys(kv: Kv, anchor: bytes) -> tuple[list[bytes], bytes | None]: ...  # b"" begins, None is the end
def kv_put(kv: Kv, pairs: tuple[tuple[bytes, bytes], ...], flags: int) -> None: ...  # b"" removes the key
def kv_get(kv: Kv, keys: tuple[bytes, ...], guess_bytes: int) -> list[bytes]: ...  # b"": no such key
