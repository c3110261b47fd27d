/* notify: delivers changes from other machines to local inotify and fanotify watchers (-o
 * notify). */
#ifndef TOYSTORE_FS_MOUNT_NOTIFY_NOTIFY_H
#define TOYSTORE_FS_MOUNT_NOTIFY_NOTIFY_H

#include "fs/core/store/fs_types.h"

#include "base/buf.h"

struct dentry_cache;
struct notify;
struct replay;

struct notify_config {
    struct toystore *node;
    struct fs *fs;
    struct dentry_cache *dentries;
    const char *mountpoint;
    int namespace;      /* the mount point's namespace; see mount/namespace.h */
    bool is_part;       /* the mount shows a subdirectory (--root) */
    unsigned device;    /* the mount's minor device number */
    bool debug;         /* log each step */
    struct slice saved; /* by notify_save() in the previous worker; empty: there was none */
};

/* Starts the threads that find local watches and replay remote changes for them. Call it on the
 * node's thread, or before that runs. Returns -errno if a thread cannot be started. */
int notify_new(const struct notify_config *config, struct notify **ret_notify);
/* Notes that `thread` has looked up a file, and so may be adding a watch. `notify` may be NULL. */
void notify_note_request(struct notify *notify, uint32_t thread);
/* Returns true if the kernel may cache a directory entry for the next `ms`, and then searches for
 * the watches that programs add through that entry. Returns false while there are watches, because
 * the replay needs every lookup, or if the search is too expensive. `notify` may be NULL. */
bool notify_allow_caching(struct notify *notify, unsigned ms);
struct replay *notify_replay(const struct notify *notify);
void notify_end(struct notify *notify);   /* on the node's thread: stops delivering events */
void notify_close(struct notify *notify); /* call before the node is freed */
void notify_free(struct notify *notify);  /* call after that, and after closing the device */

/* ---- a handover (fs/core/changes/gap.h); `notify` may be NULL ---- */
void notify_stop_replay(struct notify *notify); /* after the current step */
bool notify_is_replaying(const struct notify *notify);
void notify_pause(struct notify *notify);               /* see change_feed_pause() */
bool notify_has_baselines(const struct notify *notify); /* no listing has failed */
void notify_resume(struct notify *notify);
void notify_save(struct notify *notify, struct buf *out);
bool notify_state_is_valid(struct fs *fs, struct slice saved);

#endif
