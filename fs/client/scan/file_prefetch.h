/* Inspects and opens entries of a scanned tree in order, with several calls in progress. */
#ifndef TOYSTORE_FS_CLIENT_SCAN_FILE_PREFETCH_H
#define TOYSTORE_FS_CLIENT_SCAN_FILE_PREFETCH_H

#include "client/scan/file_content_comparison.h"

enum { INSPECTOR_CALLS_MAX = 32 };

/* An iterator that opens the listed files ahead of use. Set `scanned` and `entries`; zero the
 * rest. */
struct inspector {
    struct scanned_tree *scanned;
    const struct entry_list *entries;
    struct reply replies[INSPECTOR_CALLS_MAX];
    size_t started, taken;
};

/* Returns the next file of inspector->entries, opened and with its attributes, valid until the next
 * call. An unreadable file ends the process, or with DAMAGE_HIDES is returned as an error. */
struct opened inspector_next(struct inspector *inspector);
/* Releases the last file that inspector_next() opened. The iteration must be complete. */
void inspector_end(struct inspector *inspector);

static inline bool inspector_has_more(const struct inspector *inspector)
{
    return inspector->taken < entry_list_count(inspector->entries);
}

#endif
