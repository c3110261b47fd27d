#!/usr/bin/env bash
# run.sh [OPTION...] [SEED...]: real clusters suffer seeded accidents under writers. An administrator then follows the
# advice of toystore status, and an oracle judges every fsynced file. --help lists the options.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
touch "$work/probe"
python3 -c "import os, sys; os.setxattr(sys.argv[1], 'user.synced', b'0')" "$work/probe" 2>/dev/null ||
    skip "the temporary directory has no extended attributes"
umask 022
PYTHONPATH=$system_tests/lib:$system_tests/s3 python3 -B "$(dirname "$0")/main.py" --build "$BUILD" --work "$work" "$@"
