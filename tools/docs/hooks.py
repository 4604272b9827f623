"""Lets MkDocs read the manual as GitHub shows it."""

import os
import re
from pathlib import Path
from typing import Any

Navigation = list[dict[str, str | list[str]]]
INSTALLATION = """[Install muster](Start/Install.md) and start a cluster, as root:

```sh
curl -fsSL SITE/install.sh | sh
muster init
```"""


def navigation(index: str) -> Navigation:
    """Returns a section for each heading of the index, with the pages that it lists."""
    sections: Navigation = [{"Home": "README.md"}]
    for part in index.split("\n## ")[1:]:
        title, _, text = part.partition("\n")
        sections.append({title: re.findall(r"^- \[.+?\]\((.+?)\)", text, re.MULTILINE)})
    return sections


def with_nested_blocks(page: str) -> str:
    """Indents the blocks within numbered lists by four spaces. GitHub needs only three."""
    lines = []
    is_in_code = False
    for line in page.split("\n"):
        if line.startswith("```"):
            is_in_code = not is_in_code
        lines.append(" " + line if line.startswith("   ") and not is_in_code else line)
    return "\n".join(lines)


def with_address(page: str, address: str) -> str:
    """Adds the line that installs muster, and fills in the site's address. Only a published site has one."""
    if not address:
        return page
    return page.replace("<!-- the line that installs muster -->", INSTALLATION).replace("SITE/", f"{address}/")


def on_config(config: dict[str, Any]) -> None:
    config["nav"] = navigation(Path(config["docs_dir"], "README.md").read_text(encoding="utf-8"))


def on_page_markdown(markdown: str, **_: object) -> str:
    markdown = with_address(markdown, os.environ.get("SITE_ADDRESS", ""))
    # Pygments does not know prompts like "n1$", and would grey the commands out as output.
    return with_nested_blocks(markdown).replace("```console", "```text")
