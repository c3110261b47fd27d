/* quotas: limits on the bytes and files below a directory (protocol/quotas.md#enforcement). A mount
 * caches the list of all quotas and the usage of those under which it writes, so a write only
 * compares two numbers in memory. Every 2 s it reports its additions and removals to the node that
 * counts the usage. With FS_QUOTAS_REPORT it only reports: its checks and waits behave as if there
 * were no quota.
 *
 * Directories are identified by the key prefix of their entries. */
#ifndef TOYSTORE_FS_QUOTAS_H
#define TOYSTORE_FS_QUOTAS_H

#include "fs/core/content/open_file_content.h"

#include "rules/quota.h"

struct inode;
struct quotas;
void quotas_new(struct fs *fs);
void quotas_free(struct fs *fs);
/* Starts reporting the pending usage changes now. The reports have ended when the file system is
 * idle. */
void quotas_flush(struct fs *fs);
/* Reads the list of quotas again, reports the pending changes, and then calls `done` with 0, also
 * if a report has failed. Calls it before returning if this file system has never read the list. */
void quotas_gather(struct fs *fs, waitq_fn *done, void *arg);

/* Returns true if this directory itself has a quota, according to the cached list. */
bool quotas_is_set(struct fs *fs, struct slice directory);
/* Returns -EDQUOT if a quota on or above the directory is exhausted; otherwise 0. */
int quotas_check(struct fs *fs, struct slice directory);
/* Returns -EDQUOT if a move into `to` meets an exhausted quota that does not also cover `from`;
 * otherwise 0. */
int quotas_check_move(struct fs *fs, struct slice from, struct slice to);
/* Prepares a quota check of `directory`. If the cached quotas or usage are missing or too old,
 * starts reading them, returns true, and calls `go` when the read has ended, successfully or not.
 * Otherwise returns false. */
bool quotas_wait(struct fs *fs, struct slice directory, waitq_fn *go, void *arg);
/* Like quotas_wait(), for a lookup that may precede a create. Readers make such lookups too, so it
 * waits only if outdated usage would refuse the create, or the first usage is being read. */
bool quotas_wait_to_create(struct fs *fs, struct slice directory, waitq_fn *go, void *arg);
/* Rereads the list of quotas if it is outdated. While a read is in flight, returns true and calls
 * `go` when it ends; otherwise returns false. Writes do not wait for a reread; they use the old
 * list. */
bool quotas_wait_for_list(struct fs *fs, waitq_fn *go, void *arg);
/* Returns the error of the last read of the list of quotas, or 0. */
int quotas_list_error(const struct fs *fs);

/* Marks the cached list of quotas and all usage figures as outdated, so that the next quotas_wait()
 * reads them again. */
void quotas_expire(struct fs *fs);

/* Accounts for an entry with `bytes` stored bytes that was created (`count` 1) or removed (-1). */
void quotas_count(struct fs *fs, struct slice directory, int count, uint64_t bytes);
/* Accounts for the name `key` of a file that has `others` further names; `count` is 1 or -1. A file
 * counts once in each quota that covers any of its names. */
void quotas_count_link(const struct inode *inode, struct slice key, int count, unsigned others);
/* Accounts for a change like quotas_count(), if it is unknown whether it alters the usage, so that
 * a recount must decide. Leaves out the quotas that also cover `other`, unless that is NULL. */
void quotas_count_unsure(struct fs *fs, struct slice directory, const struct slice *other,
                         int count, uint64_t bytes);
/* Call before changing `range` of a large file: a quota needs the exact effect on the stored size.
 * If extent pages must be fetched for that, returns true and calls `go` as content_fetch_pages()
 * does. */
bool quotas_wait_for_pages(struct content *content, struct file_range range,
                           struct content_access *access, waitq_fn *go, void *arg);
/* Accounts for a change in the content's stored size, which was `before` bytes. */
void quotas_count_resize(const struct content *content, uint64_t before);
/* Transfers a moved file's usage from the quotas above the directory `from` to those above `to`.
 * `links` is its number of names; 0 means one. */
void quotas_moved_file(struct fs *fs, struct slice from, struct slice to, uint64_t bytes,
                       unsigned links);
/* Transfers a moved directory tree's usage from the quotas above `from` to those above `to`.
 * `prefix` is that of the moved directory. The tree is measured in the background. */
void quotas_moved_tree(struct fs *fs, struct slice from, struct slice to, struct slice prefix);
/* Returns true, and calls `go` later, if a tree that has moved within the last second is still
 * being measured. A rename that waits for this has accounted for a small tree when it returns. */
bool quotas_wait_for_moved_trees(struct fs *fs, waitq_fn *go, void *arg);
/* Refreshes the usage of each quota that a directory will enter by moving from `from` to `to`, and
 * then calls `go`, possibly before returning. Call it before the move. */
void quotas_prepare_tree_move(struct fs *fs, struct slice from, struct slice to,
                              void (*go)(void *arg), void *arg);

/* Lets the quota checks of this file system disregard `files` files and `bytes` bytes in
 * `directory`, without reporting them as removed. Replaces any earlier discount. */
void quotas_discount(struct fs *fs, struct slice directory, unsigned files, uint64_t bytes);
/* Makes quota checks count the usage again that quotas_discount() has excluded, if any. With
 * `freed`, accounts for that usage (at most one file) as removed. */
void quotas_discount_end(struct fs *fs, bool freed);

/* Stops reporting this file system's usage changes, while it builds a private tree for `directory`
 * that no recount would find. Its quota checks treat the changes as made in `directory`. */
void quotas_hold(struct fs *fs, struct slice directory);
/* Resumes the usage reports that quotas_hold() has stopped, if it has. Returns the usage changes
 * since then, which no quota has counted. */
struct quota_report quotas_end_hold(struct fs *fs);
/* Adds (`count` 1) or subtracts (-1) the usage `size` of a whole tree, as from quotas_end_hold(),
 * in the quotas on and above `directory`. */
void quotas_count_tree(struct fs *fs, struct slice directory, int count,
                       const struct quota_report *size);
/* Returns -EDQUOT if a quota on or above the directory is exceeded, not just used up; otherwise 0.
 * Call it after a change has been accounted for. */
int quotas_check_excess(struct fs *fs, struct slice directory);

/* For statfs: gets the limit and free space of the tightest quota on or above the directory.
 * Returns false if there is none. */
bool quotas_space(struct fs *fs, struct slice directory, enum quota_kind kind, uint64_t *ret_size,
                  uint64_t *ret_free);

#endif
