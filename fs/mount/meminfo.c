/* Reads the available memory from /proc and the cgroup limits; see meminfo.h. */
#include "mount/meminfo.h"

#include "base/base.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* Reads the file `path` and returns the number that follows `word` at the start of a line, or
 * `otherwise` if there is none. */
static uint64_t read_number(const char *path, const char *word, uint64_t otherwise)
{
    char line[200], *end = line;
    uint64_t number = 0;
    FILE *file = fopen(path, "re");
    while (file && end == line && fgets(line, sizeof line, file))
        if (strncmp(line, word, strlen(word)) == 0) {
            const char *digits = line + strlen(word);
            number = strtoull(digits, &end, 10);
            end = end == digits ? line : end;
        }
    if (file)
        fclose(file);
    return end == line ? otherwise : number;
}

/* The files of the memory controller, in cgroup versions 2 and 1. */
struct controller {
    const char
        *line; /* what precedes the path in /proc/self/cgroup, after the hierarchy's number */
    const char *directory, *limits[2], *usage;
};

static const struct controller controllers[] = {
    {"::", "/sys/fs/cgroup", {"memory.max", "memory.high"}, "memory.current"},
    {":memory:", "/sys/fs/cgroup/memory", {"memory.limit_in_bytes"}, "memory.usage_in_bytes"}};

static uint64_t read_in(const char *directory, const char *name, uint64_t otherwise)
{
    char path[PATH_MAX + 32];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return read_number(path, "", otherwise);
}

/* Returns the bytes left under the tightest memory limit of the cgroup `group` and its ancestors;
 * UINT64_MAX if there is no limit. In a container the upper part of the path may not exist; the
 * walk then ends at the container's own cgroup, which is mounted at the top. */
static uint64_t spare_in(const char *root, const struct controller *controller, const char *group)
{
    char directory[PATH_MAX];
    uint64_t spare = UINT64_MAX;
    size_t top = strlen(root) + strlen(controller->directory);
    snprintf(directory, sizeof directory, "%s%s%.*s", root, controller->directory,
             (int)strcspn(group, "\n"), group);
    for (;;) {
        uint64_t limit = UINT64_MAX;
        for (size_t i = 0; i < ARRAY_COUNT(controller->limits) && controller->limits[i]; i++)
            limit = min_u64(limit, read_in(directory, controller->limits[i], UINT64_MAX));
        if (limit != UINT64_MAX)
            spare =
                min_u64(spare, limit - min_u64(limit, read_in(directory, controller->usage, 0)));
        char *slash = strrchr(directory + top, '/');
        if (slash == NULL)
            return spare;
        *slash = 0;
    }
}

/* Returns the machine's available memory in bytes, capped by the free space in this process's
 * cgroups. A cgroup counts its page cache as used, so this errs on the low side. */
uint64_t meminfo_available(const char *root)
{
    char path[PATH_MAX], line[PATH_MAX];
    snprintf(path, sizeof path, "%s/proc/meminfo", root);
    uint64_t spare = 1024 * read_number(path, "MemAvailable:", 0);
    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    FILE *groups = fopen(path, "re");
    while (groups && fgets(line, sizeof line, groups)) {
        const char *rest = line + strspn(line, "0123456789");
        for (size_t i = 0; i < ARRAY_COUNT(controllers); i++) {
            size_t size = strlen(controllers[i].line);
            if (strncmp(rest, controllers[i].line, size) == 0)
                spare = min_u64(spare, spare_in(root, &controllers[i], rest + size));
        }
    }
    if (groups)
        fclose(groups);
    return spare;
}
