"""Find the links of a site that lead nowhere, and whatever it would load from another host."""
import functools
import os
import re
from pathlib import Path
from urllib.parse import unquote

REFERENCE = re.compile(r'<(\w+)\b[^<>]*? (?:href|src)="([^"]*)"')
OUTSIDE = re.compile(r"\w+:|//")


@functools.cache
def anchors(page: str) -> set[str] | None:
    """None: there is no such file."""
    if not os.path.exists(page):
        return None
    return {"", *re.findall(r' (?:id|name)="([^"]*)"', Path(page).read_text())} if page.endswith(".html") else {""}


def faults(site: Path) -> list[str]:
    found = [f"{sheet.relative_to(site)}: it loads from another host" for sheet in site.rglob("*.css")
             if re.search(r"""(url\(|@import )["']?(https?:)?//""", sheet.read_text())]
    for page in site.rglob("*.html"):
        for tag, link in set(REFERENCE.findall(page.read_text())):
            path, _, anchor = unquote(link).partition("#")
            target = os.path.normpath(f"{site if path.startswith('/') else page.parent}/{path or page.name}")
            if OUTSIDE.match(link):
                if tag != "a" and not link.startswith("javascript:"):
                    found.append(f"{page.relative_to(site)}: it loads {link} from another host")
            elif anchor not in (anchors(target) or ()):
                found.append(f"{page.relative_to(site)}: the link to {link} leads nowhere")
    return sorted(found)
