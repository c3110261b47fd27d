/* corrupt_files: the list of files of which this node has a corrupt copy. */
#ifndef TOYSTORE_CORE_REPORT_CORRUPT_FILES_H
#define TOYSTORE_CORE_REPORT_CORRUPT_FILES_H

#include "core/report/report.h"

enum { DAMAGED_FILES_MAX = 16 };

/* Listed in place of a name that cannot be determined. */
#define DAMAGED_UNNAMED "a file whose record cannot be read"

struct damaged_files {
    char *names[DAMAGED_FILES_MAX];
    size_t count;
};

struct damage *damage_new(void);
void damage_free(struct damage *damage);
/* Starts to update the list in the background, if the set of corrupt copies has changed. */
void damage_look(struct core *core);
/* Returns the result of the last update, which has at most DAMAGED_FILES_MAX names. */
const struct damaged_files *damage_files(const struct core *core);

#endif
