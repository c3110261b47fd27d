/* upgrade_hold_file: see upgrade_hold_file.h. */
#include "startup/upgrade_hold_file.h"

#include "base/text_file.h"
#include "core/version/negotiate.h"
#include "io/driver.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { CHECK_INTERVAL_MS = 1000, PATHS_MAX = 3 };

struct hold_watch {
    struct driver *driver;
    char *paths[PATHS_MAX];
    size_t path_count;
};

/* Returns the absolute path of HOLD_FILE_NAME in `prefix`, a directory with its slash, or "". */
static char *hold_file_at(struct slice prefix)
{
    char path[PATH_MAX + sizeof HOLD_FILE_NAME];
    snprintf(path, sizeof path, "%.*s" HOLD_FILE_NAME, (int)prefix.size, (const char *)prefix.data);
    return text_path(path);
}

char *hold_file_beside(const char *config_file)
{
    const char *slash = strrchr(config_file, '/');
    return hold_file_at(slice_of(config_file, slash ? (size_t)(slash + 1 - config_file) : 0));
}

static void check_on_timer(void *arg)
{
    struct hold_watch *watch = arg;
    char hold[PATH_MAX + 100] = "";
    for (size_t i = 0; i < watch->path_count && hold[0] == '\0'; i++) {
        struct stat st;
        if (lstat(watch->paths[i], &st) == 0)
            snprintf(hold, sizeof hold, "%s", watch->paths[i]);
        else if (errno != ENOENT && errno != ENOTDIR)
            snprintf(hold, sizeof hold, "%s (assumed: %s)", watch->paths[i], strerror(errno));
    }
    negotiate_set_hold_file(driver_core(watch->driver), hold);
    driver_after(watch->driver, CHECK_INTERVAL_MS, check_on_timer, watch);
}

struct hold_watch *hold_watch_start(struct driver *driver, const char *config_file,
                                    const char *data)
{
    struct hold_watch *watch = base_alloc(sizeof *watch);
    watch->driver = driver;
    if (data != NULL) {
        char prefix[PATH_MAX];
        snprintf(prefix, sizeof prefix, "%s/", data);
        watch->paths[watch->path_count++] = hold_file_at(slice_str(prefix));
    }
    if (config_file != NULL)
        watch->paths[watch->path_count++] = hold_file_beside(config_file);
    watch->paths[watch->path_count++] = base_string(slice_str(HOLD_FILE));
    check_on_timer(watch);
    return watch;
}

void hold_watch_free(struct hold_watch *watch)
{
    for (size_t i = 0; watch != NULL && i < watch->path_count; i++)
        free(watch->paths[i]);
    free(watch);
}
