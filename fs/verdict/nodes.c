/* nodes: the part of a verdict that the members report about themselves: their health warnings, and
 * the work that they have left to do. */
#include "verdict/verdict_priv.h"

#include "rules/loss_list.h"

#include <stdio.h>
#include <stdlib.h>

#define NO_MEMBER "0000000000000000"

enum { SEEN_KEY_SIZE = 100 };

/* ---- health warnings ---- */

static enum warning_effect effect_of(const json_t *trouble)
{
    if (field_is_true(trouble, "advisory"))
        return WARNING_ADVISORY;
    if (field_is_true(trouble, "holds"))
        return WARNING_HOLDS;
    return field_is_true(trouble, "ends") ? WARNING_ENDS : WARNING_PLAIN;
}

/* Returns true if the verdict has a newer source for this warning than the member's memory. */
static bool is_outdated(const struct judgement *judgement, const struct judged_member *member,
                        const json_t *trouble)
{
    if (!member->is_storing && member->status != judgement->own)
        return !field_is(trouble, "member", member->id);
    if (!field_is(trouble, "member", NO_MEMBER))
        return false;
    if (field_is(trouble, "what", "data_lost"))
        return judgement->evidence->records->items[RECORD_LOSSES].state != RECORD_UNKNOWN;
    bool is_of_check = field_is(trouble, "what", "check_findings") ||
                       field_is(trouble, "what", "check_overdue") ||
                       field_is(trouble, "what", "space_leaked");
    return is_of_check && member->status != judgement->checked;
}

static void read_line(const json_t *trouble, struct warning_line *ret)
{
    warning_line_parse(ret, slice_str(field_text(trouble, "text")),
                       json_string_value(json_object_get(trouble, "remedy")));
}

const json_t *verdict_node_trouble(const json_t *status, const char *what)
{
    const json_t *troubles = json_object_get(status, "troubles");
    for (size_t i = 0; i < json_array_size(troubles); i++)
        if (field_is(json_array_get(troubles, i), "what", what))
            return json_array_get(troubles, i);
    return NULL;
}

/* Each node that should have a shard or a copy of a chunk reports these kinds about itself. */
static bool is_about_shared_chunks(const char *what)
{
    return strcmp(what, "copies_damaged") == 0 || strcmp(what, "chunks_missing") == 0;
}

/* Marks the members whose warning of this kind has the remedy of `line`, so that one warning stands
 * for all of them, and notes them in `seen`. */
static void merge_reports(struct judgement *judgement, const char *what, struct warning_line *line,
                          json_t *seen)
{
    const struct warning_line first = *line;
    bool differs = false;
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        const json_t *trouble = verdict_node_trouble(member->status, what);
        struct warning_line other;
        char key[SEEN_KEY_SIZE];
        read_line(trouble, &other);
        if (trouble == NULL ||
            strcmp(warning_line_remedy(&other), warning_line_remedy(&first)) != 0)
            continue;
        member->is_marked = true;
        snprintf(key, sizeof key, "%s %s", what, member->id);
        json_object_set_new_nocheck(seen, key, json_true());
        differs |= strcmp(other.text, first.text) != 0;
    }
    if (differs)
        warning_line_format(line, "%.*s (other nodes report more)" REMEDY "%s",
                            (int)first.problem_size, first.text, warning_line_remedy(&first));
}

/* Several members may report the same warning. `seen` has a key for each one that was added. */
static void add_troubles(struct judgement *judgement, const struct judged_member *member,
                         bool about_itself, json_t *seen)
{
    const json_t *troubles = json_object_get(member->status, "troubles");
    for (size_t i = 0; i < json_array_size(troubles); i++) {
        const json_t *trouble = json_array_get(troubles, i);
        const char *what = field_text(trouble, "what"), *id = field_text(trouble, "member");
        struct judged_member *subject = member_with(judgement, "id", id);
        struct warning_line line;
        char key[SEEN_KEY_SIZE];
        snprintf(key, sizeof key, "%s %s", what, id);
        read_line(trouble, &line);
        bool is_own = strcmp(id, member->id) == 0;
        bool is_shared = is_about_shared_chunks(what);
        if (is_own != about_itself || is_outdated(judgement, member, trouble) ||
            trouble_is_superseded(judgement, subject, what) ||
            ((!is_own || is_shared) && json_object_get(seen, key) != NULL))
            continue;
        json_object_set_new_nocheck(seen, key, json_true());
        if (is_shared)
            merge_reports(judgement, what, &line, seen);
        remedy_make_safe(judgement, subject, what, &line);
        if (subject != NULL)
            subject->is_marked = true;
        warning_add_reported(judgement, what, effect_of(trouble), &line);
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
    json_t *seen = json_object();
    if (record->state == RECORD_FOUND)
        loss_list_decode(buf_slice(&record->value), recorded);
    add_losses(judgement, recorded, NULL);
    add_losses(judgement, judgement->evidence->undelivered, "this machine");
    for (size_t i = 0; i < judgement->member_count; i++)
        add_troubles(judgement, &judgement->members[i], true, seen);
    for (size_t i = 0; i < judgement->member_count; i++)
        add_troubles(judgement, &judgement->members[i], false, seen);
    judge_former_nodes(judgement);
    json_decref(seen);
    loss_list_clear(recorded);
    free(recorded);
}

/* ---- work in progress ---- */

bool verdict_node_fetches_chunks(const json_t *status)
{
    bool waits = json_array_size(json_object_get(status, "absent")) > 0 ||
                 verdict_node_trouble(status, "chunks_no_space") != NULL;
    return field_number(status, "chunks_to_fetch") >
           (waits ? field_number(status, "chunks_blocked") : 0);
}

const char *verdict_node_wait(const json_t *status, const char *field, char out[VERDICT_WAIT_SIZE])
{
    bool gives = strcmp(field, "keys_to_give") == 0;
    const char *key = field_text(status, gives ? "give_waits_for" : "fetch_waits_for");
    const char *replica = gives ? field_text(status, "give_waits_on") : "";
    if (key[0] == 0 || (!gives && strcmp(field, "chunks_to_fetch") != 0))
        return "";
    snprintf(out, VERDICT_WAIT_SIZE, " (it waits for %s%s%s)", warning_path(key),
             replica[0] != 0 ? " to reach " : "", replica[0] != 0 ? quote_name(replica) : "");
    return out;
}

static bool is_joining_or_leaving(const json_t *status)
{
    return field_is(status, "place", "leaving") || field_is(status, "place", "joining");
}

/* "partitions_unheld" also counts those that the node is giving away. */
long long node_partitions_awaited(const json_t *status)
{
    const json_t *transfer = json_object_get(status, "transfer");
    if (transfer == NULL || json_object_get(status, "partitions_held") == NULL)
        return field_number(status, "partitions_unheld");
    long long awaited = field_number(json_object_get(transfer, "replicated_share"), "owned") +
                        field_number(json_object_get(transfer, "coded_share"), "owned") -
                        field_number(status, "partitions_held");
    return awaited > 0 ? awaited : 0;
}

/* A node that is down receives nothing, and the others keep its data until it returns. */
bool node_moves_data(const json_t *status)
{
    const json_t *absent = json_object_get(status, "absent");
    const json_t *movements = json_object_get(status, "movements");
    if (field_is_true(status, "moving") ||
        json_array_size(json_object_get(status, "leaving")) > 0 ||
        field_number(status, "partitions_unheld") != 0 || is_joining_or_leaving(status) ||
        verdict_node_fetches_chunks(status))
        return true;
    for (size_t i = 0; i < json_array_size(movements); i++)
        if (!list_has_text(absent, field_text(json_array_get(movements, i), "name")))
            return true;
    return json_array_size(absent) == 0 && field_number(status, "keys_to_give") != 0;
}

const json_t *work_obstacle(const struct judgement *judgement)
{
    static const char *const kinds[] = {"chunks_no_space", "disk_absent",     "disk_failing",
                                        "disk_full",       "disk_unmeasured", "witness_full"};
    for (size_t at = 0; at < json_array_size(judgement->warnings); at++)
        for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
            if (field_is(json_array_get(judgement->warnings, at), "id", kinds[i]))
                return json_array_get(judgement->warnings, at);
    return NULL;
}

const char *advise_on_work(const struct judgement *judgement, const json_t *status)
{
    struct ring_roles roles = ring_roles_of(judgement);
    char stall[STALL_TEXT_SIZE], advice[WARNING_LINE_SIZE];
    if (roles.witnesses > 0 && roles.data == 0 && field_number(status, "keys_to_give") != 0)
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
    if (!routine_has_only_fresh_hints(judgement, status))
        return "this ends once the nodes have caught up (toystore status --wait 3600); if it "
               "lasts, check their network and logs";
    return WAIT_ADVICE;
}

/* Adds "NAME has 3 keys left", if the counter `field` is not zero. Returns true if it is not. */
static bool add_count(struct judgement *judgement, struct judged_member *node, const char *field,
                      enum warning_kind kind, const char *verb, const char *noun, const char *rest)
{
    long long count = field_number(node->status, field);
    char wait[VERDICT_WAIT_SIZE];
    if (count != 0)
        warning_add(judgement, kind, WARNING_WORK, node, "%s %s %lld %s%s %s%s" REMEDY "%s",
                    quote_name(node->name), verb, count, noun, count == 1 ? "" : "s", rest,
                    verdict_node_wait(node->status, field, wait),
                    advise_on_work(judgement, node->status));
    return count != 0;
}

static void add_first_task(struct judgement *judgement, struct judged_member *node)
{
    const json_t *status = node->status;
    const json_t *leaving = json_array_get(json_object_get(status, "leaving"), 0);
    const json_t *receiving = json_array_get(json_object_get(status, "movements"), 0);
    const char *advice = advise_on_work(judgement, status);
    if (add_count(judgement, node, "partitions_uncounted", KIND_catching_up, "has", "partition",
                  "left to count, as after a crash or an upgrade"))
        return;
    if (field_is_true(status, "moving"))
        warning_add(judgement, KIND_rebalance, WARNING_WORK, node,
                    "%s: a rebalance is in progress" REMEDY "%s", quote_name(node->name), advice);
    else if (leaving != NULL)
        warning_add(judgement, KIND_rebalance, WARNING_WORK,
                    member_with(judgement, "id", field_text(leaving, "id")),
                    "%s is being decommissioned or removed" REMEDY "%s",
                    quote_name(field_text(leaving, field_is(leaving, "name", "") ? "id" : "name")),
                    advice);
    else if (add_count(judgement, node, "partitions_unheld", KIND_catching_up, "has", "partition",
                       "left to catch up on"))
        return;
    else if (field_number(status, "leases_forgotten_ms") != 0)
        warning_add(judgement, KIND_leases_expiring, WARNING_WORK, node,
                    "%s delays writes until its earlier leases expire, as after a restart or the "
                    "removal of a member" REMEDY WAIT_ADVICE,
                    quote_name(node->name));
    else if (receiving != NULL)
        warning_add(judgement, KIND_catching_up, WARNING_WORK,
                    member_with(judgement, "id", field_text(receiving, "id")),
                    "%s is still receiving partitions" REMEDY "%s",
                    quote_name(field_text(receiving, "name")), advice);
    else if (is_joining_or_leaving(status))
        warning_add(judgement, KIND_rebalance, WARNING_WORK, node,
                    "%s has not finished joining or leaving%s" REMEDY "%s", quote_name(node->name),
                    verdict_node_wait(status, "keys_to_give", (char[VERDICT_WAIT_SIZE]){0}),
                    advice);
    else if (!add_count(judgement, node, "chunks_to_fetch", KIND_fetching_chunks, "has", "chunk",
                        "left to fetch from other nodes") &&
             !add_count(judgement, node, "keys_to_give", KIND_rebalance, "has", "key",
                        "left to hand over to other nodes"))
        add_count(judgement, node, "hints", KIND_hints_pending, "holds", "write",
                  "that other nodes have missed (hinted handoff)");
}

/* Most tasks follow from another one, or from a member that is away. So only the first is named. */
void judge_work(struct judgement *judgement)
{
    struct verdict *verdict = judgement->verdict;
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *node = &judgement->members[i];
        const json_t *status = node->status;
        if (status == NULL || (!node->is_storing && status != judgement->own) ||
            member_is_stranded(judgement, node))
            continue;
        verdict->moves |= node_moves_data(status);
        verdict->is_awaited |= list_has_text(json_object_get(status, "former_members"),
                                             field_text(judgement->own, "id"));
        verdict->lacks_chunks |= field_number(status, "chunks_to_fetch") != 0;
        if (json_array_size(verdict->conditions) == 0)
            add_first_task(judgement, node);
        if (field_is(status, "conversion", "running") && field_number(status, "keys") != 0)
            warning_add(judgement, KIND_conversion_running, WARNING_ADVISORY, node,
                        "%s is converting its chunks to pack files: %lld %% done" REMEDY
                        "this ends by itself",
                        quote_name(node->name), field_number(status, "conversion_permille") / 10);
    }
}
