/* Internal functions of the import of S3 object versions (import.c, import_current_object.c). */
#ifndef TOYSTORE_FS_BUCKETS_IMPORT_PRIV_H
#define TOYSTORE_FS_BUCKETS_IMPORT_PRIV_H

#include "buckets/import.h"

/* Returns true if the target bucket already has the object version key->wanted->versions[at], and
 * can read its data. */
bool key_import_has(const struct key_import *key, size_t at);
/* Counts and prints a failure of the object version that is being written, and discards its
 * data. */
void key_import_fail_staged(struct key_import *key, const char *why);
/* Queues the object version whose data was just written. Unlike key_import_queue(), it queues no
 * older delete markers. */
void key_import_queue_staged(struct key_import *key);
/* Waits until key_import_tie() has recorded which version the file at an S3 object's path is a copy
 * of. Retries if the file has changed meanwhile, and counts a failure if that does not succeed. */
void key_import_finish_tie(struct key_import *key);

#endif
