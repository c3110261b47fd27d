/* unlink: removes the name of a file. The delete is conditional on the version that was read, so of
 * several concurrent removals exactly one succeeds. chunks/burial.c cleans up after the reply. */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/listing/conflicts.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/remove_priv.h"

#include <stdlib.h>

void name_removal_end(struct name_removal *removal, int error)
{
    struct fs_answer answer = {.error = error};
    if (removal->inode) {
        removal->inode->unlinked_ns = error == 0 ? fs_now_ns(removal->fs) : 0;
        inode_release(removal->inode);
    }
    if (removal->prefix && error < 0)
        dir_times_put_now(removal->fs, blob_slice(removal->prefix));
    removal->done(removal->arg, &answer);
    blob_unref(&removal->prefix);
    links_version_free(&removal->record);
    seen_free(&removal->seen);
    slice_free(removal->key);
    free(removal);
}

struct name_removal *name_removal_new(struct fs *fs, uint64_t parent_id, const char *name,
                                      fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    struct slice key = {0};
    int error = 0;
    if (parent == NULL)
        error = -ESTALE;
    else if (control_name(parent, name) && parent->control != CONTROL_CONFLICTS)
        error = -EPERM;
    else
        error = name_join(inode_prefix(parent), slice_str(name), &key);
    if (error < 0) {
        answer_error(error, done, arg);
        return NULL;
    }
    struct name_removal *removal = base_alloc(sizeof *removal);
    *removal = (struct name_removal){.fs = fs, .key = key, .done = done, .arg = arg};
    return removal;
}

/* Updates the local inode after the name `key` was deleted. A file with other names lives on, and a
 * lookup of one of them finds the inode by its FILEID. */
void fs_name_removed(struct fs *fs, struct slice key, const struct seen *seen)
{
    struct inode *inode = inode_at(fs, key);
    if (inode == NULL || inode == fs->root || !inode_is(inode, seen))
        return;
    unsigned others = seen->links > 1 ? seen->links - 1 : 0;
    if (others == 0 && !seen->sibling)
        quotas_count(fs, key_parent_of(key), -1, inode_stored(inode));
    else if (others > 0 && inode->seen.links > 1)
        quotas_count_link(inode, key, -1, others);
    struct toystore_attributes *attributes = &inode->seen.attributes;
    if (seen->kind == TOYSTORE_DIRECTORY) { /* a new one of that name has times of its own */
        struct slice prefix = inode_prefix(inode);
        attributes->mtime_ns = dir_times_effective_mtime(fs, prefix, attributes->mtime_ns);
        attributes->ctime_ns = dir_times_effective(fs, prefix, attributes->ctime_ns);
        inode->removed = true;
    }
    inode_remove_name(inode, key);
    inode_expire(inode);
    inode_names_changed(inode, fs_wall_ns(fs));
    inode->seen.links = others;
    struct content *content = inode->content;
    /* Another mount may be linking a file in a record just now, until that is deleted. */
    bool linkable = seen->kind == TOYSTORE_REFERENCE && !seen->sibling && !seen_lost(seen);
    if (content && inode->gone && others == 0 && !linkable)
        content_unlink(content);
    else if (content && inode->gone && others == 0)
        content_name_event(content, NAME_ON_LAST_REMOVED);
    else if (content && !inode->gone && slice_equal(content->key, key))
        content_rename(content, inode_key(inode));
    if (content)
        content_name_event(content, NAME_ON_REMOVED);
    if (inode->gone && others == 0)
        export_record_delete(inode);
}

void name_removal_put_tombstone(struct name_removal *removal, toystore_done_fn *done)
{
    struct match match;
    match_of(&match, &removal->seen.op, removal->seen.equal);
    struct toystore_request request = put_over(removal->key, TOYSTORE_TOMBSTONE, &match);
    request.exclusive = removal->seen.kind == TOYSTORE_DIRECTORY ||
                        (removal->seals && removal->seen.kind == TOYSTORE_REFERENCE);
    struct blob *extra = moves_with_removal(&removal->seen);
    request.extra = bytes_of(blob_slice(extra));
    fs_submit(removal->fs, &request, done, removal);
    blob_unref(&extra);
}

static void unlink_read_entry(struct name_removal *removal);

static void unlink_on_deleted(void *arg, const struct toystore_result *result)
{
    struct name_removal *removal = arg;
    struct fs *fs = removal->fs;
    const struct seen *seen = &removal->seen;
    if (result->status == TOYSTORE_CONFLICT && ++removal->tries < CONFLICTS_MAX) {
        links_version_free(&removal->record); /* the name may refer to another file now */
        removal->record = (struct links_version){0};
        unlink_read_entry(removal);
        return;
    }
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        name_removal_end(removal, error_of(result));
        return;
    }
    bool is_certain = result->status == TOYSTORE_OK && !result->sloppy;
    struct toystore_op tombstone = is_certain ? result->op : (struct toystore_op){0};
    fs_name_removed(fs, removal->key, seen);
    if (removal->seemed_last && seen->links > 1) /* the other one has usually just been removed */
        quotas_count(fs, key_parent_of(removal->key), -1, seen->stored);
    if (seen_lost(seen))
        links_delete_lost_record(fs, &seen->file);
    else if (seen->kind == TOYSTORE_REFERENCE)
        links_settle_unlink(fs, &seen->file, removal->key, tombstone, &removal->record);
    parent_changed(fs, removal->key, fs_wall_ns(fs));
    name_removal_end(removal, 0);
}

static void sibling_removed(void *arg, int error)
{
    struct name_removal *removal = arg;
    if (error == 0) {
        fs_name_removed(removal->fs, removal->key, &removal->seen);
        ++*directory_mark(removal->fs, key_parent_of(removal->key));
    }
    name_removal_end(removal, error);
}

static void unlink_unsure(void *arg, int error, const struct links_record *record)
{
    struct name_removal *removal = arg;
    removal->seemed_last = record && removal->seen.links <= 1;
    if (record) { /* it lists another one, which may have come since this was seen */
        seen_take_links(&removal->seen, record);
        removal->seen.links = removal->seen.links > 1 ? removal->seen.links : 2;
    }
    if (error < 0)
        name_removal_end(removal, error);
    else
        name_removal_put_tombstone(removal, unlink_on_deleted);
}

static void unlink_delete_entry(struct name_removal *removal)
{
    if (removal->seen.sibling)
        sibling_resolve(removal->fs, removal->key, &removal->seen.op, SIBLING_REMOVE,
                        sibling_removed, removal);
    else if (removal->seen.kind == TOYSTORE_REFERENCE && !seen_lost(&removal->seen))
        links_prepare_unlink(removal->fs, &removal->seen, removal->key, &removal->record,
                             unlink_unsure, removal);
    else
        name_removal_put_tombstone(removal, unlink_on_deleted);
}

static void unlink_on_sealed(void *arg, int error, const struct links_record *record)
{
    struct name_removal *removal = arg;
    seen_take_links(&removal->seen, record);
    if (error < 0)
        name_removal_end(removal, error);
    else
        unlink_delete_entry(removal);
}

static void unlink_on_entry_read(void *arg, int error, const struct seen *seen)
{
    struct name_removal *removal = arg;
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY)
        error = -EISDIR;
    if (error == 0 && !op_none(&removal->only_version) &&
        !op_equal(&removal->only_version, op_none(&seen->record_op) ? &seen->op : &seen->record_op))
        error = -ECANCELED;
    if (error < 0) {
        name_removal_end(removal, error);
        return;
    }
    seen_take(&removal->seen, seen);
    if (removal->seals && seen->kind == TOYSTORE_REFERENCE && !seen->sibling && !seen_lost(seen))
        links_seal(removal->fs, &removal->seen, unlink_on_sealed, removal);
    else
        unlink_delete_entry(removal);
}

static void unlink_read_entry(struct name_removal *removal)
{
    dentry_stat(removal->fs, removal->key, 0, unlink_on_entry_read, removal);
}

static void unlink_published(void *arg, int error)
{
    struct name_removal *removal = arg;
    (void)error; /* what could not be published is about to go anyway */
    unlink_read_entry(removal);
}

void fs_unlink(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg)
{
    struct name_removal *removal = name_removal_new(fs, parent, name, done, arg);
    if (removal == NULL)
        return;
    struct inode *inode = inode_at(fs, removal->key);
    struct content *content = inode ? inode->content : NULL;
    if (inode && inode->seen.links > 1) {
        inode_hold(inode);
        inode->links_before = inode->seen.links;
        inode->unlinked_ns = UINT64_MAX;
        removal->inode = inode;
    }
    if (content && !content->base.born && !content->publication) { /* never left this mount */
        fs_name_removed(fs, removal->key, &inode->seen);
        parent_changed(fs, removal->key, fs_wall_ns(fs));
        name_removal_end(removal, 0);
    } else if (content && !content->base.born) {
        content_publish(content, unlink_published, removal);
    } else if (inode && inode_fresh(inode) && inode->seen.kind != TOYSTORE_DIRECTORY &&
               (inode->seen.value || inode->seen.kind != TOYSTORE_REFERENCE)) {
        seen_take(&removal->seen, &inode->seen);
        unlink_delete_entry(removal);
    } else {
        unlink_read_entry(removal);
    }
}

static void unlink_version(struct name_removal *removal, const struct toystore_op *version,
                           bool seals)
{
    if (removal == NULL)
        return;
    removal->only_version = *version;
    removal->seals = seals && fs_allows(removal->fs, PROTOCOL_SEALED_FILES);
    unlink_read_entry(removal);
}

void fs_unlink_version(struct fs *fs, uint64_t parent, const char *name,
                       const struct toystore_op *version, fs_done_fn *done, void *arg)
{
    unlink_version(name_removal_new(fs, parent, name, done, arg), version, false);
}

void fs_unlink_unwritten(struct fs *fs, uint64_t parent, const char *name,
                         const struct toystore_op *version, fs_done_fn *done, void *arg)
{
    unlink_version(name_removal_new(fs, parent, name, done, arg), version, true);
}
