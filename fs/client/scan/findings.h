/* Compares two states of a file in what a listing does not show. */
#ifndef TOYSTORE_FS_CLIENT_SCAN_FINDINGS_H
#define TOYSTORE_FS_CLIENT_SCAN_FINDINGS_H

#include "client/scan/ranges.h"

struct findings {
    bool contents_differ; /* or the target of a symbolic link */
    bool xattrs_differ;
};

/* Compares two inspected files of one kind. If `old` is unreadable, it counts as different. */
struct findings findings_of(struct opened new, struct opened old);

#endif
