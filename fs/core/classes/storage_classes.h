/* storage_classes: finds the storage class of a file that is being written (storage_class_list.h).
 *
 * The list is read before the first write that makes an open file large, and again in the
 * background every 5 s while files are written. If it cannot be read within a second, the previous
 * list applies, or else the default: compressed copies, which is never less safe. */
#ifndef TOYSTORE_FS_CORE_CLASSES_STORAGE_CLASSES_H
#define TOYSTORE_FS_CORE_CLASSES_STORAGE_CLASSES_H

#include "fs/core/content/open_file_content.h"

void classes_new(struct fs *fs);
void classes_free(struct fs *fs);

/* Call before writing to the open file up to offset `end`. Returns true if the list of storage
 * classes must be read first, and then calls `go` when that read has ended, successfully or not. */
bool classes_wait(struct content *content, uint64_t end, waitq_fn *go, void *arg);
/* Reads the list of storage classes from the store, and calls `go` with the error of that read. */
void classes_read(struct fs *fs, waitq_fn *go, void *arg);
/* Returns true if the directory with this prefix has a class of its own in the cached list. */
bool classes_is_set(struct fs *fs, struct slice directory);
/* Gives the open file's next chunks the storage class of its directory, from the cached list. */
void classes_apply(struct content *content);

#endif
