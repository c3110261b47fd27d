/* Paths within a tree. A clean path is relative to the top directory, which is "", and has no
 * empty, "." or ".." components. */
#ifndef TOYSTORE_FS_TREE_PATHS_H
#define TOYSTORE_FS_TREE_PATHS_H

#include "base/map.h"

/* The top-level directory for files and directories that have lost their names. */
#define LOST_FOUND "lost+found"

/* Returns a copy of the path `name` without empty and "." components, or NULL if it has a ".."
 * component. The caller frees the result. */
char *path_clean(const char *name);
/* Joins two paths with a slash: "a/b" from "a" and "b", and "b" from "" and "b". The caller frees
 * the result. */
char *path_join(const char *directory, const char *name);
/* Returns the parent directory of `path`, as a slice of it: "a" for "a/b", and "" for "a". */
struct slice path_parent(const char *path);
/* Returns the last component of `path`, as a part of it. */
const char *path_last_name(const char *path);
/* True if `path` is `top` or below it. Every path is within "". */
bool path_is_within(const char *path, const char *top);
/* Compares clean paths in the order of a walk by name: like strcmp(), except that a slash precedes
 * every other byte. A directory is thus followed directly by the paths below it. */
int path_compare(const char *left, const char *right);

/* Returns the keys of a map as a sorted, NULL-terminated array of strings, so each directory
 * precedes the paths below it. The caller frees it with paths_free(). */
char **paths_sorted(const struct map *map);
void paths_free(char **paths);

#endif
