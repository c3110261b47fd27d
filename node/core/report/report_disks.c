/* report_disks: this node's disks and missing chunks, as the report "disks" and as a part of
 * "status"; and the RPC method Drain, which answers with that report. */
#include "base/name_quoting.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_format_conversion.h"
#include "core/repair/chunk_refetch.h"
#include "core/report/corrupt_files.h"
#include "core/report/disk_fullness.h"
#include "core/report/report.h"
#include "core/state/chunk_body_store.h"

#include <stdio.h>

static const char *state_word(const struct body_report *report, size_t index)
{
    static const char *const states[] = {[DISK_OK] = "ok",
                                         [DISK_ABSENT] = "absent",
                                         [DISK_FAILED] = "failed",
                                         [DISK_DRAINING] = "draining",
                                         [DISK_DRAINED] = "drained"};
    const struct disk_report *disk = &report->disks[index];
    if (disk->measure_error != 0)
        return "unknown";
    if (disk->write_error != 0 && (disk->state == DISK_OK || disk->state == DISK_DRAINED))
        return "failing";
    if (index >= report->disk_count && disk->role == ROLE_CHUNKS && disk->state == DISK_OK)
        return "unused";
    return states[disk->state];
}

/* Names a disk's file system after the first disk in the list that is on it. */
static void put_file_system(struct disk_info *ret, const struct body_report *report, size_t index)
{
    size_t first = 0;
    if (report->disks[index].file_system == 0) {
        ret->file_system.is_null = true;
        return;
    }
    while (report->disks[first].file_system != report->disks[index].file_system)
        first++;
    ret->file_system = known_bytes(slice_str(report->disks[first].path));
}

static void put_disk(struct disk_info *ret, const struct body_report *report, size_t index)
{
    static const char *const roles[] = {
        [ROLE_CHUNKS] = "chunks", [ROLE_METADATA] = "metadata", [ROLE_BOTH] = "both"};
    const struct disk_report *disk = &report->disks[index];
    bool is_readable = disk->state != DISK_ABSENT && disk->state != DISK_FAILED;
    ret->path = slice_str(disk->path);
    ret->state = state_word(report, index);
    ret->size_bytes = disk->size;
    ret->free_bytes = disk->free;
    ret->chunks = disk->bodies;
    ret->chunk_bytes = disk->body_bytes;
    ret->missing_chunks = is_readable ? 0 : disk->bodies;
    ret->corrupt_chunks = disk->corrupt;
    ret->unverified_chunks = known_u64(disk->unverified);
    ret->last_scrub_s = disk->scrubbed_s;
    ret->scrub_permille = disk->scrub_permille;
    ret->problem = disk->problem;
    ret->role = known_text(roles[disk->role]);
    put_file_system(ret, report, index);
    if (disk->size != 0)
        ret->full_percent =
            known_u64(space_full_percent((struct pool_space){disk->size, disk->free}));
    else
        ret->full_percent.is_null = true;
    ret->failing = known_bool(disk->write_error != 0);
    ret->write_errors = known_u64(disk->write_errors);
}

static void put_fullest(struct storage_info *ret, const struct body_report *report)
{
    struct fullest fullest = devices_fullest(report);
    if (fullest.space.size == 0)
        return;
    ret->full_percent = known_u64(space_full_percent(fullest.space));
    ret->fullest = known_text(fullest.path);
    ret->fullest_bytes = known_u64(fullest.space.size);
    ret->fullest_free_bytes = known_u64(min_u64(fullest.space.free, fullest.space.size));
}

/* Adds "lost_files" to the report: the names of the files with a chunk that no node can supply. The
 * list is null while the names are being looked up. */
static void put_lost_files(const struct core *core, struct arena *arena, struct storage_info *ret)
{
    const struct corrupt_file_list *files = corrupt_files_get(core);
    bool any = body_status_counts(core).lost > 0;
    if (any && !corrupt_files_are_current(core)) {
        ret->lost_files.is_null = true;
        return;
    }
    ret->lost_files.is_known = ret->lost_files_quoted.is_known = true;
    for (size_t i = 0; any && i < files->count; i++) {
        *REPORT_APPEND(arena, &ret->lost_files) = report_copy(arena, files->names[i]);
        *REPORT_APPEND(arena, &ret->lost_files_quoted) =
            report_copy(arena, quote_name(files->names[i]));
    }
    ret->lost_files_listed = known_text(any && files->is_partial ? "some" : "all");
}

void report_disk_fields(const struct core *core, struct arena *arena, struct storage_info *ret)
{
    static const char *const conversions[] = {[CONVERT_WAITING] = "waiting",
                                              [CONVERT_RUNNING] = "running",
                                              [CONVERT_STALLED] = "stalled",
                                              [CONVERT_DONE] = "done"};
    const struct body_report *report = body_status_report(core);
    struct body_counts counts = body_status_counts(core);
    struct convert_status conversion = convert_status(core);
    put_fullest(ret, report);
    ret->disks.is_known = true;
    for (size_t i = 0; i < body_report_devices(report); i++)
        put_disk(REPORT_APPEND(arena, &ret->disks), report, i);
    ret->chunks_missing = known_u64(counts.missing);
    ret->chunks_to_fetch = known_u64(counts.to_fetch);
    ret->chunks_blocked = known_u64(counts.blocked);
    ret->chunks_lost = known_u64(counts.lost);
    ret->chunks_unneeded = known_u64(counts.unneeded);
    if (counts.blocked + counts.lost > 0 && filler_waiting_key(core).size > 0)
        ret->fetch_waits_for = known_text(arena_string(arena, filler_waiting_key(core)));
    ret->chunks_fetched = known_u64(filler_status(core).filled);
    put_lost_files(core, arena, ret);
    ret->conversion = known_text(conversions[conversion.state]);
    ret->conversion_permille = known_u64(conversion.permille);
}

/* ---- Drain ---- */

static void drain_on_started(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    struct pool *drains = &core->reports->drains;
    struct rpc_origin origin = *(struct rpc_origin *)pool_get(drains, resume.handle);
    char text[250];
    pool_delete(drains, resume.handle);
    if (event->status == 0) {
        report_reply_disks(core, &origin);
    } else if (event->status == -ENOENT) {
        rpc_fail(core, &origin, TOYSTORE_NOT_FOUND,
                 "the node has no such disk for chunks; use a path from toystore disks");
    } else if (event->status == -ENOSPC) {
        snprintf(text, sizeof text,
                 "the node's other disks have too little free space: they must stay below %s; add "
                 "a disk (--disk), or decommission the node (toystore leave)",
                 retention_is_off(&core->retention) ? "95 % full"
                                                    : "89 % full, or snapshots would expire early");
        rpc_fail(core, &origin, TOYSTORE_NO_SPACE, text);
    } else {
        snprintf(text, sizeof text, "cannot start to drain the disk (error %d); see the node's log",
                 -event->status);
        rpc_fail(core, &origin, TOYSTORE_IO, text);
    }
}

void report_drain_handle(struct core *core, const struct rpc_request *request)
{
    struct drain_request drain;
    pool_handle handle;
    if (!drain_request_decode(request->params, &drain) || drain.path.size == 0 ||
        drain.path.size >= DISK_PATH_MAX || memchr(drain.path.data, 0, drain.path.size) != NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID,
                 "invalid path of a disk; use one from toystore disks");
        return;
    }
    struct rpc_origin *origin = pool_new(&core->reports->drains, &handle);
    if (origin == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many requests; try again");
        return;
    }
    *origin = request->origin;
    body_drain(core, drain.path, resume_to(drain_on_started, handle, 0));
}
