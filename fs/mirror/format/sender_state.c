/* The contents of the sender's state file; see sender_state.h. */
#include "mirror/format/sender_state.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define DIRECTORY_KEY "\ndirectory "
enum { CHECKSUM_LINE_SIZE = sizeof "\nchecksum 0123456789abcdef\n" - 1 };

void state_encode(const struct state *state, struct buf *out)
{
    char text[STATE_SIZE_MAX];
    size_t size = (size_t)snprintf(text, sizeof text,
                                   "toystore mirror state 1\nmirror %08" PRIx32 "\ncut %08" PRIx32
                                   "\ndigest %016" PRIx64 DIRECTORY_KEY "%s",
                                   state->mirror, state->cut, state->digest, state->directory);
    buf_append(out, text, size);
    snprintf(text, sizeof text, "\nchecksum %016" PRIx64 "\n", hash64(slice_of(text, size)));
    buf_append(out, text, CHECKSUM_LINE_SIZE);
}

static uint64_t number_after(const char *text, const char *key)
{
    const char *found = strstr(text, key);
    return found ? strtoull(found + strlen(key), NULL, 16) : 0;
}

bool state_decode(struct slice bytes, struct state *ret)
{
    struct buf again = {0};
    *ret = (struct state){0};
    if (bytes.size < CHECKSUM_LINE_SIZE || bytes.size > STATE_SIZE_MAX)
        return false;
    char *text = base_string(slice_of(bytes.data, bytes.size - CHECKSUM_LINE_SIZE));
    const char *directory = strstr(text, DIRECTORY_KEY);
    ret->mirror = (uint32_t)number_after(text, "\nmirror ");
    ret->cut = (uint32_t)number_after(text, "\ncut ");
    ret->digest = number_after(text, "\ndigest ");
    if (directory)
        snprintf(ret->directory, sizeof ret->directory, "%s", directory + strlen(DIRECTORY_KEY));
    state_encode(ret, &again);
    bool valid = ret->mirror != 0 && slice_equal(buf_slice(&again), bytes);
    buf_free(&again);
    free(text);
    return valid;
}
