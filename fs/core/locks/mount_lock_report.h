/* The report "locks" of a mount (protocol/methods.md#internal-reports). It has the facts that the
 * lock records lack: the locks under a delegation, the local waiters, and the names of the
 * files. */
#ifndef TOYSTORE_FS_CORE_LOCKS_MOUNT_LOCK_REPORT_H
#define TOYSTORE_FS_CORE_LOCKS_MOUNT_LOCK_REPORT_H

#include "base/buf.h"

struct fs;

/* Appends one page of the report of this mount's locks, without any I/O. It has the files whose
 * FILEID, in hexadecimal, is not less than `from`. */
void locks_report(struct fs *fs, struct slice from, struct buf *out);

#endif
