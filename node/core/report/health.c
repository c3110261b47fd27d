/* health: health checks, each with a message that names the remedy; see health.h. The periodic
 * check also measures this node's disk. */
#include "core/report/health_priv.h"
#include "core/merge/merge_tasks.h"

#include "base/name_quoting.h"
#include "core/delegate/directory_delegation.h"
#include "core/history/cluster_snapshots.h"
#include "core/members/members.h"
#include "core/move/move.h"
#include "core/repair/chunk_damage_status.h"
#include "core/report/corrupt_files.h"
#include "core/report/lost_data.h"
#include "core/report/divergence_warnings.h"
#include "core/report/background_work_status.h"
#include "core/swim/swim_priv.h"
#include "core/view/abandoned_history_peers.h"
#include "core/view/view.h"
#include "rules/erasure_coding_layout.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    CHECK_INTERVAL_PROBES = 5, /* probe intervals between two checks */
    CHECK_SOON_MS = 100,       /* delay of a check after an event */
    LATE_CHECKS = 4, /* a surplus of this many late checks means that the machine is too slow */
    LATE_CHECKS_MAX = 8
};

struct logged {
    const char *what;
    node_id member;
    bool active;
};

struct health_checks {
    struct timer check;
    struct logged *logged; /* warnings that were logged and are still active */
    size_t logged_count;
    char *quarantine;   /* the quarantine directory of a repair at startup, or NULL */
    bool damaged;       /* true if a part of the store cannot be read */
    bool names_missing; /* true while the listing index is being rebuilt */
    unsigned late; /* periodic checks that ran late, minus those on time; detects a slow machine */
};

struct health_checks *health_checks_new(void)
{
    return base_alloc(sizeof(struct health_checks));
}

void health_checks_free(struct health_checks *troubles)
{
    free(troubles->logged);
    free(troubles->quarantine);
    free(troubles);
}

/* ---- the checks ---- */

void health_emit_line(const struct health_sink *sink, enum health_kind kind,
                      const struct member *member, const struct warning_line *line)
{
    static const struct {
        const char *what;
        enum { PLAIN, HOLDS, ENDS, ADVISORY } effect;
    } kinds[] = {
#define HEALTH(identifier, effect) {#identifier, effect},
#include "core/report/health.def"
#include "wire/reports.h"
#undef HEALTH
    };
    struct health_warning trouble = {.what = kinds[kind].what,
                                     .member = member->id,
                                     .holds = kinds[kind].effect == HOLDS,
                                     .ends = kinds[kind].effect == ENDS,
                                     .advisory = kinds[kind].effect == ADVISORY,
                                     .line = *line};
    sink->callback(sink->arg, &trouble);
}

void health_emit(const struct health_sink *sink, enum health_kind kind, const struct member *member,
                 const char *format, ...)
{
    struct warning_line line;
    va_list args;
    va_start(args, format);
    warning_line_vformat(&line, format, args);
    va_end(args);
    health_emit_line(sink, kind, member, &line);
}

static const char *id_word(node_id id)
{
    char text[2 * sizeof id + 1];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)id);
    return quote_shell(text);
}

const char *health_member_word(const struct core *core, const struct member *member)
{
    bool is_clear = member->name[0] != '-';
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *other = members_at(core, i);
        is_clear &= other->id == member->id || (strcmp(other->name, member->name) != 0 &&
                                                strcmp(other->rpc.host, member->name) != 0);
    }
    return is_clear ? quote_shell(member->name) : id_word(member->id);
}

const char *health_address_word(const struct address *address)
{
    char text[HOST_SIZE_MAX + sizeof "[]:65535"];
    snprintf(text, sizeof text, strchr(address->host, ':') ? "[%s]:%u" : "%s:%u", address->host,
             address->port);
    return quote_shell(text);
}

static void find_snapshot_problems(const struct core *core, const struct health_sink *sink)
{
    struct warning_line line;
    if (history_describe_expiry(core, &line))
        health_emit_line(sink, HEALTH_snapshots_expired, &(struct member){.id = 0}, &line);
    if (history_describe_overdue(core, &line))
        health_emit_line(sink, HEALTH_snapshots_overdue, &(struct member){.id = 0}, &line);
    if (history_describe_gaps(core, &line))
        health_emit_line(sink, HEALTH_snapshot_gaps, &(struct member){.id = 0}, &line);
}

static void find_delegation_problems(const struct core *core, const struct health_sink *sink)
{
    struct warning_line line;
    char problem[WARNING_LINE_SIZE];
    if (delegate_describe_conflicts(core, problem, sizeof problem))
        health_emit(sink, HEALTH_delegation_conflict, &core->self,
                    "%s" REMEDY "compare it with the original, then delete or rename it", problem);
    if (delegate_describe_stall(core, &line))
        health_emit_line(sink, HEALTH_delegation_stalled, &core->self, &line);
}

static void find_damaged_store(const struct core *core, const struct health_sink *sink)
{
    if (core->reports->troubles->damaged)
        health_emit(
            sink, HEALTH_store_damaged, &core->self,
            "part of the database of %s cannot be read" REMEDY
            "restart the node to salvage the rest (on its machine: systemctl restart toystored)",
            quote_name(core->self.name));
    if (core->reports->troubles->names_missing)
        health_emit(sink, HEALTH_names_mending, &core->self,
                    "part of the directory index of %s cannot be read" REMEDY
                    "the node is rebuilding it from the files, and listings may fail until then",
                    quote_name(core->self.name));
}

static void find_slow_machine(const struct core *core, const struct health_sink *sink)
{
    if (core->reports->troubles->late >= LATE_CHECKS)
        health_emit(sink, HEALTH_machine_slow, &core->self,
                    "the machine of %s is too slow for its load: timers fire late, and requests "
                    "are waiting" REMEDY "find out whether its processors, memory or disks are the "
                    "limit (vmstat 1), and run less on it or add more",
                    quote_name(core->self.name));
}

/* A path that ends with "*" stands for several directories, which the shell must expand. A relative
 * path would name other files in the administrator's working directory. */
static void find_quarantine(const struct core *core, const struct health_sink *sink)
{
    const char *path = core->reports->troubles->quarantine;
    if (path == NULL)
        return;
    bool is_pattern = path[strlen(path) - 1] == '*';
    char *stem = base_string(slice_of(path, strlen(path) - is_pattern));
    const char *operand = path[0] == '/' ? warning_operand(stem) : NULL;
    health_emit(
        sink, HEALTH_kept_aside, &core->self,
        "%s repaired its database at startup, and the original is in %s" REMEDY
        "once you know that no data is missing, on the machine of %s, delete it (%srm -r %s%s)",
        quote_name(core->self.name), warning_path(path), quote_name(core->self.name),
        operand != NULL ? "" : "in the data directory: ",
        operand != NULL ? operand : quote_shell(strrchr(stem, '/') + 1), is_pattern ? "*" : "");
    free(stem);
}

/* While histories differ, a member that seems to be down may run, and keep this one out. */
static void advise_start_or_removal(const struct core *core, const char *whom, node_id id,
                                    const char *options, char ret[WARNING_LINE_SIZE])
{
    if (lineage_has_any_divergence(core))
        snprintf(ret, WARNING_LINE_SIZE, HISTORY_ADVICE);
    else
        snprintf(ret, WARNING_LINE_SIZE,
                 "start %s, or if it will never return, run: toystore --node %s remove %s %s", whom,
                 health_address_word(&core->self.rpc), id_word(id), options);
}

/* Warns about dead members that are out of the ring but not permanently removed. They may have the
 * only copy of a write, so they block tombstone collection and protocol upgrades. */
static void find_blocking_members(const struct core *core, const struct health_sink *sink)
{
    size_t count = 0;
    const struct layout *newest = view_newest(core), *oldest = view_oldest(core);
    node_id *members = newest ? view_everybody(core, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        const struct member *member = members_find(core, members[i]);
        if (member == NULL || members_alive(core, members[i]) || layout_find(newest, members[i]) ||
            layout_find(oldest, members[i]))
            continue;
        char remedy[WARNING_LINE_SIZE];
        advise_start_or_removal(core, "it once more", member->id, "--force", remedy);
        health_emit(
            sink, HEALTH_member_waited_for, member,
            "%s is out of the ring and dead, but may have the only copy of some writes, so garbage "
            "collection and upgrades wait for it" REMEDY "%s",
            quote_name(member->name), remedy);
    }
    free(members);
}

static void find_outside(struct core *core, const struct health_sink *sink)
{
    const struct member *self = &core->self;
    const struct layout *newest = view_newest(core);
    if (core->config.storing && newest && move_came_outside(core))
        health_emit(sink, HEALTH_member_outside, self,
                    "%s has left the ring and stores nothing" REMEDY
                    "make it a storage node again (toystore --node %s join), or stop it",
                    quote_name(self->name), health_address_word(&self->rpc));
}

/* Returns a running storage node outside the ring that could join it, or NULL. A new one joins by
 * itself, but only after the running rebalance. */
static const struct member *find_outside_member(const struct core *core, bool is_new)
{
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->storing && members_alive(core, member->id) &&
            !layout_find(view_newest(core), member->id) &&
            view_was_in(core, member->id) != is_new &&
            !members_condition(core, member->id)->disk_full)
            return member;
    }
    return NULL;
}

static void find_too_few_members(const struct core *core, const struct health_sink *sink)
{
    const struct layout *newest = view_newest(core);
    char remedy[WARNING_LINE_SIZE];
    /* The verdict warns of a single data node beside a witness. */
    if (!core->config.storing || !move_shrunk(core) ||
        (newest->witnessed && newest->data_count < 2))
        return;
    const struct member *former = find_outside_member(core, false);
    const struct member *joining =
        view_oldest(core) != newest ? find_outside_member(core, true) : NULL;
    size_t copies = layout_owner_count(newest);
    if (newest->witnessed && copies % 2 == 0) /* or the witness would go on standby */
        copies--;
    if (joining != NULL)
        snprintf(remedy, sizeof remedy,
                 "this ends by itself, because %s joins after the running rebalance",
                 quote_name(joining->name));
    else if (former != NULL)
        snprintf(remedy, sizeof remedy,
                 "rejoin %s while its node is running: toystore --node %s join",
                 quote_name(former->name), health_address_word(&former->rpc));
    else
        snprintf(remedy, sizeof remedy,
                 "add a node (toystored --data DIR --seed %s), or keep fewer copies (toystore "
                 "config copies %zu)",
                 health_address_word(&core->self.gossip), copies);
    health_emit(sink, HEALTH_few_members, &(struct member){.id = 0},
                "only %zu storage node%s left for %u copies, so %s" REMEDY "%s",
                layout_owner_count(newest), layout_owner_count(newest) == 1 ? " is" : "s are",
                newest->n,
                layout_owner_count(newest) <= 2 ? "writes will stop if one more fails"
                                                : "data has fewer copies than it should",
                remedy);
}

static void find_refused_witness(const struct core *core, const struct health_sink *sink)
{
    if (move_witness_obstacle(core) != NULL)
        health_emit(sink, HEALTH_witness_refused, &core->self,
                    "the witness %s cannot join: %s" REMEDY
                    "stop the witness to end this warning, unless it can join after an upgrade",
                    quote_name(core->self.name), move_witness_obstacle(core));
}

static void find_stripe_problems(const struct core *core, const struct health_sink *sink)
{
    const struct layout *newest = view_newest(core);
    char reason[200];
    if (!core->config.storing || newest == NULL || newest->stripe == 0)
        return;
    if (!stripe_fits_layout(newest, reason, sizeof reason))
        health_emit(sink, HEALTH_stripe_weak, &(struct member){.id = 0},
                    "erasure-coded data survives fewer failures than copies do, and new data is "
                    "stored as copies, until you add a node: %s" REMEDY
                    "start one (toystored --data DIR --seed HOST), in the zone that has lost one",
                    reason);
    else if (move_is_postponed(core, reason, sizeof reason))
        health_emit(sink, HEALTH_change_postponed, &(struct member){.id = 0},
                    "a decommission, or a change of zones or copies, waits because it would weaken "
                    "erasure coding: %s" REMEDY "add a node, or undo the change",
                    reason);
}

static void find_waiting_change(const struct core *core, const struct health_sink *sink)
{
    char reason[250];
    if (core->config.storing && move_waits_for_members(core, reason, sizeof reason))
        health_emit(sink, HEALTH_change_waiting, &(struct member){.id = 0},
                    "a change of members, weights, zones or copies waits: %s" REMEDY
                    "the cluster then applies the change by itself",
                    reason);
}

static void find_stalled_merge(const struct core *core, const struct health_sink *sink)
{
    const struct member *merger = members_find(core, move_stalled_merger(core));
    if (merger != NULL)
        health_emit(sink, HEALTH_recovery_waits, &core->self,
                    "%s cannot recover until %s has merged the writes that it took after its "
                    "rollback" REMEDY "resolve the warnings of that node, or stop it, so that the "
                    "others go on, and start it again later",
                    quote_name(core->self.name), quote_name(merger->name));
}

static void find_waiting_recovery(const struct core *core, const struct health_sink *sink)
{
    char problem[WARNING_LINE_SIZE];
    node_id absent = move_describe_recovery_wait(core, problem, sizeof problem);
    if (absent == 0)
        return;
    const struct member *member = members_find(core, absent);
    const char *name = member != NULL ? quote_name(member->name) : id_word(absent);
    char remedy[WARNING_LINE_SIZE];
    advise_start_or_removal(core, name, absent, "--force --accept-loss", remedy);
    if (move_can_resume(core))
        health_emit(
            sink, HEALTH_recovery_waits, &core->self,
            "%s" REMEDY "start %s, or unless %s was restored from an image, go on at the risk "
            "of writes that were not fsynced, and run: toystore --node %s resume",
            problem, name, quote_name(core->self.name), health_address_word(&core->self.rpc));
    else
        health_emit(sink, HEALTH_recovery_waits, &core->self, "%s" REMEDY "%s", problem, remedy);
}

void health_for_each_warning(struct core *core, health_warning_fn *callback, void *arg)
{
    struct health_sink sink = {callback, arg};
    divergence_warnings_find(core, &sink);
    find_waiting_recovery(core, &sink);
    find_stalled_merge(core, &sink);
    health_check_devices(core, &sink);
    find_snapshot_problems(core, &sink);
    health_check_data(core, &sink);
    find_delegation_problems(core, &sink);
    find_damaged_store(core, &sink);
    find_slow_machine(core, &sink);
    find_quarantine(core, &sink);
    find_blocking_members(core, &sink);
    find_outside(core, &sink);
    find_too_few_members(core, &sink);
    find_refused_witness(core, &sink);
    find_stripe_problems(core, &sink);
    find_waiting_change(core, &sink);
    health_of_last_check(core, &sink);
}

/* ---- reports ---- */

struct reported_warnings {
    struct arena *arena;
    struct trouble_info_list *list;
};

static void report_warning(void *arg, const struct health_warning *trouble)
{
    const struct reported_warnings *to = arg;
    *REPORT_APPEND(to->arena, to->list) = (struct trouble_info){
        .what = report_copy(to->arena, trouble->what),
        .member = report_id(to->arena, trouble->member),
        .holds = trouble->holds,
        .ends = trouble->ends,
        .advisory = known_bool(trouble->advisory),
        .text = report_copy(to->arena, trouble->line.text),
        .remedy = known_text(report_copy(to->arena, warning_line_remedy(&trouble->line)))};
}

void health_report(struct core *core, struct arena *arena, struct status_report *status)
{
    status->troubles.is_known = true;
    health_for_each_warning(core, report_warning,
                            &(struct reported_warnings){arena, &status->troubles});
}

/* ---- logging ---- */

static void log_new(void *arg, const struct health_warning *trouble)
{
    struct core *core = arg;
    struct health_checks *troubles = core->reports->troubles;
    for (size_t i = 0; i < troubles->logged_count; i++) {
        struct logged *logged = &troubles->logged[i];
        if (strcmp(logged->what, trouble->what) == 0 && logged->member == trouble->member) {
            logged->active = true;
            return;
        }
    }
    troubles->logged =
        base_realloc(troubles->logged, (troubles->logged_count + 1) * sizeof *troubles->logged);
    troubles->logged[troubles->logged_count++] =
        (struct logged){trouble->what, trouble->member, true};
    core_log(core, LOG_WARNING, "%s", trouble->line.text);
}

static void log_all(struct core *core)
{
    struct health_checks *troubles = core->reports->troubles;
    size_t kept = 0;
    if (core->config.storing)
        workload_observe(core);
    for (size_t i = 0; i < troubles->logged_count; i++)
        troubles->logged[i].active = false;
    health_for_each_warning(core, log_new, core);
    for (size_t i = 0; i < troubles->logged_count; i++)
        if (troubles->logged[i].active)
            troubles->logged[kept++] = troubles->logged[i];
    troubles->logged_count = kept;
}

void health_on_disk_measured(struct core *core, const struct core_event *event)
{
    corrupt_files_update(core);
    lost_data_update(core);
    if (event->status == 0 && core->config.on_disk)
        condition_heard(&core->condition, &(struct condition){.disk_size = event->room_size,
                                                              .disk_free = event->room_free});
    core->reports->troubles->damaged = event->damaged;
    core->reports->troubles->names_missing = event->names_missing;
    free(core->reports->troubles->quarantine);
    core->reports->troubles->quarantine =
        event->aside != NULL ? base_string(slice_str(event->aside)) : NULL;
    log_all(core);
}

static void check_on_disk_result(struct core *core, const struct core_event *event,
                                 struct resume resume)
{
    (void)resume;
    health_on_disk_measured(core, event);
}

/* Raises the count of late health checks if this one is at least SILENT_MS late, and lowers it
 * otherwise, so that a single pause of the process causes no warning. */
static void note_late(struct health_checks *troubles, uint64_t late_us)
{
    if (late_us >= SILENT_MS * 1000) /* long enough for peers to consider it silent */
        troubles->late += troubles->late < LATE_CHECKS_MAX;
    else
        troubles->late -= troubles->late > 0;
}

static void check(struct core *core, struct timer *timer)
{
    if (timer->fire != NULL) /* not the first check */
        note_late(core->reports->troubles, core->now_us - timer->node.at);
    timer_set(core, timer, core->now_us + CHECK_INTERVAL_PROBES * swim_interval_us(core), check);
    corrupt_files_update(core);
    if (core->config.on_disk || body_status_can_measure(core)) {
        disk_room(core, resume_to(check_on_disk_result, 0, 0));
        return;
    }
    lost_data_update(core);
    log_all(core);
}

void health_check_soon(struct core *core)
{
    struct timer *timer = &core->reports->troubles->check;
    uint64_t soon_us = core->now_us + CHECK_SOON_MS * 1000;
    if (timer->fire != NULL && timer->node.at > soon_us)
        timer_set(core, timer, soon_us, check);
}

void health_start(struct core *core)
{
    if (core->config.storing)
        check(core, &core->reports->troubles->check);
}
