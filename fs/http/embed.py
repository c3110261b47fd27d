"""embed.py PAGE OUTPUT DEPFILE: writes an HTML page as C source, for embedded_pages.h.

A line `@NAME.css@` or `@NAME.js@` is replaced by that file from the page's directory. The page's
Content-Security-Policy gets the hashes of its scripts and styles, so that nothing else runs in it."""
import base64
import hashlib
import pathlib
import re
import sys

source, output, depfile = map(pathlib.Path, sys.argv[1:])
included = []


def include(match):
    included.append(source.parent / match[1].decode())
    return included[-1].read_bytes()


def hashes(element):
    pieces = re.findall(rb"<%b>(.*?)</%b>" % (element, element), page, re.DOTALL)
    return " ".join(f"'sha256-{base64.b64encode(hashlib.sha256(piece).digest()).decode()}'" for piece in pieces)


page = re.sub(rb"^@(\w+\.(?:css|js))@\n", include, source.read_bytes(), flags=re.MULTILINE)
rows = "".join("    " + ", ".join(map(str, page[at:at + 20])) + ",\n" for at in range(0, len(page), 20))
output.write_text(f"""#include "http/embedded_pages.h"

static const uint8_t text[] = {{
{rows}}};

const struct http_page http_{source.stem}_page = {{
    .text = {{.data = text, .size = sizeof text}},
    .policy = "script-src {hashes(b"script")}; style-src {hashes(b"style")}"}};
""")
depfile.write_text(f"{output}: " + " ".join(str(path).replace(" ", "\\ ") for path in included) + "\n")
