/* Reads the stored records that the health verdict needs: losses, snapshots, backups, quotas and so
 * on. */
#ifndef TOYSTORE_FS_VERDICT_STORED_HEALTH_RECORDS_H
#define TOYSTORE_FS_VERDICT_STORED_HEALTH_RECORDS_H

#include "base/buf.h"
#include "fs/core/store/store_interface.h"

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

/* The stored records from which the cluster's health is judged. In a zeroed struct, all are
 * RECORD_UNKNOWN. */
struct verdict_records {
    struct verdict_record items[RECORD_COUNT];
    struct store_face face;
    unsigned deadline_ms, open_reads;
    void (*done)(void *arg);
    void *arg;
};

/* Reads the stored records from which the cluster's health is assessed, with quorum gets. Each
 * keeps its earlier value until its get ends, and becomes unknown if that fails. Calls `done`
 * exactly once, unless this returns false because the store accepts no requests. `records` must not
 * move meanwhile. */
bool verdict_records_read(struct verdict_records *records, struct store_face face,
                          unsigned deadline_ms, void (*done)(void *arg), void *arg);
void verdict_records_clear(struct verdict_records *records);

#endif
