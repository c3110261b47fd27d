/* quotas: how much may stand below a directory (PROTOCOL 15). This mount knows all quotas and what
 * is used of those in which it changes something: so a write compares two numbers in memory. It
 * tells what it adds and removes every two seconds, to the node that counts.
 *
 * Directories go by their prefixes: the keys below which their entries stand. */
#ifndef TOYSTORE_FS_QUOTAS_H
#define TOYSTORE_FS_QUOTAS_H

#include "content/content.h"

#include "rules/quota.h"

struct quotas;
void quotas_new(struct fs *fs);
void quotas_free(struct fs *fs);

/* May there be more in the directory? 0 or -EDQUOT. */
int quotas_check(struct fs *fs, struct slice directory);
/* The same of what is moved there from another one, which may be below the same quotas. */
int quotas_check_move(struct fs *fs, struct slice from, struct slice to);
/* Is too little known to say so? Then `go` is called soon, when there is an answer, or none. */
bool quotas_wait(struct fs *fs, struct slice directory, void (*go)(void *arg), void *arg);
/* The same before a name may be made; readers come this way, too. So only where an old number
 * would refuse it, or the first one is on its way. */
bool quotas_wait_to_name(struct fs *fs, struct slice directory, void (*go)(void *arg), void *arg);
/* The same for the list of all quotas, which writes take as it is while it is read again. */
bool quotas_wait_for_list(struct fs *fs, void (*go)(void *arg), void *arg);

/* Treats the list and all usage figures as outdated, so that the next wait reads them again. */
void quotas_expire(struct fs *fs);

/* Something in the directory was made (`count` 1), or has gone (-1), of so many stored bytes. */
void quotas_count(struct fs *fs, struct slice directory, int count, uint64_t bytes);
/* What the content holds has changed; before that it had so many stored bytes. */
void quotas_follow(const struct content *content, uint64_t before);
/* A file, or a directory with all below it, is in another directory now. */
void quotas_moved_file(struct fs *fs, struct slice from, struct slice to, uint64_t bytes);
/* `prefix` is that of the moved directory. Its size is summed up, and until then the waits above
 * wait for it. */
void quotas_moved_tree(struct fs *fs, struct slice from, struct slice to, struct slice prefix);
/* Call this before such a move. `go` runs, possibly before the function returns, when the usage of
 * each quota that the directory will enter is current. */
void quotas_prepare_tree_move(struct fs *fs, struct slice from, struct slice to,
                              void (*go)(void *arg), void *arg);

/* For statfs of something in the directory: the least room that a quota leaves there; false: there
 * is none. */
bool quotas_room(struct fs *fs, struct slice directory, enum quota_kind kind, uint64_t *ret_size,
                 uint64_t *ret_free);

#endif
