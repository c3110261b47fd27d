/* news: the feed of remote changes to the files that local programs watch (inotify, fanotify). The
 * input is the set of watches and the replicas' change notifications. The output is an ordered
 * sequence of steps, each one a system call that would have made the change locally. */
#ifndef TOYSTORE_FS_CHANGES_NEWS_H
#define TOYSTORE_FS_CHANGES_NEWS_H

#include "store/fs_types.h"

struct news;

struct news_config {
    struct fs *fs;
    void (*ready)(void *arg); /* a step may be available; can be called synchronously */
    void *arg;
};

struct news *news_new(const struct news_config *config);
void news_free(struct news *news); /* no request to the store may be in flight */

/* Sets the directory at the mount point, which may differ from the store's root. With 0 (not known
 * yet), steps have no paths. */
void news_set_top(struct news *news, uint64_t node);

/* A watched file or directory, by node id, and its inotify(7) event mask. */
struct news_watch {
    uint64_t node;
    uint32_t events;
};
/* Replaces the set of watches. For newly watched directories, changes since `since_ns` (wall clock)
 * are reported too. */
void news_set_watches(struct news *news, const struct news_watch *watches, size_t count,
                      int64_t since_ns);
/* Handles a change notification from toystore_on_change(). */
void news_on_change(struct news *news, const struct toystore_changed *changed);

enum news_step_type {
    NEWS_CREATED,    /* created at `to` */
    NEWS_WRITTEN,    /* content changed at `to` */
    NEWS_ATTRIBUTES, /* attributes changed at `to` */
    NEWS_REMOVED,    /* removed from `from` */
    NEWS_RENAMED     /* renamed from `from`, or from an unwatched directory, to `to` */
};

struct news_place {
    char *directory; /* path below the mount point; NULL: unknown or not watched */
    char *name;
    struct slice key; /* owned */
};

/* A step's file (never a directory) that has a watch of its own. The watch is attached to a kernel
 * inode, so the step must use that node. It then needs no path: `directory` may be NULL. */
struct news_watched {
    uint64_t node; /* 0: the file has no watch */
    bool survives; /* it loses a name in this step, but has another */
};

struct news_step {
    enum news_step_type what;
    struct news_place from, to;
    struct toystore_op file; /* the file that the step concerns */
    uint32_t mode;           /* its type */
    bool replaces;           /* the step replaces the file `replaced` */
    struct toystore_op replaced;
    uint32_t replaced_mode;
    bool linked;     /* the file has other hard links */
    bool filled;     /* the file is not empty, or was written */
    uint32_t events; /* the inotify events that watchers want */
    int64_t mtime_ns;
    struct news_watched watched, replaced_watched;
};

/* Takes the next step. Returns false if none is ready. */
bool news_take(struct news *news, struct news_step *ret);
void news_step_free(struct news_step *step);

/* ---- replies to the kernel while a step is replayed ---- */

/* Answers with the kernel's node for the file that was at `key`, in the directory `parent`. Returns
 * false, without answering, if the kernel has none. */
bool news_answer_old_entry(struct fs *fs, uint64_t parent, struct slice key,
                           const struct toystore_op *file, fs_done_fn *done, void *arg);
/* Answers with this node, from local memory. `counted` counts a lookup; otherwise the answer is for
 * attributes only. Returns false, without answering, if the kernel has forgotten the node. */
bool news_answer_node(struct fs *fs, uint64_t node, bool counted, fs_done_fn *done, void *arg);
/* Answers with the directory that the kernel has at this name, even if it has since been renamed or
 * removed: steps are replayed in order, and an earlier one may need the old path. Returns false if
 * the kernel has none. */
bool news_answer_directory(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done,
                           void *arg);
/* Records that a replayed rmdir has removed the kernel's dentry. */
void news_note_rmdir(struct fs *fs, uint64_t parent, struct slice key);
/* Records that the kernel has replayed a remote rename of a directory, so that the old node leads
 * to the new name. */
void news_note_rename(struct fs *fs, uint64_t from_parent, struct slice from, uint64_t to_parent,
                      struct slice to);

#endif
