/* Finds the files and directories of the mount that local programs watch with inotify or fanotify.
 * FUSE does not report watches, so a thread reads them from /proc. */
#ifndef TOYSTORE_FS_MOUNT_NOTIFY_WATCH_SCAN_H
#define TOYSTORE_FS_MOUNT_NOTIFY_WATCH_SCAN_H

#include "mount/notify/process_watches.h"

struct watch_scan;

/* Both callbacks run on the thread of this module. */
struct watch_scan_config {
    unsigned device; /* the minor device number of the mount */
    /* Reports all current watches after any change. New ones were added no earlier than `since_ns`
     * (wall clock). */
    void (*found)(void *arg, const struct feed_watch *watches, size_t count, int64_t since_ns);
    /* Reports a process that uses the mount, but whose watches we lack permission to read. Called
     * at most once. */
    void (*denied)(void *arg, uint32_t process);
    void *arg;
    /* Wall-clock time at which the mount's previous process stopped; 0 if there was none. If it is
     * set, `found` is first called after a scan of all processes. */
    int64_t resumed_ns;
};

int watch_scan_new(const struct watch_scan_config *config, struct watch_scan **ret_watchers);
/* Stops the scan and frees it. No callback runs afterwards. */
void watch_scan_free(struct watch_scan *watchers);

/* Notes that `thread` has looked up a file, as adding a watch does. Call it from one thread only,
 * before answering the request. Returns false if /proc does not show the caller. */
bool watch_scan_note_request(struct watch_scan *watchers, uint32_t thread);

/* Scans all processes frequently for the next `ms`, during which any of them may add a watch
 * without a request. Returns false, and does nothing, if such scans have lately taken too much CPU
 * time. */
bool watch_scan_hurry(struct watch_scan *watchers, unsigned ms);

#endif
