/* link: hard links. A file that is stored in its directory entry is first promoted to a file
 * record, which has a set of names. The record lists the new name before the reference is put
 * (chunks/hard_links.c); a promotion lists it at once. An older version of toystore would lose the
 * other names, so links are refused until every member of the cluster supports them.
 *
 * A file that was created without a name gets its first name by an exclusive put. */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/inodes/snapshot_exclusion.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/fs.h"

#include <stdlib.h>

struct link_op {
    struct fs *fs;
    struct inode *inode; /* reference to the inode that gets the new name */
    struct slice key;    /* key of the new name; owned */
    struct content *content;
    struct toystore_op name_op; /* the version of the new name */
    struct seen seen;
    struct toystore_op promotion; /* the version of the record that has listed the new name */
    unsigned tries;
    bool settled; /* true if the link has already waited for a rename at the new name */
    fs_done_fn *done;
    void *arg;
};

static void link_free(struct link_op *op)
{
    if (op->content)
        content_unref(op->content);
    seen_free(&op->seen);
    slice_free(op->key);
    inode_release(op->inode);
    free(op);
}

static void link_on_parent_checked(void *arg, int error)
{
    struct link_op *op = arg;
    (void)error;
    parent_changed(op->fs, op->key, fs_wall_ns(op->fs));
    answer_entry(op->inode, op->done, op->arg);
    link_free(op);
}

static void link_end(struct link_op *op, int error)
{
    if (error == 0) {
        parent_check(op->fs, op->key, link_on_parent_checked, op);
        return;
    }
    answer_error(error, op->done, op->arg);
    link_free(op);
}

/* ---- the first name ---- */

static void link_on_named(void *arg, int error)
{
    struct link_op *op = arg;
    struct content *content = op->content;
    if (error < 0) {
        content_unname(content);
        link_end(op, error);
        return;
    }
    inode_add_name(op->inode, op->key);
    quotas_count(op->fs, key_parent_of(op->key), 1, inode_stored(op->inode));
    link_on_parent_checked(op, 0); /* the publication has checked the parent */
}

/* ---- an additional name ---- */

static void link_read_source(struct link_op *op);

static void link_on_counted(void *arg, int error, unsigned count)
{
    struct link_op *op = arg;
    struct inode *inode = op->inode;
    (void)error;
    inode_add_name(inode, op->key);
    inode->seen.links = count > 2 ? count : 2;
    quotas_count_link(inode, op->key, 1, inode->seen.links - 1);
    inode_names_changed(inode, op->seen.attributes.ctime_ns);
    link_end(op, 0);
}

static void link_on_withdrawn(void *arg, int error)
{
    (void)error; /* a lookup of the name tries again */
    link_end(arg, -ENOENT);
}

/* If the file was deleted meanwhile, the new name must go now. Once the tombstone of the file
 * record is collected, that name would count as the trace of a lost file. */
static void link_on_confirmed(void *arg, int error, const struct links_record *record)
{
    struct link_op *op = arg;
    if (error == -ENOENT)
        links_orphan(op->fs, &op->seen.file, op->key, &op->name_op, link_on_withdrawn, op);
    else if (error < 0)
        link_end(op, error);
    else if (record && op_equal(&record->before, &op->promotion))
        link_on_counted(op, 0, 2);
    else
        links_count(op->fs, &op->seen.file, blob_slice(record ? record->value : op->seen.value),
                    link_on_counted, op);
}

static void link_retry(void *arg, int error);

/* Handles the put of the new name: confirms the link in the file record, or fails. The first
 * conflict is retried, because it may be only the intent record that a rename left at the new
 * name. */
static void link_on_put(void *arg, const struct toystore_result *result)
{
    struct link_op *op = arg;
    struct fs *fs = op->fs;
    if (result->status == TOYSTORE_CONFLICT && dir_renames_supported(fs) && !op->settled) {
        op->settled = true;
        rename_intent_wait(fs, op->key, link_retry, op);
        return;
    }
    if (result->status != TOYSTORE_OK) { /* the record lists a name that does not refer to it */
        links_settle(fs, &op->seen.file, op->key, NULL, NULL);
        link_end(op, error_of(result));
        return;
    }
    op->name_op = result->op;
    links_confirm(fs, &op->seen, op->key, link_on_confirmed, op);
}

static void link_on_name_added(void *arg, int error, const struct links_record *record)
{
    struct link_op *op = arg;
    struct seen *seen = &op->seen;
    if (error < 0) {
        link_end(op, error);
        return;
    }
    seen_take_links(seen, record);
    struct toystore_request request = put_over(op->key, TOYSTORE_REFERENCE, NULL);
    request.attributes = seen->attributes;
    struct blob *extra = moves_with_came(slice_of(NULL, 0), (struct came){0});
    request.extra = bytes_of(blob_slice(extra));
    request.attributes.file = seen->file;
    fs_submit(op->fs, &request, link_on_put, op);
    blob_unref(&extra);
}

static void link_retry(void *arg, int error)
{
    struct link_op *op = arg;
    if (error < 0)
        link_end(op, error);
    else
        link_read_source(op);
}

static void link_on_promotion_loaded(void *arg, int error)
{
    link_on_name_added(arg, error, NULL);
}

/* Puts the new name if the record is still that of the promotion. The content loads it first, since
 * a publication from its present base would list only the first name. */
static void link_on_promotion_read(void *arg, const struct toystore_result *result)
{
    struct link_op *op = arg;
    struct content *content = op->content;
    const struct toystore_version *record = result->versions;
    if (result->status != TOYSTORE_OK || result->sloppy || result->version_count != 1 ||
        record->sloppy || !op_equal(&record->op, &content->base.record_op) ||
        !op_equal(&content->file, &op->seen.file) || content->publication != NULL ||
        content_loading(content) || content_nameless(content) ||
        !links_lists(slice_from(record->value), op->key)) {
        link_read_source(op);
        return;
    }
    op->promotion = record->op;
    op->seen.kind = TOYSTORE_REFERENCE;
    seen_take_record(&op->seen, record);
    content_load_record(content, record, link_on_promotion_loaded, op);
}

static void link_on_promoted(void *arg, int error)
{
    struct link_op *op = arg;
    if (error == 0 && op->content->base.reference)
        links_get(op->fs, &op->content->file, 1, link_on_promotion_read, op);
    else
        link_retry(op, error);
}

static void link_on_loaded(void *arg, int error)
{
    struct link_op *op = arg;
    struct content *content = op->content;
    if (error < 0) {
        link_end(op, error);
        return;
    }
    content_change(content, (struct change){.type = CHANGE_SET});
    content_publish_with(content,
                         (struct publish_options){.as_record = true, .further_name = op->key},
                         link_on_promoted, op);
}

static void link_on_source_read(void *arg, int error, const struct seen *seen)
{
    struct link_op *op = arg;
    struct inode *inode = op->inode;
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY)
        error = -EPERM;
    if (error < 0) {
        link_end(op, error);
        return;
    }
    seen_take(&op->seen, seen);
    if (seen->kind == TOYSTORE_REFERENCE) {
        links_add(op->fs, &op->seen, op->key, slice_of(NULL, 0), link_on_name_added, op);
        return;
    }
    if (op->content == NULL)
        op->content = inode_content(inode);
    content_revalidate(op->content, seen, false, link_on_loaded, op);
}

static void link_read_source(struct link_op *op)
{
    if (++op->tries < CONFLICTS_MAX)
        inode_revalidate(op->inode, link_on_source_read, op);
    else
        link_end(op, -ETIMEDOUT);
}

/* The directory of the file's name, or the one in which it was created without a name; or NULL. */
static const struct inode *directory_of(const struct inode *inode, bool unnamed)
{
    if (!unnamed)
        return directory_at(inode->fs, key_parent_of(inode_key(inode)));
    const struct blob *prefix = inode->content->outbox->directory;
    return prefix ? directory_at(inode->fs, blob_slice(prefix)) : NULL;
}

void fs_link(struct fs *fs, uint64_t id, uint64_t parent_id, const char *name, fs_done_fn *done,
             void *arg)
{
    struct inode *inode = inode_get(fs, id);
    struct inode *parent = inode_get(fs, parent_id);
    struct slice key = {0};
    int error = inode == NULL ? -ESTALE : inode->control || inode->seen.sibling ? -EPERM : 0;
    bool first = error == 0 && inode->content && inode->content->key.size == 0;
    if (error == 0 && !first && !fs_allows(fs, PROTOCOL_LINKS))
        error = -EPERM;
    if (error == 0)
        error = missing_name_key(parent, name, &key);
    if (error == 0)
        error = transient_check_move(inode, directory_of(inode, first), parent);
    if (error == 0)
        error = quotas_check(fs, inode_prefix(parent));
    if (error < 0) {
        slice_free(key);
        answer_error(error, done, arg);
        return;
    }
    struct link_op *op = base_alloc(sizeof *op);
    *op = (struct link_op){.fs = fs, .inode = inode, .key = key, .done = done, .arg = arg};
    inode_hold(inode);
    if (first) {
        op->content = content_ref(inode->content);
        content_name(op->content, key);
        content_publish_with(op->content, (struct publish_options){.exclusive = true},
                             link_on_named, op);
    } else if (inode_has_local_state(inode)) { /* local changes must be published first */
        content_publish(inode->content, link_retry, op);
    } else {
        link_read_source(op);
    }
}
