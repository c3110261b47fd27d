/* Inspects the entries of a list; see file_prefetch.h. */
#include "client/scan/file_prefetch.h"

static void drop_last(struct inspector *inspector)
{
    if (inspector->taken == 0)
        return;
    struct reply *reply = &inspector->replies[(inspector->taken - 1) % INSPECTOR_CALLS_MAX];
    vfs_close(reply->file);
    reply_clear(reply);
}

struct opened inspector_next(struct inspector *inspector)
{
    struct scanned_tree *scanned = inspector->scanned;
    const struct entry_list *entries = inspector->entries;
    drop_last(inspector);
    for (; inspector->started <
           min_size(entry_list_count(entries), inspector->taken + INSPECTOR_CALLS_MAX);
         inspector->started++) {
        struct vfs_path path =
            scanned_tree_path(scanned, entry_list_at(entries, inspector->started));
        vfs_inspect_open(scanned_tree_vfs(scanned, path), path, reply_store,
                         &inspector->replies[inspector->started % INSPECTOR_CALLS_MAX]);
    }
    struct reply *reply = &inspector->replies[inspector->taken % INSPECTOR_CALLS_MAX];
    uint32_t entry = entry_list_at(entries, inspector->taken++);
    if (scanned->damage == DAMAGE_HIDES)
        scanned_tree_try(scanned, reply);
    else
        scanned_tree_wait(scanned, reply, &scanned->tree, entry);
    return (struct opened){scanned, entry, reply};
}

void inspector_end(struct inspector *inspector)
{
    assert(!inspector_has_more(inspector));
    drop_last(inspector);
}
