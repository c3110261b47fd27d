/* news: what others change where programs of this machine watch (inotify, fanotify), in its order,
 * as the steps by which a program here would have changed it.
 *
 * Enters from mount/notify.c: with what is watched, and with what the node hears of others; leaves
 * there with one step after the other. */
#ifndef TOYSTORE_FS_NEWS_NEWS_H
#define TOYSTORE_FS_NEWS_NEWS_H

#include "store/fs_types.h"

struct news;

struct news_config {
    struct fs *fs;
    void (*ready)(void *arg); /* there may be a step to take; maybe from inside a call */
    void *arg;
};

struct news *news_new(const struct news_config *config);
void news_free(struct news *news); /* nothing is under way at the store any more */

/* This directory stands at the mount point, not the root of the store; 0: that is not known yet,
 * and paths lead nowhere. */
void news_at_top(struct news *news, uint64_t node);

/* A file or directory that somebody watches, by the kernel's number, and the events that are
 * wanted, as inotify(7) has them. */
struct news_watch {
    uint64_t node;
    uint32_t events;
};
/* All that are watched now. What was changed since `since_ns` (wall clock) in directories that are
 * new among them is told, too. */
void news_watched(struct news *news, const struct news_watch *watches, size_t count,
                  int64_t since_ns);
/* From toystore_on_change. */
void news_heard(struct news *news, const struct toystore_changed *changed);

enum news_what {
    NEWS_MADE,    /* at `to` */
    NEWS_WRITTEN, /* at `to`: its content is another */
    NEWS_CHANGED, /* at `to`: its attributes are */
    NEWS_GONE,    /* from `from` */
    NEWS_MOVED    /* from `from`, or from where nobody looks, to `to` */
};

struct news_place {
    char *directory; /* its path below the mount point; NULL: nobody looks there */
    char *name;
    struct slice key; /* owned */
};

/* A file (never a directory) of a step that has a watch of its own. The watch hangs on a kernel
 * inode, so the step must use that very node. It then needs no path: `directory` may be NULL. */
struct news_watched {
    uint64_t node; /* 0: the file has no watch */
    bool survives; /* it loses a name in this step, but has another */
};

struct news_step {
    enum news_what what;
    struct news_place from, to;
    struct toystore_op file; /* that is gone, or moved */
    uint32_t mode;           /* its type */
    bool replaces;           /* another one, of this type: */
    struct toystore_op replaced;
    uint32_t replaced_mode;
    bool linked;     /* it has other names */
    bool filled;     /* it has bytes */
    uint32_t events; /* that somebody wants */
    int64_t mtime_ns;
    struct news_watched watched, replaced_watched;
};

/* The next one; false: none yet. */
bool news_take(struct news *news, struct news_step *ret);
void news_step_free(struct news_step *step);

/* ---- what the kernel is told while it makes such a step ---- */

/* Answers with the node by which it knows the file that was at `key`, in the directory `parent`.
 * False: it knows none, and nothing was answered. */
bool news_old(struct fs *fs, uint64_t parent, struct slice key, const struct toystore_op *file,
              fs_done_fn *done, void *arg);
/* Answers with this node, from local memory; `counted` as a lookup, or else only with its
 * attributes. False: the kernel has forgotten the node, and nothing was answered. */
bool news_node(struct fs *fs, uint64_t node, bool counted, fs_done_fn *done, void *arg);
/* Answers with the directory that it has at the name, whatever has become of that since: news is
 * told in its order, and somewhere below it is told of what was before. False: it has none. */
bool news_way(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg);
/* It has no directory there any more. */
void news_gone(struct fs *fs, uint64_t parent, struct slice key);
/* It has moved a directory that another mount has renamed: its old node leads to the new place. */
void news_moved(struct fs *fs, uint64_t from_parent, struct slice from, uint64_t to_parent,
                struct slice to);

#endif
