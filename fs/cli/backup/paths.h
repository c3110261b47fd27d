/* Paths inside an archive. A clean path is relative to the archive's top directory, which is "",
 * and has no empty, "." or ".." components. */
#ifndef TOYSTORE_CLI_BACKUP_PATHS_H
#define TOYSTORE_CLI_BACKUP_PATHS_H

#include "base/map.h"

/* Removes empty and "." components. NULL: the name contains "..". The caller frees the result. */
char *path_clean(const char *name);
/* Prints "toystore: PATH: CAUSE"; the empty path is shown as ".". */
void report_path(const char *path, const char *cause);
/* "a/b" from "a" and "b", and "b" from "" and "b". The caller frees it. */
char *path_join(const char *directory, const char *name);
/* "a" from "a/b", and "" from "a". */
struct slice path_parent(const char *path);
/* True if `path` is `top` or below it. Every path is within "". */
bool path_is_within(const char *path, const char *top);

/* The keys of a map as strings, each directory before the paths below it. NULL ends the array. */
char **paths_sorted(const struct map *map);
void paths_free(char **paths);

#endif
