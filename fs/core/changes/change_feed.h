/* change_feed: the feed of remote changes to the files that local programs watch (inotify,
 * fanotify). The input is the set of watches and the replicas' change notifications. The output is
 * an ordered sequence of steps, each one a system call that would have made the change locally. */
#ifndef TOYSTORE_FS_CHANGES_CHANGE_FEED_H
#define TOYSTORE_FS_CHANGES_CHANGE_FEED_H

#include "fs/core/store/fs_types.h"

struct change_feed;

struct change_feed_config {
    struct fs *fs;
    /* called, possibly synchronously, when change_feed_take() may have a remote change to replay */
    void (*ready)(void *arg);
    void *arg;
};

struct change_feed *change_feed_new(const struct change_feed_config *config);
/* Frees the feed. No request of the feed to the store may be in flight. */
void change_feed_free(struct change_feed *feed);

/* Sets the node id of the directory at the mount point, which may differ from the store's root.
 * With 0 (not known yet), the feed reports changes without paths. */
void change_feed_set_top(struct change_feed *feed, uint64_t node);

/* A watched file or directory, by node id, and its inotify(7) event mask. */
struct feed_watch {
    uint64_t node;
    uint32_t events;
};
/* Replaces the set of watches. For newly watched directories, changes since `since_ns` (wall clock)
 * are reported too. */
void change_feed_set_watches(struct change_feed *feed, const struct feed_watch *watches,
                             size_t count, int64_t since_ns);
/* Queues a change notification from toystore_on_change(), to be turned into system calls that
 * replay the change for local watchers. Ignores it if the feed is not subscribed to its directory,
 * or if the change has already been reported. */
void change_feed_on_change(struct change_feed *feed, const struct toystore_changed *changed);

enum feed_step_type {
    FEED_CREATED,    /* a file was created at the step's `to` */
    FEED_WRITTEN,    /* the data of the file at the step's `to` changed */
    FEED_ATTRIBUTES, /* the attributes of the file at the step's `to` changed */
    FEED_REMOVED,    /* the name at the step's `from` was removed */
    FEED_RENAMED     /* a file was renamed from `from`, or from an unwatched directory, to `to` */
};

struct feed_place {
    /* parent directory's path below the mount point; NULL: unknown or not watched */
    char *directory;
    char *name;
    struct slice key; /* store key of the directory entry; owned */
};

/* A step's file (never a directory) that has a watch of its own. The watch is attached to a kernel
 * inode, so the step must use that node. It then needs no path: `directory` may be NULL. */
struct feed_watched {
    uint64_t node; /* kernel node id of the watched file; 0: the file has no watch */
    /* true if the file loses a name in this remote change, but has another hard link */
    bool survives;
};

struct feed_step {
    enum feed_step_type type;
    struct feed_place from, to;
    struct toystore_op file; /* FILEID of the file that changed */
    uint32_t mode;           /* file type (S_IFMT bits) of the file that changed */
    /* true if this remote change overwrites another file, whose FILEID is in `replaced` */
    bool replaces;
    struct toystore_op replaced;
    uint32_t replaced_mode;
    bool linked;     /* true if the changed file has other hard links */
    bool has_data;   /* true if the changed file is not empty, or was written */
    uint32_t events; /* the inotify events that watchers want */
    int64_t mtime_ns;
    struct feed_watched watched, replaced_watched;
};

/* Removes the next step (a remote change to replay as a local system call) from the feed, and
 * stores it in *ret, which the caller frees with feed_step_free(). Returns false if no step is
 * ready. */
bool change_feed_take(struct change_feed *feed, struct feed_step *ret);
void feed_step_free(struct feed_step *step);

/* ---- replies to the kernel while a step is replayed ---- */

/* Answers a lookup, by calling `done`, with the inode that the kernel still holds for `file`, which
 * was at `key` in the directory `parent`. Returns false, without answering, if the kernel has
 * none. */
bool change_feed_answer_old_entry(struct fs *fs, uint64_t parent, struct slice key,
                                  const struct toystore_op *file, fs_done_fn *done, void *arg);
/* Calls `done` with the cached attributes of `node`, without reading the store. With `counted`,
 * also increments the node's kernel lookup count. Returns false, without answering, if the kernel
 * has forgotten the node. */
bool change_feed_answer_node(struct fs *fs, uint64_t node, bool counted, fs_done_fn *done,
                             void *arg);
/* Answers a lookup, by calling `done`, with the directory that the kernel has cached as `name` in
 * `parent`, even if it has since been renamed or removed: remote changes are replayed in order, and
 * an earlier one may need the old path. Returns false if the kernel has none. */
bool change_feed_answer_directory(struct fs *fs, uint64_t parent, const char *name,
                                  fs_done_fn *done, void *arg);
/* Records that the kernel has dropped the dentry at `key`, in the local replay of another mount's
 * rmdir. */
void change_feed_note_rmdir(struct fs *fs, uint64_t parent, struct slice key);
/* Moves the inode of a directory from the name `from` to the name `to`, and expires its cached
 * state, after the kernel has replayed a remote rename of that directory. */
void change_feed_note_rename(struct fs *fs, uint64_t from_parent, struct slice from,
                             uint64_t to_parent, struct slice to);

#endif
