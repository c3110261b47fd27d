/* An S3 access key and its secret key, as people keep them. Pure.
 *
 * The forms are: two words; ID:SECRET; assignments, as in shell scripts, credentials files and
 * YAML; a CSV file with a header; and JSON. Each may be in any encoding of base/text.h. */
#ifndef TOYSTORE_CLI_PARSE_KEY_PAIR_H
#define TOYSTORE_CLI_PARSE_KEY_PAIR_H

#include "base/base.h"

enum { KEY_PAIR_INPUT_MAX = 65536, KEY_PAIR_VALUE_MAX = 255 };

struct key_pair {
    char id[KEY_PAIR_VALUE_MAX + 1], secret[KEY_PAIR_VALUE_MAX + 1];
    /* The input is two words, which were taken literally. The rules of the other forms would have
     * refused it, or found other keys in it. */
    bool is_ambiguous;
};

/* Returns NULL and sets *ret to two values that are not empty. For input that has no pair, several,
 * or more than one reading, returns a static text with the cause and the remedy, which quotes no
 * secret. The caller checks the characters and lengths of the values. */
const char *key_pair_parse(struct slice input, struct key_pair *ret);

#endif
