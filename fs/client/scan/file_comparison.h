/* Compares the contents and extended attributes of two versions of a file. */
#ifndef TOYSTORE_FS_CLIENT_SCAN_FILE_COMPARISON_H
#define TOYSTORE_FS_CLIENT_SCAN_FILE_COMPARISON_H

#include "client/scan/file_content_comparison.h"

struct findings {
    bool contents_differ; /* true if the data, or a symbolic link's target, differs */
    bool xattrs_differ;
};

/* Compares the contents and extended attributes of two open files of the same type. An unreadable
 * `old` counts as different. */
struct findings findings_of(struct opened new, struct opened old);

#endif
