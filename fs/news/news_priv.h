/* news_priv: what the files of this room share. */
#ifndef TOYSTORE_FS_NEWS_NEWS_PRIV_H
#define TOYSTORE_FS_NEWS_NEWS_PRIV_H

#include "inodes/inode.h"
#include "news/news.h"

#include "base/list.h"
#include "base/map.h"

enum {
    EVENTS_WAIT_MAX = 16384, /* beyond that nobody hears of any */
    HEAR_MS = 10,            /* what others did first may be heard of later */
    MOVES_HERE_MS =
        3000,       /* both ends of a rename are heard of within this time, if both are followed, */
    MOVES_MS = 250, /* or maybe; */
    MOVES_ALONE_MS = 20, /* or one has no other that is, as those before it */
    TOLD_MS = 30000      /* the last owner tells of a change within this time */
};

/* What stands under a name. */
struct stood {
    enum toystore_kind kind; /* TOMBSTONE: nothing */
    struct toystore_op op, record_op, file;
    struct toystore_attributes attributes;
};

static inline bool stands(const struct stood *standing)
{
    return standing->kind != TOYSTORE_TOMBSTONE;
}

enum event_state {
    EVENT_WAITS, /* for its look */
    EVENT_LOOKS,
    EVENT_KNOWN
};

/* Of one name. */
struct event {
    struct list link; /* in news->events, in the order in which they were made */
    struct news *news;
    struct event *before, *behind; /* of the same name, while they wait, too */
    struct slice key;              /* owned */
    uint64_t time_us;              /* hybrid */
    uint64_t heard_ns;
    uint64_t timer;
    unsigned looks;
    struct toystore_op op; /* that was heard of first, */
    bool several;          /* and of others since; */
    bool outdated;         /* of one while it was looked at, which may not show that */
    enum event_state state;
    struct stood was, is;
    /* Steps that are still to be taken: */
    bool left, arrived, written, changed;
    struct slice went;       /* owned: where what has left is now; NULL: nowhere, or nobody knows */
    struct toystore_op home; /* the version that has said so, of a directory */
    bool came;               /* what has arrived was somewhere else before, */
    bool linked;             /* or is there still */
    /* No change was reported: the name of a watched file is being checked (watched.c). Such an
     * event concerns only that file, and is in no map. */
    bool check;
    bool survives;           /* a watched file that has left has other names, */
    struct slice other_name; /* owned: such as this one; NULL: none is known */
    bool unwanted;           /* nobody watched it yet: who begins to may have to hear of it */
};

/* What is told of a name last. */
struct told_name {
    struct list link; /* in news->told, the oldest first */
    struct slice key; /* owned */
    struct stood is;
    uint64_t at_ns;
};

/* A directory that is followed: since it is watched, or something in it. */
struct followed {
    uint32_t events;  /* of it; 0: only something in it is watched */
    bool was_watched; /* `events` was not 0 before the watches were given last */
    int64_t since_ns; /* it is to be listed for what was changed since; 0: it was */
    bool still;       /* among the watches that were given last */
};

struct news {
    struct news_config config;
    struct fs *fs;
    uint64_t top; /* the node at the mount point */
    struct list events;
    size_t event_count;
    struct map by_key; /* changes: the last of each name */
    struct list told;
    struct map told_by_key;
    struct map followed;   /* the key below which its entries stand -> struct followed */
    struct map files;      /* FILEID of what is watched itself -> struct watched_file */
    struct list unchecked; /* of those files */
    uint64_t ask_timer, pump_timer;
    uint64_t asked_ns;          /* when owners were asked to tell last; 0: that is to be done */
    int64_t told_until_ns;      /* by the wall clock: all that was changed before was told */
    uint64_t alone_ns;          /* when the other end of a rename was waited for in vain */
    struct toystore_op session; /* of this mount: its changes are known to the kernel */
    bool full;                  /* that was logged */
};

/* A file or directory that has a watch of its own, or a directory above one. */
struct watched_file {
    uint32_t events;
    /* Held. A watch pins neither the dentry nor the directories above it, and without their inodes
     * the path of a change would be unknown once the kernel has shrunk its caches. */
    struct inode *inode;
    bool still;        /* among the watches that were given last */
    uint64_t named_ns; /* of the inode, when its names were last followed */
    /* The rest is used for files only. */
    struct list link;      /* in news->unchecked */
    struct slice key;      /* owned: where the watcher believes it is; NULL: nowhere */
    uint64_t moved_ns;     /* when `key` was set */
    struct stood reported; /* the state that the watcher knows */
    uint64_t reported_ns;
    unsigned hops; /* renames that checks have followed without finding it */
};

/* ---- follow.c ---- */
const struct followed *followed_of(const struct news *news, struct slice key); /* a name's */
/* Of the directory, and of the file itself. */
uint32_t events_wanted(const struct news *news, struct slice key, const struct toystore_op *file);
/* Follows the directory of a name that a watched file has got. */
void follow_name(struct news *news, struct slice key);
void follow_free(struct news *news);

/* ---- watched.c ---- */
struct watched_file *watched_get(const struct news *news, const struct toystore_op *file);
/* Adds `events` to the entry of the inode, which is created if necessary, and marks it `still`. */
struct watched_file *watched_add(struct news *news, struct inode *inode, uint32_t events);
void watched_sweep(struct news *news); /* frees the entries that are not `still` */
/* The file is at `key` now (NULL: nowhere), and is to be checked there. */
void watched_move(struct news *news, struct watched_file *watched, struct slice key);
/* Starts the checks that are possible now. */
void watched_check(struct news *news);

/* ---- hear.c ---- */
/* What was changed at `key`, as far as is known; is it a change of others is seen later. */
void event_heard(struct news *news, struct slice key, uint64_t time_us,
                 const struct toystore_op *op, const struct stood *was);
/* Compares what is at `key` with `was`; see event->check. */
void event_check(struct news *news, struct slice key, const struct stood *was);
void event_free(struct event *event);
struct told_name *told_of(const struct news *news, struct slice key);
void tell(struct news *news, const struct event *event); /* all its steps are taken */
void hear_free(struct news *news);

#endif
