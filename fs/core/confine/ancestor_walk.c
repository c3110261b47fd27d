/* ancestor_walk: the walk from a directory up to the root of an export, its *top*.
 *
 * Inodes, handle records and location records only suggest a directory's name, and may be outdated.
 * The walk goes on to the parent only after a strict read has found the directory at that name. It
 * never reads the top, which is recognized by the prefix of its entries and may have any name. */
#include "fs/core/confine/export_confinement_priv.h"

#include "rules/hidden_bucket_dirs.h"
#include "rules/key.h"

#include <stdlib.h>

struct ascent {
    struct confinement *confinement;
    struct slice prefix; /* key prefix of the directory being checked; owned */
    /* reference to the inode of the directory being checked, once it is known */
    struct inode *directory;
    struct slice key; /* presumed key of the directory being checked; owned */
    unsigned depth, moves;
    confine_done_fn *done;
    void *arg;
};

void confine_keep(struct confinement *confinement, struct inode *directory)
{
    struct inode **slot = &confinement->kept[confinement->kept_next++ % CONFINE_KEPT_MAX];
    inode_hold(directory);
    if (*slot)
        inode_release(*slot);
    *slot = directory;
    directory_used(directory);
}

void confine_read_entry(struct fs *fs, struct slice key, toystore_done_fn *done, void *arg)
{
    struct toystore_request request = {.type = TOYSTORE_STAT, .key = bytes_of(key), .strict = 1};
    fs_submit(fs, &request, done, arg);
}

int confine_match_entry(const struct toystore_result *result, const struct inode *inode)
{
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        return -EIO;
    const struct toystore_version *entry = result->versions;
    if (result->version_count == 0 || entry->kind == TOYSTORE_TOMBSTONE ||
        (entry->kind == TOYSTORE_DIRECTORY && (entry->attributes.flags & TOYSTORE_FLAG_MOVING)))
        return -ENOENT;
    const struct toystore_op *file = &entry->attributes.file;
    return op_equal(op_none(file) ? &entry->op : file, &inode->seen.file) ? 0 : -ENOENT;
}

static void ascent_end(struct ascent *ascent, int error)
{
    ascent->done(ascent->arg, error);
    if (ascent->directory)
        inode_release(ascent->directory);
    slice_free(ascent->prefix);
    slice_free(ascent->key);
    free(ascent);
}

static void ascent_step(struct ascent *ascent, struct slice prefix);
static void ascent_verify(struct ascent *ascent, struct inode *directory);

static void ascent_on_revalidated(void *arg, int error, const struct seen *seen)
{
    struct ascent *ascent = arg;
    (void)seen; /* it may come from a sloppy read */
    if (error == 0)
        ascent_verify(ascent, ascent->directory);
    else
        ascent_end(ascent, error == -ENOENT || error == -ESTALE ? -ESTALE : -EIO);
}

static void ascent_on_entry(void *arg, const struct toystore_result *result)
{
    struct ascent *ascent = arg;
    int error = confine_match_entry(result, ascent->directory);
    if (error == 0)
        ascent_step(ascent, key_parent_of(ascent->key));
    else if (error == -ENOENT && ++ascent->moves <= CONFINE_MOVES_MAX)
        inode_revalidate_attr(ascent->directory, 0, ascent_on_revalidated, ascent);
    else
        ascent_end(ascent, -EIO);
}

static void ascent_verify(struct ascent *ascent, struct inode *directory)
{
    inode_hold(directory);
    if (ascent->directory)
        inode_release(ascent->directory);
    ascent->directory = directory;
    slice_replace(&ascent->key, inode_key(directory));
    confine_read_entry(ascent->confinement->fs, ascent->key, ascent_on_entry, ascent);
}

static void ascent_on_found(void *arg, const struct fs_answer *answer)
{
    struct ascent *ascent = arg;
    struct fs *fs = ascent->confinement->fs;
    if (answer->error < 0) {
        ascent_end(ascent, answer->error == -ESTALE ? -ENOENT : -EIO);
        return;
    }
    struct inode *directory = inode_get(fs, answer->node);
    confine_keep(ascent->confinement, directory);
    fs_forget(fs, answer->node, 1);
    if (slice_equal(inode_prefix(directory), ascent->prefix))
        ascent_verify(ascent, directory);
    else /* another directory has taken the name that the prefix spells */
        ascent_end(ascent, -ENOENT);
}

/* Returns true for the prefixes that have no parent: the store's root, and the hidden roots of the
 * trash, of object versions and of the control files. */
static bool is_root_prefix(struct slice prefix)
{
    return prefix.size == 0 || slice_equal(prefix, slice_str(HIDDEN_ROOT)) ||
           (key_has_prefix(prefix, NAMES_RESERVED "/") && !key_has_prefix(prefix, KEY_DIRS));
}

static void ascent_step(struct ascent *ascent, struct slice prefix)
{
    struct fs *fs = ascent->confinement->fs;
    struct inode *directory = directory_at(fs, prefix);
    if (slice_equal(prefix, inode_prefix(ascent->confinement->top))) {
        ascent_end(ascent, 0);
    } else if (is_root_prefix(prefix) || ++ascent->depth > DIRECTORY_DEPTH_MAX) {
        ascent_end(ascent, -ESTALE);
    } else if (directory) {
        ascent_verify(ascent, directory);
    } else {
        slice_replace(&ascent->prefix, prefix);
        export_find_directory(fs, ascent->prefix, ascent_on_found, ascent);
    }
}

void confine_ascend(struct confinement *confinement, struct slice prefix, confine_done_fn *done,
                    void *arg)
{
    struct ascent *ascent = base_alloc(sizeof *ascent);
    *ascent = (struct ascent){.confinement = confinement, .done = done, .arg = arg};
    ascent_step(ascent, prefix);
}
