/* rmdir_recheck: lists a removed directory once more, after the deadline of puts. A create that was
 * in flight during the rmdir may have succeeded since. The directory is then recreated
 * (inodes/dir_recreate.c). */
#include "fs/core/entries/rename_intent.h"
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

enum { LATER_MS = 1000 }; /* than the deadline */
enum { LISTINGS_MAX = 16, FAILURE_PAUSE_MS = 5000 };

struct second_look {
    struct list link; /* in fs->inodes->second_looks, until the listing begins */
    struct fs *fs;
    uint64_t timer;
    unsigned listings;
    int64_t removed_ns;
    enum removal_quorum quorum;
    /* true if a new directory of this name would get the same key prefix, as before directory
     * renames are supported */
    bool may_be_reused;
    /* reference to the removed directory's inode; NULL: this mount has none */
    struct inode *directory;
    struct slice name; /* owned: the key from which the directory was removed */
    /* key of a made-up child of the directory, to pass to parent_check(); owned */
    struct slice key;
};

static void second_free(struct second_look *look_again)
{
    list_remove(&look_again->link);
    slice_free(look_again->name);
    slice_free(look_again->key);
    if (look_again->directory)
        inode_release(look_again->directory);
    free(look_again);
}

void second_looks_free(struct fs *fs)
{
    LIST_ITEMS (struct second_look, look_again, &fs->inodes->second_looks, link) {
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

/* Entries that a later directory of that name has got are no sign of a put that was under way. */
static bool is_needed(const struct second_look *look_again, const struct toystore_result *result)
{
    for (size_t i = 0; i < result->entry_count; i++)
        if (!is_unacknowledged(look_again, &result->entries[i].attributes) &&
            (!look_again->may_be_reused ||
             result->entries[i].attributes.ctime_ns <= look_again->removed_ns))
            return true;
    return false;
}

/* A name without even a tombstone shows that the store was rolled back to before the directory got
 * that name. The entries are then those of the directory under an earlier one. */
static void second_on_name_read(void *arg, const struct toystore_result *result)
{
    struct second_look *look_again = arg;
    if (result->status != TOYSTORE_NOT_FOUND || !op_none(&result->op))
        parent_check(look_again->fs, look_again->key, NULL, NULL);
    second_free(look_again);
}

static void second_due(void *arg);

static void second_schedule(struct second_look *look_again, unsigned after_ms)
{
    struct fs *fs = look_again->fs;
    list_push_back(&fs->inodes->second_looks, &look_again->link);
    look_again->timer = fs->face.after(fs->face.arg, after_ms, second_due, look_again);
}

static void second_listed(void *arg, const struct toystore_result *result)
{
    struct second_look *look_again = arg;
    bool has_failed = result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND;
    if (has_failed && !look_again->fs->inodes->is_ending && ++look_again->listings < LISTINGS_MAX) {
        second_schedule(look_again, FAILURE_PAUSE_MS);
        return;
    }
    if (result->status == TOYSTORE_OK && is_needed(look_again, result)) {
        fs_get(look_again->fs, look_again->name, 0, second_on_name_read, look_again);
        return;
    }
    if (result->status == TOYSTORE_OK && look_again->directory)
        dir_location_delete(look_again->fs, &look_again->directory->seen.file);
    second_free(look_again);
}

/* A put that was under way when the directory went may have ended since. */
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

void second_look(struct fs *fs, struct slice name, struct slice directory,
                 enum removal_quorum quorum)
{
    struct second_look *look_again = base_alloc(sizeof *look_again);
    look_again->fs = fs;
    look_again->quorum = quorum;
    if (name_join(directory, slice_str("x"), &look_again->key) < 0) {
        free(look_again);
        return;
    }
    look_again->name = slice_of(base_string(name), name.size);
    look_again->directory = directory_at(fs, directory);
    if (look_again->directory)
        inode_hold(look_again->directory);
    look_again->removed_ns = fs_wall_ns(fs);
    look_again->may_be_reused = !dir_renames_supported(fs);
    second_schedule(look_again, fs->config.timeout_ms + LATER_MS);
}
