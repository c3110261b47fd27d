/* bucket_watch: keeps store/displaced_buckets.h up to date while a directory is renamed or removed.
 * For an entry that has never had bucket settings, each function calls `done` with 0 before it
 * returns. An empty key stands for no name at all. */
#ifndef TOYSTORE_FS_ENTRIES_BUCKET_WATCH_H
#define TOYSTORE_FS_ENTRIES_BUCKET_WATCH_H

#include "fs/core/store/fs_priv.h"

/* Call before `seen` goes from the key `from` to `to`, which it must not do after an error. Both
 * keys must remain valid until `done`. */
void bucket_watch_begin(struct fs *fs, const struct seen *seen, struct slice from, struct slice to,
                        void (*done)(void *arg, int error), void *arg);
/* Call when `seen` is known to be at `key`. An error leaves only a needless warning. */
void bucket_watch_end(struct fs *fs, const struct seen *seen, struct slice key,
                      void (*done)(void *arg, int error), void *arg);
/* Call instead of both when `seen` has been deleted on purpose as a bucket. */
void bucket_watch_drop(struct fs *fs, const struct seen *seen, void (*done)(void *arg, int error),
                       void *arg);

#endif
