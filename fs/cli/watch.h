/* watch: shows the progress of a rebalance: as bars on a terminal, and as plain lines elsewhere. */
#ifndef TOYSTORE_FS_WATCH_H
#define TOYSTORE_FS_WATCH_H

#include "client/health/health.h"

#include <time.h>
#include <unistd.h>

/* Chooses a text for standard output. Scripts may match the piped text, so it never changes. */
#define WORDING(on_terminal, piped) (isatty(STDOUT_FILENO) ? (on_terminal) : (piped))

struct watch {
    bool terminal;
    unsigned lines;   /* drawn last, to be drawn over */
    unsigned notices; /* waiting_lines() when they were drawn */
    time_t began_s, said_at_s; /* by the monotonic clock */
    char *said;
};

/* Shows the progress, if it has changed. In a log, the pause between lines grows from 2 s to a
 * minute. */
void watch_show(struct watch *watch, const struct health *health);
void watch_end(struct watch *watch);

#endif
