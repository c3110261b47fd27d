/* Paths on the command line: a normalized path is a valid key, and normalizing it changes nothing.
 */
#include "fuzz.h"

#include "cli/parse/path.h"
#include "cli/parse/typo.h"
#include "rules/key.h"

#include <stdlib.h>

static void check_key(const char *key)
{
    char error[200], *again = NULL;
    assert(strlen(key) > TOYSTORE_KEY_SIZE_MAX ||
           key_check(slice_str(key), error, sizeof error) == TOYSTORE_OK);
    assert(path_form_of(key) == PATH_BARE);
    assert(path_normalize(key, &again) == NULL && strcmp(key, again) == 0);
    free(again);
}

void fuzz_one(struct slice bytes)
{
    char *text = base_string(bytes), *key = NULL;
    struct typo typo = {.word = slice_str(text)};
    typo_consider(&typo, "docs", "docs");
    assert(typo.count == 1 || strcmp(text, "docs") != 0);
    if (path_normalize(text, &key) == NULL) {
        assert(path_form_of(text) != PATH_RELATIVE);
        check_key(key);
        char *snapshot = path_take_snapshot(key);
        assert(snapshot == NULL || (snapshot[0] != '\0' && strchr(snapshot, '/') == NULL));
        check_key(key);
        free(snapshot);
    }
    free(key);
    free(text);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {"/", "/", "docs", ".", "..", ".toystore/at/", " ", "\xff"};
    for (uint64_t i = prng_below(prng, 8); i > 0; i--) {
        const char *piece = pieces[prng_below(prng, ARRAY_COUNT(pieces))];
        buf_append(out, piece, strlen(piece));
    }
}
