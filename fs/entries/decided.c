/* decided: see entries/decided.h.
 *
 * Enters from requests/lookup.c and the room rename; leaves to store/submit.c. */
#include "entries/decided.h"

#include <stdlib.h>

struct decided *decided_at(struct fs *fs, struct slice key)
{
    LIST_EACH(link, &fs->decided)
    {
        struct decided *decided = container_of(link, struct decided, link);
        if (slice_equal(decided->key, key))
            return decided;
    }
    return NULL;
}

void decided_seen(const struct decided *decided, struct seen *ret)
{
    const struct standing_at *comes = decided->comes;
    *ret = (struct seen){.kind = comes->kind,
                         .file = comes->attributes.file,
                         .attributes = comes->attributes,
                         .value = blob_ref(comes->value),
                         .extra = blob_ref(comes->extra)};
}

struct checking {
    struct toystore_op mark;
    void (*done)(void *arg, bool stands);
    void *arg;
};

static void mark_seen(void *arg, const struct toystore_result *result)
{
    struct checking checking = *(struct checking *)arg;
    free(arg);
    checking.done(checking.arg, result->status == TOYSTORE_OK && result->version_count == 1 &&
                                    op_equal(&result->versions[0].op, &checking.mark));
}

void decided_stands(struct fs *fs, const struct decided *decided,
                    void (*done)(void *arg, bool stands), void *arg)
{
    struct checking *checking = base_alloc(sizeof *checking);
    *checking = (struct checking){decided->mark, done, arg};
    struct toystore_request request = {.type = TOYSTORE_STAT, .key = bytes_of(decided->key)};
    fs_submit(fs, &request, mark_seen, checking);
}
