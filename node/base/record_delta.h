/* record_delta: describes a value as a small change to the previous value of its key.
 *
 * A small write to a large file repeats most of the file record, and deleting a small file keeps
 * its content in the record for snapshots. Members send such records as deltas
 * (protocol/exclusive-put.md#deltas), and the store writes them as RocksDB merge operands.
 *
 * A delta is a sequence of steps, each beginning with a 32-bit little-endian word: the length times
 * two, plus one for a copy. A copy is followed by a word with its offset in the base, any other
 * step by its bytes. */
#ifndef TOYSTORE_BASE_RECORD_DELTA_H
#define TOYSTORE_BASE_RECORD_DELTA_H

#include "base/buf.h"

enum {
    /* Bytes; for a smaller value, a delta costs more than it saves. */
    RECORD_DELTA_VALUE_MIN = 2 << 10,
    RECORD_DELTA_VALUE_MAX = 64 << 10 /* maximum bytes of a delta's base, and of its result */
};

/* Appends to `out` a delta that turns `base` into `value`. */
void record_delta_make(struct buf *out, struct slice base, struct slice value);

/* Applies `delta` to `base`, and appends the resulting value to `out`. Returns false if the delta
 * is malformed or does not fit `base`. It cannot detect a wrong base of sufficient size: the
 * caller needs a checksum of the result for that. */
bool record_delta_apply(struct buf *out, struct slice base, struct slice delta);

#endif
