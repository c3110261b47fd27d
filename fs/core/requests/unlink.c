/* unlink: removes the name of a file. The delete is conditional on the version that was read, so of
 * several concurrent removals exactly one succeeds. chunks/burial.c cleans up after the reply. */
#include "fs/core/chunks/links.h"
#include "fs/core/entries/look.h"
#include "fs/core/listing/conflicts.h"
#include "fs/core/listing/control.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/remove_priv.h"

#include <stdlib.h>

void bury_end(struct burying *burying, int error)
{
    struct fs_answer answer = {.error = error};
    if (burying->inode) {
        burying->inode->unlinked_ns = error == 0 ? fs_now_ns(burying->fs) : 0;
        inode_release(burying->inode);
    }
    if (burying->prefix && error < 0)
        dir_times_put_now(burying->fs, blob_slice(burying->prefix));
    burying->done(burying->arg, &answer);
    blob_unref(&burying->prefix);
    links_version_free(&burying->record);
    seen_free(&burying->seen);
    slice_free(burying->key);
    free(burying);
}

struct burying *burying_new(struct fs *fs, uint64_t parent_id, const char *name, fs_done_fn *done,
                            void *arg)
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
    struct burying *burying = base_alloc(sizeof *burying);
    *burying = (struct burying){.fs = fs, .key = key, .done = done, .arg = arg};
    return burying;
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

void bury_put_tombstone(struct burying *burying, toystore_done_fn *done)
{
    struct match match;
    match_of(&match, &burying->seen.op, burying->seen.equal);
    struct toystore_request request = put_over(burying->key, TOYSTORE_TOMBSTONE, &match);
    request.exclusive = burying->seen.kind == TOYSTORE_DIRECTORY ||
                        (burying->seals && burying->seen.kind == TOYSTORE_REFERENCE);
    struct blob *extra = moves_with_removal(&burying->seen);
    request.extra = bytes_of(blob_slice(extra));
    fs_submit(burying->fs, &request, done, burying);
    blob_unref(&extra);
}

static void bury_look(struct burying *burying);

static void unlink_buried(void *arg, const struct toystore_result *result)
{
    struct burying *burying = arg;
    struct fs *fs = burying->fs;
    const struct seen *seen = &burying->seen;
    if (result->status == TOYSTORE_CONFLICT && ++burying->tries < CONFLICTS_MAX) {
        links_version_free(&burying->record); /* the name may refer to another file now */
        burying->record = (struct links_version){0};
        bury_look(burying);
        return;
    }
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        bury_end(burying, error_of(result));
        return;
    }
    bool is_certain = result->status == TOYSTORE_OK && !result->sloppy;
    struct toystore_op tombstone = is_certain ? result->op : (struct toystore_op){0};
    fs_name_removed(fs, burying->key, seen);
    if (burying->seemed_last && seen->links > 1) /* the other one has usually just been removed */
        quotas_count(fs, key_parent_of(burying->key), -1, seen->stored);
    if (seen_lost(seen))
        links_delete_lost_record(fs, &seen->file);
    else if (seen->kind == TOYSTORE_REFERENCE)
        links_settle_unlink(fs, &seen->file, burying->key, tombstone, &burying->record);
    parent_changed(fs, burying->key, fs_wall_ns(fs));
    bury_end(burying, 0);
}

static void sibling_removed(void *arg, int error)
{
    struct burying *burying = arg;
    if (error == 0) {
        fs_name_removed(burying->fs, burying->key, &burying->seen);
        ++*directory_mark(burying->fs, key_parent_of(burying->key));
    }
    bury_end(burying, error);
}

static void unlink_unsure(void *arg, int error, const struct links_record *record)
{
    struct burying *burying = arg;
    burying->seemed_last = record && burying->seen.links <= 1;
    if (record) { /* it lists another one, which may have come since this was seen */
        seen_take_links(&burying->seen, record);
        burying->seen.links = burying->seen.links > 1 ? burying->seen.links : 2;
    }
    if (error < 0)
        bury_end(burying, error);
    else
        bury_put_tombstone(burying, unlink_buried);
}

static void bury(struct burying *burying)
{
    if (burying->seen.sibling)
        sibling_resolve(burying->fs, burying->key, &burying->seen.op, SIBLING_REMOVE,
                        sibling_removed, burying);
    else if (burying->seen.kind == TOYSTORE_REFERENCE && !seen_lost(&burying->seen))
        links_prepare_unlink(burying->fs, &burying->seen, burying->key, &burying->record,
                             unlink_unsure, burying);
    else
        bury_put_tombstone(burying, unlink_buried);
}

static void bury_on_sealed(void *arg, int error, const struct links_record *record)
{
    struct burying *burying = arg;
    seen_take_links(&burying->seen, record);
    if (error < 0)
        bury_end(burying, error);
    else
        bury(burying);
}

static void bury_seen(void *arg, int error, const struct seen *seen)
{
    struct burying *burying = arg;
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY)
        error = -EISDIR;
    if (error == 0 && !op_none(&burying->only_version) &&
        !op_equal(&burying->only_version, op_none(&seen->record_op) ? &seen->op : &seen->record_op))
        error = -ECANCELED;
    if (error < 0) {
        bury_end(burying, error);
        return;
    }
    seen_take(&burying->seen, seen);
    if (burying->seals && seen->kind == TOYSTORE_REFERENCE && !seen->sibling && !seen_lost(seen))
        links_seal(burying->fs, &burying->seen, bury_on_sealed, burying);
    else
        bury(burying);
}

static void bury_look(struct burying *burying)
{
    dentry_stat(burying->fs, burying->key, 0, bury_seen, burying);
}

static void unlink_published(void *arg, int error)
{
    struct burying *burying = arg;
    (void)error; /* what could not be published is about to go anyway */
    bury_look(burying);
}

void fs_unlink(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg)
{
    struct burying *burying = burying_new(fs, parent, name, done, arg);
    if (burying == NULL)
        return;
    struct inode *inode = inode_at(fs, burying->key);
    struct content *content = inode ? inode->content : NULL;
    if (inode && inode->seen.links > 1) {
        inode_hold(inode);
        inode->links_before = inode->seen.links;
        inode->unlinked_ns = UINT64_MAX;
        burying->inode = inode;
    }
    if (content && !content->base.born && !content->publication) { /* never left this mount */
        fs_name_removed(fs, burying->key, &inode->seen);
        parent_changed(fs, burying->key, fs_wall_ns(fs));
        bury_end(burying, 0);
    } else if (content && !content->base.born) {
        content_publish(content, unlink_published, burying);
    } else if (inode && inode_fresh(inode) && inode->seen.kind != TOYSTORE_DIRECTORY &&
               (inode->seen.value || inode->seen.kind != TOYSTORE_REFERENCE)) {
        seen_take(&burying->seen, &inode->seen);
        bury(burying);
    } else {
        bury_look(burying);
    }
}

static void unlink_version(struct burying *burying, const struct toystore_op *version, bool seals)
{
    if (burying == NULL)
        return;
    burying->only_version = *version;
    burying->seals = seals && fs_allows(burying->fs, PROTOCOL_SEALED_FILES);
    bury_look(burying);
}

void fs_unlink_version(struct fs *fs, uint64_t parent, const char *name,
                       const struct toystore_op *version, fs_done_fn *done, void *arg)
{
    unlink_version(burying_new(fs, parent, name, done, arg), version, false);
}

void fs_unlink_unwritten(struct fs *fs, uint64_t parent, const char *name,
                         const struct toystore_op *version, fs_done_fn *done, void *arg)
{
    unlink_version(burying_new(fs, parent, name, done, arg), version, true);
}
