/* committed_rename_cache: the names of directory renames that this mount has committed and
 * answered, but whose intent records still exist (rename/intent_cleanup.c). Other mounts must wait
 * at such a record, or clean it up; this mount knows the entry that will replace it. */
#ifndef TOYSTORE_FS_CORE_ENTRIES_COMMITTED_RENAME_CACHE_H
#define TOYSTORE_FS_CORE_ENTRIES_COMMITTED_RENAME_CACHE_H

#include "fs/core/entries/rename_intent.h"

struct committed_name {
    struct list link; /* in fs->decided, until the put that replaces the intent record is sent */
    struct slice key;
    struct toystore_op mark;
    const struct saved_entry *comes;
};

/* Returns the committed rename at `key`, or NULL. The result is valid until the next event. */
struct committed_name *rename_committed_at(struct fs *fs, struct slice key);
/* Sets *ret to the final entry, without a version, that will replace the committed rename's intent
 * record. The caller frees it. */
void rename_committed_entry(const struct committed_name *decided, struct seen *ret);
/* Checks whether the committed rename's intent record still exists. If not, another mount has
 * cleaned it up, and may have changed the name since. */
void rename_committed_check(struct fs *fs, const struct committed_name *decided,
                            void (*done)(void *arg, bool stands), void *arg);

#endif
