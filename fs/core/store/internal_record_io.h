/* internal_record_io: reads and changes one small record below .toystore/, with a strict quorum.
 * Callbacks run exactly once, and never before the function that took them returns. */
#ifndef TOYSTORE_FS_CORE_STORE_INTERNAL_RECORD_IO_H
#define TOYSTORE_FS_CORE_STORE_INTERNAL_RECORD_IO_H

#include "base/buf.h"
#include "fs/core/store/store_interface.h"

/* Receives the result of a read or update of an internal record. `error` is 0 or a negative errno,
 * and then `why` has the cause in words. `value` is the record's value after the call, and is empty
 * if there is no record. Both are borrowed. */
typedef void internal_record_done_fn(void *arg, int error, const char *why, struct slice value);

enum { INTERNAL_RECORD_KEEP = 1 };
/* Appends the record's next value to `out` and returns 0; no bytes delete the record. Returns
 * INTERNAL_RECORD_KEEP to succeed without a change, or a negative errno to fail. */
typedef int internal_record_edit_fn(void *arg, struct slice value, struct buf *out);

enum internal_record_sync { INTERNAL_RECORD_DURABLE, INTERNAL_RECORD_UNSYNCED };

/* Reads the record at `key`, from a snapshot if `face` is that of a snapshot. Copies *face. */
void internal_record_read(const struct store_face *face, const char *key,
                          internal_record_done_fn *done, void *arg);
/* Reads the record, calls `edit`, and puts its result by compare-and-swap. Repeats all of it after
 * a conflict, and fails with -EAGAIN after too many. After -ETIMEDOUT the change may still occur.
 */
void internal_record_update(const struct store_face *face, const char *key,
                            enum internal_record_sync sync, internal_record_edit_fn *edit,
                            internal_record_done_fn *done, void *arg);

#endif
