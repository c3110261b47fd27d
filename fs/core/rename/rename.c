/* rename: checks a rename request, and chooses how to perform it.
 *
 *   1. Unpublished changes at both names are published.
 *   2. Exchanges and directories go to rename/directory.c, and files to rename/file.c.
 *   3. A sibling (store/siblings.h) can only be renamed to its base name, in one put. */
#include "fs/core/chunks/firm.h"
#include "fs/core/entries/committed_rename_cache.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/inodes/snapshot_exclusion.h"
#include "fs/core/inodes/trash_check.h"
#include "fs/core/listing/conflicts.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/rename/rename.h"
#include "fs/core/requests/requests.h"

#include <stdlib.h>

struct renaming {
    struct fs *fs;
    struct slice from, to; /* keys of the old and the new name; owned */
    uint64_t from_parent, to_parent, shown;
    struct seen source; /* the source entry, if it is a sibling (conflicting version) */
    unsigned flags;     /* FS_RENAME_ flags of the request */
    /* FILEID that the source must have, for fs_rename_at_trash(); otherwise none */
    struct toystore_op file;
    unsigned tries;
    struct inode *held;     /* the inode that rename_pin() has pinned for this rename */
    struct fs_answer moved; /* the reply, kept while the size of a moved tree is being measured */
    fs_done_fn *done;
    void *arg;
};

static void rename_answer(void *arg, const struct fs_answer *answer)
{
    struct renaming *renaming = arg;
    rename_unpin(&renaming->held);
    renaming->done(renaming->arg, answer);
    seen_free(&renaming->source);
    slice_free(renaming->from);
    slice_free(renaming->to);
    free(renaming);
}

static void rename_end(struct renaming *renaming, int error)
{
    rename_answer(renaming, &(struct fs_answer){.error = error});
}

static bool rename_again(struct renaming *renaming)
{
    if (++renaming->tries < CONFLICTS_MAX)
        return true;
    rename_end(renaming, -ETIMEDOUT);
    return false;
}

/* ---- a sibling ---- */

static void sibling_taken(void *arg, int error)
{
    struct renaming *renaming = arg;
    if (error == 0)
        fs_name_removed(renaming->fs, renaming->from, &renaming->source);
    rename_end(renaming, error);
}

static void sibling_on_synced(void *arg, int error)
{
    struct renaming *renaming = arg;
    if (firm_found_no_data(error))
        rename_end(renaming, -EIO);
    else
        sibling_resolve(renaming->fs, renaming->from, &renaming->source.op, SIBLING_TAKE,
                        sibling_taken, renaming);
}

/* Renames a sibling to its base name. Any other target fails with -EXDEV, so that mv copies it. */
static void rename_sibling(struct renaming *renaming, const struct seen *seen)
{
    struct slice base, tag;
    seen_take(&renaming->source, seen);
    if (!sibling_key(renaming->from, &base, &tag) || !slice_equal(base, renaming->to))
        rename_end(renaming, -EXDEV);
    else if (renaming->flags & FS_RENAME_NOREPLACE)
        rename_end(renaming, -EEXIST);
    else if (renaming->source.kind == TOYSTORE_REFERENCE)
        firm_file(renaming->fs, &renaming->source, sibling_on_synced, renaming);
    else
        sibling_on_synced(renaming, 0);
}

/* ---- all else ---- */

static void rename_on_measured(void *arg, int error)
{
    struct renaming *renaming = arg;
    (void)error;
    rename_answer(renaming, &renaming->moved);
}

static void rename_on_moved(void *arg, const struct fs_answer *answer)
{
    struct renaming *renaming = arg;
    renaming->moved = *answer;
    if (answer->error < 0 || renaming->from_parent == renaming->to_parent ||
        !quotas_wait_for_moved_trees(renaming->fs, rename_on_measured, renaming))
        rename_answer(renaming, answer);
}

static void rename_on_quotas_known(void *arg)
{
    struct renaming *renaming = arg;
    int error =
        quotas_check_move(renaming->fs, key_parent_of(renaming->from), key_parent_of(renaming->to));
    if (error < 0) {
        rename_end(renaming, error);
        return;
    }
    struct move_end from = {
        .parent = renaming->from_parent, .key = renaming->from, .file = renaming->file};
    struct move_end to = {
        .parent = renaming->to_parent, .key = renaming->to, .shown = renaming->shown};
    fs_move(renaming->fs, &from, &to, renaming->flags, rename_on_moved, renaming);
}

static void rename_directory(struct renaming *renaming)
{
    quotas_prepare_tree_move(renaming->fs, key_parent_of(renaming->from),
                             key_parent_of(renaming->to), rename_on_quotas_known, renaming);
}

static void rename_source_seen(void *arg, int error, const struct seen *seen);

static void rename_file_ended(void *arg, int error)
{
    struct renaming *renaming = arg;
    if (error != -EAGAIN)
        rename_end(renaming, error);
    else if (rename_again(renaming))
        dentry_read(renaming->fs, renaming->from, rename_source_seen, renaming);
}

/* Starts the rename of a file. If `target` is NULL, the new name is read first. */
static void rename_this_file(struct renaming *renaming, const struct seen *source,
                             const struct seen *target)
{
    rename_unpin(&renaming->held); /* rename_file() has its own hold */
    rename_file(renaming->fs, renaming->from, renaming->to, renaming->flags, source, target,
                rename_file_ended, renaming);
}

static void rename_source_seen(void *arg, int error, const struct seen *seen)
{
    struct renaming *renaming = arg;
    if (error < 0)
        rename_end(renaming, error);
    else if (seen->kind == TOYSTORE_DIRECTORY)
        rename_directory(renaming);
    else if (seen->sibling)
        rename_sibling(renaming, seen);
    else
        rename_this_file(renaming, seen, NULL);
}

/* ---- the beginning ---- */

/* Starts the rename, with the cached entries of both names if the kernel has just looked them
 * up. */
static void rename_begin(struct renaming *renaming, struct inode *source,
                         const struct inode *target)
{
    rename_pin(&renaming->held, source);
    bool known = source && inode_fresh(source) && source->seen.value;
    bool both = known && target && inode_fresh(target) &&
                !(renaming->flags & FS_RENAME_NOREPLACE) && !source->seen.sibling &&
                !target->seen.sibling && source->seen.kind != TOYSTORE_DIRECTORY &&
                target->seen.kind != TOYSTORE_DIRECTORY && target->seen.value &&
                !op_equal(&source->seen.file, &target->seen.file);
    const struct committed_name *decided = rename_committed_at(renaming->fs, renaming->from);
    if (decided && decided->comes->kind == TOYSTORE_DIRECTORY)
        rename_directory(renaming);
    else if (both)
        rename_this_file(renaming, &source->seen, &target->seen);
    else if (known)
        rename_source_seen(renaming, 0, &source->seen);
    else
        dentry_read(renaming->fs, renaming->from, rename_source_seen, renaming);
}

static void rename_publish_both(void *arg, int error)
{
    struct renaming *renaming = arg;
    struct inode *source = inode_at(renaming->fs, renaming->from);
    const struct inode *target = inode_at(renaming->fs, renaming->to);
    const struct inode *ahead =
        source && inode_has_local_state(source)                                  ? source
        : target && inode_has_local_state(target) && !target->content->base.born ? target
                                                                                 : NULL;
    if (error < 0)
        rename_end(renaming, error);
    else if (ahead && rename_again(renaming))
        content_publish(ahead->content, rename_publish_both, renaming);
    else if (!ahead && ((renaming->flags & FS_RENAME_EXCHANGE) || !op_none(&renaming->file)))
        rename_directory(renaming);
    else if (!ahead)
        rename_begin(renaming, source, target);
}

/* ---- no entry moves into a tree that is in the trash; an exchange moves one each way ---- */

static int trash_error(const struct renaming *renaming, uint64_t directory)
{
    const struct inode *inode = inode_get(renaming->fs, directory);
    return inode == NULL ? -ESTALE : inode->is_in_trash ? -ENOENT : 0;
}

static void rename_on_source_checked(void *arg, int error)
{
    struct renaming *renaming = arg;
    (void)error;
    rename_publish_both(renaming, trash_error(renaming, renaming->from_parent));
}

static void rename_on_target_checked(void *arg, int error)
{
    struct renaming *renaming = arg;
    struct inode *parent = inode_get(renaming->fs, renaming->from_parent);
    error = parent == NULL ? -ESTALE : trash_error(renaming, renaming->to_parent);
    if (error < 0 || !(renaming->flags & FS_RENAME_EXCHANGE))
        rename_publish_both(renaming, error);
    else if (!trash_check_wait(parent, rename_on_source_checked, renaming))
        rename_on_source_checked(renaming, 0);
}

/* Returns true if `flags` are valid for renameat2(2). EXCHANGE excludes the other flags. */
static bool is_known(unsigned flags)
{
    const unsigned all = FS_RENAME_NOREPLACE | FS_RENAME_EXCHANGE | FS_RENAME_WHITEOUT;
    return (flags & ~all) == 0 && (!(flags & FS_RENAME_EXCHANGE) || flags == FS_RENAME_EXCHANGE);
}

/* `wanted` has the parents, flags, FILEID and callback. */
static void rename_start(struct renaming wanted, const char *name, const char *new_name)
{
    struct fs *fs = wanted.fs;
    const struct inode *parent = inode_get(fs, wanted.from_parent);
    struct inode *new_parent = inode_get(fs, wanted.to_parent);
    const unsigned flags = wanted.flags;
    struct slice from = {0}, to = {0};
    int error = 0;
    if (parent == NULL || new_parent == NULL)
        error = -ESTALE;
    else if (!is_known(flags))
        error = -EINVAL;
    else if (control_name(parent, name) && parent->control != CONTROL_CONFLICTS)
        error = -EPERM;
    if (error == 0)
        error = name_join(inode_prefix(parent), slice_str(name), &from);
    if (error == 0)
        error = new_name_key(new_parent, new_name, &to);
    if (error == 0 && !parent->control && op_none(&wanted.file))
        error = transient_check_move(inode_at(fs, from), parent, new_parent);
    if (error == 0 && (flags & FS_RENAME_EXCHANGE))
        error = transient_check_move(inode_at(fs, to), new_parent, parent);
    if (error == 0)
        error = quotas_check_move(fs, inode_prefix(parent), inode_prefix(new_parent));
    if (error < 0) {
        slice_free(from);
        slice_free(to);
        answer_error(error, wanted.done, wanted.arg);
        return;
    }
    struct renaming *renaming = base_copy(&wanted, sizeof wanted);
    renaming->from = from;
    renaming->to = to;
    renaming->shown = dir_dentry_current_node(fs, wanted.to_parent, to);
    if (parent == new_parent || parent->control)
        rename_publish_both(renaming, 0);
    else if (!trash_check_wait(new_parent, rename_on_target_checked, renaming))
        rename_on_target_checked(renaming, 0);
}

void fs_rename(struct fs *fs, uint64_t parent, const char *name, uint64_t new_parent,
               const char *new_name, unsigned flags, fs_done_fn *done, void *arg)
{
    rename_start((struct renaming){.fs = fs,
                                   .from_parent = parent,
                                   .to_parent = new_parent,
                                   .flags = flags,
                                   .done = done,
                                   .arg = arg},
                 name, new_name);
}

void fs_rename_at_trash(struct fs *fs, uint64_t parent, const char *name,
                        const struct toystore_op *file, uint64_t new_parent, const char *new_name,
                        fs_done_fn *done, void *arg)
{
    assert(!op_none(file));
    rename_start((struct renaming){.fs = fs,
                                   .from_parent = parent,
                                   .to_parent = new_parent,
                                   .flags = FS_RENAME_NOREPLACE,
                                   .file = *file,
                                   .done = done,
                                   .arg = arg},
                 name, new_name);
}

void fs_rename_unacknowledged(struct fs *fs, uint64_t node)
{
    struct inode *inode = node ? inode_get(fs, node) : NULL;
    if (inode)
        dir_dentry_clear(inode); /* a lookup of the new name gets another node */
}
