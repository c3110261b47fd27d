/* machine_limits: see machine_limits.h. /proc/self/cgroup names the process's group in each
 * hierarchy, and /proc/self/mountinfo says where that hierarchy, or in a container a part of it,
 * is mounted. */
#include "io/store/machine_limits.h"

#include "base/mountinfo.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#define NO_LIMIT UINT64_MAX

enum { DESCRIPTORS_ASSUMED = 1024 };

static const struct hierarchy {
    const char *file_system;
    const char *controller; /* as /proc/self/cgroup lists it */
    const char *files[3];
} hierarchies[] = {
    {"cgroup2", "", {"memory.max", "memory.high"}},
    {"cgroup", "memory", {"memory.limit_in_bytes"}},
};

static FILE *open_in(const char *directory, const char *name)
{
    char path[2 * PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return fopen(path, "re");
}

/* Returns the number that follows `prefix` at the start of a line, in `unit` bytes. */
static uint64_t read_bytes(const char *directory, const char *name, const char *prefix,
                           uint64_t unit)
{
    char line[200];
    uint64_t bytes = NO_LIMIT;
    FILE *file = open_in(directory, name);
    if (file == NULL)
        return NO_LIMIT;
    while (bytes == NO_LIMIT && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, prefix, strlen(prefix)) != 0)
            continue;
        const char *digits = line + strlen(prefix) + strspn(line + strlen(prefix), " ");
        uint64_t number = isdigit((unsigned char)*digits) ? strtoull(digits, NULL, 10) : 0;
        if (number != 0 && number < NO_LIMIT / unit)
            bytes = number * unit;
    }
    fclose(file);
    return bytes;
}

/* Returns true if the comma-separated `list` has `word`. The empty list has the empty word. */
static bool list_has(const char *list, const char *word)
{
    for (;; list++) {
        size_t size = strcspn(list, ",");
        if (size == strlen(word) && strncmp(list, word, size) == 0)
            return true;
        list += size;
        if (*list == '\0')
            return false;
    }
}

/* Lines have the form "ID:CONTROLLERS:GROUP". Returns the group, to be freed, or NULL. */
static char *find_group(const char *root, const struct hierarchy *hierarchy)
{
    char *line = NULL, *group = NULL;
    size_t capacity = 0;
    FILE *file = open_in(root, "proc/self/cgroup");
    if (file == NULL)
        return NULL;
    while (group == NULL && getline(&line, &capacity, file) > 0) {
        char *rest = line;
        strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        if (rest != NULL && list_has(controllers, hierarchy->controller))
            group = base_string(slice_of(rest, strcspn(rest, "\n")));
    }
    free(line);
    fclose(file);
    return group;
}

/* Returns the lowest limit from the group's directory up to the mount point, which shows the
 * group `top`. */
static uint64_t lowest_limit(const char *root, const struct hierarchy *hierarchy, const char *top,
                             const char *mount_point, const char *group)
{
    char path[PATH_MAX];
    uint64_t limit = NO_LIMIT;
    size_t top_size = strcmp(top, "/") == 0 ? 0 : strlen(top);
    if (strncmp(group, top, top_size) != 0 || (group[top_size] != '/' && group[top_size] != '\0'))
        return NO_LIMIT;
    if (snprintf(path, sizeof path, "%s%s%s", root, mount_point, group + top_size) >= PATH_MAX)
        return NO_LIMIT;
    for (;;) {
        for (const char *const *name = hierarchy->files; *name != NULL; name++)
            limit = min_u64(limit, read_bytes(path, *name, "", 1));
        char *slash = strrchr(path + strlen(root) + strlen(mount_point), '/');
        if (slash == NULL)
            return limit;
        *slash = '\0';
    }
}

struct limit_search {
    const char *root;
    const struct hierarchy *hierarchy;
    char *group;
    uint64_t limit;
};

/* Lowers search->limit to the memory limit in this mount, if it is a cgroup hierarchy. The v1
 * hierarchies of other controllers have no file with such a limit. */
static void search_on_mount(void *arg, const struct mount_entry *mount)
{
    struct limit_search *search = arg;
    if (strcmp(mount->type, search->hierarchy->file_system) == 0)
        search->limit =
            min_u64(search->limit, lowest_limit(search->root, search->hierarchy, mount->root,
                                                mount->point, search->group));
}

static uint64_t cgroup_limit(const char *root, const struct hierarchy *hierarchy)
{
    struct limit_search search = {root, hierarchy, find_group(root, hierarchy), NO_LIMIT};
    if (search.group != NULL)
        mountinfo_read(open_in(root, "proc/self/mountinfo"), search_on_mount, &search);
    free(search.group);
    return search.limit;
}

struct machine_limits machine_limits_read(const char *root)
{
    struct rlimit files;
    uint64_t memory = read_bytes(root, "proc/meminfo", "MemTotal:", 1024);
    bool is_known = memory != NO_LIMIT;
    for (size_t i = 0; i < ARRAY_COUNT(hierarchies); i++)
        memory = min_u64(memory, cgroup_limit(root, &hierarchies[i]));
    /* cgroup v1 writes "no limit" as a number just below 2^63. */
    is_known = is_known || memory < 1ULL << 62;
    return (struct machine_limits){.memory_bytes = is_known ? memory : 0,
                                   .descriptors = getrlimit(RLIMIT_NOFILE, &files) == 0
                                                      ? files.rlim_cur
                                                      : DESCRIPTORS_ASSUMED};
}
