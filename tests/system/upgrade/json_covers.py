"""json_covers.py types|values OLD: checks that the JSON on standard input has all that the file OLD has.

With "types", every key must exist with its type. With "values", also every array item and value. More is allowed.
"""
import json
import sys
from collections.abc import Iterator


def facts(value: object, path: str, with_values: bool) -> Iterator[tuple[str, str]]:
    """Yields the path of each node, with its type or value."""
    if isinstance(value, dict):
        yield path, "object"
        for key, item in value.items():
            yield from facts(item, f"{path}.{key}", with_values)
    elif isinstance(value, list):
        yield path, "array"
        for number, item in enumerate(value):
            yield from facts(item, f"{path}[{number if with_values else ''}]", with_values)
    elif with_values or value is None:
        yield path, json.dumps(value)
    else:
        yield path, "boolean" if isinstance(value, bool) else "string" if isinstance(value, str) else "number"


def missing(old_value: object, new_value: object, with_values: bool) -> list[str]:
    old, new = set(facts(old_value, "", with_values)), set(facts(new_value, "", with_values))
    paths = {path for path, _ in new}
    return sorted(f"{path} ({what})" for path, what in old - new if what != "null" or path not in paths)


def main(mode: str, old_path: str) -> str | None:
    with open(old_path, encoding="utf-8") as file:
        gone = missing(json.load(file), json.load(sys.stdin), mode == "values")
    return "missing: " + ", ".join(gone) if gone else None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
