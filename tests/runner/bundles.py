"""Link the test programs of one layer as one program, a bundle.

meson declares each test program by itself, so that one can be built alone. A bundle takes the same object files. The objects of each
member are merged, its main() is renamed, and its other symbols become local. The bundle runs the member whose name is in argv[0], and
BUILD/bundles has a symbolic link for each member.
"""
import json
import os
import re
import shlex
import subprocess
from dataclasses import dataclass
from pathlib import Path

FOLDER = "bundles"
MAIN = Path(__file__).resolve().with_name("bundle_main.c")
RULES = f"""builddir = {FOLDER}
rule member
  command = ld -r -o $out $in && objcopy --redefine-sym main=main_$name --keep-global-symbol main_$name $out
rule bundle
  command = $compiler -o $out $in $arguments
"""


@dataclass
class Program:
    """The link command of a test program. Paths are relative to the build directory."""
    path: str
    compiler: str
    objects: list[str]
    arguments: list[str]

    @property
    def name(self) -> str:
        return os.path.basename(self.path)

    @property
    def libraries(self) -> list[str]:
        """The libraries of this build, and the objects that it takes from other targets."""
        return [word for word in self.arguments if not word.startswith(("-", "/"))]

    @property
    def layer(self) -> str:
        if "src/client/dfs/libdfs_test.a" in self.arguments:  # it has a fake in place of libdaos
            return "dfs"
        if "tests/sim/libsim_cluster.a" in self.arguments:
            return "sim"
        if "tests/doubles/store/vos/model/libvos_model.a" in self.arguments:
            return "store"
        return self.path.split("/")[1]


def candidates(build: Path, paths: set[str], manifest: str) -> list[Program]:
    """Return the test programs among these targets whose linker options would not affect other members."""
    programs = []
    for entry in json.loads(subprocess.check_output(["ninja", "-f", manifest, "-t", "compdb", "c_LINKER"], cwd=build)):
        path, command = entry["output"], entry["command"]
        if path not in paths or not re.search(r"/(test|fuzz)_\w+$", path) or re.search("--wrap|-export-dynamic|--whole-archive", command):
            continue
        words = [word.replace("$ORIGIN", str((build / path).parent)) for word in shlex.split(command) if word not in ("-o", path)]
        objects = [word for word in words if word.startswith(path + ".p/")]
        programs.append(Program(path, words[0], objects, [word for word in words[1:] if word not in objects]))
    return sorted(programs, key=lambda program: program.path)


def symbols(build: Path, option: str, files: list[str]) -> set[str]:
    if not files:
        return set()
    return set(subprocess.check_output(["nm", "--extern-only", "--just-symbols", "--quiet", option, *files], cwd=build, text=True).split())


def group(build: Path, programs: list[Program]) -> dict[str, list[Program]]:
    """Return the members of each bundle. A program that defines a symbol which a library uses must stay alone."""
    result = {}
    for layer in sorted({program.layer for program in programs}):
        members = [program for program in programs if program.layer == layer]
        used = symbols(build, "--undefined-only", sorted({library for member in members for library in member.libraries}))
        members = [member for member in members if used.isdisjoint(symbols(build, "--defined-only", member.objects))]
        if len(members) > 1:
            result[layer] = members
    return result


def statements(layer: str, members: list[Program]) -> str:
    """Return ninja's statements for one bundle."""
    text = "".join(f"build {FOLDER}/{m.path}.o: member {' '.join(m.objects)}\n  name = {m.name}\n" for m in members)
    words = list(dict.fromkeys(word for m in members for word in m.arguments if not word.endswith("-group")))
    words.sort(key=lambda word: not word.endswith(".o"))
    table = "-DMEMBERS=" + " ".join(f"MEMBER({m.name})" for m in members)
    objects = " ".join(f"{FOLDER}/{m.path}.o" for m in members)
    libraries = " ".join(sorted({library for m in members for library in m.libraries}))
    return (f"{text}build {FOLDER}/{layer}: bundle {objects} | {libraries} {str(MAIN).replace(' ', '$ ')}\n"
            f"  compiler = {members[0].compiler}\n"
            f"  arguments = {shlex.join([table, str(MAIN), '-Wl,--start-group', *words, '-Wl,--end-group'])}\n")


def prepare(build: Path, programs: list[Program]) -> dict[str, Path]:
    """Write FOLDER/build.ninja and the symbolic links, and return the link of each member. The objects and libraries must exist."""
    groups = group(build, programs)
    (build / FOLDER).mkdir(exist_ok=True)
    (build / FOLDER / "build.ninja").write_text(RULES + "".join(statements(*item) for item in groups.items()))
    links = {}
    for layer, members in groups.items():
        for member in members:
            link = links[member.path] = build / FOLDER / member.path
            link.parent.mkdir(parents=True, exist_ok=True)
            link.unlink(missing_ok=True)
            link.symlink_to(build / FOLDER / layer)
    return links
