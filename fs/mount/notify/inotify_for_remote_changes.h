/* inotify_for_remote_changes: delivers changes from other machines to local inotify and fanotify
 * watchers (-o notify). */
#ifndef TOYSTORE_FS_MOUNT_NOTIFY_INOTIFY_FOR_REMOTE_CHANGES_H
#define TOYSTORE_FS_MOUNT_NOTIFY_INOTIFY_FOR_REMOTE_CHANGES_H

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
    int namespace;   /* the mount point's namespace; see mount/mount_namespace.h */
    bool is_part;    /* true if the mount shows only a subdirectory (--root) */
    unsigned device; /* the mount's minor device number */
    bool debug;      /* true to log each remote change that is replayed for local watchers */
    /* The state from notify_save() in the mount's previous process; empty if there was none. */
    struct slice saved;
};

/* Starts the threads that find local watches and replay remote changes for them. Call it on the
 * node's thread, or before that runs. Returns -errno if a thread cannot be started. */
int notify_new(const struct notify_config *config, struct notify **ret_notify);
/* Notes that `thread` has looked up a file, and so may be adding a watch. `notify` may be NULL. */
void notify_note_request(struct notify *notify, uint32_t thread);
/* Returns true if the kernel may cache a directory entry for the next `ms`, and then searches /proc
 * for inotify watches that programs add without a lookup. Returns false while there are watches,
 * because replaying remote changes for them needs every lookup, or if the search is too expensive.
 * `notify` may be NULL. */
bool notify_allow_caching(struct notify *notify, unsigned ms);
struct replay *notify_replay(const struct notify *notify);
/* Stops delivering remote changes to inotify and fanotify watchers. Call it on the node's
 * thread. */
void notify_end(struct notify *notify);
/* Stops the search for inotify and fanotify watches, and queues no more callbacks on the node's
 * thread. Call it before the node is freed. */
void notify_close(struct notify *notify);
/* Frees `notify`. Call it after the node is freed and the FUSE device is closed. */
void notify_free(struct notify *notify);

/* ---- a handover (fs/core/changes/changes_during_mount_handover.h); `notify` may be NULL ---- */
/* Stops replaying remote changes, after the one in progress. */
void notify_stop_replay(struct notify *notify);
bool notify_is_replaying(const struct notify *notify);
/* Pauses the feed of remote changes, and starts listing the watched directories, so that the
 * mount's next process can find the changes that it has missed (change_feed_pause()). */
void notify_pause(struct notify *notify);
/* Returns false if notify_pause() has failed to list a watched directory, and otherwise true. */
bool notify_has_baselines(const struct notify *notify);
void notify_resume(struct notify *notify);
void notify_save(struct notify *notify, struct buf *out);
bool notify_state_is_valid(struct fs *fs, struct slice saved);

#endif
