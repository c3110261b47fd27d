/* records: reads the cluster's records that a verdict needs. */
#ifndef TOYSTORE_FS_VERDICT_RECORDS_H
#define TOYSTORE_FS_VERDICT_RECORDS_H

#include "base/buf.h"
#include "fs/core/store/store_face.h"

enum record_name {
    RECORD_LOSSES,
    RECORD_SNAPSHOTS,
    RECORD_BACKUP,
    RECORD_FAILURES,
    RECORD_INTERVALS,
    RECORD_CLOCK,
    RECORD_DISPLACED_BUCKETS,
    RECORD_TRASH,
    RECORD_QUOTAS,
    RECORD_COUNT
};

struct verdict_record {
    struct verdict_records *all;
    enum { RECORD_UNKNOWN, RECORD_ABSENT, RECORD_FOUND } state;
    struct buf value;
};

/* A zeroed struct has only unknown records. */
struct verdict_records {
    struct verdict_record items[RECORD_COUNT];
    struct store_face face;
    unsigned deadline_ms, open_reads;
    void (*done)(void *arg);
    void *arg;
};

/* Reads all records from quorums. One that cannot be read becomes unknown; until then it keeps its
 * earlier value. Calls `done` exactly once, unless this returns false: the store accepts no
 * requests. `records` must not move meanwhile. */
bool verdict_records_read(struct verdict_records *records, struct store_face face,
                          unsigned deadline_ms, void (*done)(void *arg), void *arg);
void verdict_records_clear(struct verdict_records *records);

#endif
