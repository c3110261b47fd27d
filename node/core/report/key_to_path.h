/* key_to_path: translates keys to the paths that users know. */
#ifndef TOYSTORE_CORE_REPORT_KEY_TO_PATH_H
#define TOYSTORE_CORE_REPORT_KEY_TO_PATH_H

#include "core/report/report.h"

enum paths_user {
    PATHS_OF_CORRUPT,
    PATHS_OF_LOST,
    PATHS_OF_TORN,
    PATHS_OF_GAPS,
    PATHS_OF_DISPLACED,
    PATHS_USERS
};

struct paths *path_searches_new(void);
void path_searches_free(struct paths *paths);
/* Replaces each key under a directory id, and each key of a file record, with its path if that is
 * found. Only one search for each `user` may run at a time. `done` may be called before this
 * function returns. */
void paths_find(struct core *core, enum paths_user user, char **keys, size_t count,
                void (*done)(struct core *core));

#endif
