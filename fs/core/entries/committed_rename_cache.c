/* committed_rename_cache: names of this mount's committed directory renames (see
 * entries/committed_rename_cache.h). */
#include "fs/core/entries/committed_rename_cache.h"

#include <stdlib.h>

struct committed_name *rename_committed_at(struct fs *fs, struct slice key)
{
    LIST_ITEMS (struct committed_name, decided, &fs->decided, link)
        if (slice_equal(decided->key, key))
            return decided;
    return NULL;
}

void rename_committed_entry(const struct committed_name *decided, struct seen *ret)
{
    const struct saved_entry *comes = decided->comes;
    *ret = (struct seen){.kind = comes->kind,
                         .file = comes->attributes.file,
                         .attributes = comes->attributes,
                         .value = blob_ref(comes->value),
                         .extra = blob_ref(comes->extra)};
}

struct intent_check {
    struct toystore_op intent;
    void (*done)(void *arg, bool exists);
    void *arg;
};

static void check_on_stat(void *arg, const struct toystore_result *result)
{
    struct intent_check intent_check = *(struct intent_check *)arg;
    free(arg);
    intent_check.done(intent_check.arg,
                      result->status == TOYSTORE_OK && result->version_count == 1 &&
                          op_equal(&result->versions[0].op, &intent_check.intent));
}

void rename_committed_check(struct fs *fs, const struct committed_name *decided,
                            void (*done)(void *arg, bool exists), void *arg)
{
    struct intent_check *intent_check = base_alloc(sizeof *intent_check);
    *intent_check = (struct intent_check){decided->mark, done, arg};
    struct toystore_request request = {.type = TOYSTORE_STAT, .key = bytes_of(decided->key)};
    fs_submit(fs, &request, check_on_stat, intent_check);
}
