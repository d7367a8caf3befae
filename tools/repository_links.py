"""mkdocs hooks: the README is a page of the site, and links out of docs/ point to the repository if it has a URL."""

import logging
import posixpath
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any

from mkdocs.structure.files import File, Files

if TYPE_CHECKING:
    from mkdocs.config.defaults import MkDocsConfig

_ROOT = Path(__file__).parents[1]
_LOG = logging.getLogger("mkdocs.hooks.repository_links")


def on_files(files: Files, config: MkDocsConfig, **_: object) -> None:
    """Called by mkdocs when it has found the pages."""
    readme = re.sub(r"\]\((?!https:|docs/)", "](../", (_ROOT / "README.md").read_text())
    files.append(File.generated(config, "about.md", content=readme.replace("](docs/", "](")))


def on_page_markdown(markdown: str, page: Any, config: MkDocsConfig, **_: object) -> str:
    """Called by mkdocs for each page; a warning from its logger fails a strict build."""

    def published(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page.file.src_uri), link["path"]))
        if path.startswith("docs/"):
            return link[0]
        if not (_ROOT / path).exists():
            _LOG.warning("%s links to %s, which does not exist", page.file.src_uri, path)
        if not config.repo_url:
            return link["text"]
        return f"[{link['text']}]({config.repo_url}/blob/main/{path}{link['anchor']})"

    return re.sub(r"\[(?P<text>[^][]*)\]\((?P<path>\.\./[^)#]+)(?P<anchor>[^)]*)\)", published, markdown)
