/* The part of the vfs for jobs whose cleanups must survive a crash.
 *
 * The removal of a large file's name is followed by background work: its file record is deleted,
 * and then its chunks. A job stores a note (deletion_journal_entry.h) before the removal, and keeps
 * it until that work has ended. The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_RESUMABLE_DELETION_H
#define TOYSTORE_FS_VFS_VFS_RESUMABLE_DELETION_H

#include "vfs/deletion_journal_entry.h"
#include "vfs/vfs.h"

/* Encodes a journal entry with which vfs_resume_cleanup() can free the data of `path` if a crash
 * follows its removal. The entry is in the result's `bytes`; empty if none is needed. */
void vfs_note_removal(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
/* Resumes deleting the record and chunks of the file in `note`, if the file has no name left. */
void vfs_resume_cleanup(struct vfs *vfs, const struct cleanup_note *note, vfs_done_fn *done,
                        void *arg);

/* Returns the number of failed requests so far, as the `mark` for vfs_finish_cleanups(). */
uint64_t vfs_cleanup_mark(const struct vfs *vfs);
/* Deletes the records and chunks of removed files now, without the grace period for readers. Fails
 * if any request went unanswered since vfs_cleanup_mark() returned `mark`, because some may then
 * remain. One such call at a time. */
void vfs_finish_cleanups(struct vfs *vfs, uint64_t mark, vfs_done_fn *done, void *arg);

#endif
