/* Completes the items of a plan; see plan_metadata.h. */
#include "mirror/plan_metadata.h"

#include "client/scan/file_prefetch.h"

#include <stdlib.h>

void describe_items(struct plan_items *items, struct scanned_tree *scanned)
{
    struct entry_list unread = entry_list_new(spill_space());
    struct inspector inspector = {.scanned = scanned, .entries = &unread};
    for (uint32_t i = 0; i < scanned->tree.count; i++) {
        struct plan_item item = plan_items_get(items, i);
        if (!item.described || item.has_xattrs)
            continue;
        /* The first extended attribute of a regular file gives it a file record. */
        struct tree_entry entry = tree_get(&scanned->tree, i);
        if (!S_ISREG(entry.attr.mode) || entry.identity.has_record)
            entry_list_add(&unread, i);
    }
    while (inspector_has_more(&inspector)) {
        struct opened file = inspector_next(&inspector);
        if (file.reply->error < 0)
            scanned_tree_stop(scanned, tree_path(&scanned->tree, file.entry, scanned->path),
                              file.reply);
        plan_items_set_xattrs(items, file.entry, file.reply->xattrs, file.reply->count);
        struct plan_item item = plan_items_get(items, file.entry);
        if (!S_ISLNK(file.reply->attr.st_mode) || item.origin != TREE_NONE)
            continue;
        char *target = scanned_tree_read_link(scanned, file.entry, file.reply);
        item.target = plan_items_add_text(items, slice_str(target));
        plan_items_set(items, file.entry, item);
        free(target);
    }
    inspector_end(&inspector);
    entry_list_free(&unread);
}
