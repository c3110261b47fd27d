/* health_data: the health checks of the data on this node's disks. A node reports each kind of
 * warning once, with the first files that it concerns. */
#include "base/name_quoting.h"
#include "core/losses/losses.h"
#include "core/members/members.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_format_conversion.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/tree.h"
#include "core/report/disk_fullness.h"
#include "core/report/merge_discarded_versions.h"
#include "core/merge/merge_tasks.h"
#include "core/report/corrupt_files.h"
#include "core/report/health_priv.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdio.h>

enum { FILES_NAMED = 3, LIST_SIZE = 700 };

/* A locked object version can be neither restored nor deleted. */
#define ACKNOWLEDGE "acknowledge the loss to go on without the data (toystore losses)"
#define RESTORE     "restore it from a backup (toystore restore ARCHIVE), " ACKNOWLEDGE

/* A key that the walk of the tree has not translated. */
static bool is_nameless(const char *name)
{
    return key_has_prefix(slice_str(name), KEY_FILES);
}

/* Formats the names as "a, b, c and others". */
static void format_file_names(const struct corrupt_file_list *files, char ret[LIST_SIZE])
{
    static const char others[] = " and others";
    size_t used = 0, shown = 0;
    for (; shown < files->count && shown < FILES_NAMED; shown++) {
        const char *name = files->names[shown];
        const char *text = is_nameless(name) ? "a file without a name" : warning_path(name);
        if (used + strlen(", ") + strlen(text) + sizeof others > LIST_SIZE)
            break;
        used += (size_t)snprintf(ret + used, LIST_SIZE - used, "%s%s", shown > 0 ? ", " : "", text);
    }
    snprintf(ret + used, LIST_SIZE - used, "%s",
             shown == files->count ? ""
             : shown > 0           ? others
                                   : "some files");
}

/* The time is the grace of the sweep (sweep/session_grace_period.h). */
static const char nameless_remedy[] =
    "close the file if a program has it open. Otherwise toystore repair puts it into lost+found, "
    "at most 10 minutes after its mount has ended; delete it there";

static void find_only_copies(const struct core *core, const struct health_sink *sink,
                             const char *names, const struct corrupt_file_list *files)
{
    char remedy[WARNING_LINE_SIZE];
    const char *first = files->names[0];
    const char *operand = key_is_reserved(slice_str(first)) ? NULL : warning_operand(first);
    bool is_unreadable = strcmp(first, CORRUPT_FILE_UNNAMED) == 0;
    if (is_unreadable)
        snprintf(remedy, sizeof remedy, RESTORE ", or delete it there (rm)");
    else if (is_nameless(first))
        snprintf(remedy, sizeof remedy, "%s", nameless_remedy);
    else if (operand == NULL)
        snprintf(remedy, sizeof remedy, RESTORE ", or delete it (toystore check lists the files)");
    else
        snprintf(remedy, sizeof remedy, "%s" RESTORE ", or delete it (toystore rm %s)",
                 files->count > 1 ? "list them all with toystore check; for each, " : "", operand);
    health_emit(sink, HEALTH_copies_damaged, &core->self,
                "%s has the only copy of %s, and it is missing or corrupt%s" REMEDY "%s",
                quote_name(core->self.name), names,
                is_unreadable ? ": reading it in a mount fails with Input/output error" : "",
                remedy);
}

static void find_corrupt_files(const struct core *core, const struct health_sink *sink)
{
    const struct corrupt_file_list *files = corrupt_files_get(core);
    const struct layout *newest = view_newest(core);
    struct body_counts counts = body_status_counts(core);
    bool repairs =
        tree_marked_count(core) > 0 || (counts.blocked > 0 && counts.corrupt > counts.repaired);
    char names[LIST_SIZE];
    if (files->count == 0 || newest == NULL || (files->has_lost ? counts.lost == 0 : !repairs))
        return;
    format_file_names(files, names);
    if (layout_owner_count(newest) == 1)
        find_only_copies(core, sink, names, files);
    else if (files->has_lost)
        health_emit(
            sink, HEALTH_copies_damaged, &core->self,
            "no node has a readable copy of a part of %s" REMEDY "%s%s", names,
            is_nameless(files->names[0]) ? nameless_remedy
                                         : "reconnect any absent disk, or restore from a backup "
                                           "(toystore restore ARCHIVE), " ACKNOWLEDGE ", or "
                                           "delete the files; toystore repair lists the files",
            key_is_coded(filler_lost_key(core, 0))
                ? ". If a killed writer left that part, the file is intact and this warning ends"
                : "");
    else
        health_emit(sink, HEALTH_copies_mending, &core->self,
                    "%s has corrupt copies of %s" REMEDY
                    "it repairs them from the other replicas as soon as those answer (toystore "
                    "repair waits for that)",
                    quote_name(core->self.name), names);
}

/* A node that has handed everything over has no chunk. */
static const struct member *find_down_source(const struct core *core)
{
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->storing && !members_alive(core, member->id) && !gone_is(core, member->id) &&
            !view_member_is_empty(core, member))
            return member;
    }
    return NULL;
}

struct disk_cause {
    const char *problem, *remedy;
};

/* Explains a failed write of a body by the last report of the disks. */
static struct disk_cause find_disk_cause(const struct core *core)
{
    const struct body_report *report = body_status_report(core);
    struct pool_space fullest = devices_fullest(report).space;
    if (core->condition.disk_full ||
        (fullest.size != 0 && fullest.free < fullest.size / SPACE_SHORT_SHARE))
        return (struct disk_cause){"because its disks are too full",
                                   "delete files, or add a disk (--disk) or a node"};
    for (size_t i = 0; i < body_report_devices(report); i++) {
        const struct disk_report *disk = &report->disks[i];
        if (disk->write_error != 0 || disk->state == DISK_ABSENT || disk->state == DISK_FAILED)
            return (struct disk_cause){"because a disk is failing or absent",
                                       "reconnect or replace it, or add a disk (--disk)"};
    }
    return (struct disk_cause){"and the cause is unknown",
                               "check its disks (toystore disks), and read its log"};
}

static void find_missing_chunks(const struct core *core, const struct health_sink *sink)
{
    const struct member *self = &core->self;
    if (body_status_counts(core).blocked == 0)
        return;
    const char *name = quote_name(self->name);
    const struct member *down = find_down_source(core);
    struct disk_cause cause = find_disk_cause(core);
    if (filler_status(core).no_space)
        health_emit(sink, HEALTH_chunks_no_space, self,
                    "%s cannot fetch its missing chunks, %s" REMEDY "%s", name, cause.problem,
                    cause.remedy);
    else if (filler_status(core).paused > 0)
        health_emit(sink, HEALTH_chunks_no_space, self,
                    "%s has paused fetching %llu missing chunks, because its disks are 89 %% full "
                    "and snapshots expire early at 90 %%; it still fetches those without a spare "
                    "copy" REMEDY "delete files, or add a disk (--disk) or a node",
                    name, (unsigned long long)filler_status(core).paused);
    else if (down != NULL)
        health_emit(
            sink, HEALTH_chunks_missing, self,
            "%s lacks chunks that it could not fetch, and %s, which may have them, is down" REMEDY
            "start the nodes that are down (toystore disks shows the numbers)",
            name, quote_name(down->name));
}

/* The warning about the record concerns no member, so that `status` shows it only once. */
static void find_losses(const struct core *core, const struct health_sink *sink)
{
    const struct loss_list *recorded = losses_recorded(core), *pending = losses_pending(core);
    struct warning_line line;
    if (recorded != NULL && recorded->count > 0) {
        loss_list_warn(recorded, NULL, &line);
        health_emit_line(sink, HEALTH_data_lost, &(struct member){.id = 0}, &line);
    }
    const struct member *merger = members_find(core, merge_tasks_awaited(core));
    if (merger != NULL && !members_alive(core, merger->id))
        health_emit(sink, HEALTH_merge_unfinished, &core->self,
                    "%s has stopped before it had finished a merge of two histories" REMEDY
                    "this ends by itself once that node runs; replacing it records a loss",
                    quote_name(merger->name));
    else if (merge_tasks_are_pending(core))
        health_emit(sink, HEALTH_merge_unfinished, &core->self,
                    "%s is restoring names and conflict files after a merge of two histories" REMEDY
                    "this ends by itself; until then, do not stop the node or change those files",
                    quote_name(core->self.name));
    if (displaced_is_searching(core)) {
        health_emit(sink, HEALTH_data_lost, &core->self,
                    "acknowledged data was lost in a merge of two histories, and %s is searching "
                    "for the paths" REMEDY "this ends by itself once the node serves again",
                    quote_name(core->self.name));
    } else if (pending->count > 0) {
        loss_list_warn(pending, core->self.name, &line);
        health_emit_line(sink, HEALTH_data_lost, &core->self, &line);
    }
}

static void find_stalled_conversion(const struct core *core, const struct health_sink *sink)
{
    if (convert_status(core).state != CONVERT_STALLED)
        return;
    struct disk_cause cause = find_disk_cause(core);
    health_emit(sink, HEALTH_conversion_stalled, &core->self,
                "%s cannot convert its chunks to pack files, %s" REMEDY "%s; the node keeps trying",
                quote_name(core->self.name), cause.problem, cause.remedy);
}

void health_check_data(const struct core *core, const struct health_sink *sink)
{
    find_losses(core, sink);
    find_corrupt_files(core, sink);
    find_missing_chunks(core, sink);
    find_stalled_conversion(core, sink);
}
