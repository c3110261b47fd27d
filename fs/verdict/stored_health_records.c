/* Reads the stored records that the health verdict needs; see stored_health_records.h. The record
 * of losses comes first, because its read fails at once without a quorum. The others are then left
 * unknown, instead of waiting for their deadline. */
#include "verdict/stored_health_records.h"

#include "fs/core/store/renamed_locked_buckets.h"
#include "rules/key.h"
#include "rules/loss_list.h"
#include "verdict/backup_mirror_failures.h"
#include "verdict/backup_mirror_intervals.h"
#include "tree/trash_list.h"
#include "vfs/trusted_expiry_clock.h"

static const char *const keys[RECORD_COUNT] = {[RECORD_LOSSES] = KEY_LOSSES,
                                               [RECORD_SNAPSHOTS] = KEY_HISTORY,
                                               [RECORD_BACKUP] = KEY_BACKUP,
                                               [RECORD_FAILURES] = KEY_JOB_FAILURES,
                                               [RECORD_INTERVALS] = KEY_JOB_INTERVALS,
                                               [RECORD_CLOCK] = KEY_TRUSTED_CLOCK,
                                               [RECORD_DISPLACED_BUCKETS] = KEY_DISPLACED_BUCKETS,
                                               [RECORD_TRASH] = KEY_TRASH_LIST,
                                               [RECORD_QUOTAS] = KEY_QUOTAS};

static bool submit(struct verdict_record *record, enum toystore_request_type type,
                   toystore_done_fn *done)
{
    struct verdict_records *all = record->all;
    struct toystore_request request = {.type = type,
                                       .key = slice_to_public(slice_str(keys[record - all->items])),
                                       .strict = 1,
                                       .deadline_ms = all->deadline_ms};
    bool is_accepted = all->face.submit(all->face.arg, &request, done, record) == 0;
    all->open_reads += is_accepted;
    return is_accepted;
}

static void take_result(struct verdict_record *record, const struct toystore_result *result)
{
    bool is_answer = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    record->value.size = 0;
    record->state = is_answer ? RECORD_ABSENT : RECORD_UNKNOWN;
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    record->state = RECORD_FOUND;
    buf_append(&record->value, result->versions[0].value.data, result->versions[0].value.size);
}

static void end_read(struct verdict_records *all)
{
    if (--all->open_reads == 0)
        all->done(all->arg);
}

static void read_on_result(void *arg, const struct toystore_result *result)
{
    struct verdict_record *record = arg;
    take_result(record, result);
    end_read(record->all);
}

static void losses_on_result(void *arg, const struct toystore_result *result)
{
    struct verdict_record *losses = arg;
    struct verdict_records *all = losses->all;
    take_result(losses, result);
    for (size_t i = RECORD_LOSSES + 1; i < RECORD_COUNT; i++)
        if (losses->state == RECORD_UNKNOWN ||
            !submit(&all->items[i], TOYSTORE_GET, read_on_result))
            all->items[i].state = RECORD_UNKNOWN;
    end_read(all);
}

/* If the only copy is corrupt, a stat finds the record without its value, which reads as a loss. */
static void losses_on_get(void *arg, const struct toystore_result *result)
{
    struct verdict_record *losses = arg;
    if (result->status == TOYSTORE_IO && submit(losses, TOYSTORE_STAT, losses_on_result))
        end_read(losses->all);
    else
        losses_on_result(losses, result);
}

bool verdict_records_read(struct verdict_records *records, struct store_face face,
                          unsigned deadline_ms, void (*done)(void *arg), void *arg)
{
    assert(records->open_reads == 0);
    records->face = face;
    records->deadline_ms = deadline_ms;
    records->done = done;
    records->arg = arg;
    for (size_t i = 0; i < RECORD_COUNT; i++)
        records->items[i].all = records;
    if (submit(&records->items[RECORD_LOSSES], TOYSTORE_GET, losses_on_get))
        return true;
    verdict_records_clear(records);
    return false;
}

void verdict_records_clear(struct verdict_records *records)
{
    for (size_t i = 0; i < RECORD_COUNT; i++)
        buf_free(&records->items[i].value);
    *records = (struct verdict_records){0};
}
