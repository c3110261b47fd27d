/* Names of rights, which clients say and certificates hold. */
#include "fuzz.h"

#include "rules/key.h"
#include "rules/credential_access_scope.h"

void fuzz_one(struct slice bytes)
{
    struct access_scope right, again;
    if (!access_scope_parse(bytes, &right))
        return;
    struct slice below = slice_of(right.below, right.size);
    struct buf name = {0};
    assert(!key_is_reserved(below) && (right.size != 0 || !right.writes));
    assert(access_scope_format(right.writes, below, &name) &&
           access_scope_parse(buf_slice(&name), &again));
    assert(again.writes == right.writes && slice_equal(slice_of(again.below, again.size), below));
    assert(access_scope_allows(&right, false, below) && !access_scope_allows(&right, true, below));
    buf_free(&name);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {"r/",  "w/", "photos",    "/", "%3A",
                                         "%25", "..", ".toystore", "%", "\xc3"};
    buf_append(out, prng_chance(prng, 1, 2) ? "r/" : "w/", 2);
    for (uint64_t i = prng_below(prng, 6); i > 0; i--) {
        const char *piece = pieces[prng_below(prng, ARRAY_COUNT(pieces))];
        buf_append(out, piece, strlen(piece));
    }
}
