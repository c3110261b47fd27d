/* inode: the in-memory inodes (files, directories, links) that the kernel addresses by node id, and
 * their open handles. An open regular file has one content, shared by all handles and names.
 *
 * An inode stands for a file (FILEID), not for a name: it follows its file through a rename, and
 * all hard links lead to the same inode. A sibling after a network partition has its own inode. So
 * do two inline files that share a FILEID after an interrupted rename; the first that needs a file
 * record gets a new FILEID (content/publish_file_record.c). */
#ifndef TOYSTORE_FS_INODES_INODE_H
#define TOYSTORE_FS_INODES_INODE_H

#include "base/slab.h"
#include "fs/core/content/open_file_content.h"
#include "fs/core/entries/dentry_read.h"

#include <fcntl.h>

enum control {
    CONTROL_NONE,
    CONTROL_ROOT,
    CONTROL_REPORT,
    CONTROL_LOCATE,
    CONTROL_CONFLICTS,
    CONTROL_AT,
    CONTROL_SNAPSHOT
};

/* The kernel's dentry for a directory: the parent's node id, and a hash of the key. */
struct dir_dentry {
    uint64_t parent, key;
};

enum { PATH_PREFETCH_LOOKUPS = 3 };
/* The latest lookups in a directory, for path prefetch (inodes/path_prefetch.c). */
struct path_prefetch {
    /* node ids that the latest lookups in the directory found, newest first; 0: none */
    uint64_t next[PATH_PREFETCH_LOOKUPS];
    /* true if lookups in the directory found different nodes, or none; prefetch requires that */
    bool differs;
    uint64_t asked_ns; /* when this inode's entry, or the path below it, was last prefetched */
    /* time of the last file system request for this inode, which decides when to prefetch */
    uint64_t used_ns;
};

/* The last lookup that found a file. */
struct found_by {
    uint32_t thread;
    uint64_t key; /* hash of the directory entry's key under which a lookup last found the file */
    uint64_t at_ns;
};

/* The state that the kernel is believed to cache for a regular file. The kernel discards a reply
 * with attributes that has raced with a write, a notification or another reply, and does not report
 * that. */
struct kernel_copy {
    /* the file size that the kernel has, unless it has discarded a reply unexpectedly */
    uint64_t size;
    uint64_t size_min; /* guaranteed lower bound of the file size that the kernel has */
    uint64_t access;   /* hash of the mode, owner and group that the kernel has; 0: unknown */
    uint64_t acl;      /* hash of the access ACL that the kernel last requested; 0: none */
    /* hash of the mode, owner and group in the last reply, even a discarded one */
    uint64_t last_access;
    uint64_t last_acl; /* hash of the last access ACL sent to the kernel; survives invalidation */
    /* when the mode, owner or ACL sent to the kernel last changed, except by a local chmod; 0:
     * never */
    uint64_t changed_ns;
    /* when the last invalidation or update of the kernel's cache of this file ended */
    uint64_t notified_ns;
    /* change log sequence number of the last append that went through the page cache */
    uint64_t appended;
    /* true after a write since the last reply: the kernel requests the size before using it */
    bool size_has_expired;
    /* true while the kernel may not yet have dropped the outdated pages that an open told it to
     * drop */
    bool is_emptying;
    /* update of the kernel's pages and size that is in progress; NULL: none */
    struct kernel_refresh *refresh;
};

/* A key that leads to an inode. */
struct name {
    struct list link;
    struct slice key; /* store key of the directory entry; owned */
};

struct inode {
    struct fs *fs;
    uint64_t id; /* the node id that the kernel uses */
    /* handle in the inode pool; equals `id`, unless the node id is persistent (-o export) */
    pool_handle slot;
    uint32_t generation; /* generation number in NFS file handles, if the node id is persistent */
    uint64_t noted;      /* hash of the key that the inode's NFS handle record has; 0: unknown */
    uint64_t lookups;    /* the kernel's lookup count */
    struct list known;   /* in fs->inodes->known */
    unsigned busy; /* number of references to the inode from requests, handles and its open file */
    uint64_t number; /* overrides st_ino, to keep it stable or unique; 0: use the FILEID */
    bool is_second;  /* true if an interrupted rename has left another file with the same FILEID */
    /* the inode's known keys (struct name); the first is used to read it from the store */
    struct list names;
    /* key prefix of a directory's entries; owned; NULL: the directory's own key */
    struct slice prefix;
    /* a renamed directory's first known key, read if it has no location record; owned; NULL:
     * none */
    struct slice original;
    uint64_t named_ns; /* when the inode last got a name */
    uint64_t put_ns;   /* when this mount's last put of the file was acknowledged */
    /* this mount's renames of the file that are in progress, and their waiters */
    struct rename_pin pin;
    /* st_nlink before this mount last removed one of the file's hard links */
    unsigned links_before;
    /* when the last local unlink of a hard link was answered; UINT64_MAX: in progress */
    uint64_t unlinked_ns;
    bool gone;    /* true if no known name leads to the inode any more, or it has none yet */
    bool removed; /* true for a directory or open file that a search of the store did not find */
    /* true if the last check found this directory in a removed tree (trash_check.h) */
    bool is_in_trash;
    /* checks for a removed ancestor (trash_check.h) that began up to this time need not read this
     * directory's entry again */
    uint64_t name_checked_ns;
    /* checks for a removed ancestor (trash_check.h) that wait for this directory's entry */
    struct waitq name_waiters;
    /* For a directory in the trash in which a copy of a tree is built: the key prefix of the
     * directory into which the copy will move, and which counts as its parent. Otherwise NULL. */
    struct blob *destination;
    struct seen seen;
    /* mode bits that are hidden because the ACL in the cached file record denies them */
    uint32_t acl_withheld;
    struct list valued; /* link in fs->inodes->valued, while the inode caches seen.value */
    /* the file's data while it is open or has unpublished changes; otherwise NULL */
    struct content *content;
    uint64_t creator; /* id of the handle that created the file, perhaps closed by now; 0: none */
    uint64_t told;    /* hash of the file version whose attributes the kernel has; 0: none */
    /* the dentry under which the kernel caches this directory (inodes/kernel_dir_dentries.c) */
    struct dir_dentry told_at;
    struct path_prefetch way;
    struct found_by found_by;
    /* true if the inode has or had an inotify or fanotify watch (changes/watched_files.c) */
    bool watched;
    /* true if the last lookup of this directory's kernel dentry (`told_at`) returned this inode */
    bool shown;
    uint64_t pages;       /* hash of the file version in the kernel's page cache; 0: unknown */
    unsigned paged_opens; /* number of open handles that use the kernel's page cache */
    /* number of open handles that use the page cache and allow a writable mapping */
    unsigned mappers;
    unsigned dropping; /* page cache invalidations in progress */
    struct kernel_copy kernel;
    /* copies of the kernel's pages, to find the bytes changed through mmap; NULL: none are kept */
    struct page_diff *twins;
    /* when a program set this directory's times; earlier changes of entries leave them alone */
    int64_t times_set_ns;
    /* when any mount last set this directory's mtime; earlier changes of entries leave it alone */
    int64_t mtime_set_ns;
    enum control control;
    /* number of open handles that hold the text of this virtual file below .toystore */
    unsigned report_opens;
    uint64_t moment_us; /* CONTROL_SNAPSHOT: the snapshot's time */
    /* CONTROL_SNAPSHOT: true if fs_snapshot_enter() has been called for this directory */
    bool moment_entered;
    /* the file's lock state (locks/locks.h); NULL: not locked recently */
    struct file_locks *locked;
    /* lock history that outlives `locked`; allocated by fs/core/locks, freed with the inode; may be
     * NULL */
    struct lock_hints *lock_hints;
    bool has_mutexes; /* true for an LMDB lock file, which processes use as shared memory */
};

/* A thread whose call has just failed with ESTALE. The kernel repeats the lookup only once. */
struct open_retry {
    struct list link; /* in fs->inodes->retries */
    uint32_t thread;
    uint64_t until_ns;
    uint64_t node;    /* node id that the repeated lookup has found; 0: none yet */
    uint64_t refused; /* node id on which the call failed with ESTALE */
    /* true if a lookup since the failure has returned the node `refused` again */
    bool has_found_refused;
};

/* The inode table of a file system. */
struct inodes {
    struct pool all, handles;
    struct map by_key;    /* inodes, by the keys of their names */
    struct map by_prefix; /* directory inodes, by the key prefix of their entries */
    struct map by_place;  /* directory inodes, by kernel dentry (kernel_dir_dentries.c) */
    struct map by_file;   /* inodes of files, by FILEID */
    struct map by_node;   /* inodes with a persistent node id (-o export), by that id */
    struct map touched;   /* pending updates of directory times, by prefix (dir_times.c) */
    /* running checks that a new entry's parent exists, by key prefix (dir_recreate.c) */
    struct map parents;
    struct list unsynced; /* recently put names, oldest first (unsynced_entries.c) */
    size_t unsynced_count;
    struct slab unsynced_slab;
    struct list second_looks; /* rechecks of removed directories (rmdir_recheck.c) */
    /* true once fs_drain() has begun: failed checks that a directory exists, or is empty after
     * rmdir, are not repeated */
    bool is_ending;
    /* number of checks that a new entry's parent exists that got no answer since fs_drain() */
    size_t unchecked_parents;
    struct list known; /* non-directories that the kernel caches, in LRU order */
    size_t known_count;
    struct list valued; /* inodes that cache the value of their directory entry or file record */
    size_t valued_bytes;
    /* attributes that the kernel caches under a lease, oldest first (attr_lease.c) */
    struct list attr_grants;
    size_t attr_grant_count;
    struct list retries; /* threads that repeat a call after ESTALE (struct open_retry) */
};

/* ---- inodes/table.c ---- */

/* Creates the inode table and the root inode. */
void inodes_new(struct fs *fs);

void inodes_free(struct fs *fs);

/* ---- inodes/inode.c ---- */

/* Returns the inode with this node id; NULL if the id is stale. */
struct inode *inode_get(struct fs *fs, uint64_t id);

struct inode *inode_at(struct fs *fs, struct slice key);

/* Returns the inode with this FILEID; NULL if none is known. */
struct inode *inode_of_file(struct fs *fs, const struct toystore_op *file);

/* Returns the inode of the file `seen` if `key` is its name, or if it was opened under `key` and a
 * lookup has since found another file there. NULL: there is no such inode. */
struct inode *inode_named(struct fs *fs, struct slice key, const struct seen *seen);

/* Creates an inode without a name, and returns a reference to it. */
struct inode *inode_new(struct fs *fs);

/* Gives the inode a persistent node id, derived from its FILEID. Call it before the first
 * lookup. */
void inode_assign_persistent_id(struct inode *inode);

void inode_hold(struct inode *inode);
void inode_release(struct inode *inode);
/* Returns the key of the inode's first name; empty for the root, or if it has no name. */
struct slice inode_key(const struct inode *inode);
/* Returns the key prefix of a directory's entries. */
struct slice inode_prefix(const struct inode *inode);
/* Returns the directory whose entries have this prefix; NULL if none is known. */
struct inode *directory_at(struct fs *fs, struct slice prefix);
/* Replaces `*prefix`, the key prefix of a directory's entries, with that of its parent directory.
 * Returns false at the root, and if the parent is unknown. Outdated inodes can form a cycle, so a
 * walk must end at DIRECTORY_DEPTH_MAX. */
bool directory_step_up(struct fs *fs, struct slice *prefix);
enum { DIRECTORY_DEPTH_MAX = 4096 };
/* If the directory has several inodes, as after a move by another mount, makes this the one that
 * directory_at() returns. Call it before creating an entry in the directory: the kernel will not
 * forget this inode during the request. */
void directory_used(struct inode *inode);
/* Makes `key` a name of this inode, and of no other. */
void inode_add_name(struct inode *inode, struct slice key);
/* Removes `key` from the inode's names. */
void inode_remove_name(struct inode *inode, struct slice key);
/* Changes the inode's FILEID. An open file keeps its inode number, because programs compare the
 * results of fstat and stat. */
void inode_set_file_id(struct inode *inode, const struct toystore_op *file);

/* Caches a copy of the directory entry `seen` in the inode. If `seen` is an attributes-only read of
 * the version that is already cached, only renews that version's age. */
void inode_cache_version(struct inode *inode, const struct seen *seen);
/* Caches the version in a reply from the store, unless the reply may be older than the cache. */
void inode_cache_reply(struct inode *inode, const struct seen *seen);
/* Caches a version that this mount has just put, as already expired. Replies to reads that started
 * earlier will not replace it. */
void inode_cache_own_put(struct inode *inode, const struct seen *seen);

/* Returns true if the cached version is recent enough to use without revalidation. */
bool inode_fresh(const struct inode *inode);

/* Marks the cached version as expired. */
void inode_expire(struct inode *inode);

/* Returns true if the inode is unlinked. A directory without a name may have been renamed by
 * another mount, so it counts only after a search has failed. */
static inline bool inode_is_unlinked(const struct inode *inode)
{
    return inode->gone && (inode->removed || inode->seen.kind != TOYSTORE_DIRECTORY);
}
/* Returns true if `seen` is any version of the inode's file. */
bool inode_is(const struct inode *inode, const struct seen *seen);
/* Finds or creates the inode for the entry `seen` at `key`, and returns a reference. `parent` is
 * the node under which the kernel gets the entry; 0 if the kernel does not get it. */
struct inode *inode_for(struct fs *fs, uint64_t parent, struct slice key, const struct seen *seen);
/* Finds or creates an inode like inode_for(), for an entry that is a separate file although it
 * shares its FILEID with an inline file, as after an interrupted rename. */
struct inode *inode_for_second(struct fs *fs, uint64_t parent, struct slice key,
                               const struct seen *seen);
/* Returns a reference to the inode's content. If there is none, creates one, not yet loaded. */
struct content *inode_content(struct inode *inode);

/* ---- inodes/wait_for_rename.c ---- */
/* Marks the file as being renamed by this mount, so that reads of its names wait, and stores a
 * reference in `*ret`, until rename_unpin(). Does nothing if `*ret` is already set, or if `inode`
 * is NULL or a directory. */
void rename_pin(struct inode **ret, struct inode *inode);
void rename_unpin(struct inode **held);
static inline bool inode_is_pinned(const struct inode *inode)
{
    return inode->pin.count > 0;
}
/* If a rename has pinned the inode, returns true and calls `done` after the rename. Otherwise, or
 * if `inode` is NULL, returns false and never calls `done`. */
bool rename_pin_wait(struct inode *inode, waitq_fn *done, void *arg);

/* ---- inodes/open_file_version.c ---- */
/* Returns true if the loaded content takes precedence over the store: it has unpublished changes,
 * is being published, or has lost its name. */
bool inode_has_local_state(const struct inode *inode);
/* Returns true if the open file has unpublished changes that may now be replayed on a newer version
 * from another mount. */
bool inode_may_rebase(const struct inode *inode);
/* Returns true if the open file's loaded version is older than the inode's cached one, as while a
 * reader is in the middle of it. The inode then shows the newer version's mode, owner and ACL,
 * which the kernel uses for all permission checks. */
bool inode_holds_old_version(const struct inode *inode);
/* The request that has found a newer file version: a read or seek, or a stat or lookup. */
enum version_asker { ASKER_READS, ASKER_STATS };
/* Switches an open file to the newest version, `seen`. Unless that version only appends, the switch
 * requires that no reader is in the middle of the old one, because the kernel has read ahead.
 * `done` may run synchronously. An error changes nothing. */
void inode_switch_version(struct inode *inode, const struct seen *seen, enum version_asker asker,
                          void (*done)(void *arg, int error), void *arg);

/* Updates the inode's cached version after the open file's changes were stored as a new version. */
void inode_published(struct inode *inode);

/* Sets the ctime of the inode and of its open content, after its names have changed. */
void inode_names_changed(struct inode *inode, int64_t ctime_ns);

/* ---- inodes/mode_from_acl.c ---- */

/* Saves in the inode the mode bits that the ACL of the entry `seen` denies. Call it before caching
 * `seen`, whose file record may later be dropped from the cache. */
void reduced_mode_note_version(struct inode *inode, const struct seen *seen);
/* Saves in the inode the mode bits that the ACL of the file state `image` denies. Use it for a
 * version that this mount has published, which is cached without its file record. */
void reduced_mode_note_image(struct inode *inode, const struct image *image);
/* Returns the mode to report for the file state `image` (NULL: the inode's cached version). With
 * config.hides_acls, it lacks the permissions that the ACL denies. */
uint32_t inode_shown_mode(const struct inode *inode, const struct image *image);
/* Returns true if the mode in the listed entry `seen` may be reported as it is. It may not if the
 * entry's ACL, which listings lack, could reduce it (config.hides_acls). */
bool reduced_mode_is_listed(const struct fs *fs, const struct seen *seen);

/* ---- inodes/kernel_cache.c ---- */

/* Returns the number of bytes that the file occupies in the store. */
uint64_t inode_stored(const struct inode *inode);

void inode_stat(const struct inode *inode, struct stat *attr);
/* Fills `attr` for a reply to the kernel, which caches attributes briefly, and records which file
 * version the kernel got, for inode_check_attr(). */
void inode_reply_attr(struct inode *inode, struct stat *attr);
/* Like inode_reply_attr(), but reports the earlier link count if the request arrived, at
 * `asked_ns`, before the reply to this mount's last unlink of a hard link. */
void inode_reply_attr_since(struct inode *inode, uint64_t asked_ns, struct stat *attr);

/* Fills `attr` for the reply to a chmod or chown. */
void inode_reply_own_access(struct inode *inode, struct stat *attr);

/* Answers a request with the inode's node id and attributes, and counts that as a lookup. */
void answer_entry(struct inode *inode, fs_done_fn *done, void *arg);

/* Records that the kernel sets its cached size of the file to `size`. The next function records
 * that the kernel raises that size to `end`. */
void inode_note_resized(struct inode *inode, uint64_t size);
void inode_note_extended(struct inode *inode, uint64_t end);
/* Records the access ACL, possibly empty, that the kernel gets for its permission checks. */
void inode_note_acl(struct inode *inode, struct slice acl);
/* Returns true if the kernel caches a different mode or owner than the open file has, or, with
 * `needs_size`, a larger size. Only a reply with attributes corrects that. */
bool inode_needs_reply(const struct inode *inode, bool needs_size);
/* Returns true if the kernel's cached size of the file is larger than the actual size. */
bool inode_is_oversized(const struct inode *inode);
/* Returns true if the kernel caches a different mode, owner or ACL than the open file has. */
bool inode_is_misjudged(const struct inode *inode);
/* The longest time that a thread is assumed to take from a permission check to its open. */
enum { CHECK_TO_OPEN_MS = 1000 };
/* Returns true if the kernel may have checked the permissions for an open, which arrived at
 * `asked_ns`, against an outdated mode, owner or ACL, even if a reply to another thread has since
 * corrected them. */
bool inode_was_misjudged(struct inode *inode, uint64_t asked_ns);

/* Invalidates the kernel's cached attributes. */
void inode_invalidate_attr(struct inode *inode);
/* Invalidates the kernel's cached attributes at an open, unless they are of the current version and
 * under a lease. */
void inode_check_attr(struct inode *inode);
/* Invalidates a range of the kernel's page cache (size 0: to the end). Calls `done` (may be NULL)
 * when the pages are gone, possibly synchronously. */
void inode_drop_pages(struct inode *inode, uint64_t offset, uint64_t size, void (*done)(void *arg),
                      void *arg);
/* Invalidates the kernel's attributes and a range of its pages after a request that changes data
 * has failed: the kernel keeps the bytes of a refused write, and skips its own invalidation after
 * a failed copy. Calls `done` like inode_drop_pages(), but after `wait_ms` at the latest unless
 * that is 0: if the request holds the lock of a page, the invalidation can end only after the
 * reply. */
void inode_drop_failed(struct inode *inode, uint64_t offset, uint64_t size, unsigned wait_ms,
                       void (*done)(void *arg), void *arg);
/* Calls `done` when all earlier page invalidations and refreshes have completed, possibly
 * synchronously. */
void inode_wait_dropped(struct inode *inode, void (*done)(void *arg), void *arg);

/* ---- inodes/kernel_refresh.c. Each `done` gets 0, possibly synchronously. A request that holds a
 * page lock, or blocks writeback, must not wait: a cached write, a read, a truncation. ---- */
/* Whether a reply with attributes waits for the refresh of the kernel's pages and size. */
enum refresh_cause { REFRESH_BEFORE_REPLY, REFRESH_IN_BACKGROUND };
/* Starts updating the kernel's cached pages and size to match the open file as this mount sees
 * it. */
void inode_refresh_kernel(struct inode *inode, enum refresh_cause cause);
/* Calls `done` when the updates of the kernel's pages and size that were started so far have
 * ended. */
void inode_wait_refreshed(struct inode *inode, waitq_fn *done, void *arg);
/* Calls `done` when the kernel's pages and size are current enough to answer a LOOKUP or
 * GETATTR. */
void inode_refresh_for_attr(struct inode *inode, waitq_fn *done, void *arg);
/* For an open: calls `done` when the kernel's cached size is at least the file's, and no update of
 * the kernel's pages or size is in progress. */
void inode_refresh_for_open(struct inode *inode, waitq_fn *done, void *arg);

/* ---- inodes/attr_lease.c ---- */
/* Returns true if no other mount can have changed the version that the inode shows. */
bool inode_is_leased(const struct inode *inode);
/* Returns true if the inode's cached version may answer an open or a GETATTR without revalidation.
 * Stricter than inode_fresh(), because these requests need not follow a lookup. */
bool inode_is_current(const struct inode *inode);
/* Returns true if the kernel may cache the inode's attributes for FS_ATTR_MS from now. */
bool inode_grant_attr(struct inode *inode);
/* Invalidates the kernel's cached attributes of the files that depend on the lease with this hash
 * (struct fs_lease). */
void attr_grants_revoke(struct fs *fs, uint64_t hash);
void attr_grants_free(struct fs *fs);

/* ---- inodes/mmap_writeback_diff.c: page copies, so that writeback stores only the changed bytes
 * ---- */
/* Starts keeping copies of the pages that the kernel caches of the file, until the file is closed,
 * so that mmap writeback can skip unchanged bytes. Returns true if this call started it; the
 * kernel's present pages are then invalidated. */
bool page_diff_begin(struct inode *inode);
void page_diff_end(struct inode *inode);
/* After a read, updates this mount's copies of the kernel's pages, against which mmap writeback is
 * compared. The next two do so after a write and after the zeroing of a range. */
void page_diff_note_read(struct inode *inode, uint64_t offset, const struct iovec *iov,
                         size_t count);
void page_diff_note_write(struct inode *inode, uint64_t offset, struct slice bytes);
void page_diff_note_zeroed(struct inode *inode, uint64_t first, uint64_t end);
/* Applies a writeback from the kernel to the file's content, like content_write(), but skips the
 * bytes that are unchanged from this mount's copy of the page. */
void page_diff_write_back(struct inode *inode, uint64_t offset, struct slice bytes, unsigned how);

/* ---- inodes/revalidate.c ---- */
/* Reads the inode from the store, under any name that still leads to it: another mount may have
 * renamed it, or removed a hard link. Errors: -ENOENT if no name is left; -ESTALE if the name now
 * refers to another file (both mark a directory as `removed`); -EBUSY if other mounts rename a
 * directory faster than it can be found. */
void inode_revalidate(struct inode *inode, dentry_read_done_fn *done, void *arg);
/* Like inode_revalidate(), but reads only the attributes, with dentry_stat(). */
void inode_revalidate_attr(struct inode *inode, unsigned deadline_ms, dentry_read_done_fn *done,
                           void *arg);
/* Returns true for an open file that has lost all names known to this mount, but may have
 * others. */
bool inode_needs_search(const struct inode *inode);

/* ---- inodes/path_prefetch.c ---- */
/* Records a lookup in the directory. `found` is NULL if the name did not exist. */
void path_prefetch_record(struct inode *directory, const struct inode *found);
/* Prefetches the entries that were last looked up below the inode, if their leases have expired.
 * Call it at each request for the inode. */
void path_prefetch_start(struct inode *inode);

/* ---- inodes/kernel_dir_dentries.c: directories, by kernel dentry (parent node and key) ---- */
/* Returns the directory that the kernel last got for this dentry; NULL if none. */
struct inode *dir_dentry_get(struct fs *fs, uint64_t parent, struct slice key);
/* Records the dentry (`parent`, `key`) under which the kernel caches the directory, at its first
 * lookup or after a rename by the kernel. */
void dir_dentry_set(struct inode *inode, uint64_t parent, struct slice key);

/* Removes the directory from the dentry index, when the kernel has forgotten it. */
void dir_dentry_clear(struct inode *inode);

/* Records the result of a lookup of this dentry. `found` is NULL if it was not a directory. */
void dir_dentry_note_lookup(struct fs *fs, uint64_t parent, struct slice key,
                            const struct inode *found);
/* Returns the node of the directory that the kernel now has at this dentry; 0 if none. */
uint64_t dir_dentry_current_node(struct fs *fs, uint64_t parent, struct slice key);
/* Returns true if `seen`, which is about to be removed or replaced, is not the directory `node`.
 * The kernel would then mark the wrong directory as dead. */
bool dir_dentry_is_stale(struct fs *fs, uint64_t node, const struct seen *seen);

/* ---- inodes/evict.c ---- */
/* Increments the inode's lookup count, when a reply returns it to the kernel. The first lookup may
 * change `inode->id`. */
void inode_count_lookup(struct inode *inode);
/* Asks the kernel, asynchronously, to drop the dentries of a file. */
void inode_forget_names(const struct inode *inode);

/* Asks the kernel, asynchronously, to drop the file's dentry for `key`. */
void inode_forget_name(const struct inode *inode, struct slice key);

/* Removes an inode that is about to be freed from the LRU list. */
void inode_note_freed(struct inode *inode);

/* Returns true if dropping a dentry with this name could unmount a file system at or below it. */
bool name_mounted(const struct fs *fs, struct slice name);

/* ---- requests/attribute_change.c ---- */
/* Applies the changes to the inode's file or directory, and takes ownership of the data that they
 * refer to. `by_handle`: they come through an open file, whose close reports failures. `thread` is
 * the caller; 0 if unknown. Errors: -EPERM or -EROFS if the inode cannot be changed. */
void inode_change(struct inode *inode, const struct change *changes, size_t count, bool by_handle,
                  uint32_t thread, void (*done)(void *arg, int error), void *arg);

/* Returns which set-uid and set-gid bits a change of the file by `caller` must clear, as CLEAR_
 * bits (content/unpublished_change_log.h). */
unsigned inode_set_id_to_clear(const struct inode *inode, struct fs_caller caller);

/* ---- inodes/dir_times.c: batched updates of directory times; `directory` is a key prefix ---- */
/* Schedules an update of the directory's times, because an entry was created or removed at `at_ns`.
 * `known` has the directory's cached attributes, or is NULL. */
void dir_times_update(struct fs *fs, struct slice directory, int64_t at_ns,
                      const struct toystore_attributes *known);
/* Call before `seen` becomes the cached version of `directory`. If `seen` has another mount's
 * change, adds 1 ns to this mount's pending update of the directory's times. Otherwise the times
 * would not change if the other mount's clock is slower. */
void dir_times_on_version(struct inode *directory, const struct seen *seen);
/* Call when `thread` opens `directory`. A root directory without a stored record has no times that
 * other mounts could change. So each listing by an NFS server advances the root's times, which
 * makes NFS clients list it again. */
void dir_times_on_listing(struct inode *directory, uint32_t thread);
/* Returns the directory's stored timestamp `known_ns`, adjusted for entry changes by this mount
 * whose update of the directory's times is still pending. */
int64_t dir_times_effective(struct fs *fs, struct slice directory, int64_t known_ns);
/* Returns the directory's stored mtime `known_ns`, adjusted for a pending local update, unless
 * another mount has set the mtime since the last local change. */
int64_t dir_times_effective_mtime(struct fs *fs, struct slice directory, int64_t known_ns);
/* Discards the pending update of the directory's times, because a program sets the times
 * explicitly. Calls `done` when no put of the times is in flight, possibly synchronously. */
void dir_times_discard(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                       void *arg);
/* Before an rmdir, postpones the pending put of the directory's times, which would conflict with
 * the removal. Calls `done` when no put is in flight. If the directory stays, dir_times_put_now()
 * ends the delay. */
void dir_times_postpone(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                        void *arg);
void dir_times_put_now(struct fs *fs, struct slice directory);
/* Puts the pending update of the directory's times now, durably. Calls `done` when no put is in
 * flight, possibly synchronously. */
void dir_times_sync(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                    void *arg);
void dir_times_flush(struct fs *fs); /* puts the pending times of all directories now */
/* Puts the pending times of all directories now, and returns the number of directories with a put
 * in flight. Calls `done` once for each of them when its puts have ended, never before
 * returning. */
size_t dir_times_flush_and_wait(struct fs *fs, void (*done)(void *arg, int error), void *arg);
void dir_times_free(struct fs *fs);

/* ---- inodes/parent_update_and_inherit.c: effects of an entry on its directory, and the reverse
 * ---- */
/* Records that the entry `key` changed at `at_ns`: schedules an update of its directory's times,
 * and remembers the name for an fsync of that directory. */
void parent_changed(struct fs *fs, struct slice key, int64_t at_ns);
void parents_free(struct fs *fs);
/* Returns the initial attributes of a new entry in `parent`. The caller owns the extended
 * attributes (NULL: none). */
struct toystore_attributes fresh_attributes(struct inode *parent, mode_t mode,
                                            struct fs_caller caller, struct blob **ret_xattrs);

/* ---- inodes/unsynced_entries.c: names that this mount put recently, for an fsync of their
 * directory
 * ---- */
struct firm;
void unsynced_note(struct fs *fs, struct slice key);
void unsynced_add(struct fs *fs, struct slice directory, struct firm *sync_set);
/* After the loss of the unsynced entry `key` was reported, forgets its version, so that the loss
 * does not also fail the next fsync of its directory. */
void unsynced_lost(struct fs *fs, struct slice key);
/* After an fsync of the directory that began at `asked_ns`, drops the names that were put earlier
 * from the list of unsynced names. */
void unsynced_synced(struct fs *fs, struct slice directory, uint64_t asked_ns);
void unsynced_free(struct fs *fs);

/* ---- inodes/rmdir_recheck.c ---- */
enum removal_quorum {
    REMOVAL_MAYBE_SLOPPY,
    REMOVAL_STRICT
}; /* The quorum of the listing by which rmdir found a directory empty. */
/* Schedules another listing of the key prefix `directory` after rmdir of `name`. If a concurrent
 * create has left an entry in it, the directory is recreated. */
void second_look(struct fs *fs, struct slice name, struct slice directory,
                 enum removal_quorum quorum);
void second_looks_free(struct fs *fs);

/* ---- handles ---- */
struct dir;

/* The evidence that a handle is a shell redirection; see inodes/application_workarounds.h. */
struct redirection_signs {
    uint64_t program; /* hash of the opener's program name; 0: unknown, or not needed */
    /* true if no close before the first write came from the thread that opened the file */
    bool only_inheritors;
    /* true if the handle is assumed to be a shell redirection, because the first writer could not
     * be inspected */
    bool is_assumed;
    uint64_t start, end; /* byte range of the handle's latest write */
};

struct handle {
    uint64_t id;
    struct inode *inode; /* reference to the inode of the open file or directory */
    struct content *content;
    int flags;
    /* true for a shell's `>` redirection; before the first write: if it may be one */
    bool redirection;
    struct redirection_signs signs;
    bool written, flushed, made, truncates, direct;
    /* true if no program has yet learned whether the handle's changes were stored */
    bool unconfirmed;
    /* true if a change of attributes by the opener has returned before its publication */
    bool has_deferred;
    /* true if the handle has started reading, and has not reached the end of the file */
    bool reading;
    /* true if another mount may have taken a lock that was held through this handle */
    bool lock_lost;
    uint32_t pid;     /* id of the thread that opened the file */
    uint32_t writer;  /* the thread that wrote first; 0: unknown */
    uint32_t process; /* id of the process that opened the file; 0: unknown */
    bool traced;      /* true once the opener's process id has been looked up */
    /* sequence number of this handle's O_TRUNC truncation in the file's change log */
    uint64_t truncated;
    /* number of the file's failed publications that were reported to this handle */
    uint64_t failures_told;
    /* errno of a background failure that a write has already returned; fsync and close report it
     * too */
    int owed;
    uint64_t read_next; /* offset of the next sequential read */
    /* the handle's latest append, while it has no reply yet (requests/write.c) */
    struct writing *last_append;
    struct window read_window;
    char *text; /* the contents of an open virtual file below .toystore, such as a report */
    struct dir *dir;
};

/* ---- inodes/open_file_handle.c ---- */

/* Creates a handle for one open of the inode. Returns NULL if too many handles are open. */
struct handle *handle_new(struct inode *inode, int flags);

/* Returns the handle with this id; NULL if it has been closed. */
struct handle *handle_get(const struct fs *fs, uint64_t id);

/* Adds `count` (+1 or -1) to the inode's `paged_opens` and `mappers`, as far as the handle uses the
 * page cache and allows a writable mapping. */
void handle_count_paged(const struct handle *handle, int count);

void handle_free(struct fs *fs, struct handle *handle);
static inline bool handle_writable(const struct handle *handle)
{
    return (handle->flags & O_ACCMODE) != O_RDONLY;
}
/* Returns the result of an operation on the handle: `error`, or else a background failure that was
 * not yet reported to it. A handle that has neither written nor deferred a change gets such a
 * failure only if `whole` is set, as for fsync, which covers the whole file. `handle` may be
 * NULL. */
int handle_result(const struct handle *handle, int error, bool whole);
/* Returns the error with which a new operation on the handle must fail, or 0: -EIO after a lost
 * lock, or else a background failure, as handle_result() does. If a chunk could not be stored, this
 * discards the unpublished changes. */
int handle_failure(const struct handle *handle);
/* If `error` is negative, marks all failures so far as reported to the handle. Returns `error`.
 * Call it for a write or fsync, but not for FLUSH: a child process closes its inherited descriptors
 * at exec and exit without checking the result. */
int handle_mark_reported(struct handle *handle, int error);

/* Returns the writable handle with which `thread` has created the file, unless a descriptor of it
 * has been closed. Otherwise returns NULL. */
struct handle *handle_of_creator(const struct inode *inode, uint32_t thread);

/* Call when the handle is closed. If no program has learned whether its changes were stored, makes
 * sure that their loss is reported (content_report_loss()), now or when it happens. */
void handle_leave_changes(struct handle *handle);

/* Returns true if the handle's FLUSH or RELEASE must publish the file's content. */
bool handle_close_publishes(const struct handle *handle);

/* ---- dir_recreate.c ---- */
/* Call after creating `key`: checks that its parent exists, and recreates it otherwise. Calls
 * `done` (may be NULL) with 0 when the parent exists or cannot be checked, possibly synchronously.
 * In the second case, the check is repeated in the background. */
void parent_check(struct fs *fs, struct slice key, waitq_fn *done, void *arg);
/* Repeats all postponed checks of parent_check() now, because the process is about to end. */
void parents_flush(struct fs *fs);

#endif
