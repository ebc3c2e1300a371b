#!/usr/bin/env python3
"""Build the manual as a site in build/manual, and check its links. The tables of docs/README.md are its table of contents."""
import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
import links  # noqa: E402

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
WORK, SITE = ROOT / "build/manual-work", ROOT / "build/manual"
PAGES = WORK / "pages"
INDEX = "docs/README.md"
PICTURES = {".png", ".svg"}
SEARCHED = ("docs/", "man/", "index.html", "CHANGELOG.html")
Contents = list[dict[str, Any]]


def write(name: str | Path, text: str) -> None:
    (PAGES / name).parent.mkdir(parents=True, exist_ok=True)
    (PAGES / name).write_text(text)


def indent_lists(text: str) -> str:
    """MkDocs wants four spaces before the further paragraphs of an item."""
    lines, fenced = [], False
    for line in text.split("\n"):
        fenced ^= line.startswith("```")
        lines.append(line if fenced else re.sub(r"^ {2,3}(?=\S)", "    ", line))
    return "\n".join(lines)


def page_of(path: Path) -> Path:
    if path.is_dir():
        return path / "README.md"
    return path if path.suffix in PICTURES | {".md"} else path.with_name(path.name + ".md")


def copy_pages() -> None:
    """README.md and all that it leads to. A linked source file becomes a page too, except a man page, which has one."""
    found = [ROOT / "README.md"]

    def follow(link: re.Match[str]) -> str:
        target = (path.parent / link[1]).resolve()
        if not target.exists() or not target.is_relative_to(ROOT):
            sys.exit(f"{path.relative_to(ROOT)}: the link to {link[1]} leads nowhere")
        if target.parent == ROOT / "docs/man":
            return "](" + os.path.relpath(ROOT / f"man/{target.name}.md", path.parent)
        if target.is_dir() and page_of(target).exists():
            target = page_of(target)
        if target not in found:
            found.append(target)
        return "](" + os.path.relpath(page_of(target), path.parent)

    for path in found:
        name = page_of(path).relative_to(ROOT)
        if path.suffix in PICTURES:
            (PAGES / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, PAGES / name)
        elif path.suffix == ".md":
            write(name, indent_lists(re.sub(r"\]\(([\w./-]+)(?=[#)])", follow, path.read_text())))
        else:
            text = "\n".join(sorted(os.listdir(path))) if path.is_dir() else path.read_text()
            write(name, f"# {path.relative_to(ROOT)}\n\n````\n{text}\n````\n")


def contents() -> Contents:
    tables = re.findall(r"^\| (.*) \| Read it to \|\n((?:\|.*\n)+)", (ROOT / INDEX).read_text(), re.M)
    for page in (path.relative_to(ROOT / "docs") for path in ROOT.glob("docs/**/*.md") if path != ROOT / INDEX):
        if not any(f"({page})" in rows for _, rows in tables):
            sys.exit(f"{INDEX}: add {page} to a table of the manual")
    return [{title: [{name: os.path.normpath(f"docs/{path}")} for name, path in re.findall(r"^\| \[(.*?)\]\((.*?)\)", rows, re.M)]}
            for title, rows in tables]


def man_pages() -> Contents:
    pages = [path for path in sorted(ROOT.glob("docs/man/*.[1-8]")) if not path.read_text().startswith(".so ")]
    for path in pages:
        html = subprocess.check_output(["mandoc", "-T", "html", "-O", "fragment", path], text=True)
        write(f"man/{path.name}.md", f"# {path.stem}\n\n" + re.sub(r"<(/?)h([12])", lambda m: f"<{m[1]!s}h{int(m[2]) + 1}", html))
    return [{path.stem: f"man/{path.name}.md"} for path in pages]


def api_reference(name: str, title: str, settings: str) -> dict[str, str]:
    (PAGES / name).mkdir()
    config = (HERE / "Doxyfile").read_text() + f'PROJECT_NAME = "{title}"\nHTML_OUTPUT = "{PAGES / name}"\n{settings}'
    subprocess.run(["doxygen", "-"], input=config, text=True, cwd=ROOT, check=True)
    return {title: f"{name}/{'files' if name == 'c' else 'annotated'}.html"}


def limit_search() -> None:
    """Only the manual and its man pages are searched. The READMEs of the source would drown them."""
    path = SITE / "search/search_index.json"
    index = json.loads(path.read_text())
    index["docs"] = [entry for entry in index["docs"] if entry["location"].startswith(SEARCHED)]
    path.write_text(json.dumps(index))


def main() -> int:
    argparse.ArgumentParser(description=__doc__).parse_args()
    subprocess.run([ROOT / "tools/install-packages.sh", "--manual"], check=True)
    shutil.rmtree(WORK, ignore_errors=True)
    copy_pages()
    shutil.copy(HERE / "manual.css", PAGES)
    apis = [api_reference("c", "C API", "INPUT = include\nSTRIP_FROM_PATH = include\nOPTIMIZE_OUTPUT_FOR_C = YES\n"),
            api_reference("python", "Python API", "INPUT = src/client/pydaos/pydaos\nOPTIMIZE_OUTPUT_JAVA = YES\nSHOW_FILES = NO\n")]
    nav = [{"Overview": "README.md"}, {"Contents": INDEX}, *contents(), {"APIs": apis}, {"Man pages": man_pages()}]
    (WORK / "mkdocs.yml").write_text((HERE / "mkdocs.yml").read_text() + f"nav: {json.dumps(nav)}\n")
    subprocess.run(["mkdocs", "build", "--quiet", "--config-file", WORK / "mkdocs.yml", "--site-dir", SITE], check=True)
    limit_search()
    faults = links.faults(SITE)
    print("\n".join(faults) or f"To read and search the manual, run: python3 -m http.server --bind 127.0.0.1 --directory {SITE}")
    return 1 if faults else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"the manual was not built, because {error.cmd[0]} failed")
