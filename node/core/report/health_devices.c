/* health_devices: the health checks of this node's data directory and disks, and of the free space
 * that other members announce. A node reports each kind of warning once, with all the disks that it
 * concerns. */
#include "base/name_quoting.h"
#include "core/history/cluster_snapshots.h"
#include "core/members/members.h"
#include "core/repair/chunk_damage_status.h"
#include "core/replica/tree.h"
#include "core/report/disk_fullness.h"
#include "core/report/health_priv.h"
#include "core/view/view.h"

#include <stdio.h>

enum {
    LIST_SIZE = WARNING_LINE_SIZE,
    DEVICE_SIZE = WARNING_LINE_SIZE,
    FILLING_PERCENT = 85,
    NEARLY_FULL_PERCENT = 100 - 100 / SPACE_SHORT_SHARE
};

/* Formats the command that replaces a running node with a bad data directory. That node may be
 * unable to store the request or the next layout, so the command asks another one if it can. */
static void format_replace(const struct core *core, const struct member *node, char ret[LIST_SIZE])
{
    const struct layout *newest = view_newest(core);
    const struct member *asked = &core->self;
    for (size_t i = 0; newest != NULL && asked->id == node->id && i < members_count(core); i++) {
        const struct member *other = members_at(core, i);
        if (layout_find(newest, other->id) != NULL && members_alive(core, other->id))
            asked = other;
    }
    snprintf(ret, LIST_SIZE, "toystore --node %s replace %s NEW", health_address_word(&asked->rpc),
             health_member_word(core, node));
}

/* ---- free space ---- */

static void name_device(const struct fullest *fullest, char ret[DEVICE_SIZE])
{
    if (fullest->path[0] == '\0')
        snprintf(ret, DEVICE_SIZE, "the space of all disks for chunks");
    else
        snprintf(ret, DEVICE_SIZE, "the %s %s",
                 fullest->pool == SPACE_METADATA ? "data directory" : "disk",
                 warning_path(fullest->path));
}

/* Returns true if this node has data that it deletes once a rebalance has copied it. */
static bool is_handing_over(const struct core *core)
{
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (!layout_owns(view_newest(core), i, core->id) && tree_key_count(core, i) != 0)
            return true;
    return false;
}

/* Another disk for chunks does not relieve a data directory that has none. */
static const char *remedy_for(const struct core *core, const struct fullest *fullest)
{
    if (is_handing_over(core))
        return "the running rebalance frees space on it; if that is too late, delete files or "
               "enlarge it";
    return fullest->pool == SPACE_METADATA && !body_status_report(core)->metadata_takes_bodies
               ? "delete small files, free other space on its file system or enlarge it, or add a "
                 "node"
               : "delete files, or add a disk (--disk) or a node";
}

static void emit_full_witness(const struct core *core, const struct health_sink *sink,
                              const struct member *witness, bool is_full)
{
    char replace[LIST_SIZE];
    format_replace(core, witness, replace);
    health_emit(
        sink, HEALTH_witness_full, witness,
        "the witness %s is %s a data node fails" REMEDY "enlarge its disk, or replace it (%s)",
        quote_name(witness->name),
        is_full ? "full: writes stop if" : "over 85 % full: once it is full, writes stop if",
        replace);
}

static void find_full_disks(const struct core *core, const struct health_sink *sink)
{
    const struct body_report *report = body_status_report(core);
    struct fullest fullest = devices_fullest(report);
    char names[LIST_SIZE];
    char device[DEVICE_SIZE];
    name_device(&fullest, device);
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        char which[DEVICE_SIZE + 3] = "";
        if (!members_condition(core, member->id)->disk_full || !members_alive(core, member->id))
            continue;
        if (view_is_witness(core, member->id)) {
            emit_full_witness(core, sink, member, true);
            continue;
        }
        if (member->id == core->id && fullest.space.size != 0 && body_report_devices(report) > 1)
            snprintf(which, sizeof which, " (%s)", device);
        if (history_describe_named_space(core, names, sizeof names))
            health_emit(
                sink, HEALTH_disk_full, member,
                "the disk of %s is full%s, and named snapshots keep deleted data: %s" REMEDY
                "release one (toystore snapshot --release NAME), delete files, or add a node",
                quote_name(member->name), which, names);
        else
            health_emit(
                sink, HEALTH_disk_full, member,
                "the disk of %s is full and accepts no more writes%s" REMEDY
                "delete files (toystore rm KEY), free other space on it, or add a node (toystored "
                "--data DIR --seed %s)",
                quote_name(member->name), which, health_address_word(&member->gossip));
    }
}

static void find_filling_device(const struct core *core, const struct health_sink *sink)
{
    struct fullest fullest = devices_fullest(body_status_report(core));
    char device[DEVICE_SIZE];
    if (fullest.space.size == 0 || core->condition.disk_full)
        return;
    unsigned percent = space_full_percent(fullest.space);
    bool has_snapshots = !retention_is_off(&core->retention);
    name_device(&fullest, device);
    if (core->config.witness && percent >= FILLING_PERCENT)
        emit_full_witness(core, sink, &core->self, false);
    else if (percent >= NEARLY_FULL_PERCENT)
        health_emit(sink, HEALTH_disk_nearly_full, &core->self,
                    "%s of %s is over %d %% full, %sand writes will stop when it is full" REMEDY
                    "%s",
                    device, quote_name(core->self.name), NEARLY_FULL_PERCENT,
                    has_snapshots ? "so snapshots expire early, " : "", remedy_for(core, &fullest));
    else if (percent >= FILLING_PERCENT)
        health_emit(sink, HEALTH_disk_filling, &core->self,
                    "%s of %s is over %d %% full, and snapshots expire early from %d %%" REMEDY
                    "%s",
                    device, quote_name(core->self.name), FILLING_PERCENT, NEARLY_FULL_PERCENT,
                    remedy_for(core, &fullest));
}

/* ---- failures ---- */

static bool is_unmeasured(const struct disk_report *disk)
{
    return disk->measure_error != 0;
}

static bool is_failing(const struct disk_report *disk)
{
    return disk->write_error != 0 && !is_unmeasured(disk);
}

static bool is_failing_data_directory(const struct disk_report *disk)
{
    return is_failing(disk) && disk->role != ROLE_CHUNKS;
}

static bool is_absent(const struct disk_report *disk)
{
    return disk->state == DISK_ABSENT;
}

static bool has_failed(const struct disk_report *disk)
{
    return disk->state == DISK_FAILED;
}

static bool has_failed_in_use(const struct disk_report *disk)
{
    return has_failed(disk) && !disk->is_unconfigured;
}

static bool has_bad_sectors(const struct disk_report *disk)
{
    return disk->corrupt > disk->outdated && disk->state == DISK_OK;
}

static bool has_changed(const struct disk_report *disk)
{
    return disk->has_changed;
}

static bool was_outdated(const struct disk_report *disk)
{
    return disk->outdated > 0;
}

static bool cannot_drain(const struct disk_report *disk)
{
    return disk->state == DISK_DRAINING && disk->problem[0] != 0;
}

/* Formats the matching disks as "/a (problem), /b". Returns false if there are none. */
static bool format_disks(const struct core *core, bool (*matches)(const struct disk_report *disk),
                         char ret[LIST_SIZE])
{
    const struct body_report *report = body_status_report(core);
    size_t used = 0;
    for (size_t i = 0; i < body_report_devices(report) && used < LIST_SIZE; i++) {
        const struct disk_report *disk = &report->disks[i];
        bool says_why = disk->problem[0] != 0;
        if (matches(disk))
            used += (size_t)snprintf(ret + used, LIST_SIZE - used, "%s%s%s%s%s", used ? ", " : "",
                                     warning_path(disk->path), says_why ? " (" : "", disk->problem,
                                     says_why ? ")" : "");
    }
    return used > 0;
}

/* Formats the advice for taking the first matching disk out of use. There is such a disk. */
static void format_drain(const struct core *core, bool (*matches)(const struct disk_report *disk),
                         char ret[LIST_SIZE])
{
    const struct disk_report *disk = body_status_report(core)->disks;
    while (!matches(disk))
        disk++;
    const char *path = disk->path[0] != '-' ? warning_operand(disk->path) : NULL;
    char replace[LIST_SIZE];
    format_replace(core, &core->self, replace);
    if (disk->role != ROLE_CHUNKS)
        snprintf(ret, LIST_SIZE, "replace the node (%.*s)", LIST_SIZE / 2, replace);
    else if (path == NULL)
        snprintf(ret, LIST_SIZE, "drain it (toystore disks shows its path for the drain)");
    else
        snprintf(ret, LIST_SIZE, "drain it (toystore disks drain %s %s)",
                 health_member_word(core, &core->self), path);
}

static void find_failing_devices(const struct core *core, const struct health_sink *sink)
{
    const struct member *self = &core->self;
    char disks[LIST_SIZE], drain[LIST_SIZE];
    bool has_metadata = format_disks(core, is_failing_data_directory, disks);
    if (format_disks(core, is_failing, disks)) {
        format_drain(core, has_metadata ? is_failing_data_directory : is_failing, drain);
        health_emit(sink, HEALTH_disk_failing, self,
                    "%s loses writes on %s %s, and the copies there do not count" REMEDY
                    "check the device (dmesg, smartctl, a thin pool, inodes), and repair it or %s",
                    quote_name(self->name), has_metadata ? "its data directory" : "the disk", disks,
                    drain);
    }
    if (format_disks(core, is_unmeasured, disks)) {
        format_replace(core, self, drain);
        health_emit(sink, HEALTH_disk_unmeasured, self,
                    "%s does not know the state of its data directory %s, and the copies there do "
                    "not count" REMEDY "put the directory back, or replace the node (%s)",
                    quote_name(self->name), disks, drain);
    }
}

static void find_bad_disks(const struct core *core, const struct health_sink *sink)
{
    const struct member *self = &core->self;
    struct body_counts counts = body_status_counts(core);
    char disks[LIST_SIZE], drain[LIST_SIZE];
    const struct layout *newest = view_newest(core);
    bool has_one_copy = newest != NULL && layout_owner_count(newest) == 1;
    if (format_disks(core, is_absent, disks))
        health_emit(sink, HEALTH_disk_absent, self,
                    "%s cannot use the disk %s" REMEDY "mount or reconnect it%s",
                    quote_name(self->name), disks,
                    has_one_copy ? "; no other node has its chunks"
                                 : ", or after 10 minutes the node fetches its chunks from the "
                                   "other replicas");
    /* A disk that was taken out stays listed while it locates bodies whose loss is acknowledged. */
    if (format_disks(core, counts.missing > 0 ? has_failed : has_failed_in_use, disks))
        health_emit(sink, HEALTH_disk_failed, self,
                    "%s has given up the disk %s, and %s" REMEDY
                    "replace the disk, or remove its --disk option%s (see toystore-trouble(7))",
                    quote_name(self->name), disks,
                    has_one_copy ? "no other node has its chunks"
                                 : "fetches its chunks from the other replicas",
                    has_one_copy ? "; then restore the lost files, or acknowledge their loss" : "");
    if (format_disks(core, has_changed, disks))
        health_emit(sink, HEALTH_disk_changed, self,
                    "%s is reading back the disk %s, because its pack files are not as the node "
                    "left them" REMEDY
                    "chunks that it lacks are fetched again (toystore status --wait 3600)",
                    quote_name(self->name), disks);
    if (body_status_has_bad_sectors(core) && format_disks(core, was_outdated, disks))
        health_emit(sink, HEALTH_disk_outdated, self,
                    "%s has found older or incomplete contents on the disk %s within the last day, "
                    "and fetches the missing chunks from the other replicas" REMEDY
                    "if a newer copy of the disk exists, keep it until toystore disks shows "
                    "nothing missing. This warning ends after a day",
                    quote_name(self->name), disks);
    if (counts.to_fetch == counts.blocked && format_disks(core, cannot_drain, disks))
        health_emit(sink, HEALTH_drain_stalled, self,
                    "%s cannot drain the disk %s" REMEDY
                    "delete files, or add or repair a disk, and the drain continues by itself",
                    quote_name(self->name), disks);
    if (body_status_has_bad_sectors(core) && format_disks(core, has_bad_sectors, disks)) {
        format_drain(core, has_bad_sectors, drain);
        health_emit(sink, HEALTH_bad_sectors, self,
                    "%s has found unreadable chunks on the disk %s within the last day" REMEDY
                    "check the disk (smartctl), and if it is failing, %s. Otherwise this warning "
                    "ends after a day",
                    quote_name(self->name), disks, drain);
    }
}

static void find_unknown_chunks(const struct core *core, const struct health_sink *sink)
{
    const struct body_report *report = body_status_report(core);
    const char *operand = NULL;
    if (!report->keeps_unknown)
        return;
    for (size_t i = 0; i < body_report_devices(report); i++) {
        const char *path = report->disks[i].path;
        if (report->disks[i].role != ROLE_CHUNKS && path[0] == '/' &&
            strlen(path) < DISK_PATH_MAX - 1) /* or it was cut */
            operand = warning_operand(path);
    }
    health_emit(
        sink, HEALTH_unknown_chunks, &core->self,
        "the data directory of %s is older than its disks, so recent files may be missing, and "
        "the node frees no older chunks" REMEDY
        "if a newer copy of the directory exists, copy out all files written since the restore, "
        "which it lacks; then stop the node, set this directory aside, and put that copy back. "
        "Otherwise give those chunks up, on its machine (%srm %s%s" KEEP_FILE ")",
        quote_name(core->self.name),
        operand != NULL ? "" : "in the data directory: ", operand != NULL ? operand : "",
        operand != NULL ? "/" : "");
}

void health_check_devices(const struct core *core, const struct health_sink *sink)
{
    find_full_disks(core, sink);
    find_filling_device(core, sink);
    find_failing_devices(core, sink);
    find_bad_disks(core, sink);
    find_unknown_chunks(core, sink);
}
