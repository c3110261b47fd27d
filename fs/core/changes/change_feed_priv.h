/* change_feed_priv: the change feed's queued events, subscriptions and watched files. A directory
 * is *followed* while the feed subscribes to its changes at the replicas. */
#ifndef TOYSTORE_FS_CHANGES_CHANGE_FEED_PRIV_H
#define TOYSTORE_FS_CHANGES_CHANGE_FEED_PRIV_H

#include "fs/core/inodes/inode.h"
#include "fs/core/changes/change_feed.h"

#include "base/list.h"
#include "base/map.h"

enum {
    EVENTS_WAIT_MAX = 16384, /* limit on queued change events; further ones are dropped */
    /* delay before a changed entry is read: earlier changes may be notified later */
    READ_DELAY_MS = 10,
    /* wait for the event of a rename's other name, if we subscribe to its directory */
    RENAME_WAIT_FOLLOWED_MS = 3000,
    /* wait for the event of a rename's other name, if we may be subscribed to its directory */
    RENAME_WAIT_MS = 250,
    RENAME_WAIT_SHORT_MS = 20, /* replaces RENAME_WAIT_MS if such a wait has just timed out */
    /* how long a reported change is remembered, to ignore a slow replica's notification */
    REPORTED_KEEP_MS = 30000
};

/* The state of a directory entry. */
struct entry_state {
    /* type of the directory entry; TOYSTORE_TOMBSTONE: the name does not exist */
    enum toystore_kind kind;
    struct toystore_op op, record_op, file;
    struct toystore_attributes attributes;
    /* If not 0, only the file's identity is known, not its earlier attributes. Any change from this
     * wall time on counts as a write, because an old mtime does not prove that the contents are the
     * same. */
    int64_t unknown_since_ns;
};

static inline bool entry_exists(const struct entry_state *state)
{
    return state->kind != TOYSTORE_TOMBSTONE;
}

enum event_state {
    EVENT_WAITING, /* the read of the changed directory entry has not started yet */
    EVENT_READING,
    /* the entry has been read; further reads look for the file's new or previous name */
    EVENT_RESOLVING,
    EVENT_KNOWN
};

/* A change of one directory entry. */
struct event {
    struct list link; /* in feed->events, in the order of the changes */
    struct change_feed *feed;
    struct event *previous, *next; /* the previous and next queued events of this key */
    struct slice key;              /* store key of the changed directory entry; owned */
    uint64_t time_us;              /* time of the change, by the hybrid logical clock */
    uint64_t notified_ns;
    uint64_t timer;
    unsigned reads;
    struct toystore_op op; /* op id in the first change notification for this event */
    bool several;          /* true if further changes of the entry were notified after the first */
    /* true if a change was notified during the read of the entry, which may miss it */
    bool outdated;
    enum event_state state;
    struct entry_state was, is;
    /* Parts of this change not yet replayed for local watchers: old file gone, new file arrived,
     * data written, attributes changed. */
    bool left, arrived, written, changed;
    /* key to which the entry's previous file was renamed; owned; NULL: none, or unknown */
    struct slice new_key;
    /* version of the renamed directory's location record from which `new_key` was read */
    struct toystore_op location_version;
    bool had_other_name; /* true if the file that is now at this key had another name before */
    bool linked; /* true if the file that is now at this key still has another name (a hard link) */
    /* True if no notification caused the event: it re-reads the name of a watched file to find
     * missed changes (watched_files.c). Such an event concerns only that file, and is in no map. */
    bool check;
    bool survives; /* true if a watched file has lost this name, but has other hard links */
    /* key of a remaining hard link of the watched file; owned; NULL: none is known */
    struct slice other_name;
    bool unwanted; /* true if no watch wants this event yet; it is kept because a new watch may */
};

/* The last reported state of a name. */
struct reported_name {
    struct list link; /* in feed->reported, the oldest first */
    struct slice key; /* store key of the directory entry; owned */
    struct entry_state is;
    uint64_t at_ns;
};

/* A followed directory: we subscribe to its changes, because it or an entry in it is watched. */
struct followed {
    uint32_t events; /* inotify event mask of the directory; 0: only an entry in it is watched */
    /* true if the directory itself was watched before the last change_feed_set_watches() */
    bool was_watched;
    /* the directory must be listed for changes since this wall time; 0: already listed */
    int64_t since_ns;
    bool present; /* true if the last change_feed_set_watches() still needed this directory */
};

struct change_feed {
    struct change_feed_config config;
    struct fs *fs;
    uint64_t top; /* node id of the directory at the mount point */
    struct list events;
    size_t event_count;
    struct map by_key; /* directory entry's key -> its latest queued struct event */
    struct list reported;
    struct map reported_by_key;
    struct map followed;   /* subscribed directories: key prefix -> struct followed */
    struct map files;      /* FILEID -> struct watched_file */
    struct list unchecked; /* watched files that are yet to be re-read for missed changes */
    uint64_t renew_timer, rename_timer;
    uint64_t renewed_ns; /* when all subscriptions were last renewed; 0: renewal is due */
    /* wall time before which the replicas have notified the feed of all changes */
    int64_t notified_until_ns;
    uint64_t unpaired_ns; /* when a wait for the event of a rename's other name last timed out */
    /* this mount's session, whose changes the kernel reports to watchers without the feed */
    struct toystore_op session;
    bool full; /* true if the event queue is full, and that has been logged */

    /* ---- handover state ---- */

    /* wall time at which the feed was paused for a handover to a new process
     * (changes_during_mount_handover.h); 0: it is not paused */
    int64_t paused_ns;
    /* key prefix -> listing of a watched directory, to pass to the mount's next process */
    struct map baselines;
    int gap_error; /* negative errno from listing the watched directories for a handover, or 0 */
    /* key prefix -> listing from the mount's previous process, until it is compared with a new
     * listing to find missed changes */
    struct map gap;
};

/* A file or directory that has a watch of its own, or a directory above one. */
struct watched_file {
    uint32_t events;
    /* A reference to the watched inode. A watch pins neither the dentry nor the directories above
     * it, and without their inodes the path of a change would be unknown once the kernel has shrunk
     * its caches. */
    struct inode *inode;
    bool present; /* true if the last change_feed_set_watches() still needed this file */
    /* value of inode->named_ns at the last subscription to the directories of the file's names;
     * differs if the file has got a name since */
    uint64_t named_ns;
    /* This and the following members are unused for directories. */
    struct list link; /* in feed->unchecked */
    /* key of the file's name as last reported to the watcher; owned; NULL: no name */
    struct slice key;
    uint64_t moved_ns;           /* when the file's current name (`key`) was recorded */
    struct entry_state reported; /* the file's state as last reported to the watching program */
    uint64_t reported_ns;
    unsigned hops; /* consecutive renames that were followed without finding the file */
};

/* ---- directory_subscriptions.c ---- */
/* Returns the subscription state of the directory that contains `key`; NULL if the feed does not
 * subscribe to that directory. */
const struct followed *followed_of(const struct change_feed *feed, struct slice key);
/* Returns the combined event mask of the watches on `key`'s directory and on the file itself. */
uint32_t events_wanted(const struct change_feed *feed, struct slice key,
                       const struct toystore_op *file);
/* Subscribes to the changes of the directory that contains `key`, the new name of a watched file,
 * unless the feed already does. */
void follow_name(struct change_feed *feed, struct slice key);
void subscribe_free(struct change_feed *feed);

/* ---- watched_files.c ---- */
struct watched_file *watched_get(const struct change_feed *feed, const struct toystore_op *file);
/* Registers the inode as watched for the inotify `events`: finds or creates its entry in
 * feed->files, marks the entry `present`, and returns it. The entry holds the inode. */
struct watched_file *watched_add(struct change_feed *feed, struct inode *inode, uint32_t events);
/* Frees the watched files that the last change_feed_set_watches() no longer needed. */
void watched_sweep(struct change_feed *feed);
/* Records `key` as the current name of a watched file (NULL: it has none), and queues the file for
 * watched_check(). */
void watched_move(struct change_feed *feed, struct watched_file *watched, struct slice key);
/* Starts a check for unreported changes (event_check()) of each queued watched file whose directory
 * the feed now subscribes to. Other files stay queued. */
void watched_check(struct change_feed *feed);

/* ---- classify_change.c ---- */
/* Queues a notified change of `key`, whose previous state was `was`. A later read decides whether
 * another mount made it. */
void event_enqueue(struct change_feed *feed, struct slice key, uint64_t time_us,
                   const struct toystore_op *op, const struct entry_state *was);
/* Queues an event that reads the entry at `key` and compares it with `was`, to find changes of a
 * watched file that no replica has notified. */
void event_check(struct change_feed *feed, struct slice key, const struct entry_state *was);
void event_free(struct event *event);
struct reported_name *reported_get(const struct change_feed *feed, struct slice key);
/* Records the event's new entry state as the last one reported for its key. */
void reported_remember(struct change_feed *feed, const struct event *event);
/* Starts the reads of changed entries that change_feed_pause() has held back. */
void events_resume(struct change_feed *feed);
void classify_free(struct change_feed *feed);

/* ---- changes_during_mount_handover.c ---- */
/* Queues the changes that a newly subscribed directory has had while the mount passed from the
 * previous process to this one. Returns false if the directory must still be listed for recent
 * changes. */
bool gap_catch_up(struct change_feed *feed, struct slice directory);
void baselines_free(struct map *baselines);

#endif
