"""MkDocs hooks that turn pages written for GitHub into a site. All paths are relative to the repository's root."""

import logging
import os
import posixpath
import re
from pathlib import Path
from urllib.parse import urlsplit

from markdown.extensions import Extension
from markdown.treeprocessors import Treeprocessor
from mkdocs.structure.files import File
from mkdocs.utils import get_relative_url

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
MERMAID = "assets/mermaid.js"

# A warning of this logger fails a strict build.
log = logging.getLogger("mkdocs.hooks")

# The pages of the site: the name that MkDocs knows each one by, and its path.
pages = {}


def resolve(page, link):
    """Returns the path that a relative link on a page points to."""
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), link))


def site_name(path):
    return path.removeprefix("docs/")


def title(path):
    heading = re.search(r"^# (.+)", (ROOT / path).read_text(encoding="utf-8"), re.MULTILINE)
    if not heading:
        log.warning("%s has no title: start the page with '# Title'", path)
        return path
    return heading[1].replace("`", "")


def navigation():
    """Reads the index, in which a heading is a tab and a table row is a section. Returns the tabs and the pages."""
    tab = [{title(INDEX): site_name(INDEX)}]
    tabs = [{"Start": tab}]
    listed = [INDEX]
    for line in (ROOT / INDEX).read_text(encoding="utf-8").splitlines():
        if line.startswith("## "):
            tab = []
            tabs.append({line.removeprefix("## "): tab})
        entries = []
        for link in re.findall(r"\]\(([^):#]+\.md)\)", line):
            path = resolve(INDEX, link)
            if path in listed:
                continue
            if not (ROOT / path).is_file():
                continue  # The check of the index's links reports it.
            listed.append(path)
            entries.append({title(path): site_name(path)})
        if entries and line.startswith("|"):
            tab.append({line.split("|")[1].strip(): entries})
        else:
            tab.extend(entries)
    return tabs, listed


class Links(Treeprocessor):
    """Points each relative link to a page of the site if there is one, and to the file on GitHub otherwise."""

    page = INDEX
    repository = ""

    def run(self, root):
        for anchor in root.iter("a"):
            link = urlsplit(anchor.get("href", ""))
            if link.scheme or not link.path:
                continue
            anchor.set("href", link._replace(path=self.target(link.path)).geturl())

    def target(self, link):
        path = resolve(self.page, link)
        if pages.get(site_name(path)) == path:
            return posixpath.relpath(site_name(path), posixpath.dirname(site_name(self.page)) or ".")
        if not (ROOT / path).exists():
            log.warning("%s links to %s, which does not exist", self.page, link)
        view = "tree" if (ROOT / path).is_dir() else "blob"
        return f"{self.repository}/{view}/main/{path}"


class TableCode(Treeprocessor):
    """Removes the backslash that GitHub needs before a pipe in a table cell's code."""

    def run(self, root):
        for code in root.iterfind(".//td//code"):
            code.text = type(code.text)(code.text.replace("\\|", "|"))


class GitHubPages(Extension):
    def extendMarkdown(self, md):
        # Both run after inline markup is parsed (20), and before MkDocs checks the links (0).
        md.treeprocessors.register(Links(md), "repository_links", 2)
        md.treeprocessors.register(TableCode(md), "table_code", 2)


def indent_lists(markdown):
    """Indents the content of list items by four spaces, which Python-Markdown needs. GitHub takes two or three."""
    lines = []
    indent = 0
    fenced = False
    several_blocks = False
    for line in markdown.splitlines():
        if indent and not line.strip():
            several_blocks = True
        if line.strip() and not fenced:
            item = re.match(r"(-|\d+\.) ", line)
            if item:
                # Python-Markdown ends a paragraph or a code block only at a blank line.
                if not indent or several_blocks or lines[-1].lstrip().startswith("```"):
                    lines.append("")
                several_blocks = False
                indent = item.end()
            elif not line.startswith(" "):
                indent = 0
        if line.lstrip().startswith("```"):
            fenced = not fenced
        if indent and line.startswith(" " * indent):
            line = "    " + line[indent:]
        lines.append(line)
    return "\n".join(lines)


def on_config(config):
    Links.repository = config.repo_url.rstrip("/")
    config.markdown_extensions.append(GitHubPages())


def on_files(files, config):
    config.nav, listed = navigation()
    for file in files.documentation_pages():
        path = "docs/" + file.src_uri
        pages[file.src_uri] = path
        if path not in listed:
            log.warning("%s is missing from the navigation: link to it in %s", path, INDEX)
    # Pages outside docs/ that the index lists, such as the charts' values, can be searched too.
    for path in listed:
        if not path.startswith("docs/"):
            pages[path] = path
            files.append(File.generated(config, path, abs_src_path=str(ROOT / path)))
    files.append(File.generated(config, MERMAID, abs_src_path=os.environ["MERMAID_SCRIPT"]))


def on_page_markdown(markdown, page, **_):
    Links.page = pages[page.file.src_uri]
    return indent_lists(markdown)


def on_page_content(html, page, **_):
    # The theme replaces a diagram's own element, so the element that scrolls must be around it.
    html = re.sub(r'<pre class="mermaid">.*?</pre>', r'<div class="diagram">\g<0></div>', html, flags=re.DOTALL)
    # The theme loads Mermaid from another host unless the page has already loaded it.
    if 'class="mermaid"' in html:
        return f'{html}<script src="{get_relative_url(MERMAID, page.url)}"></script>'
    return html
