/* Owned copies of the results of vfs calls; see call_result_copy.h. */
#include "vfs/call_result_copy.h"

#include <stdlib.h>

static void copy_xattrs(struct reply *reply, const struct vfs_result *result)
{
    reply->xattrs = base_alloc((result->count + 1) * sizeof *reply->xattrs);
    for (size_t i = 0; i < result->count; i++) {
        struct slice value = result->xattrs[i].value;
        reply->xattrs[i].name = base_string(slice_str(result->xattrs[i].name));
        reply->xattrs[i].value = slice_of(base_copy(value.data, value.size), value.size);
    }
}

static void copy_entries(struct reply *reply, const struct vfs_result *result)
{
    reply->entries = base_copy(result->entries, result->count * sizeof *result->entries);
    for (size_t i = 0; i < result->count; i++) {
        struct vfs_entry *entry = &reply->entries[i];
        entry->name = base_string(slice_str(entry->name));
        entry->node =
            entry->node && S_ISDIR(entry->attr.st_mode) ? vfs_node_ref(entry->node) : NULL;
    }
}

void reply_store(void *arg, const struct vfs_result *result)
{
    struct reply *reply = arg;
    *reply = (struct reply){.done = true, .error = result->error, .status = result->status};
    if (result->error < 0) {
        reply->why = base_string(slice_str(result->why));
        return;
    }
    reply->node = result->node ? vfs_node_ref(result->node) : NULL;
    reply->attr = result->attr;
    reply->version = result->version;
    reply->file = result->file;
    reply->xattr_error = result->xattr_skipped ? result->xattr_error : 0;
    if (result->xattr_skipped)
        reply->text = base_string(slice_str(result->xattr_skipped));
    else if (result->bytes.data)
        reply->text = base_string(result->bytes);
    reply->size = result->size;
    reply->next = result->next;
    reply->count = result->count;
    if (result->xattrs)
        copy_xattrs(reply, result);
    else if (result->entries)
        copy_entries(reply, result);
}

void reply_clear(struct reply *reply)
{
    for (size_t i = 0; reply->entries && i < reply->count; i++) {
        free_const(reply->entries[i].name);
        vfs_node_unref(reply->entries[i].node);
    }
    free(reply->entries);
    xattrs_free(reply->xattrs, reply->count);
    vfs_node_unref(reply->node);
    free(reply->text);
    free(reply->why);
    *reply = (struct reply){0};
}

bool reply_is_outage(const struct reply *reply)
{
    return reply->error == -ETIMEDOUT ||
           (reply->status != TOYSTORE_OK && reply->status != TOYSTORE_IO &&
            reply->status != TOYSTORE_NO_SPACE);
}
