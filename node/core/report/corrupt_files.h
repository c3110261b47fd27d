/* corrupt_files: the list of files of which this node has a corrupt copy. If no node can supply
 * some of its chunks, the list has only the files of those. */
#ifndef TOYSTORE_CORE_REPORT_CORRUPT_FILES_H
#define TOYSTORE_CORE_REPORT_CORRUPT_FILES_H

#include "core/report/report.h"

enum { CORRUPT_FILES_MAX = 256 };

/* Listed in place of a name that cannot be determined. */
#define CORRUPT_FILE_UNNAMED "a file whose record cannot be read"

struct corrupt_file_list {
    char *names[CORRUPT_FILES_MAX];
    size_t count;
    bool has_lost;   /* true if the list has only the files with chunks that no node can supply */
    bool is_partial; /* true if more files may be affected than are listed */
};

struct corrupt_files *corrupt_files_new(void);
void corrupt_files_free(struct corrupt_files *damage);
/* Starts to update the list of files with corrupt copies in the background, if the set of corrupt
 * copies has changed or the names are old. A file without a name is listed by the key of its
 * record. */
void corrupt_files_update(struct core *core);
/* Returns the list of files with a corrupt copy as of the last update. It has at most
 * CORRUPT_FILES_MAX names. */
const struct corrupt_file_list *corrupt_files_get(const struct core *core);
/* Returns true if the list from corrupt_files_get() is up to date with the present set of corrupt
 * copies. */
bool corrupt_files_are_current(const struct core *core);

#endif
