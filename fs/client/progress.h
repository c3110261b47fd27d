/* A progress bar on standard error, drawn only on a terminal. */
#ifndef TOYSTORE_FS_CLIENT_PROGRESS_H
#define TOYSTORE_FS_CLIENT_PROGRESS_H

#include "base/base.h"

enum progress_unit {
    PROGRESS_FILES,
    PROGRESS_NAMES, /* the count in progress.files includes directories */
    PROGRESS_BYTES  /* only bytes are shown, without a count of files */
};

struct progress {
    const char *verb;
    uint64_t done_bytes, files;
    uint64_t total_bytes; /* bytes expected in all; 0 if unknown, and then no bar is drawn */
    enum progress_unit unit;
    uint64_t drawn_ms; /* time of the last redraw; 0 if nothing is drawn */
};

bool progress_is_shown(void);
void progress_update(struct progress *progress);
/* Takes bytes that have needed no work, such as those of a hole, out of the total. */
void progress_skip(struct progress *progress, uint64_t bytes);
/* Draws the progress bar a last time and ends its line, if the bar has been drawn before. */
void progress_end(struct progress *progress);

#endif
