/* Completes the items of a plan; see describe.h. */
#include "mirror/describe.h"

#include "mirror/window.h"

#include <stdlib.h>

struct slice describe_target(struct scanned_tree *scanned, uint32_t entry,
                             const struct reply *inspected, struct arena *arena)
{
    struct reply reply = {0};
    vfs_readlink(vfs_of(inspected->node), (struct vfs_path){.at = inspected->node}, reply_store,
                 &reply);
    scanned_tree_wait(scanned, &reply, &scanned->tree, entry);
    struct slice target = arena_copy(arena, slice_str(reply.text));
    reply_clear(&reply);
    return target;
}

void describe_items(struct plan_item *items, struct scanned_tree *scanned, struct arena *arena)
{
    struct entry_list unread = {0};
    struct inspector inspector = {.scanned = scanned, .entries = &unread};
    for (uint32_t i = 0; i < scanned->tree.count; i++) {
        const struct tree_entry *entry = &scanned->tree.entries[i];
        /* The first extended attribute of a regular file gives it a file record. */
        bool has_none = S_ISREG(entry->attr.mode) && !entry->identity.has_record;
        if (items[i].described && items[i].xattrs.data == NULL && !has_none)
            entry_list_add(&unread, i);
    }
    for (size_t i = 0; i < unread.count; i++) {
        struct reply *reply = inspector_next(&inspector);
        struct plan_item *item = &items[unread.items[i]];
        scanned_tree_wait(scanned, reply, &scanned->tree, unread.items[i]);
        item->xattrs = plan_xattrs_encode(arena, reply->xattrs, reply->count);
        if (S_ISLNK(reply->attr.st_mode) && item->origin == TREE_NONE)
            item->target = describe_target(scanned, unread.items[i], reply, arena);
    }
    inspector_end(&inspector);
    free(unread.items);
}
