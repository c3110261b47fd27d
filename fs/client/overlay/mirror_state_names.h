/* The names of a mirror receiver's state files (*notes*) and of its staging directory. A *cut* is
 * one state of the source, of which each side has a snapshot. */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_STATE_NAMES_H
#define TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_STATE_NAMES_H

#include "vfs/mirror_snapshot_name.h"

#define NOTES_DIRECTORY "mirror" /* hidden directory of the state files; see vfs_hidden() */

#define NOTE_JOURNAL  "journal"  /* the update in progress; see mirror_journal.h */
#define NOTE_DIGEST   "digest"   /* a snapshot's id, and the digest of its files' versions */
#define NOTE_LOSSES   "losses"   /* the last data loss that was checked; see lost_file_check.h */
#define NOTE_SOURCE   "source"   /* the source's identity; see struct source_record */
#define NOTE_BUCKETS  "buckets"  /* a snapshot's id, and its enum bucket_progress */
#define NOTE_VERIFY   "verify"   /* exists while S3 object versions may have lost data */
#define NOTE_REFUSALS "refusals" /* changes that object locks refused in the last run */
#define NOTE_KEPT     "kept"     /* removed buckets that locks keep; see locked_buckets.h */

/* Returns true if `name` is that of a mirror's state file of this `kind` (NOTE_*), and then sets
 * *ret_path to the hash of the receiving directory's path. */
bool note_name_parse(const char *name, const char *kind, uint32_t *ret_path);

#define STAGING_PREFIX MIRROR_STAGING_PREFIX

struct short_name {
    char text[32];
};
struct short_name staging_name(uint32_t mirror);

#endif
