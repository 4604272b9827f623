"""Writes muster's manual pages.

usage: muster --experimental-dump-help | manual.py VERSION DATE COMMAND_LINE.md FOLDER
"""

import json
import re
import sys

version, date, commands_page, folder = sys.argv[1:]


def escaped(text):
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return re.sub(r"^(?=[.'])", r"\\&", text, flags=re.M)


def paragraphs(text):
    """Formats the text of --help, where indented lines are what a user types."""
    for block in (text or "").split("\n\n"):
        lines = [escaped(line) for line in block.split("\n")]
        if block.startswith("  "):
            yield from [".PP", ".nf", ".RS 4", *[line.strip() for line in lines], ".RE", ".fi"]
        else:
            yield from [".PP", "\n.br\n".join(lines)]


def option(argument):
    names = [("-" if n["kind"] == "short" else "--") + n["name"] for n in argument.get("names", [])]
    value = argument.get("valueName") if argument["kind"] != "flag" else None
    words = [", ".join(f"\\fB{escaped(name)}\\fR" for name in names)]
    words += [f"\\fI{escaped(value)}\\fR"] if value else []
    text = [argument.get("abstract", "")]
    if argument.get("allValues"):
        text.append(f"One of {', '.join(argument['allValues'])}.")
    if argument.get("defaultValue"):
        text.append(f"Default: {argument['defaultValue']}.")
    return [".TP", " ".join(filter(None, words)), escaped(" ".join(filter(None, text)))]


def entries(rows):
    return [line for title, text in rows for line in (".TP", f"\\fB{escaped(title)}\\fR", escaped(text))]


def page(command, path):
    name = "-".join(path)
    children = [c for c in command.get("subcommands", []) if c.get("shouldDisplay", True)]
    children = [c for c in children if c["commandName"] != "help"]
    arguments = [a for a in command.get("arguments", []) if a.get("shouldDisplay", True)]
    words = [a["valueName"] for a in arguments if a["kind"] == "positional"]
    description, _, examples = (command.get("discussion") or "").partition("Examples:\n\n")
    synopsis = ["COMMAND"] if children else [f"\\fI{escaped(word)}\\fR" for word in words]
    lines = [
        f'.TH {name.upper()} 1 "{date}" "muster {version}" "muster"',
        ".SH NAME", f"{escaped(name)} \\- {escaped(command['abstract'].rstrip('.'))}",
        ".SH SYNOPSIS", f"\\fB{escaped(' '.join(path))}\\fR [\\fIoptions\\fR] {' '.join(synopsis)}",
        ".SH DESCRIPTION", *paragraphs(description.strip("\n") or command["abstract"]),
    ]
    if children:
        lines += [".SH COMMANDS"]
        lines += entries((f"{name}-{c['commandName']}(1)", c["abstract"]) for c in children)
    lines += [".SH OPTIONS", *[line for argument in arguments for line in option(argument)]]
    if examples:
        lines += [".SH EXAMPLES", *paragraphs(examples.strip("\n"))]
    if len(path) == 1:
        with open(commands_page, encoding="utf-8") as file:
            codes = re.findall(r"^\| (\d+) \| (.+) \|$", file.read(), re.M)
        lines += [".SH EXIT STATUS", *entries(codes), ".SH FILES"]
        lines += entries([
            ("/var/lib/muster", "The node's data. agent.yaml in it has the agent's options."),
            ("/usr/share/doc/muster/manual", "The whole manual."),
        ])
    else:
        lines += [".SH SEE ALSO", f"\\fB{escaped('-'.join(path[:-1]))}\\fR(1)"]
    with open(f"{folder}/{name}.1", "w", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")
    for child in children:
        page(child, path + [child["commandName"]])


page(json.load(sys.stdin)["command"], ["muster"])
