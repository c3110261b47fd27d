/* Reads the watches of one process; see process_watches.h. /proc/PID/fd shows which descriptors are
 * inotify or fanotify instances, and /proc/PID/fdinfo lists the file handle of each watch. */
#include "mount/notify/process_watches.h"
#include "mount/procfs_access.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WATCHES_MAX = 1 << 20 };

/* Parses the node id from a FUSE file handle in hexadecimal; returns false if it is malformed. The
 * handle has the upper half of the id, then the lower one, each in host byte order. */
static bool node_of(const char *hex, uint64_t *ret)
{
    uint32_t halves[2];
    for (size_t i = 0; i < sizeof *ret; i++) {
        unsigned byte;
        if (sscanf(hex + 2 * i, "%2x", &byte) != 1)
            return false;
        ((uint8_t *)halves)[i] = (uint8_t)byte;
    }
    *ret = (uint64_t)halves[0] << 32 | halves[1];
    return true;
}

static const char *text_after(const char *line, const char *word)
{
    const char *at = strstr(line, word);
    return at ? at + strlen(word) : NULL;
}

bool watch_list_parse_line(const char *line, unsigned device, struct feed_watch *ret)
{
    const char *mounted = text_after(line, " sdev:"), *events = text_after(line, " mask:"),
               *handle = text_after(line, " f_handle:");
    if ((strncmp(line, "inotify ", 8) != 0 && strncmp(line, "fanotify ", 9) != 0) || !mounted ||
        !events || !handle || strtoul(mounted, NULL, 16) != device)
        return false;
    ret->events = (uint32_t)strtoul(events, NULL, 16);
    return node_of(handle, &ret->node);
}

static void read_instance(struct watch_list *list, const char *path, unsigned device)
{
    char *line = NULL;
    size_t size = 0;
    struct feed_watch watch = {0};
    FILE *file = proc_fopen(path);
    while (file && getline(&line, &size, file) > 0) {
        if (!watch_list_parse_line(line, device, &watch) || list->count == WATCHES_MAX)
            continue;
        if ((list->count & (list->count + 1)) == 0) /* double the array */
            list->watches = base_realloc(list->watches, (2 * list->count + 2) * sizeof watch);
        list->watches[list->count++] = watch;
    }
    free(line);
    if (file)
        fclose(file);
}

static enum watch_list_result read_thread(struct watch_list *list, uint32_t thread, unsigned device)
{
    char path[300], target[32];
    snprintf(path, sizeof path, "%u/fd", thread);
    DIR *files = proc_opendir(path);
    if (files == NULL)
        return errno == EACCES ? WATCH_LIST_DENIED : WATCH_LIST_ENDED;
    enum watch_list_result result = WATCH_LIST_ENDED;
    const struct dirent *entry;
    while (result != WATCH_LIST_DENIED && (entry = readdir(files)) != NULL) {
        if (entry->d_name[0] == '.')
            continue;
        ssize_t size = readlinkat(dirfd(files), entry->d_name, target, sizeof target - 1);
        result = size < 0 && errno == EACCES ? WATCH_LIST_DENIED : WATCH_LIST_READ;
        target[size > 0 ? size : 0] = 0;
        if (strcmp(target, "anon_inode:inotify") != 0 &&
            strcmp(target, "anon_inode:[fanotify]") != 0)
            continue;
        snprintf(path, sizeof path, "%u/fdinfo/%s", thread, entry->d_name);
        read_instance(list, path, device);
    }
    closedir(files);
    return result;
}

/* Returns true if the thread is exiting or gone, which shows as a missing memory map. Its /proc
 * files then belong to root, so an ordinary user is denied access to them although nothing is
 * hidden. */
static bool is_exiting(uint32_t thread)
{
    char path[64];
    snprintf(path, sizeof path, "%u/statm", thread);
    FILE *file = proc_fopen(path);
    bool exiting = file == NULL || fgetc(file) == '0';
    if (file)
        fclose(file);
    return exiting;
}

static enum watch_list_result read_live_thread(struct watch_list *list, uint32_t thread,
                                               unsigned device)
{
    enum watch_list_result result = read_thread(list, thread, device);
    return result == WATCH_LIST_DENIED && is_exiting(thread) ? WATCH_LIST_ENDED : result;
}

enum watch_list_result watch_list_read(struct watch_list *list, uint32_t process, unsigned device)
{
    char path[64];
    struct stat tasks;
    enum watch_list_result result = read_live_thread(list, process, device);
    snprintf(path, sizeof path, "%u/task", process);
    if (result != WATCH_LIST_ENDED || proc_stat(path, &tasks) != 0 || tasks.st_nlink <= 3)
        return result;
    /* The directory has two links plus one per thread: others have outlived the first thread. */
    DIR *threads = proc_opendir(path);
    const struct dirent *entry;
    while (threads && result == WATCH_LIST_ENDED && (entry = readdir(threads)) != NULL)
        if (entry->d_name[0] != '.')
            result = read_live_thread(list, (uint32_t)strtoul(entry->d_name, NULL, 10), device);
    if (threads)
        closedir(threads);
    return result;
}

bool watch_list_equal(const struct watch_list *a, const struct watch_list *b)
{
    for (size_t i = 0; i < a->count && a->count == b->count; i++)
        if (a->watches[i].node != b->watches[i].node ||
            a->watches[i].events != b->watches[i].events)
            return false;
    return a->count == b->count;
}
