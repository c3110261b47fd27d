/* chunk_damage_status: see chunk_damage_status.h. The filler's numbers are those of its last pass,
 * and chunks may have been deleted since, so each is limited by what the body store says is missing
 * now. */
#include "core/repair/chunk_damage_status.h"

#include "core/losses/losses.h"
#include "core/repair/disk_drain_pacing.h"
#include "core/repair/chunk_refetch.h"

#include <stdlib.h>

enum { REFRESHES_MAX = 256, BAD_SECTORS_SHOWN_S = 86400 };

struct refresh {
    struct rpc_origin origin;
    body_status_reply_fn *reply;
};

struct body_status {
    struct body_report report;
    bool has_report;
    uint64_t corrupt_found_us; /* when the count of corrupt chunks last grew */
    uint64_t repaired;
    uint64_t filled; /* filler_status.filled at the body store's last report */
    uint64_t fills;  /* fetched chunks that may be repairs, and are not yet counted as repaired */
    struct pool refreshes;
    struct drain_pace drain_pace;
};

struct body_status *body_status_new(void)
{
    struct body_status *status = base_alloc(sizeof *status);
    pool_init(&status->refreshes, sizeof(struct refresh), REFRESHES_MAX);
    return status;
}

void body_status_free(struct body_status *status)
{
    pool_free(&status->refreshes);
    free(status);
}

static uint64_t count_on_absent_disks(const struct body_report *report)
{
    uint64_t count = 0;
    for (size_t i = 0; i < report->disk_count; i++)
        count += report->disks[i].state == DISK_ABSENT ? report->disks[i].bodies : 0;
    return min_u64(count, report->missing);
}

/* The bodies of a disk without a --disk option are verified only by being moved. */
static uint64_t count_undrained(const struct body_report *report)
{
    uint64_t count = 0;
    for (size_t i = 0; i < report->disk_count; i++)
        if (report->disks[i].state == DISK_DRAINING && report->disks[i].problem[0] != '\0')
            count += report->disks[i].unverified;
    return count;
}

static uint64_t count_unneeded(const struct filler_status *filler)
{
    return filler->skipped + filler->unpublished + filler->abandoned;
}

/* Updates the count of corrupt bodies that have been repaired. The store does not say why a body is
 * missing. A corrupt body therefore counts as repaired only if a body was fetched after it was
 * found, and fewer are still missing than were corrupt. */
static void count_repairs(struct body_status *status, struct filler_status filler)
{
    const struct body_report *report = &status->report;
    uint64_t listed = report->missing - count_on_absent_disks(report);
    uint64_t unrepaired = report->corrupt - min_u64(status->repaired, report->corrupt);
    uint64_t open = min_u64(unrepaired, listed - min_u64(count_unneeded(&filler), listed));
    status->fills = min_u64(status->fills + filler.filled - status->filled, unrepaired);
    status->filled = filler.filled;
    uint64_t repairs = min_u64(status->fills, unrepaired - open);
    status->repaired += repairs;
    status->fills -= repairs;
}

void body_status_on_report(struct core *core, const struct body_report *report)
{
    struct body_status *status = core->body_status;
    if (report->corrupt > status->report.corrupt)
        status->corrupt_found_us = core->now_us;
    if (report->has_lost_writes && !status->report.has_lost_writes) {
        losses_add(
            core, LOSS_OUTDATED, slice_of(NULL, 0),
            "%s: its data directory is older than its disks, and no other node has the writes "
            "that it lacks; run toystore check",
            core->config.name);
        losses_save(core);
    }
    status->report = *report;
    status->has_report = true;
    count_repairs(status, filler_status(core));
    drain_pace_on_report(core);
}

struct drain_pace *body_status_drain_pace(struct core *core)
{
    return &core->body_status->drain_pace;
}

const struct body_report *body_status_report(const struct core *core)
{
    return &core->body_status->report;
}

struct body_counts body_status_counts(const struct core *core)
{
    const struct body_report *report = body_status_report(core);
    struct filler_status filler = filler_status(core);
    struct body_counts counts = {.corrupt = report->corrupt,
                                 .repaired = core->body_status->repaired,
                                 .on_absent_disks = count_on_absent_disks(report),
                                 .unverified = report->unverified};
    uint64_t listed = report->missing - counts.on_absent_disks;
    counts.lost = min_u64(filler.lost, listed);
    counts.to_fetch = listed - min_u64(counts.lost + count_unneeded(&filler), listed);
    counts.unneeded = min_u64(filler.unpublished + filler.abandoned, listed);
    counts.undrained = min_u64(count_undrained(report), counts.unverified);
    counts.missing = counts.on_absent_disks + counts.lost + counts.to_fetch;
    counts.blocked =
        min_u64(filler.no_space ? UINT64_MAX : filler.unavailable + filler.paused, counts.to_fetch);
    return counts;
}

uint64_t body_status_on_failing_devices(const struct core *core)
{
    const struct body_report *report = body_status_report(core);
    uint64_t count = 0;
    for (size_t i = 0; i < body_report_devices(report); i++) {
        const struct disk_report *disk = &report->disks[i];
        if (disk->write_error != 0 || disk->measure_error != 0)
            count += disk->role == ROLE_CHUNKS ? disk->bodies : max_u64(disk->bodies, 1);
    }
    return count;
}

bool body_status_has_bad_sectors(const struct core *core)
{
    const struct body_status *status = core->body_status;
    return status->report.corrupt > 0 &&
           core->now_us - status->corrupt_found_us < BAD_SECTORS_SHOWN_S * 1000000ULL;
}

/* ---- requests that need current numbers ---- */

bool body_status_can_measure(const struct core *core)
{
    return core->started && (core->config.on_disk || core->body_status->has_report);
}

static void refresh_on_measured(struct core *core, const struct core_event *event,
                                struct resume resume)
{
    struct pool *refreshes = &core->body_status->refreshes;
    struct refresh refresh = *(struct refresh *)pool_get(refreshes, resume.handle);
    pool_delete(refreshes, resume.handle);
    refresh.reply(core, &refresh.origin, event);
}

void body_status_refresh(struct core *core, const struct rpc_origin *origin,
                         body_status_reply_fn *reply)
{
    pool_handle handle;
    struct refresh *refresh =
        body_status_can_measure(core) ? pool_new(&core->body_status->refreshes, &handle) : NULL;
    if (refresh == NULL) {
        reply(core, origin, NULL);
        return;
    }
    *refresh = (struct refresh){*origin, reply};
    disk_room(core, resume_to(refresh_on_measured, handle, 0));
}

static void reply_missing(struct core *core, const struct rpc_origin *origin,
                          const struct core_event *event)
{
    struct body_counts counts = body_status_counts(core);
    bool is_current = event != NULL || !body_status_can_measure(core);
    uint64_t blocked = counts.blocked + counts.undrained;
    RPC_REPLY(core, origin, missing_reply,
              {.status = is_current ? TOYSTORE_OK : TOYSTORE_BUSY,
               .blocked = blocked + body_status_on_failing_devices(core),
               .untried = counts.to_fetch + counts.on_absent_disks + counts.unverified - blocked});
}

void body_status_handle_missing(struct core *core, const struct rpc_request *request)
{
    struct missing_request missing;
    if (missing_request_decode(request->params, &missing))
        body_status_refresh(core, &request->origin, reply_missing);
    else
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Missing");
}
