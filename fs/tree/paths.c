/* Paths within a tree; see paths.h. */
#include "tree/paths.h"

#include <stdio.h>
#include <stdlib.h>

char *path_clean(const char *name)
{
    char *path = base_alloc(strlen(name) + 1);
    size_t used = 0;
    while (*name) {
        struct slice part = slice_of(name, strcspn(name, "/"));
        name += part.size + (name[part.size] == '/');
        if (slice_equal(part, slice_str(".."))) {
            free(path);
            return NULL;
        }
        if (part.size == 0 || slice_equal(part, slice_str(".")))
            continue;
        if (used > 0)
            path[used++] = '/';
        memcpy(path + used, part.data, part.size);
        used += part.size;
    }
    return path;
}

char *path_join(const char *directory, const char *name)
{
    size_t size = strlen(directory) + strlen(name) + 2;
    char *path = base_alloc(size);
    snprintf(path, size, "%s%s%s", directory, *directory && *name ? "/" : "", name);
    return path;
}

struct slice path_parent(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slice_of(path, slash ? (size_t)(slash - path) : 0);
}

const char *path_last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

bool path_is_within(const char *path, const char *top)
{
    size_t size = strlen(top);
    return size == 0 || (strncmp(path, top, size) == 0 && (!path[size] || path[size] == '/'));
}

static int rank_in_path(char byte)
{
    return byte == '\0' ? 0 : byte == '/' ? 1 : 1 + (uint8_t)byte;
}

int path_compare(const char *left, const char *right)
{
    while (*left != '\0' && *left == *right) {
        left++;
        right++;
    }
    return rank_in_path(*left) - rank_in_path(*right);
}

static int compare_paths(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

char **paths_sorted(const struct map *map)
{
    char **paths = base_alloc((map->count + 1) * sizeof *paths);
    size_t count = 0;
    MAP_EACH(entry, map)
    {
        paths[count++] = base_string(map_key(entry));
    }
    qsort(paths, count, sizeof *paths, compare_paths);
    return paths;
}

void paths_free(char **paths)
{
    for (char **path = paths; *path; path++)
        free(*path);
    free(paths);
}
