/* coord_list: the entries of a directory: keys are placed by the hash of
 * the whole key, so a covering set of members is asked, r for each partition in every live layout,
 * and each scans one range of its listing index.
 *
 * Enters from: ask.c. Leaves to: LIST at the members (coord_list_serve.c), coord_list_merge.c. */
#include "core/coord/list/coord_list.h"
#include "core/lease/dir_cache.h"
#include "core/members/protocol_version.h"
#include "core/view/view.h"
#include "rules/request_flags.h"
#include "wire/client.h"

#include <stdlib.h>

/* Who looks at fewer wants to know whether there are any, and not again. */
enum { LIST_NAMES_MIN = 32 };

#define STATE(name) LIST_##name
#define TO(name)    (1u << LIST_##name)

static void list_ask(struct core *core, struct operation *operation);
static void list_cover(struct core *core, struct operation *operation);
static void list_pause(struct core *core, struct operation *operation);
static void list_stale(struct core *core, struct operation *operation);
static void list_end(struct core *core, struct operation *operation);

#define LIST_STATES(S)                                                                             \
    S(NEW, NULL, TO(ASK))                                                                          \
    S(ASK, list_ask, TO(COVER))                                                                    \
    S(COVER, list_cover, TO(COVER) | TO(MERGE) | TO(PAUSE) | TO(STALE) | TO(DONE))                 \
    S(MERGE, list_merge, TO(RESOLVE))                                                              \
    S(RESOLVE, list_resolve, TO(ASK) | TO(RESOLVE) | TO(DONE))                                     \
    S(PAUSE, list_pause, TO(ASK) | TO(DONE))                                                       \
    S(STALE, list_stale, TO(ASK) | TO(DONE))                                                       \
    S(DONE, list_end, 0)

/* What is merged are the answers of all that were asked. */
static bool list_holds(struct operation *operation)
{
    return operation->state != LIST_MERGE ||
           container_of(operation, struct coord_list, op)->open == 0;
}

OPERATION_TABLE_THAT(list_table, "list", LIST_STATES, list_holds)

struct coord_list *list_find(struct core *core, uint64_t handle)
{
    return pool_get(&core->coord->lists, handle);
}

void list_move(struct core *core, struct coord_list *list, unsigned state)
{
    operation_move(core, &list->op, state);
}

void list_forget_answers(struct coord_list *list)
{
    for (size_t i = 0; i < list->member_count; i++)
        blob_unref(&list->members[i].frame);
    free(list->members);
    list->members = NULL;
    list->member_count = 0;
    list->open = 0;
}

static void list_release(struct coord_list *list)
{
    list_forget_answers(list);
    free(list->entries);
    free(list->doubts);
    causes_free(&list->causes);
    arena_free(&list->arena);
}

static void list_end(struct core *core, struct operation *operation)
{
    struct coord_list *list = list_of(operation);
    assert(list->op.answered);
    timer_cancel(core, &list->timer);
    timer_cancel(core, &list->deadline);
    list_release(list);
    pool_delete(&core->coord->lists, list->op.handle);
}

void list_finish(struct core *core, struct coord_list *list, enum toystore_status status)
{
    struct toystore_result result = {.status = status,
                                     .message =
                                         status == TOYSTORE_OK ? "" : "too few members answered",
                                     .sloppy = list->sloppy,
                                     .entries = list->entries,
                                     .entry_count = status == TOYSTORE_OK ? list->entry_count : 0,
                                     .more = list->more};
    struct toystore_version next = {0};
    if (status == TOYSTORE_NO_METHOD)
        result.message = "the sorted index of names is not complete yet";
    if (status == TOYSTORE_OK && list->purpose == LIST_SORTED && list->more) {
        uint8_t *position = arena_alloc(&list->arena, list->after_name.size + 1);
        memcpy(position, list->after_name.data, list->after_name.size);
        position[list->after_name.size] = 0; /* the least position behind it */
        next.value = (struct toystore_bytes){position, list->after_name.size + 1};
        result.versions = &next;
        result.version_count = 1;
    }
    operation_answer(core, &list->op, toystore_status_word(status));
    list->done(core, list->done_handle, &result);
    list_move(core, list, LIST_DONE);
}

static void on_deadline(struct core *core, struct timer *timer)
{
    struct coord_list *list = list_find(core, timer->handle);
    causes_publish(core, &list->causes, list->directory, false);
    list_finish(core, list, TOYSTORE_UNAVAILABLE);
}

void list_restart_deadline(struct core *core, struct coord_list *list)
{
    list->begun_us = core->now_us;
    list->deadline_us = core->now_us + 1000ull * list->deadline_ms;
    list->deadline.handle = list->op.handle;
    timer_set(core, &list->deadline, list->deadline_us, on_deadline);
}

/* ---- the covering set ---- */

/* r of a layout, as a get has it: by any partition's electorate, they are all alike. */
static unsigned layout_r(const struct coord_list *list, const struct layout *layout)
{
    struct electorate electorate;
    electorate_init(&electorate, layout, layout, 0, 0, list->r);
    return electorate.layouts[0].r;
}

static void add_member(struct coord_list *list, node_id id)
{
    for (size_t i = 0; i < list->member_count; i++)
        if (list->members[i].id == id)
            return;
    list->members[list->member_count++] = (struct list_member){.id = id};
}

/* This node first, then all others in the order of their ids, beginning after this one's, so that
 * different askers ask different members. Witnesses come last. */
static void gather_members(const struct core *core, struct coord_list *list)
{
    size_t most = 0;
    for (unsigned l = 0; l < list->layout_count; l++)
        most += list->layouts[l]->member_count;
    list->members = base_alloc(most * sizeof *list->members);
    for (int pass = 0; pass < 4; pass++) /* itself, those after it, those before it, witnesses */
        for (unsigned l = 0; l < list->layout_count; l++)
            for (size_t i = 0; i < list->layouts[l]->member_count; i++) {
                const struct layout_member *member = &list->layouts[l]->members[i];
                node_id id = member->id;
                if (pass == (id == core->id ? 0 : member->witness ? 3 : id > core->id ? 1 : 2))
                    add_member(list, id);
            }
}

/* For each member of `layout`, by its index: has it answered, or been asked? */
static const struct list_member **asked_of(const struct coord_list *list,
                                           const struct layout *layout)
{
    const struct list_member **asked =
        base_alloc(layout->member_count * sizeof(const struct list_member *));
    for (size_t m = 0; m < list->member_count; m++) {
        const struct list_member *member = &list->members[m];
        const struct layout_member *found = layout_find(layout, member->id);
        if (found && member->asked && !member->failed)
            asked[found - layout->members] = member;
    }
    return asked;
}

/* need[partition] := r less the members of `layout` that have answered for it or been asked. */
static void count_needs(const struct coord_list *list, const struct layout *layout, uint8_t *need)
{
    const struct list_member **asked = asked_of(list, layout);
    unsigned r = layout_r(list, layout);
    size_t n = layout_owner_count(layout);
    for (uint32_t p = 0; p < layout->partitions; p++) {
        unsigned have = 0;
        for (size_t i = 0; i < n; i++) {
            const struct list_member *member = asked[layout->owners[p * n + i]];
            have += member && (!member->frame || list_says(&member->reply, p));
        }
        need[p] = (uint8_t)(have < r ? r - have : 0);
    }
    free(asked);
}

/* Does this member own a partition that still needs answers? It is then counted as one. */
static bool useful(const struct layout *layout, node_id id, uint8_t *need)
{
    const struct layout_member *found = layout_find(layout, id);
    if (!found)
        return false;
    uint16_t index = (uint16_t)(found - layout->members);
    size_t n = layout_owner_count(layout);
    bool any = false;
    for (size_t at = 0; at < layout->partitions * n; at++)
        if (layout->owners[at] == index && need[at / n] > 0) {
            need[at / n]--;
            any = true;
        }
    return any;
}

static bool none_needed(const uint8_t *need, uint32_t partitions)
{
    for (uint32_t p = 0; p < partitions; p++)
        if (need[p] > 0)
            return false;
    return true;
}

static void ask_member(struct core *core, struct coord_list *list, size_t index);

/* Asks whoever is needed. False: the partitions cannot all be covered by those that are left. */
static bool cover(struct core *core, struct coord_list *list)
{
    uint8_t *need = base_alloc(list->layouts[0]->partitions);
    bool covered = true;
    for (unsigned l = 0; l < list->layout_count; l++) {
        const struct layout *layout = list->layouts[l];
        count_needs(list, layout, need);
        if (none_needed(need, layout->partitions))
            continue;
        for (int pass = 0; pass < 2; pass++) /* those that can be reached first */
            for (size_t i = 0; i < list->member_count; i++) {
                struct list_member *member = &list->members[i];
                if (member->asked || (pass == 0 && !rpc_reachable(core, member->id)))
                    continue;
                if (useful(layout, member->id, need))
                    ask_member(core, list, i);
            }
        covered = covered && none_needed(need, layout->partitions);
    }
    free(need);
    return covered;
}

static void go_on(struct core *core, struct coord_list *list)
{
    if (list->open == 0 && !list->covered && list->lacks_index)
        list_finish(core, list, TOYSTORE_NO_METHOD);
    else if (list->open == 0)
        list_move(core, list, list->covered ? LIST_MERGE : LIST_PAUSE);
}

/* Once, and again when somebody was counted on in vain: with each answer it would cost the square
 * of the members. */
static void list_cover(struct core *core, struct operation *operation)
{
    struct coord_list *list = list_of(operation);
    list->covered = cover(core, list);
    go_on(core, list);
}

/* An owner that is mute for a partition does not answer for it, nor one that owns it no more. */
static bool leaves_out(const struct coord_list *list, const struct list_member *member)
{
    for (unsigned l = 0; l < list->layout_count; l++) {
        const struct layout *layout = list->layouts[l];
        const struct layout_member *found = layout_find(layout, member->id);
        size_t n = layout_owner_count(layout);
        for (size_t at = 0; found && at < layout->partitions * n; at++)
            if (layout->owners[at] == found - layout->members &&
                !list_says(&member->reply, (uint32_t)(at / n)))
                return true;
    }
    return false;
}

static void take_view(struct core *core, struct coord_list *list, const struct list_reply *reply,
                      node_id from)
{
    struct view view = view_of(core, 0);
    view.oldest = reply->layout_oldest;
    view.newest = reply->layout_newest;
    list_move(core, list, LIST_STALE);
    view_adopt(core, 0, &view, from, until_ms(core, list->deadline_us, REPLICA_TIMEOUT_MS), NULL,
               0);
}

/* Notes the lease in a member's reply to LeaseList. Without one, nothing is cached. */
static void take_lease(struct core *core, const struct coord_list *list, struct list_member *member,
                       struct slice reply)
{
    struct lease_serial_reply newer;
    struct lease_list_reply older;
    bool granted;
    if (lease_serial_reply_decode(reply, &newer)) {
        granted = newer.granted;
        member->serial = newer.serial;
    } else {
        granted = lease_list_reply_decode(reply, &older) && older.granted;
    }
    if (!granted)
        dir_cache_lease_refused(core, list->names, list->directory);
    else if (member->omits_deleted)
        dir_cache_note_omission(core, list->names, list->directory);
}

static void on_listed(struct core *core, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answer)
{
    struct coord_list *list = list_find(core, handle);
    if (!list || index >> 16 != list->attempt || list->op.state != LIST_COVER)
        return;
    struct list_member *member = &list->members[index & 0xffff];
    list->open--;
    member->failed = true;
    bool is_decoded =
        answer->status == TOYSTORE_OK && list_reply_decode(answer->result, &member->reply);
    causes_on_answer(&list->causes, METHOD_LIST, answer,
                     is_decoded ? member->reply.status : TOYSTORE_INVALID);
    if (is_decoded) {
        if (member->reply.status == TOYSTORE_STALE) {
            take_view(core, list, &member->reply, answer->from);
            return;
        }
        struct list_view_reply newer;
        member->omits_deleted =
            list_view_reply_decode(answer->result, &newer) && newer.omits_deleted;
        struct list_bounded_reply newest;
        if (list_bounded_reply_decode(answer->result, &newest)) {
            member->last_cookie = newest.last_cookie;
            member->last_name = newest.last_name;
        }
        list->lacks_index = list->lacks_index || member->reply.status == TOYSTORE_NO_METHOD;
        member->failed = member->reply.status != TOYSTORE_OK;
        if (!member->failed)
            member->frame = blob_ref(answer->frame);
        if (list->names != 0)
            take_lease(core, list, member, answer->result);
    }
    bool is_partial = !member->failed && leaves_out(list, member);
    if (is_partial)
        causes_on_status(&list->causes, member->id, METHOD_LIST, TOYSTORE_MUTE);
    if (member->failed || is_partial)
        list_move(core, list, LIST_COVER);
    else
        go_on(core, list);
}

static struct blob *pack_question(const struct core *core, const struct coord_list *list)
{
    static const enum listing_view views[] = {[LIST_CURRENT] = LISTING_MAY_OMIT_DELETED,
                                              [LIST_SORTED] = LISTING_BY_POSITION,
                                              [LIST_SNAPSHOT] = LISTING_WITH_DELETED,
                                              [LIST_PREFETCH] = LISTING_WITH_DELETED};
    struct list_bounded_request question = {
        .may_stop = true,
        .view = views[list->purpose],
        .prefix = list->prefix,
        .layout_oldest = list->numbers[0],
        .layout_newest = list->numbers[1],
        .directory = list->directory,
        .after = list->after,
        .after_name = list->after_name,
        .limit = list->page_limit,
        .asker = dir_cache_requester(core, list->names, list->directory)};
    return rpc_pack_list_bounded_request(&question);
}

static void ask_member(struct core *core, struct coord_list *list, size_t index)
{
    list->members[index].asked = true;
    list->open++;
    causes_on_request(core, &list->causes, list->members[index].id, METHOD_LIST);
    rpc_call(core, list->members[index].id, list->names != 0 ? METHOD_LEASE_LIST : METHOD_LIST,
             pack_question(core, list),
             until_ms(core, list->deadline_us, replica_timeout_ms(core, list->begun_us)),
             on_listed, list->op.handle, (uint64_t)list->attempt << 16 | index);
}

static void list_ask(struct core *core, struct operation *operation)
{
    struct coord_list *list = list_of(operation);
    list_forget_answers(list);
    list->attempt++;
    list->layouts[0] = view_oldest(core);
    list->layouts[1] = view_newest(core);
    list->numbers[0] = list->layouts[0]->number;
    list->numbers[1] = list->layouts[1]->number;
    list->layout_count = list->layouts[0] == list->layouts[1] ? 1 : 2;
    gather_members(core, list);
    list_move(core, list, LIST_COVER);
}

/* ---- again ---- */

static void again(struct core *core, struct timer *timer)
{
    list_move(core, list_find(core, timer->handle), LIST_ASK);
}

static void list_pause(struct core *core, struct operation *operation)
{
    struct coord_list *list = list_of(operation);
    list->timer.handle = list->op.handle;
    timer_set_after_ms(core, &list->timer, COORD_PAUSE_MS, again);
}

static void list_stale(struct core *core, struct operation *operation)
{
    list_pause(core, operation); /* the newer view is taken over meanwhile */
}

/* ---- the door ---- */

static unsigned limit_of(const struct toystore_request *request)
{
    return request->limit ? (unsigned)min_size(request->limit, LIST_ENTRIES_MAX) : LIST_ENTRIES_MAX;
}

/* The last page, where it is certain what stands there. */
static bool list_known(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                       uint64_t handle)
{
    if (request->type != TOYSTORE_LIST || request->r != 0 || core->config.read_quorum_given ||
        core->coord->own.count > 0)
        return false;
    size_t count;
    struct listing *known =
        dir_cache_list(core, slice_public(request->key), request->after, limit_of(request), &count);
    if (known == NULL)
        return false;
    struct toystore_entry *entries = base_alloc((count + 1) * sizeof *entries);
    for (size_t i = 0; i < count; i++)
        entries[i] = (struct toystore_entry){.name = slice_to_public(known[i].name),
                                             .cookie = known[i].cookie,
                                             .kind = (enum toystore_kind)known[i].kind,
                                             .op = op_to_public(known[i].op),
                                             .attributes = known[i].attributes};
    struct toystore_result result = {.status = TOYSTORE_OK, .message = ""};
    result.entries = entries;
    result.entry_count = count;
    done(core, handle, &result);
    free(entries);
    free(known);
    return true;
}

static void list_begin(struct core *core, const struct toystore_request *request,
                       enum list_purpose purpose, ask_done_fn *done, uint64_t handle)
{
    if (list_known(core, request, done, handle))
        return;
    pool_handle own;
    struct coord_list *list = pool_new(&core->coord->lists, &own);
    if (!list) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return;
    }
    list->op = (struct operation){.table = &list_table, .handle = own};
    list->done = done;
    list->done_handle = handle;
    list->directory = arena_copy(&list->arena, slice_public(request->key));
    list->purpose = purpose;
    list->strict = request->strict;
    list->r = request->r;
    if (list->r == 0 && core->config.read_quorum_given)
        list->r = core->config.read_quorum;
    list->limit = limit_of(request);
    if (list->r == 0 && list->limit >= LIST_NAMES_MIN && request->type == TOYSTORE_LIST)
        list->names = dir_cache_page_begin(core, list->directory, request->after);
    list->renewal_us = request->after == DIR_CACHE_RENEWAL ? max_u64(core->now_us, 1) : 0;
    /* One more tells whether the page may end there. */
    list->page_limit = (unsigned)min_size(list->limit + 1, LIST_ENTRIES_MAX);
    list->after = request->after ? request->after + 1 : 0;
    list->first_page = page_of_cookie(list->after);
    list->is_in_steps = purpose == LIST_SNAPSHOT || (request->attributes.flags & LIST_IN_STEPS) != 0;
    if (purpose == LIST_SORTED) {
        list->after_name = arena_copy(&list->arena, slice_public(request->value));
        list->prefix = arena_copy(&list->arena, slice_public(request->extra));
    }
    list->deadline_ms = request->deadline_ms ? request->deadline_ms : GET_DEADLINE_MS;
    list_restart_deadline(core, list);
    list_move(core, list, LIST_ASK);
}

void coord_list(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                uint64_t handle)
{
    if (request->type == TOYSTORE_LIST_AT)
        list_begin(core, request, LIST_SNAPSHOT, done, handle);
    else if (request->type != TOYSTORE_LIST_SORTED)
        list_begin(core, request, LIST_CURRENT, done, handle);
    else if (protocol_allows(core, PROTOCOL_SORTED_LISTINGS))
        list_begin(core, request, LIST_SORTED, done, handle);
    else
        ask_refuse(core, done, handle, TOYSTORE_NO_METHOD,
                   "an older toystore is still in the cluster");
}

static void prefetch_on_done(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    (void)core, (void)handle, (void)result; /* lease/dir_cache.h has been told */
}

void coord_list_prefetch(struct core *core, const struct toystore_request *request)
{
    list_begin(core, request, LIST_PREFETCH, prefetch_on_done, 0);
}

void coord_list_init(struct coord *coord)
{
    pool_init(&coord->lists, sizeof(struct coord_list), COORD_OPS_MAX);
    list_lookups_init(coord);
    coord_list_serve_init(coord);
}

void coord_list_free_all(struct coord *coord)
{
    for (size_t i = 0; i < coord->lists.capacity; i++)
        if (coord->lists.objects[i])
            list_release(coord->lists.objects[i]);
    pool_free(&coord->lists);
    pool_free(&coord->list_lookups);
    coord_list_serve_free(coord);
}
