/* seek: where a file or directory stands now, of which only the FILEID and an old name are known.
 */
#ifndef TOYSTORE_FS_ENTRIES_SEEK_H
#define TOYSTORE_FS_ENTRIES_SEEK_H

#include "entries/look.h"

/* `key` is a name of it, and `seen` what stands there; both are borrowed. An empty key: it has
 * names in buckets alone, and `seen` is its file record. -ENOENT: it has none; -EBUSY: others
 * rename it faster than it can be found. */
typedef void seek_done_fn(void *arg, int error, struct slice key, const struct seen *seen);

enum {
    SEEK_BRIEF = 1, /* as glance(), else as look() */
    SEEK_BESIDE = 2 /* it is a small file: at last the directory of `key` is read */
};

/* Begins at `key`, unless that is empty. */
void seek(struct fs *fs, const struct toystore_op *file, struct slice key, unsigned how,
          seek_done_fn *done, void *arg);

#endif
