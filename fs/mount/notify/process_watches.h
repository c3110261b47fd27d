/* Reads from /proc the inotify and fanotify watches that one process has on this mount. */
#ifndef TOYSTORE_FS_MOUNT_NOTIFY_PROCESS_WATCHES_H
#define TOYSTORE_FS_MOUNT_NOTIFY_PROCESS_WATCHES_H

#include "fs/core/changes/change_feed.h"

#include "base/base.h"

/* A list of inotify and fanotify watches. A zeroed struct is empty. The caller frees `watches`. */
struct watch_list {
    struct feed_watch *watches;
    size_t count;
};

enum watch_list_result {
    WATCH_LIST_READ,
    WATCH_LIST_ENDED, /* the process has no open files any more, or does not exist */
    WATCH_LIST_DENIED /* we have no ptrace access to the process */
};

/* Appends the watches of `process` on the file system with that minor device number. */
enum watch_list_result watch_list_read(struct watch_list *list, uint32_t process, unsigned device);
bool watch_list_equal(const struct watch_list *a, const struct watch_list *b);

/* Parses a line of /proc/PID/fdinfo/FD into the watched node and event mask. Returns false unless
 * the line is an inotify or fanotify watch on this mount. */
bool watch_list_parse_line(const char *line, unsigned device, struct feed_watch *ret);

#endif
