/* node_reported_warnings: the part of a verdict that the members report about themselves: their
 * health warnings, and the work that they have left to do. */
#include "verdict/verdict_priv.h"

#include "base/map.h"
#include "rules/loss_list.h"

#include <stdio.h>
#include <stdlib.h>

#define NO_MEMBER "0000000000000000"

enum { SEEN_KEY_SIZE = 100 };

/* ---- health warnings ---- */

static bool reports_of_itself(const struct judged_member *member, const char *what_prefix)
{
    FOR_ITEMS (own, member->status->troubles)
        if (strncmp(own->what, what_prefix, strlen(what_prefix)) == 0 &&
            field_is(own->member, member->id))
            return true;
    return false;
}

/* Returns true for a warning about a lack of space that its node, which has just measured its
 * disks, does not confirm. The warning then awaits gossip, or the next attempt to fetch chunks. */
static bool has_space_again(const struct trouble_info *trouble, const struct judged_member *node)
{
    if (node == NULL || node->status == NULL || !node->status->troubles.is_known)
        return false;
    if (field_is(trouble->what, "chunks_no_space"))
        return !reports_of_itself(node, "disk_");
    return (field_is(trouble->what, "disk_full") || field_is(trouble->what, "witness_full")) &&
           !reports_of_itself(node, trouble->what);
}

static enum warning_effect effect_of(const struct trouble_info *trouble,
                                     const struct judged_member *subject)
{
    if (field_or(trouble->advisory, false))
        return WARNING_ADVISORY;
    if (has_space_again(trouble, subject))
        return WARNING_ENDS;
    if (trouble->holds)
        return WARNING_HOLDS;
    return trouble->ends ? WARNING_ENDS : WARNING_PLAIN;
}

/* Returns true if the verdict has a newer source for this warning than the member's memory. */
static bool is_outdated(const struct judgement *judgement, const struct judged_member *member,
                        const struct trouble_info *trouble)
{
    if (!member->is_storing && member->status != judgement->own)
        return !field_is(trouble->member, member->id);
    if (!field_is(trouble->member, NO_MEMBER))
        return false;
    if (field_is(trouble->what, "data_lost"))
        return judgement->evidence->records->items[RECORD_LOSSES].state != RECORD_UNKNOWN;
    bool is_of_check = field_is(trouble->what, "check_findings") ||
                       field_is(trouble->what, "check_overdue") ||
                       field_is(trouble->what, "space_leaked");
    return is_of_check && member->status != judgement->checked;
}

static void read_line(const struct trouble_info *trouble, struct warning_line *ret)
{
    warning_line_parse(ret, slice_str(trouble->text), field_or(trouble->remedy, NULL));
}

/* Each node that should have a shard or a copy of a chunk reports these kinds about itself. */
static bool is_about_shared_chunks(const char *what)
{
    return strcmp(what, "copies_damaged") == 0 || strcmp(what, "chunks_missing") == 0;
}

/* Marks the members whose warning of this kind has the remedy of `line`, so that one warning stands
 * for all of them, and notes them in `seen`. */
static void merge_reports(struct judgement *judgement, const char *what, struct warning_line *line,
                          struct map *seen)
{
    const struct warning_line first = *line;
    bool differs = false;
    FOR_ITEMS (member, judgement->members) {
        const struct trouble_info *trouble = status_trouble(member->status, what);
        struct warning_line other;
        char key[SEEN_KEY_SIZE];
        if (trouble == NULL)
            continue;
        read_line(trouble, &other);
        if (strcmp(warning_line_remedy(&other), warning_line_remedy(&first)) != 0)
            continue;
        member->is_marked = true;
        snprintf(key, sizeof key, "%s %s", what, member->id);
        map_put(seen, slice_str(key), judgement);
        differs |= strcmp(other.text, first.text) != 0;
    }
    if (differs)
        warning_line_format(line, "%.*s (other nodes report more)" REMEDY "%s",
                            (int)first.problem_size, first.text, warning_line_remedy(&first));
}

/* Several members may report the same warning. `seen` has a key for each one that was added. */
static void add_troubles(struct judgement *judgement, const struct judged_member *member,
                         bool about_itself, struct map *seen)
{
    FOR_ITEMS (trouble, member->status->troubles) {
        const char *what = trouble->what, *id = trouble->member;
        struct judged_member *subject = member_by_id(judgement, id);
        struct warning_line line;
        char key[SEEN_KEY_SIZE];
        snprintf(key, sizeof key, "%s %s", what, id);
        read_line(trouble, &line);
        bool is_own = strcmp(id, member->id) == 0;
        bool is_shared = is_about_shared_chunks(what);
        if (is_own != about_itself || is_outdated(judgement, member, trouble) ||
            trouble_is_superseded(judgement, subject, what) ||
            ((!is_own || is_shared) && map_get(seen, slice_str(key)) != NULL))
            continue;
        map_put(seen, slice_str(key), judgement);
        if (is_shared)
            merge_reports(judgement, what, &line, seen);
        remedy_make_safe(judgement, subject, what, &line);
        if (subject != NULL)
            subject->is_marked = true;
        warning_add_reported(judgement, what, effect_of(trouble, subject), &line);
    }
}

static void add_losses(struct judgement *judgement, const struct loss_list *list,
                       const char *holder)
{
    struct warning_line line;
    if (list == NULL || list->count == 0)
        return;
    loss_list_warn(list, holder, &line);
    warning_add_reported(judgement, "data_lost", WARNING_PLAIN, &line);
}

void judge_troubles(struct judgement *judgement)
{
    const struct verdict_record *record = &judgement->evidence->records->items[RECORD_LOSSES];
    struct loss_list *recorded = base_alloc(sizeof *recorded);
    struct map seen = {0};
    if (record->state == RECORD_FOUND)
        loss_list_decode(buf_slice(&record->value), recorded);
    add_losses(judgement, recorded, NULL);
    add_losses(judgement, judgement->evidence->undelivered, "this machine");
    FOR_ANSWERED (member, judgement)
        add_troubles(judgement, member, true, &seen);
    FOR_ANSWERED (member, judgement)
        add_troubles(judgement, member, false, &seen);
    judge_former_nodes(judgement);
    map_free(&seen);
    loss_list_clear(recorded);
    free(recorded);
}

/* ---- work in progress ---- */

unsigned long long node_chunks_to_fetch(const struct status_report *status)
{
    return field_or(status->storage.chunks_to_fetch, 0);
}

bool verdict_node_fetches_chunks(const struct status_report *status)
{
    bool waits = status->absent.count > 0 || status_trouble(status, "chunks_no_space") != NULL;
    return node_chunks_to_fetch(status) > (waits ? field_or(status->storage.chunks_blocked, 0) : 0);
}

static const char *describe_wait(const char *key, const char *replica)
{
    char text[VERDICT_WAIT_SIZE];
    snprintf(text, sizeof text, " (it waits for %s%s%s)", warning_path(key),
             replica[0] != 0 ? " to reach " : "", replica[0] != 0 ? quote_name(replica) : "");
    return key[0] != 0 ? quote_text(text) : "";
}

const char *verdict_fetch_wait(const struct status_report *status)
{
    return describe_wait(field_or(status->storage.fetch_waits_for, ""), "");
}

const char *verdict_give_wait(const struct status_report *status)
{
    return describe_wait(field_or(status->give_waits_for, ""), field_or(status->give_waits_on, ""));
}

static bool is_joining_or_leaving(const struct status_report *status)
{
    return field_is(status->place, "leaving") || field_is(status->place, "joining");
}

/* "partitions_unheld" also counts those that the node is giving away. */
uint64_t node_partitions_awaited(const struct status_report *status)
{
    if (status->transfer == NULL)
        return status->partitions_unheld;
    uint64_t owned = status->transfer->replicated_share.owned + status->transfer->coded_share.owned;
    return owned - min_u64(owned, status->partitions_held);
}

/* A node that is down receives nothing, and the others keep its data until it returns. */
bool node_moves_data(const struct status_report *status)
{
    if (status->moving || status->leaving.count > 0 || status->partitions_unheld != 0 ||
        is_joining_or_leaving(status) || verdict_node_fetches_chunks(status))
        return true;
    FOR_ITEMS (movement, status->movements)
        if (!list_has_text(status->absent, movement->name))
            return true;
    return status->absent.count == 0 && status->keys_to_give != 0;
}

const struct warning_info *work_obstacle(const struct judgement *judgement)
{
    static const char *const kinds[] = {"chunks_no_space", "disk_absent",     "disk_failing",
                                        "disk_full",       "disk_unmeasured", "witness_full"};
    FOR_ITEMS (warning, judgement->warnings)
        for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
            if (field_is(warning->id, kinds[i]))
                return warning;
    return NULL;
}

const char *advise_on_work(const struct judgement *judgement, const struct status_report *status)
{
    struct ring_roles roles = ring_roles_of(judgement);
    char stall[STALL_TEXT_SIZE], advice[WARNING_LINE_SIZE];
    if (roles.witnesses > 0 && roles.data == 0 && status != NULL && status->keys_to_give != 0)
        return "it has the only copy of large files, which a witness cannot take: keep it running, "
               "and add a data node (toystored --data DIR --seed HOST)";
    if (work_obstacle(judgement) != NULL)
        return "a full, absent or failing disk can hold this up, so resolve that warning first";
    if (stall_describe(judgement, stall)) {
        snprintf(advice, sizeof advice,
                 "%s: resolve any other warning, and check the network and the logs of the nodes "
                 "(journalctl -u toystored)",
                 stall);
        return quote_text(advice);
    }
    if (status != NULL && !routine_has_only_fresh_hints(judgement, status))
        return "this ends once the nodes have caught up (toystore status --wait 3600); if it "
               "lasts, check their network and logs";
    return WAIT_ADVICE;
}

/* Adds a warning such as "NAME has 3 keys left", followed by `wait`. */
static void add_count(struct judgement *judgement, struct judged_member *node,
                      enum warning_kind kind, const char *verb, unsigned long long count,
                      const char *noun, const char *rest, const char *wait)
{
    warning_add(judgement, kind, WARNING_WORK, node, "%s %s %llu %s%s %s%s" REMEDY "%s",
                quote_name(node->name), verb, count, noun, count == 1 ? "" : "s", rest, wait,
                advise_on_work(judgement, node->status));
}

static void add_first_task(struct judgement *judgement, struct judged_member *node)
{
    const struct status_report *status = node->status;
    const struct leaver_info *leaving = status->leaving.items;
    const struct movement_info *receiving = status->movements.items;
    const char *advice = advise_on_work(judgement, status);
    if (field_or(status->partitions_uncounted, 0) != 0)
        add_count(judgement, node, KIND_catching_up, "has", status->partitions_uncounted.value,
                  "partition", "left to count, as after a crash or an upgrade", "");
    else if (status->moving)
        warning_add(judgement, KIND_rebalance, WARNING_WORK, node,
                    "%s: a rebalance is in progress" REMEDY "%s", quote_name(node->name), advice);
    else if (leaving != NULL)
        warning_add(judgement, KIND_rebalance, WARNING_WORK, member_by_id(judgement, leaving->id),
                    "%s is being decommissioned or removed" REMEDY "%s",
                    quote_name(leaving->name[0] != '\0' ? leaving->name : leaving->id), advice);
    else if (status->partitions_unheld != 0)
        add_count(judgement, node, KIND_catching_up, "has", status->partitions_unheld, "partition",
                  "left to catch up on", "");
    else if (field_or(status->leases_forgotten_ms, 0) != 0)
        warning_add(judgement, KIND_leases_expiring, WARNING_WORK, node,
                    "%s delays writes until its earlier leases expire, as after a restart or the "
                    "removal of a member" REMEDY WAIT_ADVICE,
                    quote_name(node->name));
    else if (receiving != NULL)
        warning_add(
            judgement, KIND_catching_up, WARNING_WORK, member_by_id(judgement, receiving->id),
            "%s is still receiving partitions" REMEDY "%s", quote_name(receiving->name), advice);
    else if (is_joining_or_leaving(status))
        warning_add(judgement, KIND_rebalance, WARNING_WORK, node,
                    "%s has not finished joining or leaving%s" REMEDY "%s", quote_name(node->name),
                    verdict_give_wait(status), advice);
    else if (node_chunks_to_fetch(status) != 0)
        add_count(judgement, node, KIND_fetching_chunks, "has", node_chunks_to_fetch(status),
                  "chunk", "left to fetch from other nodes", verdict_fetch_wait(status));
    else if (status->keys_to_give != 0)
        add_count(judgement, node, KIND_rebalance, "has", status->keys_to_give, "key",
                  "left to hand over to other nodes", verdict_give_wait(status));
    else if (status->hints != 0)
        add_count(judgement, node, KIND_hints_pending, "holds", status->hints, "write",
                  "that other nodes have missed (hinted handoff)", "");
}

/* Most tasks follow from another one, or from a member that is away. So only the first is named. */
void judge_work(struct judgement *judgement)
{
    struct verdict *verdict = judgement->verdict;
    FOR_ITEMS (node, judgement->members) {
        const struct status_report *status = node->status;
        if (status == NULL || (!node->is_storing && status != judgement->own) ||
            member_is_stranded(judgement, node))
            continue;
        verdict->moves |= node_moves_data(status);
        verdict->is_awaited |=
            judgement->own != NULL && list_has_text(status->former_members, judgement->own->id);
        verdict->lacks_chunks |= node_chunks_to_fetch(status) != 0;
        if (verdict->conditions.count == 0)
            add_first_task(judgement, node);
        if (field_is(status->storage.conversion, "running") && status->keys != 0)
            warning_add(judgement, KIND_conversion_running, WARNING_ADVISORY, node,
                        "%s is converting its chunks to pack files: %llu %% done" REMEDY
                        "this ends by itself",
                        quote_name(node->name),
                        field_or(status->storage.conversion_permille, 0) / 10);
    }
}
