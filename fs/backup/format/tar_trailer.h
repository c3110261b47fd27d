/* Recognizes the headers that a backup writes around its members (format.h). Pure. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_TAR_TRAILER_H
#define TOYSTORE_FS_BACKUP_FORMAT_TAR_TRAILER_H

#include "base/buf.h"

/* Returns `bytes` without the zeros at their beginning. */
struct slice trailer_skip_zeros(struct slice bytes);
/* Returns true if `blocks` begin with a tar header named "PaxHeaders/global" (PAX_GLOBAL_NAME). */
bool trailer_is_global_header(struct slice blocks);
/* Returns true if `blocks` begin like a backup of any release. */
bool trailer_is_backup(struct slice blocks);
/* Returns true if `bytes`, which are less than a block, are the beginning of a backup or of another
 * tar header. */
bool trailer_is_cut_header(struct slice bytes);
/* If *rest begins with an intact global pax header written by toystore, returns its comment, and
 * advances *rest past its blocks and the zeros behind them. Otherwise returns an empty slice. */
struct slice trailer_take_comment(struct slice *rest);
/* Returns true if tar programs write an archive without members as this many zeros. */
bool trailer_is_size_of_empty_archive(uint64_t size);

#endif
