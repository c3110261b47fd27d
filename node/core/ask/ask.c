/* ask: the door for whoever asks this node for something (the embedding API, Call, raw methods):
 * checks what is asked and hands it to the file that does it.
 *
 * Enters from: raw.c, and who asks inside this node. Leaves to: ask_put.c, coord_get.c,
 * coord_list.c, coord_store.c, coord_sync.c. */
#include "core/members/protocol_version.h"
#include "core/ask/ask_priv.h"
#include "core/view/view.h"
#include "rules/loss_list.h"

#include <stdio.h>

static enum toystore_status check_keys(const struct toystore_request *request, char *error,
                                       size_t error_size)
{
    if (request->type != TOYSTORE_SYNC && request->type != TOYSTORE_FOLLOW)
        return key_check(slice_public(request->key), error, error_size);
    size_t bytes = 0;
    for (size_t i = 0; i < request->key_count; i++) {
        enum toystore_status status = key_check(slice_public(request->keys[i]), error, error_size);
        if (status != TOYSTORE_OK)
            return status;
        bytes += request->keys[i].size;
    }
    if (request->key_count <= SYNC_KEYS_MAX && bytes <= SYNC_BYTES_MAX)
        return TOYSTORE_OK;
    snprintf(error, error_size, "more keys than one request may name");
    return TOYSTORE_TOO_LARGE;
}

static enum toystore_status check_words(const struct toystore_request *request, char *error,
                                        size_t error_size)
{
    const char *wrong = NULL;
    if (request->condition > TOYSTORE_IF_MATCH)
        wrong = "condition";
    else if (request->change > TOYSTORE_SET_ATTRIBUTES)
        wrong = "change";
    else if (request->change == TOYSTORE_SET_ATTRIBUTES &&
             (request->type != TOYSTORE_PUT || request->condition != TOYSTORE_IF_MATCH ||
              request->match_count == 0 || request->value.size > 0))
        wrong = "a change of attributes is a put that names a version, and has no value";
    else if (request->kind > TOYSTORE_INTERNAL)
        wrong = "kind";
    else if (request->match_count > MATCH_MAX)
        wrong = "too many versions to match";
    else if (request->type == TOYSTORE_PUT && key_is_immutable(slice_public(request->key)))
        wrong = "an immutable key is stored, not put";
    else if ((request->type == TOYSTORE_STORE || request->type == TOYSTORE_FETCH ||
              request->type == TOYSTORE_PART) &&
             !key_is_immutable(slice_public(request->key)))
        wrong = "not an immutable key";
    else if (request->type == TOYSTORE_LINK &&
             (!key_is_chunk(slice_public(request->key)) || !key_is_chunk(slice_public(request->value))))
        wrong = "only a chunk can be linked, and only to a chunk";
    else if (request->type == TOYSTORE_FOOTPRINT && !key_is_chunk(slice_public(request->key)))
        wrong = "not a chunk";
    if (wrong) {
        snprintf(error, error_size, "%s", wrong);
        return TOYSTORE_INVALID;
    }
    if (request->value.size + request->extra.size > TOYSTORE_VALUE_SIZE_MAX) {
        snprintf(error, error_size, "a value may have %u bytes, not %zu", TOYSTORE_VALUE_SIZE_MAX,
                 request->value.size + request->extra.size);
        return TOYSTORE_TOO_LARGE;
    }
    return TOYSTORE_OK;
}

/* A client that has not yet heard of the stripe is told by the replicas of a read. */
static const char *missing_feature(const struct core *core, const struct toystore_request *request)
{
    bool stores = request->type == TOYSTORE_STORE && request->change != TOYSTORE_DELETE;
    struct slice key = slice_public(request->type == TOYSTORE_LINK ? request->value : request->key);
    if ((request->type == TOYSTORE_LINK || request->type == TOYSTORE_FOOTPRINT ||
         (stores && key_chunk_format(key) != 0)) &&
        !protocol_allows(core, PROTOCOL_FRAMES))
        return "an older toystore is still in the cluster";
    if (request->change == TOYSTORE_SET_ATTRIBUTES &&
        !protocol_allows(core, PROTOCOL_ATTRIBUTE_PUTS))
        return "an older toystore is still in the cluster";
    if (stores && key_is_coded(key) && (view_newest(core)->stripe == 0 || request->value.size == 0))
        return "the cluster has no stripe for erasure coding; see toystore config stripe";
    return NULL;
}

bool ask_check(struct core *core, const struct toystore_request *request, ask_done_fn *done,
               uint64_t handle)
{
    char error[120] = "";
    enum toystore_status status = check_keys(request, error, sizeof error);
    if (status == TOYSTORE_OK)
        status = check_words(request, error, sizeof error);
    if (status == TOYSTORE_OK && view_partition_count(core) == 0) {
        status = TOYSTORE_UNAVAILABLE;
        snprintf(error, sizeof error, "this node is not in a cluster yet");
    }
    if (status == TOYSTORE_OK && missing_feature(core, request) != NULL) {
        status = TOYSTORE_UNAVAILABLE;
        snprintf(error, sizeof error, "%s", missing_feature(core, request));
    }
    if (status != TOYSTORE_OK)
        ask_refuse(core, done, handle, status, error);
    return status == TOYSTORE_OK;
}

void ask(struct core *core, const struct toystore_request *request, const struct session *session,
         ask_done_fn *done, uint64_t handle)
{
    if (!ask_check(core, request, done, handle))
        return;
    switch (request->type) {
    case TOYSTORE_GET:
    case TOYSTORE_STAT:
    case TOYSTORE_WATCH:
        if (request->type == TOYSTORE_GET &&
            slice_equal(slice_public(request->key), slice_str(KEY_LOSSES)))
            core->hooks->read_losses(core, request, done, handle);
        else if (key_is_internal(slice_public(request->key)))
            coord_get(core, request, done, handle);
        else
            ask_gate(core, request, done, handle);
        return;
    case TOYSTORE_PUT:
        ask_put(core, request, session, done, handle);
        return;
    case TOYSTORE_LIST:
        ask_gate(core, request, done, handle);
        return;
    case TOYSTORE_LIST_SORTED: /* its entries lead into no delegated directory, so it needs no gate */
        coord_list(core, request, done, handle);
        return;
    case TOYSTORE_STORE:
    case TOYSTORE_LINK:
        coord_store(core, request,
                    request->op.sequence ? op_from_public(request->op) : core_op_new(core), done,
                    handle);
        return;
    case TOYSTORE_FETCH:
    case TOYSTORE_PART:
        coord_fetch(core, request, done, handle);
        return;
    case TOYSTORE_FOOTPRINT:
        coord_footprint(core, request, done, handle);
        return;
    case TOYSTORE_NAME_LOG:
        coord_name_log(core, request, done, handle);
        return;
    case TOYSTORE_SYNC:
        coord_sync(core, request, done, handle);
        return;
    case TOYSTORE_ROOM:
    case TOYSTORE_ENDED:
    case TOYSTORE_FOLLOW:
        coord_members(core, request, done, handle);
        return;
    case TOYSTORE_GET_AT:
    case TOYSTORE_LIST_AT:
    case TOYSTORE_SNAPSHOT:
        core->hooks->snapshot(core, request, 0, done, handle);
        return;
    case TOYSTORE_USE:
        coord_use(core, request, done, handle);
        return;
    case TOYSTORE_SUM:
        coord_sum(core, request, done, handle);
        return;
    }
    ask_refuse(core, done, handle, TOYSTORE_INVALID, "type of request");
}
