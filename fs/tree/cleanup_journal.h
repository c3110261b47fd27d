/* cleanup_journal: the durable cleanup notes (vfs/deletion_journal_entry.h) of one tree that is
 * being removed or copied. It is a single record, named after the tree's id in the trash list. The
 * next reaper of that tree replays it. */
#ifndef TOYSTORE_FS_TREE_CLEANUP_JOURNAL_H
#define TOYSTORE_FS_TREE_CLEANUP_JOURNAL_H

#include "fs/core/store/internal_record_io.h"

enum { JOURNAL_SIZE_MAX = 512 * 1024 };

/* Reads the cleanup journal of trash list entry `id`. Calls `done` like internal_record_read(). */
void journal_read(const struct store_face *face, uint64_t id, internal_record_done_fn *done,
                  void *arg);
/* Durably replaces the cleanup journal of trash list entry `id`, a tree being deleted or cloned, by
 * a copy of `notes`, and then calls `done`. Empty `notes` delete the journal. */
void journal_write(const struct store_face *face, uint64_t id, struct slice notes,
                   internal_record_done_fn *done, void *arg);

#endif
