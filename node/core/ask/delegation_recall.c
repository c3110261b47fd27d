/* delegation_recall: ends the delegation of a directory before a get or a listing returns its
 * record (protocol/delegations.md#steps). The prefix of a new directory's entries is known only
 * from that record, and every entry point reads records through this file. So no caller can enter a
 * delegated directory.
 *
 * For each flagged directory in a result, a *visit* reads the record strictly and puts it with
 * RECALLED. The replicas recall the holder's lease for that put, or wait until it has expired. A
 * second put removes RECALLED. Without a quorum for these steps the request fails, because the
 * holder may still be answering from its table. */
#include "core/ask/ask_priv.h"
#include "core/lease/key_lease_grant.h"
#include "rules/directory_delegation.h"

#include <stdlib.h>

enum { GATE_ROUNDS_MAX = 64 }; /* reads by one gate or visit, should the record keep changing */

static const char NOT_RECALLED[] =
    "a directory is delegated to a mount, and too few replicas answered to recall it";

/* A get or listing whose result has not been returned yet. */
struct gate {
    pool_handle handle;
    ask_done_fn *done;
    uint64_t done_handle, deadline_us;
    struct toystore_request request;
    struct blob *key;
    struct call_result *result; /* copy of the read's result, kept while delegations are recalled */
    unsigned visits, rounds;
    bool outdated; /* true if the result is stale, so that the request must be repeated */
    enum toystore_status failure;
};

struct visit {
    pool_handle handle;
    struct gate *gate;
    size_t index; /* index of the delegated directory in the gate's listing */
    struct arena arena;
    struct slice key;
    struct toystore_op file;
    /* The directory's record: a chosen version, or the one being put. */
    struct toystore_version version;
    unsigned rounds;
};

static void gate_send(struct core *core, struct gate *gate);

static void gate_drop_result(struct gate *gate)
{
    if (gate->result != NULL)
        arena_free(&gate->result->arena);
    free(gate->result);
    gate->result = NULL;
}

static void gate_end(struct core *core, struct gate *gate, const struct toystore_result *result)
{
    gate->done(core, gate->done_handle, result);
    gate_drop_result(gate);
    blob_unref(&gate->key);
    pool_delete(&core->asks->gates, gate->handle);
}

/* Returns the result, repeats the request or fails it, once the last visit has ended. */
static void gate_on_visit_ended(struct core *core, struct gate *gate)
{
    if (--gate->visits > 0)
        return;
    if (gate->failure == TOYSTORE_OK && gate->outdated && ++gate->rounds >= GATE_ROUNDS_MAX)
        gate->failure = TOYSTORE_BUSY;
    if (gate->failure != TOYSTORE_OK) {
        gate_end(core, gate,
                 &(struct toystore_result){.status = gate->failure, .message = NOT_RECALLED});
    } else if (gate->outdated) {
        gate_drop_result(gate);
        gate->outdated = false;
        gate->request.deadline_ms = until_ms(core, gate->deadline_us, UINT32_MAX);
        gate_send(core, gate);
    } else {
        gate_end(core, gate, &gate->result->result);
    }
}

/* ---- one directory ---- */

static void visit_end(struct core *core, struct visit *visit)
{
    struct gate *gate = visit->gate;
    arena_free(&visit->arena);
    pool_delete(&core->asks->visits, visit->handle);
    gate_on_visit_ended(core, gate);
}

static void visit_fail(struct core *core, struct visit *visit)
{
    visit->gate->failure = TOYSTORE_UNAVAILABLE;
    visit_end(core, visit);
}

/* Ends a visit whose directory has no flag any more. A listing is corrected in place: if it were
 * repeated, it could find new delegations for ever. */
static void visit_succeed(struct core *core, struct visit *visit)
{
    struct gate *gate = visit->gate;
    if (gate->request.type == TOYSTORE_LIST) {
        union {
            const struct toystore_entry *shown;
            struct toystore_entry *own;
        } entry = {&gate->result->result.entries[visit->index]};
        entry.own->op = visit->version.op;
        entry.own->attributes = visit->version.attributes;
    } else {
        gate->outdated = true;
    }
    visit_end(core, visit);
}

static void visit_read(struct core *core, struct visit *visit);
static void visit_advance(struct core *core, struct visit *visit);

static void visit_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct visit *visit = pool_get(&core->asks->visits, handle);
    if (result->status == TOYSTORE_OK) {
        visit->version.op = result->op;
        visit_advance(core, visit);
    } else if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_INDETERMINATE) {
        visit_read(core, visit);
    } else {
        visit_fail(core, visit);
    }
}

/* Takes the next step from a chosen version: from HELD to RECALLED, and from there to no flag. */
static void visit_advance(struct core *core, struct visit *visit)
{
    uint32_t *flags = &visit->version.attributes.flags;
    if ((*flags & DIRECTORY_DELEGATED) == 0) {
        visit_succeed(core, visit);
        return;
    }
    uint32_t next = (*flags & DIRECTORY_HELD) ? DIRECTORY_RECALLED : 0;
    *flags = (*flags & ~DIRECTORY_DELEGATED) | next;
    struct toystore_request put = put_of_version(visit->key, &visit->version, &visit->version.op);
    put.deadline_ms = until_ms(core, visit->gate->deadline_us, UINT32_MAX);
    ask_put(core, &put, NULL, visit_on_put, visit->handle);
}

static void visit_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct visit *visit = pool_get(&core->asks->visits, handle);
    const struct toystore_version *found = result->status == TOYSTORE_OK ? result->versions : NULL;
    if (found == NULL && result->status != TOYSTORE_NOT_FOUND) {
        visit_fail(core, visit);
    } else if (found == NULL || !same_op(found->attributes.file, visit->file)) {
        visit->gate->outdated = true;
        visit_end(core, visit);
    } else {
        visit->version = *found;
        visit->version.value =
            slice_to_public(arena_copy(&visit->arena, slice_public(found->value)));
        visit->version.extra =
            slice_to_public(arena_copy(&visit->arena, slice_public(found->extra)));
        visit_advance(core, visit);
    }
}

static void visit_read(struct core *core, struct visit *visit)
{
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(visit->key),
                                   .strict = 1,
                                   .deadline_ms =
                                       until_ms(core, visit->gate->deadline_us, UINT32_MAX)};
    if (++visit->rounds > GATE_ROUNDS_MAX || core->now_us >= visit->gate->deadline_us)
        visit_fail(core, visit);
    else
        coord_get(core, &get, visit_on_read, visit->handle);
}

static void visit_on_own_recall(struct core *core, uint64_t handle, uint64_t index,
                                const struct rpc_answer *answer)
{
    (void)index, (void)answer; /* without a reply the lease has expired, as for a replica */
    visit_read(core, pool_get(&core->asks->visits, handle));
}

/* Starts the visit of the directory `file`. `name` is its name in the gate's listing. */
static void visit_begin(struct core *core, struct gate *gate, size_t index, struct slice name,
                        struct toystore_op file)
{
    pool_handle handle;
    struct visit *visit = pool_new(&core->asks->visits, &handle);
    if (visit == NULL) {
        gate->failure = TOYSTORE_BUSY;
        return;
    }
    struct buf key = {0};
    *visit = (struct visit){.handle = handle, .gate = gate, .index = index, .file = file};
    visit->key = blob_slice(gate->key);
    if (gate->request.type == TOYSTORE_LIST) {
        key_join(&key, blob_slice(gate->key), name);
        visit->key = arena_copy(&visit->arena, buf_slice(&key));
        buf_free(&key);
    }
    gate->visits++;
    /* The replicas do not recall the session that makes a put. So this node recalls itself for
     * its other entry points, such as HTTP. */
    if (core->hooks->end_delegation(core, visit->key))
        rpc_call(core, core->id, METHOD_RECALL, RPC_PARAMS(recall_request, {.key = visit->key}),
                 LEASE_TERM_MS, visit_on_own_recall, handle, 0);
    else
        visit_read(core, visit);
}

/* ---- results ---- */

/* Returns true if the caller must not get this record yet. A mount may enter the directories that
 * it has made itself, because its node answers it from the table while there is one. */
static bool needs_visit(const struct core *core, const struct gate *gate, enum toystore_kind kind,
                        const struct toystore_attributes *attributes)
{
    if (!directory_is_delegated(kind, attributes))
        return false;
    bool is_own = memcmp(attributes->file.session, core->session.bytes, SESSION_SIZE) == 0;
    return !is_own || (gate->request.attributes.flags & REQUEST_OF_HOLDER) == 0;
}

static void gate_on_result(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct gate *gate = pool_get(&core->asks->gates, handle);
    const struct toystore_version *shown = result->version_count > 0 ? result->versions : NULL;
    bool is_closed = shown != NULL && needs_visit(core, gate, shown->kind, &shown->attributes);
    for (size_t i = 0; i < result->entry_count && !is_closed; i++)
        is_closed =
            needs_visit(core, gate, result->entries[i].kind, &result->entries[i].attributes);
    if (!is_closed) {
        gate_end(core, gate, result);
        return;
    }
    gate->result = result_copy(result);
    gate->visits = 1; /* for this function */
    if (shown != NULL)
        visit_begin(core, gate, 0, slice_of(NULL, 0), shown->attributes.file);
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        if (needs_visit(core, gate, entry->kind, &entry->attributes))
            visit_begin(core, gate, i, slice_public(entry->name), entry->attributes.file);
    }
    gate_on_visit_ended(core, gate);
}

static void gate_send(struct core *core, struct gate *gate)
{
    if (gate->request.type == TOYSTORE_LIST)
        coord_list(core, &gate->request, gate_on_result, gate->handle);
    else
        coord_get(core, &gate->request, gate_on_result, gate->handle);
}

void ask_gate(struct core *core, const struct toystore_request *request, ask_done_fn *done,
              uint64_t handle)
{
    pool_handle own;
    struct gate *gate = pool_new(&core->asks->gates, &own);
    if (gate == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return;
    }
    unsigned deadline_ms = request->deadline_ms ? request->deadline_ms : GET_DEADLINE_MS;
    gate->handle = own;
    gate->done = done;
    gate->done_handle = handle;
    gate->deadline_us = core->now_us + 1000ULL * deadline_ms;
    gate->key = blob_copy(slice_public(request->key));
    gate->request = (struct toystore_request){.type = request->type,
                                              .key = slice_to_public(blob_slice(gate->key)),
                                              .r = request->r,
                                              .after = request->after,
                                              .limit = request->limit,
                                              .attributes.flags = request->attributes.flags,
                                              .strict = request->strict,
                                              .deadline_ms = request->deadline_ms};
    gate_send(core, gate);
}

void ask_gates_init(struct asks *asks)
{
    pool_init(&asks->gates, sizeof(struct gate), COORD_OPS_MAX);
    pool_init(&asks->visits, sizeof(struct visit), COORD_OPS_MAX);
}

void ask_gates_free(struct asks *asks)
{
    struct gate *gate;
    struct visit *visit;
    POOL_EACH(gate, &asks->gates)
    {
        gate_drop_result(gate);
        blob_unref(&gate->key);
    }
    POOL_EACH(visit, &asks->visits)
    arena_free(&visit->arena);
    pool_free(&asks->gates);
    pool_free(&asks->visits);
}
