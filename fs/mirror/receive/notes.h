/* The receiver's own files about a directory. They are kept in a hidden directory of the cluster,
 * so they are in no cut, and a receiver on any machine finds them. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_NOTES_H
#define TOYSTORE_FS_MIRROR_RECEIVE_NOTES_H

#include "base/blob.h"
#include "mirror/run.h"

#define NOTES_DIRECTORY "mirror" /* for vfs_hidden() */

#define NOTE_JOURNAL  "journal"  /* see journal.h */
#define NOTE_DIGEST   "digest"   /* a cut and the version digest of its snapshot */
#define NOTE_LOSSES   "losses"   /* see lost.h */
#define NOTE_SOURCE   "source"   /* see struct source_record */
#define NOTE_BUCKETS  "buckets"  /* a cut and its enum bucket_progress */
#define NOTE_VERIFY   "verify"   /* while it exists, versions may have lost data */
#define NOTE_REFUSALS "refusals" /* those of the last run; see buckets/refusals.h */
#define NOTE_KEPT     "kept"     /* see kept_buckets.h */

/* Returns true if `name` is the file name of a note of this kind, and then sets *ret_path to the
 * hash of its receiver's path. */
bool note_name_parse(const char *name, const char *kind, uint32_t *ret_path);

/* Returns the contents of a note, or NULL if there is none. */
struct blob *note_read(const struct run *run, const char *kind);
/* Both are atomic and durable. */
void note_write(const struct run *run, const char *kind, struct slice bytes);
void note_remove(const struct run *run, const char *kind);

#endif
