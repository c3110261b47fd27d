/* second_look: lists a removed directory once more, after the deadline of puts has passed. A create
 * that was in flight when rmdir found the directory empty may have succeeded since. The directory
 * is then recreated (inodes/dir_recreate.c). */
#include "entries/rename_intent.h"
#include "inodes/inode.h"

#include <stdlib.h>

enum { LATER_MS = 1000 }; /* how long after the deadline of puts the listing starts */

struct second_look {
    struct list link; /* in fs->inodes->second_looks, until it begins */
    struct fs *fs;
    uint64_t timer;
    int64_t removed_ns;
    enum removal_quorum quorum;
    bool may_be_reused;      /* without directory renames, a new directory reuses the key prefix */
    struct inode *directory; /* held; NULL: not known here */
    struct slice key;        /* owned: the key of a dummy child, for parent_check() */
};

static void second_free(struct second_look *look_again)
{
    list_remove(&look_again->link);
    slice_free(look_again->key);
    if (look_again->directory)
        inode_release(look_again->directory);
    free(look_again);
}

void second_looks_free(struct fs *fs)
{
    LIST_EACH(link, &fs->inodes->second_looks)
    {
        struct second_look *look_again = container_of(link, struct second_look, link);
        fs->face.cancel(fs->face.arg, look_again->timer);
        second_free(look_again);
    }
}

/* Returns true for an entry of a removed directory whose creation was never acknowledged. A sloppy
 * listing may have missed an acknowledged one. */
static bool is_unacknowledged(const struct second_look *look_again,
                              const struct toystore_attributes *attributes)
{
    return look_again->quorum == REMOVAL_STRICT && (attributes->flags & FLAG_INSTALLED) &&
           attributes->ctime_ns == attributes->atime_ns;
}

/* Returns true if the removed directory must be recreated, because the listing has an entry whose
 * creation may have been acknowledged. Entries of a later directory with the same name do not
 * count. */
static bool is_needed(const struct second_look *look_again, const struct toystore_result *result)
{
    for (size_t i = 0; i < result->entry_count; i++)
        if (!is_unacknowledged(look_again, &result->entries[i].attributes) &&
            (!look_again->may_be_reused ||
             result->entries[i].attributes.ctime_ns <= look_again->removed_ns))
            return true;
    return false;
}

static void second_listed(void *arg, const struct toystore_result *result)
{
    struct second_look *look_again = arg;
    if (result->status == TOYSTORE_OK && is_needed(look_again, result))
        parent_check(look_again->fs, look_again->key, NULL, NULL);
    else if (result->status == TOYSTORE_OK && look_again->directory)
        dir_location_delete(look_again->fs, &look_again->directory->seen.file);
    second_free(look_again);
}

/* Lists the removed directory again when the timer fires, because a put that was in flight during
 * the removal may have completed since. */
static void second_due(void *arg)
{
    struct second_look *look_again = arg;
    struct slice directory = key_parent_of(look_again->key);
    list_remove(&look_again->link);
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(directory),
                                       .limit = look_again->may_be_reused ? 0 : NAMES_AT_ONCE};
    fs_submit(look_again->fs, &request, second_listed, look_again);
}

void second_look(struct fs *fs, struct slice directory, enum removal_quorum quorum)
{
    struct second_look *look_again = base_alloc(sizeof *look_again);
    look_again->fs = fs;
    look_again->quorum = quorum;
    if (name_join(directory, slice_str("x"), &look_again->key) < 0) {
        free(look_again);
        return;
    }
    look_again->directory = directory_at(fs, directory);
    if (look_again->directory)
        inode_hold(look_again->directory);
    look_again->removed_ns = fs_wall_ns(fs);
    look_again->may_be_reused = !dir_renames_supported(fs);
    list_push_back(&fs->inodes->second_looks, &look_again->link);
    look_again->timer =
        fs->face.after(fs->face.arg, fs->config.timeout_ms + LATER_MS, second_due, look_again);
}
