/* Builds examples from pieces of text. */
#ifndef TOYSTORE_TESTS_FUZZ_S3_BUCKET_EXAMPLES_H
#define TOYSTORE_TESTS_FUZZ_S3_BUCKET_EXAMPLES_H

#include "fuzz.h"

static inline void add(struct buf *out, const char *text)
{
    buf_append(out, text, strlen(text));
}

#define ADD_ONE_OF(prng, out, texts) add(out, (texts)[prng_below(prng, ARRAY_COUNT(texts))])

#endif
