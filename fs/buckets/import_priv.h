/* What import.c and import_file.c share. */
#ifndef TOYSTORE_FS_BUCKETS_IMPORT_PRIV_H
#define TOYSTORE_FS_BUCKETS_IMPORT_PRIV_H

#include "buckets/import.h"

/* Returns true if the bucket has wanted->versions[at], and can read its data. */
bool key_import_has(const struct key_import *key, size_t at);
/* Counts and prints a failure of the staged version, and discards its data. */
void key_import_fail_staged(struct key_import *key, const char *why);
/* Like key_import_queue(), but queues no older delete markers. */
void key_import_queue_staged(struct key_import *key);
/* Waits for the tie that key_import_tie() has started, and repeats it if necessary. */
void key_import_finish_tie(struct key_import *key);

#endif
