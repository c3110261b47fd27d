/* backlog_flush_before_snapshot: makes every mount publish its delegated changes (its *backlog*)
 * before a snapshot is taken (protocol/delegations.md#snapshots).
 *
 * It lists the registrations, and sends each mount a Recall that is answered once the backlog is
 * published. A mount that does not answer within a lease term fails the flush, unless it has ended
 * or its registration has expired. Its backlog is then lost or late in any case, and the
 * registration is deleted. */
#include "core/delegate/directory_delegation_priv.h"
#include "core/members/members.h"
#include "core/retire/retire.h"

#include <stdio.h>
#include <stdlib.h>

enum { FLUSH_PAGE = 256, FLUSH_PAUSE_MS = 100, ID_TEXT_SIZE = 16 };

struct delegator {
    node_id id;
    struct toystore_op op; /* version of the mount's entry in KEY_DELEGATORS */
    int64_t renewed_ns;
    bool lacks_space; /* true if the mount has answered that a full disk refuses its changes */
};

struct flush {
    ask_done_fn *done;
    uint64_t done_handle;
    uint64_t after; /* listing cookie for the next page of mounts; 0 after the last page */
    uint64_t deadline_us;
    struct delegator pending[FLUSH_PAGE];
    size_t count;
    struct timer pause;
};

void flush_free(struct flush *flush)
{
    free(flush);
}

static void flush_end(struct core *core, enum toystore_status status, const char *message)
{
    struct flush *flush = core->delegations->flush;
    core->delegations->flush = NULL;
    flush->done(core, flush->done_handle,
                &(struct toystore_result){.status = status, .message = message});
    flush_free(flush);
}

static void flush_fail(struct core *core, const struct delegator *delegator)
{
    const struct member *member = members_find(core, delegator->id);
    const char *name = member ? member->name : "of unknown name";
    unsigned long long id = delegator->id;
    char message[200];
    if (delegator->lacks_space)
        snprintf(message, sizeof message,
                 "the mount %.40s (%016llx) cannot publish its delegated directories: a disk is "
                 "full; free space first",
                 name, id);
    else
        snprintf(message, sizeof message,
                 "the mount %.40s (%016llx) did not publish its delegated directories within 2 s; "
                 "resume it, or wait 60 s if it has died",
                 name, id);
    flush_end(core, STATUS_UNPUBLISHED, message);
}

static bool has_ended(const struct core *core, const struct delegator *delegator)
{
    const struct member *member = members_find(core, delegator->id);
    struct session session = op_from_public(delegator->op).session;
    uint64_t now_us = core_cluster_us(core), renewed_us = (uint64_t)delegator->renewed_ns / 1000;
    uint64_t age_us = max_u64(now_us, renewed_us) - min_u64(now_us, renewed_us);
    return age_us > REGISTRATION_TERM_MS * 1000ULL || gone_is(core, delegator->id) ||
           (member != NULL ? member->state == TOYSTORE_LEFT : retire_noted(core, &session));
}

static void unregister_on_put(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    (void)core, (void)handle, (void)result; /* the next flush tries again */
}

static void unregister(struct core *core, const struct delegator *delegator)
{
    char key[sizeof KEY_DELEGATORS + ID_TEXT_SIZE + 1];
    snprintf(key, sizeof key, KEY_DELEGATORS "/%016llx", (unsigned long long)delegator->id);
    struct toystore_request put =
        put_of_version(slice_str(key), &(struct toystore_version){0}, &delegator->op);
    ask_put(core, &put, NULL, unregister_on_put, 0);
}

static void flush_list(struct core *core);
static void flush_recall(struct core *core, struct timer *timer);

static void flush_on_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count)
{
    struct flush *flush = core->delegations->flush;
    (void)handle;
    flush->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct delegator delegator = flush->pending[i];
        if (answers[i].status == TOYSTORE_OK)
            continue;
        delegator.lacks_space = delegator.lacks_space || answers[i].status == TOYSTORE_NO_SPACE;
        if (has_ended(core, &delegator))
            unregister(core, &delegator);
        else
            flush->pending[flush->count++] = delegator;
    }
    /* A mount that has just joined, or whose connection has broken, may answer a second request. */
    if (flush->count > 0 && core->now_us + FLUSH_PAUSE_MS * 1000ULL >= flush->deadline_us)
        flush_fail(core, &flush->pending[0]);
    else
        timer_set_after_ms(core, &flush->pause, flush->count ? FLUSH_PAUSE_MS : 0, flush_recall);
}

/* Recalls the mounts of this page that have not answered yet, or else goes on to the next page. */
static void flush_recall(struct core *core, struct timer *timer)
{
    const struct flush *flush = core->delegations->flush;
    node_id ids[FLUSH_PAGE];
    (void)timer;
    for (size_t i = 0; i < flush->count; i++)
        ids[i] = flush->pending[i].id;
    if (flush->count > 0)
        members_call(core, ids, flush->count, METHOD_RECALL,
                     RPC_PARAMS(recall_request, {.key = slice_str(KEY_DELEGATORS)}),
                     until_ms(core, flush->deadline_us, LEASE_TERM_MS), flush_on_replies, 0);
    else if (flush->after != 0)
        flush_list(core);
    else
        flush_end(core, TOYSTORE_OK, "");
}

static void flush_on_listed(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct flush *flush = core->delegations->flush;
    (void)handle;
    if (result->status != TOYSTORE_OK) {
        flush_end(core, TOYSTORE_UNAVAILABLE, "too few replicas answered; see toystore status");
        return;
    }
    flush->after = 0;
    for (size_t i = 0; i < result->entry_count && i < FLUSH_PAGE; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        char text[ID_TEXT_SIZE + 1] = "";
        memcpy(text, entry->name.data, min_size(entry->name.size, ID_TEXT_SIZE));
        node_id id = strtoull(text, NULL, 16);
        if (id != 0)
            flush->pending[flush->count++] =
                (struct delegator){id, entry->op, entry->attributes.mtime_ns, false};
        flush->after = result->more ? entry->cookie : 0;
    }
    flush->deadline_us = core->now_us + LEASE_TERM_MS * 1000ULL;
    flush_recall(core, NULL);
}

static void flush_list(struct core *core)
{
    struct toystore_request list = {.type = TOYSTORE_LIST,
                                    .key = slice_to_public(slice_str(KEY_DELEGATORS)),
                                    .after = core->delegations->flush->after,
                                    .limit = FLUSH_PAGE,
                                    .strict = 1};
    coord_list(core, &list, flush_on_listed, 0);
}

void delegate_flush_all(struct core *core, ask_done_fn *done, uint64_t handle)
{
    assert(core->delegations->flush == NULL);
    struct flush *flush = core->delegations->flush = base_alloc(sizeof *flush);
    flush->done = done;
    flush->done_handle = handle;
    flush_list(core);
}
