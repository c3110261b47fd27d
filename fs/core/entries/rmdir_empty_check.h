/* rmdir_empty_check: checks that a directory is empty, and seals it, before rmdir or a rename
 * removes it.
 */
#ifndef TOYSTORE_FS_CORE_ENTRIES_RMDIR_EMPTY_CHECK_H
#define TOYSTORE_FS_CORE_ENTRIES_RMDIR_EMPTY_CHECK_H

#include "fs/core/store/fs_priv.h"

#include "rules/parent_dir_check.h"

/* Before an rmdir, *seals* the directory `seen` at `key` against new entries, by setting
 * FLAG_CLOSING, and checks that it is empty. On success `seen` is updated to the sealed version.
 * Both must remain valid until `done`. Errors: -ENOTEMPTY; -EAGAIN if the directory was changed
 * concurrently and must be read again. */
void dir_seal(struct fs *fs, struct slice key, struct seen *seen,
              void (*done)(void *arg, int error), void *arg);
/* Blocks new entries in an S3 bucket like dir_seal(). The bucket may have files, but must have no
 * object versions. */
void dir_seal_without_versions(struct fs *fs, struct slice key, struct seen *seen,
                               void (*done)(void *arg, int error), void *arg);

/* Decides from a read of a parent directory whether it still exists, like parent_judge(). The file
 * layer's read has waited for a rename in progress, and gives -ESTALE if another file has the
 * name. */
enum parent_verdict dir_seal_judge(int error, const struct seen *seen);
/* Allows new entries again in the directory `seen` at `key` (undoes dir_seal()), unless the
 * directory has changed since. */
void dir_seal_remove(struct fs *fs, struct slice key, const struct seen *seen,
                     toystore_done_fn *done, void *arg);
/* Allows new entries in the directory again, like dir_seal_remove(). With `is_flagged`, also
 * durably sets FLAG_IN_TRASH (entries/trash.h); otherwise clears that flag. */
void dir_flag_in_trash(struct fs *fs, struct slice key, const struct seen *seen, bool is_flagged,
                       toystore_done_fn *done, void *arg);

#endif
