/* Parses an S3 access key and its secret key, in the formats that users store them in. Pure.
 *
 * The forms are: two words; ID:SECRET; assignments, as in shell scripts, credentials files and
 * YAML; a CSV file with a header; and JSON. Each may be in any encoding of base/text_file.h. */
#ifndef TOYSTORE_FS_CLI_PARSE_S3_CREDENTIALS_H
#define TOYSTORE_FS_CLI_PARSE_S3_CREDENTIALS_H

#include "base/base.h"

enum { KEY_PAIR_INPUT_MAX = 65536, KEY_PAIR_VALUE_MAX = 255 };

struct key_pair {
    char id[KEY_PAIR_VALUE_MAX + 1], secret[KEY_PAIR_VALUE_MAX + 1];
    /* True if the input's two words were taken literally as ID and secret, although parsing them as
     * another format, such as NAME=VALUE lines, fails or gives other keys. */
    bool is_ambiguous;
};

/* Parses an S3 access key ID and secret key from `input`. Returns NULL and sets both in *ret, not
 * empty. For input that has no pair, several, or more than one reading, returns a static text with
 * the cause and the remedy, which quotes no secret. The caller checks the characters and lengths of
 * the values. */
const char *key_pair_parse(struct slice input, struct key_pair *ret);

#endif
