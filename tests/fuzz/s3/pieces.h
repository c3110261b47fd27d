/* Examples that are made of fixed pieces of text. */
#ifndef TOYSTORE_TESTS_FUZZ_S3_PIECES_H
#define TOYSTORE_TESTS_FUZZ_S3_PIECES_H

#include "fuzz.h"

static inline void add_text(struct buf *out, const char *text)
{
    buf_append(out, text, strlen(text));
}

#define ADD_ONE(prng, out, pieces) add_text(out, (pieces)[prng_below(prng, ARRAY_COUNT(pieces))])

#endif
