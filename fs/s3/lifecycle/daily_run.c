/* The daily run of lifecycle rules. Every S3 server watches the trusted clock. After midnight UTC,
 * the first one claims the day in a shared record (daily_run_record.h), runs the reaper, adds a
 * summary to the log of administrative changes, and marks the day as done.
 *
 *   IDLE -> REAPING -> REPORTING -> IDLE
 *
 * One timer drives all states, and at most one request of this file is in progress. While REAPING,
 * it renews the claim; another server takes over one that has run out. While REPORTING, it retries.
 */
#include "s3/lifecycle/lifecycle.h"

#include "base/hash.h"
#include "rules/admin_change_log.h"
#include "s3/lifecycle/expiry_pass.h"
#include "fs/core/store/internal_record_io.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

enum { TICK_MAX_MS = 5000, TICKS_PER_DAY_MIN = 40 };

struct s3_lifecycle {
    struct toystore *node;
    struct store_face face;
    struct vfs *vfs;
    uint64_t id;
    uint64_t timer; /* the timer of the next step; 0 while a request is in progress */
    enum { IDLE, REAPING, REPORTING } state;
    struct daily_time time;
    bool has_claimed;           /* true if the last edit of the record claimed the day's run */
    struct daily_record record; /* the run's record as last read; the reaper adds to its totals */
    struct reaper reaper;
    char name[ADMIN_WORD_MAX + 1];
};

static void daily_on_timer(void *arg);

static void daily_wait(struct s3_lifecycle *daily)
{
    uint64_t tick_ms = min_u64(TICK_MAX_MS, daily->time.day_s * 1000 / TICKS_PER_DAY_MIN);
    daily->timer = daily->face.after(daily->face.arg, (unsigned)tick_ms, daily_on_timer, daily);
}

static void daily_update(struct s3_lifecycle *daily, const char *key, internal_record_edit_fn *edit,
                         internal_record_done_fn *done)
{
    internal_record_update(&daily->face, key, INTERNAL_RECORD_DURABLE, edit, done, daily);
}

/* ---- reporting ---- */

static void take_own_name(void *arg, const struct toystore_member *member)
{
    struct s3_lifecycle *daily = arg;
    if (daily->name[0] == '\0') /* this node comes first */
        snprintf(daily->name, sizeof daily->name, "%s", member->name);
}

/* Adds the run's summary to the administrative log. All attempts of a day revise one entry. */
static int log_edit(void *arg, struct slice value, struct buf *out)
{
    struct s3_lifecycle *daily = arg;
    char text[ADMIN_TEXT_MAX + 1];
    struct admin_list list;
    daily_record_describe(&daily->record, daily->reaper.failure, text, sizeof text);
    daily->name[0] = '\0';
    toystore_members(daily->node, take_own_name, daily);
    struct admin_entry entry = {.id = hash64_seeded(slice_str(KEY_LIFECYCLE), daily->record.day),
                                .revision = daily->record.attempts,
                                .time_us = (uint64_t)daily->face.wall_ns(daily->face.arg) / 1000,
                                .topic = slice_str("lifecycle"),
                                .text = slice_str(text),
                                .node = slice_str(daily->name)};
    admin_list_decode(value, &list);
    bool changed = admin_list_add(&list, &entry);
    admin_list_encode(&list, out);
    admin_list_free(&list);
    return changed ? 0 : INTERNAL_RECORD_KEEP;
}

/* Stores this server's copy of the daily record, unless another server has taken over the run. */
static int store_edit(void *arg, struct slice value, struct buf *out)
{
    struct s3_lifecycle *daily = arg;
    struct daily_record stored;
    daily_record_decode(value, &stored);
    if (stored.owner != daily->id)
        return INTERNAL_RECORD_KEEP;
    daily_record_encode(&daily->record, out);
    return 0;
}

static void report_on_stored(void *arg, int error, const char *why, struct slice value)
{
    struct s3_lifecycle *daily = arg;
    (void)why;
    (void)value;
    if (error == 0)
        daily->state = IDLE;
    daily_wait(daily);
}

static void report_on_logged(void *arg, int error, const char *why, struct slice value)
{
    struct s3_lifecycle *daily = arg;
    (void)why;
    (void)value;
    if (error < 0) {
        daily_wait(daily);
        return;
    }
    daily_record_set(&daily->record,
                     daily->record.totals[TOTAL_FAILURES] > 0 ? DAILY_FAILED : DAILY_DONE,
                     daily->time);
    daily_update(daily, KEY_LIFECYCLE, store_edit, report_on_stored);
}

static void report(struct s3_lifecycle *daily)
{
    uint64_t any = 0;
    for (size_t i = 0; i < TOTAL_COUNT; i++)
        any |= daily->record.totals[i];
    if (any != 0 || daily->record.attempts > 1)
        daily_update(daily, KEY_ADMIN_LOG, log_edit, report_on_logged);
    else /* no bucket has rules */
        report_on_logged(daily, 0, NULL, slice_of(NULL, 0));
}

/* ---- claiming ---- */

static void daily_on_reaped(void *arg)
{
    struct s3_lifecycle *daily = arg;
    assert(daily->state == REAPING);
    daily->state = REPORTING;
    if (daily->timer != 0) {
        daily->face.cancel(daily->face.arg, daily->timer);
        daily_on_timer(daily);
    }
}

static int claim_edit(void *arg, struct slice value, struct buf *out)
{
    struct s3_lifecycle *daily = arg;
    daily_record_decode(value, &daily->record);
    daily->has_claimed = daily_record_claim(&daily->record, daily->id, daily->time);
    if (!daily->has_claimed)
        return INTERNAL_RECORD_KEEP;
    daily_record_encode(&daily->record, out);
    return 0;
}

static void claim_on_stored(void *arg, int error, const char *why, struct slice value)
{
    struct s3_lifecycle *daily = arg;
    (void)why;
    (void)value;
    if (error == 0 && daily->has_claimed) {
        daily->state = REAPING;
        reaper_start(&daily->reaper, daily->vfs, &daily->face, daily->record.totals,
                     daily_on_reaped, daily);
    }
    daily_wait(daily);
}

static void renewal_on_stored(void *arg, int error, const char *why, struct slice value)
{
    (void)error; /* at worst, another server runs too */
    (void)why;
    (void)value;
    daily_wait(arg);
}

static void daily_on_clock(void *arg, int error, const char *why, const struct trusted_time *time)
{
    struct s3_lifecycle *daily = arg;
    (void)why;
    if (error < 0) { /* usually no bucket has ever had rules */
        daily_wait(daily);
        return;
    }
    daily->time.now_s = (uint64_t)(time->earliest_ns / NS_PER_SECOND);
    daily->time.most_s = (uint64_t)(time->latest_ns / NS_PER_SECOND);
    switch (daily->state) {
    case IDLE:
        daily_update(daily, KEY_LIFECYCLE, claim_edit, claim_on_stored);
        break;
    case REAPING:
        daily_record_set(&daily->record, DAILY_RUNNING, daily->time);
        daily_update(daily, KEY_LIFECYCLE, store_edit, renewal_on_stored);
        break;
    case REPORTING:
        report(daily);
        break;
    }
}

static void daily_on_timer(void *arg)
{
    struct s3_lifecycle *daily = arg;
    const struct store_face *face = &daily->face;
    daily->timer = 0;
    if (face->protocol(face->arg) >= PROTOCOL_BUCKET_SETTINGS && face->majority(face->arg))
        trusted_clock_read(face, daily_on_clock, daily);
    else
        daily_wait(daily);
}

struct s3_lifecycle *s3_lifecycle_start(struct toystore *node, const struct vfs_config *config)
{
    struct s3_lifecycle *daily = base_alloc(sizeof *daily);
    struct toystore_op op = config->face.op_new(config->face.arg);
    daily->node = node;
    daily->face = config->face;
    daily->vfs = vfs_new(config);
    daily->id = hash64_seeded(slice_of(op.session, sizeof op.session), op.sequence);
    daily->time.day_s = (uint64_t)s3_lifecycle_day_s();
    daily_wait(daily);
    return daily;
}

void s3_lifecycle_pause(struct s3_lifecycle *daily, bool is_paused)
{
    if (daily != NULL && daily->state == REAPING)
        reaper_pause(&daily->reaper, is_paused);
}

void s3_lifecycle_free(struct s3_lifecycle *daily)
{
    if (daily == NULL)
        return;
    if (daily->state == REAPING)
        reaper_abandon(&daily->reaper);
    vfs_abandon(daily->vfs);
    free(daily);
}
