/* health_devices: the health checks of this node's data directory and disks, and of the free space
 * that other members announce. A node reports each kind of warning once, with all the disks that it
 * concerns. */
#include "core/history/history.h"
#include "core/members/members.h"
#include "core/repair/body_status.h"
#include "core/report/health_priv.h"

#include <stdio.h>

enum { LIST_SIZE = 340 };

static void find_full_disks(const struct core *core, const struct health_sink *sink)
{
    char names[330];
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (!members_condition(core, member->id)->disk_full || !members_alive(core, member->id))
            continue;
        if (history_describe_named_space(core, names, sizeof names))
            health_emit(
                sink, HEALTH_disk_full, member,
                "the disk of %s is full, and named snapshots keep deleted data: %s; release one "
                "(toystore snapshot --release NAME), delete files, or add a node",
                member->name, names);
        else
            health_emit(
                sink, HEALTH_disk_full, member,
                "the disk of %s is full and accepts no more writes; delete files (toystore rm "
                "KEY), free other space on it, or add a node (toystored --data DIR --seed %s)",
                member->name, member->gossip.host);
    }
}

static bool is_absent(const struct disk_report *disk)
{
    return disk->state == DISK_ABSENT;
}

static bool has_failed(const struct disk_report *disk)
{
    return disk->state == DISK_FAILED;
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
    for (size_t i = 0; i < report->disk_count && used < LIST_SIZE; i++) {
        const struct disk_report *disk = &report->disks[i];
        bool says_why = disk->problem[0] != 0;
        if (matches(disk))
            used += (size_t)snprintf(ret + used, LIST_SIZE - used, "%s%s%s%s%s", used ? ", " : "",
                                     disk->path, says_why ? " (" : "", disk->problem,
                                     says_why ? ")" : "");
    }
    return used > 0;
}

static void find_bad_disks(const struct core *core, const struct health_sink *sink)
{
    const struct member *self = &core->self;
    struct body_counts counts = body_status_counts(core);
    char disks[LIST_SIZE];
    if (format_disks(core, is_absent, disks))
        health_emit(
            sink, HEALTH_disk_absent, self,
            "%s cannot use the disk %s; mount or reconnect it, or after 10 minutes the node "
            "fetches its chunks from the other replicas",
            self->name, disks);
    if (format_disks(core, has_failed, disks))
        health_emit(sink, HEALTH_disk_failed, self,
                    "%s has given up the disk %s, and fetches its chunks from the other replicas; "
                    "replace the disk, or remove its --disk option (see toystore-trouble(7))",
                    self->name, disks);
    if (format_disks(core, has_changed, disks))
        health_emit(sink, HEALTH_disk_changed, self,
                    "%s is reading back the disk %s, because its pack files are not as the node "
                    "left them; chunks that it lacks are fetched again (toystore status --wait)",
                    self->name, disks);
    if (body_status_has_bad_sectors(core) && format_disks(core, was_outdated, disks))
        health_emit(sink, HEALTH_disk_outdated, self,
                    "%s has found older or incomplete contents on the disk %s within the last day, "
                    "and fetches the missing chunks from the other replicas; if a newer copy of "
                    "the disk exists, keep it until toystore disks shows nothing missing",
                    self->name, disks);
    if (counts.to_fetch == counts.blocked && format_disks(core, cannot_drain, disks))
        health_emit(sink, HEALTH_drain_stalled, self,
                    "%s cannot drain the disk %s; it continues when that is resolved", self->name,
                    disks);
    if (body_status_has_bad_sectors(core) && format_disks(core, has_bad_sectors, disks))
        health_emit(sink, HEALTH_bad_sectors, self,
                    "%s has found unreadable chunks on the disk %s within the last day; check the "
                    "disk (smartctl), and if it is failing, drain it (toystore disks drain)",
                    self->name, disks);
}

void health_check_devices(const struct core *core, const struct health_sink *sink)
{
    find_full_disks(core, sink);
    find_bad_disks(core, sink);
}
