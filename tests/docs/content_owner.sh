#!/bin/sh
# content_owner.sh TOP: only fs/core/content assigns to the members of struct content.
set -eu
cd "$1/fs"
assignment='content(\([a-z>-]*\))?->[]a-z_.[]+( [-+|&]?= |\+\+|--)|(\+\+|--)([a-z_]+->)*content->'
grep -rqE --include='*.c' "$assignment" core/content || {
    echo "the pattern finds no assignment even in fs/core/content"
    exit 1
}
if grep -rnE --include='*.[ch]' --exclude-dir=content "$assignment" .; then
    echo "these lines assign to struct content; use or add a function in fs/core/content/open_file_content.h"
    exit 1
fi
