#!/usr/bin/python3
"""Decrypt an engine's storage by the description in src/store/crypt/crypt_format.h, with none of the project's code.

    decrypt.py KEY-FILE pools SCM-DIR            print the pools that the key ring names
    decrypt.py KEY-FILE file SCM-DIR FILE        write the plain bytes of one of the engine's files
    decrypt.py KEY-FILE envelope FILE            write the plain bytes of a backup
"""
import struct
import sys
import uuid
from pathlib import Path

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

BLOCK, SECTOR, SLOT = 4096, 512, 65536


def hkdf(key, salt, info, length):
    return HKDF(hashes.SHA256(), length, salt, info.encode()).derive(key)


def envelope(master, data):
    magic, version, _, key_id, length, salt = struct.unpack_from("<8sII4sI32s", data)
    assert (magic, version, key_id) == (b"DAOSENV1", 1, hkdf(master, None, "daos key id", 4))
    secret = hkdf(master, salt, "daos envelope", 44)
    return AESGCM(secret[:32]).decrypt(secret[32:], data[56:56 + length + 16], data[16:56])


def ring(master, scm):
    """The engine's key, and the pools' keys by uuid."""
    data = Path(scm, "engine.keys").read_bytes()
    content = envelope(master, data[:SLOT])
    assert content == envelope(master, data[SLOT:])
    _, key, pool_nr = struct.unpack_from("<Q32sI", content)
    pools = {str(uuid.UUID(bytes=pool)): pool_key for pool, pool_key in struct.iter_unpack("16s32s", content[44:])}
    assert len(pools) == pool_nr
    return key, pools


def blocks(master, scm, path):
    key, pools = ring(master, scm)
    parts = Path(path).name.split(".")
    file_key = hkdf(pools.get(parts[0], key), None, "daos file " + ".".join(parts[:3 if parts[0] in pools else 1]), 64)
    with open(path, "rb") as file:
        for number, block in enumerate(iter(lambda: file.read(BLOCK), b"")):
            if block == bytes(BLOCK):
                yield block
                continue
            plain = Cipher(algorithms.AES(file_key), modes.XTS(number.to_bytes(16, "little"))).decryptor().update(block)
            yield b"".join(plain[at:at + SECTOR] if any(block[at:at + SECTOR]) else bytes(SECTOR) for at in range(0, BLOCK, SECTOR))


def main():
    master, verb, args = bytes.fromhex(Path(sys.argv[1]).read_text().split()[0]), sys.argv[2], sys.argv[3:]
    if verb == "pools":
        print(*ring(master, *args)[1], sep="\n")
    elif verb == "file":
        sys.stdout.buffer.writelines(blocks(master, *args))
    else:
        sys.stdout.buffer.write(envelope(master, Path(*args).read_bytes()))


main()
