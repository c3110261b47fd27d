/* report_disks: this node's disks and missing chunks, as the report "disks" and as a part of
 * "status"; and the RPC method Drain, which answers with that report. */
#include "base/json.h"
#include "base/quote.h"
#include "core/repair/body_status.h"
#include "core/repair/convert.h"
#include "core/repair/filler.h"
#include "core/report/corrupt_files.h"
#include "core/report/devices.h"
#include "core/report/report.h"
#include "core/state/body_store.h"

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
static void put_file_system(struct json *json, const struct body_report *report, size_t index)
{
    size_t first = 0;
    if (report->disks[index].file_system == 0) {
        json_null(json, "file_system");
        return;
    }
    while (report->disks[first].file_system != report->disks[index].file_system)
        first++;
    json_text(json, "file_system", report->disks[first].path);
}

static void put_disk(struct json *json, const struct body_report *report, size_t index)
{
    static const char *const roles[] = {
        [ROLE_CHUNKS] = "chunks", [ROLE_METADATA] = "metadata", [ROLE_BOTH] = "both"};
    const struct disk_report *disk = &report->disks[index];
    bool is_readable = disk->state != DISK_ABSENT && disk->state != DISK_FAILED;
    json_open(json, NULL, '{');
    json_text(json, "path", disk->path);
    json_text(json, "state", state_word(report, index));
    json_u64(json, "size_bytes", disk->size);
    json_u64(json, "free_bytes", disk->free);
    json_u64(json, "chunks", disk->bodies);
    json_u64(json, "chunk_bytes", disk->body_bytes);
    json_u64(json, "missing_chunks", is_readable ? 0 : disk->bodies);
    json_u64(json, "corrupt_chunks", disk->corrupt);
    json_u64(json, "unverified_chunks", disk->unverified);
    json_i64(json, "last_scrub_s", disk->scrubbed_s);
    json_u64(json, "scrub_permille", disk->scrub_permille);
    json_text(json, "problem", disk->problem);
    json_text(json, "role", roles[disk->role]);
    put_file_system(json, report, index);
    if (disk->size != 0)
        json_u64(json, "full_percent",
                 space_full_percent((struct pool_space){disk->size, disk->free}));
    else
        json_null(json, "full_percent");
    json_bool(json, "failing", disk->write_error != 0);
    json_u64(json, "write_errors", disk->write_errors);
    json_close(json, '}');
}

static void put_fullest(struct json *json, const struct body_report *report)
{
    struct fullest fullest = devices_fullest(report);
    if (fullest.space.size == 0)
        return;
    json_u64(json, "full_percent", space_full_percent(fullest.space));
    json_text(json, "fullest", fullest.path);
    json_u64(json, "fullest_bytes", fullest.space.size);
    json_u64(json, "fullest_free_bytes", min_u64(fullest.space.free, fullest.space.size));
}

/* Adds "lost_files" to the report: the names of the files with a chunk that no node can supply. The
 * list is null while the names are being looked up. */
static void put_lost_files(const struct core *core, struct json *json)
{
    const struct corrupt_file_list *files = corrupt_files_get(core);
    bool any = body_status_counts(core).lost > 0;
    if (any && !corrupt_files_are_current(core)) {
        json_null(json, "lost_files");
        return;
    }
    json_open(json, "lost_files", '[');
    for (size_t i = 0; any && i < files->count; i++)
        json_text(json, NULL, files->names[i]);
    json_close(json, ']');
    json_open(json, "lost_files_quoted", '[');
    for (size_t i = 0; any && i < files->count; i++)
        json_text(json, NULL, quote_name(files->names[i]));
    json_close(json, ']');
    json_text(json, "lost_files_listed", any && files->is_partial ? "some" : "all");
}

void report_disk_fields(const struct core *core, struct json *json)
{
    static const char *const conversions[] = {[CONVERT_WAITING] = "waiting",
                                              [CONVERT_RUNNING] = "running",
                                              [CONVERT_STALLED] = "stalled",
                                              [CONVERT_DONE] = "done"};
    const struct body_report *report = body_status_report(core);
    struct body_counts counts = body_status_counts(core);
    struct convert_status conversion = convert_status(core);
    put_fullest(json, report);
    json_open(json, "disks", '[');
    for (size_t i = 0; i < body_report_devices(report); i++)
        put_disk(json, report, i);
    json_close(json, ']');
    json_u64(json, "chunks_missing", counts.missing);
    json_u64(json, "chunks_to_fetch", counts.to_fetch);
    json_u64(json, "chunks_blocked", counts.blocked);
    json_u64(json, "chunks_lost", counts.lost);
    json_u64(json, "chunks_unneeded", counts.unneeded);
    if (counts.blocked + counts.lost > 0 && filler_waiting_key(core).size > 0)
        json_bytes(json, "fetch_waits_for", filler_waiting_key(core));
    json_u64(json, "chunks_fetched", filler_status(core).filled);
    put_lost_files(core, json);
    json_text(json, "conversion", conversions[conversion.state]);
    json_u64(json, "conversion_permille", conversion.permille);
}

void report_disks(const struct core *core, struct json *json)
{
    json_open(json, NULL, '{');
    json_text(json, "name", core->self.name);
    json_hex64(json, "id", core->id);
    report_disk_fields(core, json);
    json_close(json, '}');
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
