/* quarantine: see quarantine.h. */
#include "io/recovery/quarantine.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ASIDE_PREFIX "aside-"

enum { SAME_SECOND_MAX = 100 };

static void write_reason(const char *path, const char *why)
{
    char name[PATH_MAX + 8];
    snprintf(name, sizeof name, "%s/WHY", path);
    FILE *file = fopen(name, "we"); /* best effort: the disk may be full */
    if (file == NULL)
        return;
    fprintf(file, "%s\n", why);
    fclose(file);
}

int quarantine_create(const char *directory, const char *why, char *ret_path)
{
    char date[32];
    struct tm parts;
    time_t now = time(NULL);
    strftime(date, sizeof date, "%Y-%m-%dT%H%M%SZ", gmtime_r(&now, &parts));
    for (int i = 1; i < SAME_SECOND_MAX; i++) {
        int size =
            i == 1 ? snprintf(ret_path, PATH_MAX, "%s/" ASIDE_PREFIX "%s", directory, date)
                   : snprintf(ret_path, PATH_MAX, "%s/" ASIDE_PREFIX "%s-%02d", directory, date, i);
        if (size >= PATH_MAX)
            return -ENAMETOOLONG;
        if (mkdir(ret_path, 0700) == 0) {
            write_reason(ret_path, why);
            return 0;
        }
        if (errno != EEXIST)
            return -errno;
    }
    return -EEXIST;
}

void quarantine_discard(const char *path)
{
    char name[PATH_MAX + 8];
    struct stat st;
    snprintf(name, sizeof name, "%s/db", path);
    if (lstat(name, &st) == 0)
        return;
    snprintf(name, sizeof name, "%s/values", path);
    if (lstat(name, &st) == 0)
        return;
    snprintf(name, sizeof name, "%s/WHY", path);
    unlink(name);
    rmdir(path);
}

static bool is_quarantine(const char *name)
{
    return strncmp(name, ASIDE_PREFIX, strlen(ASIDE_PREFIX)) == 0 &&
           strcmp(name, QUARANTINE_KEEP_LINK) != 0;
}

bool quarantine_find(const char *directory, char *ret_path, size_t size)
{
    unsigned count = 0;
    DIR *all = opendir(directory);
    for (struct dirent *item; all != NULL && (item = readdir(all)) != NULL;)
        if (is_quarantine(item->d_name) && count++ == 0)
            snprintf(ret_path, size, "%s/%s", directory, item->d_name);
    if (all != NULL)
        closedir(all);
    if (count > 1)
        snprintf(ret_path, size, "%s/" ASIDE_PREFIX "*", directory);
    return count > 0;
}

void quarantine_each(const char *directory, void (*each)(void *arg, const char *path), void *arg)
{
    char path[PATH_MAX];
    struct stat st;
    DIR *all = opendir(directory);
    for (struct dirent *item; all != NULL && (item = readdir(all)) != NULL;) {
        snprintf(path, sizeof path, "%s/%s", directory, item->d_name);
        if (is_quarantine(item->d_name) && stat(path, &st) == 0 && S_ISDIR(st.st_mode))
            each(arg, path);
    }
    if (all != NULL)
        closedir(all);
}

static void keep_newer(void *arg, const char *path)
{
    if (strcmp(path, arg) > 0)
        snprintf(arg, PATH_MAX, "%s", path);
}

bool quarantine_newest(const char *directory, char *ret_path)
{
    ret_path[0] = '\0';
    quarantine_each(directory, keep_newer, ret_path);
    return ret_path[0] != '\0';
}
