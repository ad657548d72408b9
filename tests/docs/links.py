"""Checks links into the manual. tests/it/tidy checks that linked files and cited source paths exist."""

import os
import re
from pathlib import Path

import last_release
from pages import PAGES, anchors, read
from replicas import ROOT, run

MENTION = r"docs/[\w/-]+\.md(?:#[\w-]+)?"


def resolves(link: str) -> bool:
    page, _, anchor = link.partition("#")
    return (ROOT / page).exists() and (not anchor or anchor in anchors(page))


def links_of(page: str) -> list[str]:
    """The local links of a page, relative to the repository's root."""
    found = re.findall(r"\]\(([^):#]*)(#[^)]*)?\)", read(page))
    return [os.path.normpath(Path(page).parent / file if file else page) + anchor for file, anchor in found]


def index() -> None:
    """docs/README.md lists every page, or the directory or index that has it"""
    listed = set(links_of("docs/README.md")) | set(links_of("docs/setups/README.md")) | {"docs/README.md"}
    missing = [page for page in PAGES if not {page, str(Path(page).parent)} & listed]
    assert not missing, f"it lacks {missing}"


def released() -> None:
    """the links in the last release's binary, alerts, chart and deployment files still resolve"""
    lines = run("git", "-C", ROOT, "grep", "-h", "docs/", last_release.COMMIT, "--", "src", "templates", "helm", "deploy")
    links = sorted(set(re.findall(MENTION, lines)))
    dead = [link for link in links if not resolves(link)]
    assert links and not dead, f"restore {dead}"


def headings() -> None:
    """every link to a heading resolves"""
    pages = [*PAGES, *(str(path.relative_to(ROOT)) for path in ROOT.glob("tests/*/README.md"))]
    dead = [f"{page}: {link}" for page in pages for link in links_of(page) if "#" in link and not resolves(link)]
    assert not dead, "\n     ".join(dead)


def mentions() -> None:
    """every page and heading that the source, the chart and the deployment files mention exists"""
    directories = "src", "templates", "helm", "deploy", "make", "scripts"
    files = [*ROOT.glob("[Dd]ocker*"), *(path for name in directories for path in (ROOT / name).rglob("*"))]
    dead = [
        f"{file.relative_to(ROOT)}: {link}"
        for file in filter(Path.is_file, files)
        for link in set(re.findall(MENTION, file.read_text("utf-8", "replace")))
        if not resolves(link)
    ]
    assert not dead, "\n     ".join(dead)


CHECKS = (index, released, headings, mentions)
