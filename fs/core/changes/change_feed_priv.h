/* change_feed_priv: declarations shared within this module. */
#ifndef TOYSTORE_FS_CHANGES_CHANGE_FEED_PRIV_H
#define TOYSTORE_FS_CHANGES_CHANGE_FEED_PRIV_H

#include "fs/core/inodes/inode.h"
#include "fs/core/changes/change_feed.h"

#include "base/list.h"
#include "base/map.h"

enum {
    EVENTS_WAIT_MAX = 16384, /* further events are dropped */
    READ_DELAY_MS = 10,      /* delay before a read: earlier changes may be notified later */
    RENAME_WAIT_FOLLOWED_MS =
        3000,                  /* wait for a rename's other half, if its directory is followed */
    RENAME_WAIT_MS = 250,      /* if it may be followed */
    RENAME_WAIT_SHORT_MS = 20, /* if such a wait has just been in vain */
    REPORTED_KEEP_MS = 30000   /* the slowest replica notifies within this time */
};

/* The state of a directory entry. */
struct entry_state {
    enum toystore_kind kind; /* TOMBSTONE: no entry */
    struct toystore_op op, record_op, file;
    struct toystore_attributes attributes;
    /* Not 0: only the file's identity is known. Any change from this time on counts as a write,
     * because an old mtime does not prove that the contents are the same. */
    int64_t unknown_since_ns;
};

static inline bool entry_exists(const struct entry_state *state)
{
    return state->kind != TOYSTORE_TOMBSTONE;
}

enum event_state {
    EVENT_WAITING, /* for the read of its entry */
    EVENT_READING,
    EVENT_RESOLVING, /* `is` is final; further reads find out where the file has gone or was */
    EVENT_KNOWN
};

/* A change of one directory entry. */
struct event {
    struct list link; /* in feed->events, in the order of the changes */
    struct change_feed *feed;
    struct event *previous, *next; /* the previous and next queued events of this key */
    struct slice key;              /* owned */
    uint64_t time_us;              /* hybrid logical clock */
    uint64_t notified_ns;
    uint64_t timer;
    unsigned reads;
    struct toystore_op op; /* the first operation that was notified */
    bool several;          /* other operations were notified since */
    bool outdated;         /* one was notified during the read, which may miss it */
    enum event_state state;
    struct entry_state was, is;
    /* Steps that remain to be taken: */
    bool left, arrived, written, changed;
    struct slice new_key; /* owned: new key of the file that left; NULL: none, or unknown */
    struct toystore_op location_version; /* version of the location record that gave `new_key` */
    bool had_other_name;                 /* the arrived file had another name before */
    bool linked;                         /* it still has another name: a hard link */
    /* No change was reported: the name of a watched file is being checked (watched.c). Such an
     * event concerns only that file, and is in no map. */
    bool check;
    bool survives;           /* a watched file that has left has other names */
    struct slice other_name; /* owned: one of them; NULL: none is known */
    bool unwanted;           /* not watched yet; a new watch may still need it */
};

/* The last reported state of a name. */
struct reported_name {
    struct list link; /* in feed->reported, the oldest first */
    struct slice key; /* owned */
    struct entry_state is;
    uint64_t at_ns;
};

/* A followed directory: we subscribe to its changes, because it or an entry in it is watched. */
struct followed {
    uint32_t events;  /* the directory's event mask; 0: only an entry is watched */
    bool was_watched; /* `events` was not 0 before the last change_feed_set_watches() */
    int64_t since_ns; /* list it for changes since this time; 0: already listed */
    bool present;     /* present in the last change_feed_set_watches() */
};

struct change_feed {
    struct change_feed_config config;
    struct fs *fs;
    uint64_t top; /* the node at the mount point */
    struct list events;
    size_t event_count;
    struct map by_key; /* key -> its latest queued event */
    struct list reported;
    struct map reported_by_key;
    struct map followed;   /* key prefix -> struct followed */
    struct map files;      /* FILEID -> struct watched_file */
    struct list unchecked; /* watched files that wait for a check */
    uint64_t renew_timer, rename_timer;
    uint64_t renewed_ns;        /* when all subscriptions were last renewed; 0: renewal is due */
    int64_t notified_until_ns;  /* wall clock: all earlier changes have been notified */
    uint64_t unpaired_ns;       /* when a wait for a rename's other half last timed out */
    struct toystore_op session; /* this mount's session; the kernel reports its changes itself */
    bool full;                  /* the queue is full, and that was logged */

    /* See gap.h. Both maps lead from a key prefix to its baseline. */
    int64_t paused_ns;    /* wall clock; 0: the feed is not paused */
    struct map baselines; /* for the next worker */
    int gap_error;        /* of listing them */
    struct map gap;       /* from the previous worker, until they are compared */
};

/* A file or directory that has a watch of its own, or a directory above one. */
struct watched_file {
    uint32_t events;
    /* Held. A watch pins neither the dentry nor the directories above it, and without their inodes
     * the path of a change would be unknown once the kernel has shrunk its caches. */
    struct inode *inode;
    bool present;      /* present in the last change_feed_set_watches() */
    uint64_t named_ns; /* of the inode, when its names were last followed */
    /* The rest is used for files only. */
    struct list link;            /* in feed->unchecked */
    struct slice key;            /* owned: where the watcher believes it is; NULL: nowhere */
    uint64_t moved_ns;           /* when `key` was set */
    struct entry_state reported; /* the state that the watcher knows */
    uint64_t reported_ns;
    unsigned hops; /* renames that checks have followed without finding it */
};

/* ---- subscribe.c ---- */
/* Returns the subscription state of the directory that contains `key`; NULL if that directory is
 * not followed. */
const struct followed *followed_of(const struct change_feed *feed, struct slice key);
/* Returns the combined event mask of the watches on `key`'s directory and on the file itself. */
uint32_t events_wanted(const struct change_feed *feed, struct slice key,
                       const struct toystore_op *file);
/* Subscribes to the changes of the directory that contains `key`, the new name of a watched file,
 * unless that directory is already followed. */
void follow_name(struct change_feed *feed, struct slice key);
void subscribe_free(struct change_feed *feed);

/* ---- watched.c ---- */
struct watched_file *watched_get(const struct change_feed *feed, const struct toystore_op *file);
/* Registers the inode as watched for the inotify `events`: finds or creates its entry in
 * feed->files, marks the entry `present`, and returns it. The entry holds the inode. */
struct watched_file *watched_add(struct change_feed *feed, struct inode *inode, uint32_t events);
void watched_sweep(struct change_feed *feed); /* frees the entries that are not `present` */
/* Records `key` as the current name of a watched file (NULL: it has none), and queues the file for
 * watched_check(). */
void watched_move(struct change_feed *feed, struct watched_file *watched, struct slice key);
/* Starts a check for unreported changes (event_check()) of each queued watched file whose directory
 * is now followed. Other files stay queued. */
void watched_check(struct change_feed *feed);

/* ---- classify.c ---- */
/* Queues a notified change of `key`, whose previous state was `was`. A later read decides whether
 * another mount made it. */
void event_enqueue(struct change_feed *feed, struct slice key, uint64_t time_us,
                   const struct toystore_op *op, const struct entry_state *was);
/* Queues an event that reads the entry at `key` and compares it with `was`, to find changes of a
 * watched file that no replica has notified. */
void event_check(struct change_feed *feed, struct slice key, const struct entry_state *was);
void event_free(struct event *event);
struct reported_name *reported_get(const struct change_feed *feed, struct slice key);
void reported_remember(struct change_feed *feed,
                       const struct event *event); /* records the event's state as reported */
void events_resume(struct change_feed *feed);      /* starts the reads that a pause has held back */
void classify_free(struct change_feed *feed);

/* ---- gap.c ---- */
/* Queues the changes that a newly followed directory has had during a handover. Returns false if
 * the directory must still be listed for recent changes. */
bool gap_catch_up(struct change_feed *feed, struct slice directory);
void baselines_free(struct map *baselines);

#endif
