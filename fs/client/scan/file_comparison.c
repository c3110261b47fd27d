/* Compares two states of a file; see file_comparison.h. */
#include "client/scan/file_comparison.h"

#include "fs/core/store/keys.h"

#include <stdlib.h>

static bool contents_differ(struct opened new, struct opened old)
{
    if (new.reply->file != NULL)
        return !ranges_are_equal(new, old);
    struct vfs_identity now = tree_get(&new.scanned->tree, new.entry).identity;
    struct vfs_identity before = tree_get(&old.scanned->tree, old.entry).identity;
    /* A symbolic link keeps its target for life. */
    if (!S_ISLNK(new.reply->attr.st_mode) || op_equal(&now.file, &before.file))
        return false;
    if (old.reply->error < 0)
        return true;
    char *new_target = scanned_tree_read_link(new.scanned, new.entry, new.reply);
    char *old_target = scanned_tree_read_link(old.scanned, old.entry, old.reply);
    bool differ = strcmp(new_target, old_target) != 0;
    free(new_target);
    free(old_target);
    return differ;
}

/* Returns true if two files' extended attributes differ. Both lists must be sorted by name. */
static bool xattrs_differ(const struct reply *new, const struct reply *old)
{
    bool differ = old->error < 0 || new->count != old->count;
    for (size_t i = 0; !differ && i < new->count; i++)
        differ = strcmp(new->xattrs[i].name, old->xattrs[i].name) != 0 ||
                 !slice_equal(new->xattrs[i].value, old->xattrs[i].value);
    return differ;
}

struct findings findings_of(struct opened new, struct opened old)
{
    return (struct findings){contents_differ(new, old), xattrs_differ(new.reply, old.reply)};
}
