/* Inspects and opens entries of a scanned tree in order, with several calls in progress. */
#ifndef TOYSTORE_FS_CLIENT_SCAN_INSPECTOR_H
#define TOYSTORE_FS_CLIENT_SCAN_INSPECTOR_H

#include "client/scan/ranges.h"

enum { INSPECTOR_CALLS_MAX = 32 };

/* An iterator that opens the listed files ahead of use. Set the first two fields; zero the rest. */
struct inspector {
    struct scanned_tree *scanned;
    const struct entry_list *entries;
    struct reply replies[INSPECTOR_CALLS_MAX];
    size_t started, taken;
};

/* Returns the result of vfs_inspect_open() for the next entry. The reply and its file are valid
 * until the next call. It can have an error only in a scanned tree with DAMAGE_HIDES. */
struct opened inspector_next(struct inspector *inspector);
/* Frees the last reply. All entries must have been taken. */
void inspector_end(struct inspector *inspector);

static inline bool inspector_has_more(const struct inspector *inspector)
{
    return inspector->taken < entry_list_count(inspector->entries);
}

#endif
