"""Two changes to the dynamic symbols of a 64-bit, little-endian ELF file that the patchelf of Debian 12 cannot make."""
import struct
from pathlib import Path
from typing import NamedTuple

DYNAMIC, DYNSYM, GNU_HASH, VERNEED, VERSYM = 6, 11, 0x6FFFFFF6, 0x6FFFFFFE, 0x6FFFFFFF
DT_VERNEEDNUM, SYMBOL_BYTES, UNVERSIONED = 0x6FFFFFFF, 24, 1


class Section(NamedTuple):
    header: int
    offset: int
    size: int
    link: int
    info: int


def gnu_hash(name: bytes) -> int:
    value = 5381
    for byte in name:
        value = (value * 33 + byte) & 0xFFFFFFFF
    return value


class Elf:
    def __init__(self, path: Path) -> None:
        self.path, self.data = path, bytearray(path.read_bytes())
        first, size, nr = struct.unpack_from("<Q10xHH", self.data, 40)
        rows = [(at, *struct.unpack_from("<4xI16xQQII", self.data, at)) for at in range(first, first + nr * size, size)]
        self.sections = {kind: Section(at, *rest) for at, kind, *rest in rows}
        self.strings = rows[self.sections[DYNSYM].link][2]

    def string(self, at: int) -> bytes:
        return bytes(self.data[self.strings + at:self.data.index(0, self.strings + at)])

    def symbols(self) -> list[tuple[int, bytes, bool]]:
        """Returns where the name of each symbol is, the name, and whether the file defines it as code or data."""
        table = self.sections[DYNSYM]
        rows = (struct.unpack_from("<I2xH", self.data, at) for at in range(table.offset, table.offset + table.size, SYMBOL_BYTES))
        return [(at, self.string(at), 0 < section < 0xFF00) for at, section in rows]

    def capitalize(self, names: set[bytes]) -> None:
        """Swaps the case of the first letter of these symbols, so that no other library's match them. The strings keep their places."""
        before = self.symbols()
        wanted = [name[:1].swapcase() + name[1:] if name in names else name for _, name, _ in before]
        for (at, _, _), name in zip(before, wanted):
            self.data[self.strings + at:self.strings + at + len(name[:1])] = name[:1]
        if [name for _, name, _ in self.symbols()] != wanted:
            raise ValueError(f"{self.path}: one symbol's name is the end of another's")
        if any(defined and name in names for _, name, defined in before):
            self.rehash(wanted)

    def rehash(self, names: list[bytes]) -> None:
        """A table with a single bucket is valid for any order of the symbols. Its filter still ends most searches."""
        at = self.sections[GNU_HASH].offset
        _, first, word_nr, shift = struct.unpack_from("<4I", self.data, at)
        hashes, words = list(map(gnu_hash, names[first:])), [0] * word_nr
        for value in hashes:
            words[value // 64 % word_nr] |= 1 << value % 64 | 1 << (value >> shift) % 64
        chain = [value & ~1 for value in hashes[:-1]] + [hashes[-1] | 1]
        struct.pack_into(f"<4I{word_nr}QI{len(chain)}I", self.data, at, 1, first, word_nr, shift, *words, first, *chain)

    def forget_versions(self, library: bytes) -> None:
        """Takes that library's symbols in any version, because distributions differ in whether they give it versions."""
        section, versions, dynamic = self.sections[VERNEED], self.sections[VERSYM], self.sections[DYNAMIC]
        kept, at = [], section.offset
        dropped: set[int] = set()
        for _ in range(section.info):
            nr, file, aux, step = struct.unpack_from("<2xHIII", self.data, at)
            needs = []
            for _ in range(nr):
                *need, aux_step = struct.unpack_from("<IHHII", self.data, at + aux)
                needs.append(need)
                aux += aux_step
            if self.string(file) == library:
                dropped.update(need[2] for need in needs)
            else:
                kept.append((file, needs))
            at += step
        at = section.offset
        for i, (file, needs) in enumerate(kept):
            struct.pack_into("<HHIII", self.data, at, 1, len(needs), file, 16, 16 * (len(needs) + 1) * (i + 1 < len(kept)))
            for k, need in enumerate(needs):
                struct.pack_into("<IHHII", self.data, at + 16 * (k + 1), *need, 16 * (k + 1 < len(needs)))
            at += 16 * (len(needs) + 1)
        struct.pack_into("<I", self.data, section.header + 44, len(kept))
        for at in range(dynamic.offset, dynamic.offset + dynamic.size, 16):
            if struct.unpack_from("<Q", self.data, at)[0] == DT_VERNEEDNUM:
                struct.pack_into("<Q", self.data, at + 8, len(kept))
        for at in range(versions.offset, versions.offset + versions.size, 2):
            if struct.unpack_from("<H", self.data, at)[0] in dropped:
                struct.pack_into("<H", self.data, at, UNVERSIONED)

    def save(self) -> None:
        self.path.write_bytes(self.data)
