"""Turn the build.ninja of meson into a unity build, which compiles several C files as one and so reads their headers once.

The unity option of meson cannot do this here: it puts files together that define the same static name, lets their macros reach
the next file, and forbids tests to take single objects from a target. This module groups only files that have the same compiler
options, are linked into the same targets, and agree on where each name is defined.
All other statements stay as meson wrote them.
"""
import json
import os
import re
from collections import Counter
from pathlib import Path
from typing import NamedTuple, Optional, Sequence

FOLDER = "unity"  # in the build directory. It has ninja's log too, because meson deletes the outputs that it finds in its own.
MANIFEST = f"{FOLDER}/build.ninja"
GROUP_FILES = 24
GROUP_BYTES = 200_000  # bounds the rebuild after a change to one file
# Programs take single objects from these libraries. A group would make them depend on libraries that they do not use.
UNGROUPED = ("src/base/libbase.a", "src/runtime/libruntime.a", "src/toolkit/control/libclient_control.a", "tests/doubles/libsim.a",
             "tests/sim/libsim_shared.a", "src/net/libnet.a.p/fabric_tcp_rx.c")  # a fuzzer includes the last one
FACILITY = "LOG_FACILITY"  # base/log.h: each file may define it before its includes

KEYWORDS = {"enum", "struct", "union", "__attribute__", "static_assert", "_Static_assert", "_Alignas", "alignas", "_Atomic"}
COMPILE = re.compile(r"^build (\S+): c_COMPILER (\S+\.c)( \|.*)?\n(?: DEPFILE.*\n)* ARGS = (.*)\n", re.M)
LINK = re.compile(r"^(build (\S+): \w+_LINKER )(.*)$", re.M)
NO_DECLARATION = re.compile(r'^\{\n(?:.*\n)*?\}|/\*[\s\S]*?\*/|//.*|"(?:\\.|[^"\\\n])*"|^#(?:.*\\\n)*.*', re.M)


class Source(NamedTuple):
    """What a C file or a header would impose on the other files of its group."""
    names: list[str]  # defined outside functions, without the exported functions
    exported: list[str]
    macros: list[str]
    includes: list[str]
    preamble: str  # the macros that come before an include, because they can change what a header means


class Unit(NamedTuple):
    """A statement that compiles one C file."""
    obj: str
    source: str
    dependencies: str
    arguments: str
    macros: Sequence[str] = ()


def declared_names(text: str) -> set[str]:
    """Return the functions, variables, types and constants that a file defines. A few further names do no harm."""
    text = NO_DECLARATION.sub(lambda found: ";" if found[0].startswith("{") else " ", text)
    names = {f"tag {tag}" for tag in re.findall(r"\b(?:struct|union|enum)\s+(\w+)\s*(?::\s*\w+\s*)?\{", text)}
    for constants in re.findall(r"\benum\b[^{};()]*\{([^}]*)\}", text):
        names.update(re.findall(r"(?:^|,)\s*(\w+)", constants))
    text = re.sub(r"\b(struct|union|enum)\s+\w+", r"\1", text)
    changes = 1
    while changes:
        text, changes = re.subn(r"\{[^{}]*\}", " ", text)
    names.update(re.findall(r"(?m)^[A-Z_]+\(\w+", text))  # a macro that defines something for its first argument
    text = re.sub(r"(?m)^([^(\n]*)\(\*\s*(?:const\s+)?(\w+)(?:\[\w*\])?\)", r"\1 \2", text)  # a pointer to a function
    changes = 1
    while changes:
        text, changes = re.subn(r"\([^()]*\)|\[[^\[\]]*\]", "@", text)
    declarators = re.findall(r"\b([a-z_]\w*|[A-Z]\w*(?=\s*[=;,]|@+\s*=))\s*[@=;,]", re.sub(r"=[^;,]*", "=", text))
    return names | set(declarators) - KEYWORDS


def scan(path: Path) -> Source:
    text = path.read_text(errors="replace")
    last_include = max((found.start() for found in re.finditer(r"(?m)^#\s*include", text)), default=0)
    early = [line for line in re.findall(r"(?m)^#\s*define\s.*", text[:last_include]) if FACILITY not in line]
    if re.search(r'(?m)^#\s*(pragma|undef\s+NDEBUG|include ".*\.(c|inc)")', text):
        early.append(str(path))  # no other file has this preamble
    macros = {*re.findall(r"(?m)^#\s*define\s+(\w+)", text[last_include:]), *re.findall(rf"(?m)^#define ({FACILITY})", text)}
    exported = set(re.findall(r"(?m)^(?!static)\w.*\n(\w+)\(", text))
    return Source(sorted((declared_names(text) | macros) - exported - {FACILITY}), sorted(exported), sorted(macros),
                  re.findall(r'(?m)^#\s*include\s*["<](.+?)[">]', text), "\n".join(early))


class Sources:
    """The project's files that the units compile or include. Only those that have changed since the last build are read."""

    def __init__(self, build: Path, units: list[Unit]) -> None:
        self.build, cache = build, build / FOLDER / "sources.json"
        self.known = json.loads(cache.read_text()) if cache.exists() else {}
        self.version = os.stat(__file__).st_mtime_ns
        self.files: dict[str, Optional[Source]] = {}
        self.included: dict[tuple[str, tuple[str, ...]], set[str]] = {}
        self.read_by = {unit.obj: self.closure(os.path.normpath(unit.source), tuple(re.findall(r"-I(\.\./\S*)", unit.arguments)))
                        for unit in units if self.get(unit.source)}
        write_if_changed(cache, json.dumps(self.known))
        counts = Counter(name for source in self.files.values() if source for name in source.names)
        self.contested = {path: [name for name in source.names if counts[name] > 1] for path, source in self.files.items() if source}

    def get(self, path: str) -> Optional[Source]:
        """Return None for a file that does not exist or is generated."""
        if path not in self.files:
            self.files[path] = None
            if path.startswith("../") and os.path.isfile(f"{self.build}/{path}"):
                stamp = [os.stat(f"{self.build}/{path}").st_mtime_ns, self.version]
                if self.known.get(path, [None])[0] != stamp:
                    self.known[path] = [stamp, *scan(self.build / path)]
                self.files[path] = Source(*self.known[path][1:])
        return self.files[path]

    def closure(self, path: str, folders: tuple[str, ...]) -> set[str]:
        """Return the file and all that it includes."""
        if (path, folders) not in self.included:
            result = self.included[path, folders] = {path}
            source = self.get(path)
            for name in source.includes if source else []:
                places = (os.path.normpath(f"{folder}/{name}") for folder in (os.path.dirname(path), *folders))
                header = next(filter(self.get, places), None)
                result |= self.closure(header, folders) if header else set()
        return self.included[path, folders]

    def homes(self, unit: Unit) -> dict[str, str]:
        """Return where a unit finds each name that several files define. A header has precedence over the C file."""
        return {name: path for path in sorted(self.read_by[unit.obj], key=lambda path: (path.endswith(".h"), path))
                for name in self.contested[path]}


def write_if_changed(path: Path, text: str) -> None:
    if not path.exists() or path.read_text() != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_name(f"{path.name}.{os.getpid()}")
        draft.write_text(text)
        draft.replace(path)


def pack(units: list[Unit], sources: Sources) -> list[list[Unit]]:
    """Put each file into the first group that has room and no other meaning for any of its names."""
    groups: list[tuple[list[Unit], dict[str, str], list[int]]] = []
    for unit in sorted(units, key=lambda unit: unit.source):
        homes = sources.homes(unit)
        size = -(-os.path.getsize(sources.build / unit.source) // 4096) * 4096  # rounded, so that few edits move a file to another group
        fits = (group for group in groups if len(group[0]) < GROUP_FILES and sum(group[2]) + size <= GROUP_BYTES
                and all(group[1].get(name, home) == home for name, home in homes.items()))
        group = next(fits, None)
        if group is None:
            groups.append(([], {}, []))
            group = groups[-1]
        group[0].append(unit)
        group[1].update(homes)
        group[2].append(size)
    return [group[0] for group in groups]


def group_text(group: list[Unit]) -> str:
    lines = []
    for unit in group:
        lines += [] if FACILITY in unit.macros else [f'#define {FACILITY} "daos"']
        lines += [f'#include "{unit.source}"', *(f"#undef {macro}" for macro in sorted({FACILITY, *unit.macros}))]
    return "\n".join(lines) + "\n"


def write(build: Path, alone: set[str]) -> dict[str, list[Unit]]:
    """Write MANIFEST and the sources of the groups. Return the members of each group by its object."""
    text = (build / "build.ninja").read_text()
    units = [Unit(*fields) for fields in COMPILE.findall(text)]
    sources = Sources(build, units)
    users: dict[str, list[str]] = {}
    for _, target, inputs in LINK.findall(text):
        for word in inputs.split():
            users.setdefault(word, []).append(target)
    wrapped = set(re.findall(r"--wrap=(\w+)", text))  # the linker redirects only calls from other objects
    compiled = Counter(os.path.normpath(unit.source) for unit in units)  # a program must not get a file from two libraries
    alike: dict[tuple[str, ...], list[Unit]] = {}
    for unit in units:
        source, targets = sources.get(unit.source), users.get(unit.obj, [])
        copied = compiled[os.path.normpath(unit.source)] > 1 and any(target.endswith(".a") for target in targets)
        if source and wrapped.isdisjoint(source.exported) and not copied and not unit.obj.startswith(UNGROUPED):
            alike.setdefault((unit.arguments, unit.dependencies, source.preamble, *targets), []).append(unit._replace(macros=source.macros))

    # A variable of one file may have the name of another file's function, and inlining across files misleads gcc's guesses.
    warnings = " " if re.search(r"rule c_COMPILER\n.*clang", text) else " -Wshadow=local -Wno-maybe-uninitialized "
    groups, statements = {}, []
    for packed in (group for units in alike.values() if len(units) > 1 for group in pack(units, sources)):
        group = [unit for unit in packed if unit.source not in alone]
        if len(group) < 2:
            continue
        stem = f"{group[0].obj.removesuffix('.c.o')}.unity.c"
        groups[f"{stem}.o"] = group
        write_if_changed(build / stem, group_text(group))
        arguments = group[0].arguments.replace(" -Wshadow ", warnings)
        statements.append(f"build {stem}.o: c_COMPILER {stem}{group[0].dependencies}\n DEPFILE = {stem}.o.d\n"
                          f" DEPFILE_UNQUOTED = {stem}.o.d\n ARGS = {arguments} -iquote .\n")
    replacement = {unit.obj: obj for obj, group in groups.items() for unit in group}
    text = LINK.sub(lambda link: link[1] + " ".join(dict.fromkeys(replacement.get(word, word) for word in link[3].split(" "))), text)
    # TARGET.inputs builds all that a target needs, for those who link it themselves.
    statements += [f"build {target}.inputs: phony {inputs}" for _, target, inputs in LINK.findall(text)]
    text = re.sub(r"(?m)^build build\.ninja: .*\n pool = console\n", "", text)
    write_if_changed(build / MANIFEST, "\n".join([f"builddir = {FOLDER}", text, *statements, ""]))
    return groups
