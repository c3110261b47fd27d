/* link: one more name for a file. What one record holds moves to a file record first, whose
 * names are a set already; the record lists the new name before its reference is put
 * (chunks/links.c). An older version of toystore would forget the other names: links are refused
 * until every member of the cluster speaks the present protocol.
 *
 * A file that was made without a name gets its first by an exclusive put.
 *
 * Enters from mount/ops.c; leaves to chunks/links.c and content/publish.c. */
#include "chunks/links.h"
#include "entries/marks.h"
#include "inodes/inode.h"
#include "listing/control.h"
#include "quotas/quotas.h"
#include "requests/fs.h"

#include <stdlib.h>

struct linking {
    struct fs *fs;
    struct inode *inode; /* held */
    struct slice key;    /* owned */
    struct content *content;
    struct seen seen;
    unsigned tries;
    bool settled; /* no rename was under way at the new name */
    fs_done_fn *done;
    void *arg;
};

static void linking_free(struct linking *linking)
{
    if (linking->content)
        content_unref(linking->content);
    seen_free(&linking->seen);
    slice_free(linking->key);
    inode_release(linking->inode);
    free(linking);
}

static void linking_parent_looked(void *arg)
{
    struct linking *linking = arg;
    parent_changed(linking->fs, linking->key, fs_wall_ns(linking->fs));
    answer_entry(linking->inode, linking->done, linking->arg);
    linking_free(linking);
}

static void linking_end(struct linking *linking, int error)
{
    if (error == 0) {
        parent_check(linking->fs, linking->key, linking_parent_looked, linking);
        return;
    }
    answer_error(error, linking->done, linking->arg);
    linking_free(linking);
}

/* ---- the first name ---- */

static void named(void *arg, int error)
{
    struct linking *linking = arg;
    struct content *content = linking->content;
    content->exclusive = false;
    if (error < 0) {
        content_unname(content);
        linking_end(linking, error);
        return;
    }
    inode_name(linking->inode, linking->key);
    quotas_count(linking->fs, key_parent_of(linking->key), 1, inode_stored(linking->inode));
    linking_parent_looked(linking); /* by the publication */
}

static void name_first(struct linking *linking)
{
    struct content *content = linking->content = content_ref(linking->inode->content);
    content->exclusive = true;
    content_name(content, linking->key);
    content_publish(content, named, linking);
}

/* ---- one more ---- */

static void linking_look_at(struct linking *linking);

static void counted(void *arg, int error, unsigned count)
{
    struct linking *linking = arg;
    struct inode *inode = linking->inode;
    (void)error;
    inode_name(inode, linking->key);
    inode->seen.links = count > 2 ? count : 2;
    inode_changed(inode, linking->seen.attributes.ctime_ns);
    linking_end(linking, 0);
}

static void linking_stands(void *arg, int error, const struct links_record *record)
{
    struct linking *linking = arg;
    if (error < 0)
        linking_end(linking, error);
    else
        links_count(linking->fs, &linking->seen.file,
                    blob_slice(record ? record->value : linking->seen.value), counted, linking);
}

static void linking_again(void *arg, int error);

/* What stood there may have been renamed, and only its mark was left. */
static void linking_linked(void *arg, const struct toystore_result *result)
{
    struct linking *linking = arg;
    struct fs *fs = linking->fs;
    if (result->status == TOYSTORE_CONFLICT && places_move(fs) && !linking->settled) {
        linking->settled = true;
        moving_settle(fs, linking->key, linking_again, linking);
        return;
    }
    if (result->status != TOYSTORE_OK) { /* the record lists a name that does not refer to it */
        links_settle(fs, &linking->seen.file, linking->key, NULL, NULL);
        linking_end(linking, error_of(result));
        return;
    }
    links_stand(fs, &linking->seen, linking->key, linking_stands, linking);
}

static void linking_listed(void *arg, int error, const struct links_record *record)
{
    struct linking *linking = arg;
    struct seen *seen = &linking->seen;
    if (error < 0) {
        linking_end(linking, error);
        return;
    }
    if (record)
        seen_take_links(seen, record);
    struct toystore_request request = put_over(linking->key, TOYSTORE_REFERENCE, NULL);
    request.attributes = seen->attributes;
    struct blob *extra = moves_with_came(slice_of(NULL, 0), (struct came){0});
    request.extra = bytes_of(blob_slice(extra));
    request.attributes.file = seen->file;
    fs_submit(linking->fs, &request, linking_linked, linking);
    blob_unref(&extra);
}

static void linking_again(void *arg, int error)
{
    struct linking *linking = arg;
    if (error < 0)
        linking_end(linking, error);
    else
        linking_look_at(linking);
}

static void linking_loaded(void *arg, int error)
{
    struct linking *linking = arg;
    struct content *content = linking->content;
    if (error < 0) {
        linking_end(linking, error);
        return;
    }
    content->as_record = true;
    content_change(content, (struct change){.type = CHANGE_SET});
    content_publish(content, linking_again, linking);
}

static void linking_seen(void *arg, int error, const struct seen *seen)
{
    struct linking *linking = arg;
    struct inode *inode = linking->inode;
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY)
        error = -EPERM;
    if (error < 0) {
        linking_end(linking, error);
        return;
    }
    seen_take(&linking->seen, seen);
    if (seen->kind == TOYSTORE_REFERENCE) {
        links_add(linking->fs, &linking->seen, linking->key, slice_of(NULL, 0), linking_listed,
                  linking);
        return;
    }
    if (linking->content == NULL)
        linking->content = inode_content(inode);
    content_renew(linking->content, seen, false, linking_loaded, linking);
}

static void linking_look_at(struct linking *linking)
{
    if (++linking->tries < CONFLICTS_MAX)
        inode_look(linking->inode, linking_seen, linking);
    else
        linking_end(linking, -ETIMEDOUT);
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
        error = new_name_key(parent, name, &key);
    if (error == 0)
        error = quotas_check(fs, inode_prefix(parent));
    if (error < 0) {
        slice_free(key);
        answer_error(error, done, arg);
        return;
    }
    struct linking *linking = base_alloc(sizeof *linking);
    *linking = (struct linking){.fs = fs, .inode = inode, .key = key, .done = done, .arg = arg};
    inode_hold(inode);
    if (first)
        name_first(linking);
    else if (inode_ahead(inode)) /* what others do not know yet they must see first */
        content_publish(inode->content, linking_again, linking);
    else
        linking_look_at(linking);
}
