/* raw: what CoordinateGet, CoordinatePut, CoordinateDelete and CoordinateList mean, for
 * raw clients and the simple calls of the embedding API: the request itself and what goes before
 * and behind it.
 *
 * Enters from: ask.c (a request that is `simple`) and client.c. Leaves to: ask.c. */
#include "core/ask/raw.h"
#include "rules/request_flags.h"

#include <stdio.h>

enum { DELETE_TRIES_MAX = 16 };

#define STATE(name) RAW_##name
#define TO(name)    (1u << RAW_##name)
#define PERFORMED   (TO(MEASURE) | TO(DO) | TO(FILES))
#define ANSWERED    (TO(BEHIND) | TO(DONE))

static void raw_do(struct core *core, struct operation *operation);
static void raw_look(struct core *core, struct operation *operation);
static void raw_end(struct core *core, struct operation *operation);

#define RAW_STATES(S)                                                                              \
    S(NEW, NULL, TO(WALK) | TO(ROOT) | TO(LOOK) | PERFORMED)                                       \
    S(WALK, raw_walk, TO(WALK) | TO(OTHER) | TO(ROOT) | TO(LOOK) | PERFORMED | ANSWERED)           \
    S(OTHER, raw_other, TO(WALK) | TO(ROOT) | TO(LOOK) | PERFORMED | ANSWERED)                     \
    S(ROOT, raw_root, TO(WALK) | PERFORMED)                                                        \
    S(PAUSE, raw_pause, TO(LOOK) | PERFORMED | ANSWERED)                                           \
    S(LOOK, raw_look, TO(PAUSE) | PERFORMED | ANSWERED)                                            \
    S(MEASURE, raw_measure, TO(DO))                                                                \
    S(DO, raw_do, TO(PAUSE) | TO(LOOK) | TO(RECORD) | TO(FILES) | ANSWERED)                        \
    S(RECORD, raw_record, TO(PIECES) | TO(DO) | ANSWERED)                                          \
    S(PIECES, raw_pieces, TO(PIECES) | TO(DO) | ANSWERED)                                          \
    S(FILES, raw_delegate, TO(DONE))                                                               \
    S(BEHIND, raw_behind, TO(BEHIND) | TO(HOME) | TO(REVIVE) | TO(DONE))                           \
    S(HOME, raw_home, TO(BEHIND) | TO(CLAIM) | TO(REVIVE) | TO(DONE))                              \
    S(CLAIM, raw_claim, TO(BEHIND) | TO(DONE))                                                     \
    S(REVIVE, raw_revive, TO(BEHIND) | TO(DONE))                                                   \
    S(DONE, raw_end, 0)

/* It is answered once, before what it does behind the answer. */
static bool raw_holds(struct operation *operation)
{
    return operation->answered == (operation->state >= RAW_BEHIND);
}

OPERATION_TABLE_THAT(raw_table, "raw", RAW_STATES, raw_holds)

struct raw *raw_find(struct core *core, uint64_t handle)
{
    return pool_get(&core->asks->raws, handle);
}

void raw_move(struct core *core, struct raw *raw, unsigned state)
{
    operation_move(core, &raw->op, state);
}

unsigned raw_left_ms(const struct core *core, const struct raw *raw)
{
    return until_ms(core, raw->deadline_us, 60000);
}

static void raw_end(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    assert(raw->op.answered);
    arena_free(&raw->arena);
    pool_delete(&core->asks->raws, raw->op.handle);
}

/* ---- the answer ---- */

/* A put that was repeated cannot tell. If another put was meant, the check is only needless. */
static bool may_have_created(const struct core *core, const struct raw *raw,
                             const struct toystore_result *result)
{
    return result->created ||
           (raw->op.state == RAW_DO && raw->request.type == TOYSTORE_PUT &&
            raw->request.change != TOYSTORE_DELETE && raw->unsure_puts != core->asks->unsure_puts);
}

void raw_answer(struct core *core, struct raw *raw, const struct toystore_result *result)
{
    operation_answer(core, &raw->op, toystore_status_word(result->status));
    bool created = result->status == TOYSTORE_OK && may_have_created(core, raw, result) && raw->walked > 0 &&
                   raw->op.state != RAW_FILES; /* which has checked the parent itself */
    raw->done(core, raw->done_handle, result);
    raw->tries = 0;
    raw->deadline_us = core->now_us + 1000ull * PUT_DEADLINE_MS;
    raw_move(core, raw, created ? RAW_BEHIND : RAW_DONE);
}

void raw_fail(struct core *core, struct raw *raw, enum toystore_status status, const char *message)
{
    raw_answer(core, raw, &(struct toystore_result){.status = status, .message = message});
}

enum { TOLD_MAX = 80 }; /* bytes of the directory's name in a message */

void raw_fail_above(struct core *core, struct raw *raw, struct slice directory,
                    enum toystore_status status, const char *what)
{
    snprintf(raw->message, sizeof raw->message, "its directory \"%.*s%s\" %s",
             (int)min_size(directory.size, TOLD_MAX), (const char *)directory.data,
             directory.size > TOLD_MAX ? "..." : "", what);
    raw_fail(core, raw, status, raw->message);
}

/* ---- the request itself, and what its result asks for ---- */

static void got(struct core *core, struct raw *raw, const struct toystore_result *result)
{
    const struct toystore_version *shown =
        result->status == TOYSTORE_OK ? &result->versions[0] : NULL;
    if (shown && raw_is_moving(core, raw, shown))
        return;
    if (shown && shown->kind == TOYSTORE_DIRECTORY) {
        raw_fail(core, raw, TOYSTORE_IS_DIRECTORY, "the key is a directory");
    } else if (shown && shown->kind == TOYSTORE_REFERENCE) {
        raw->shown = *shown;
        raw->shown.value = raw->shown.extra = (struct toystore_bytes){NULL, 0};
        raw_move(core, raw, RAW_RECORD);
    } else {
        raw_answer(core, raw, result);
    }
}

/* Deletes what was looked at and nothing else: a directory may have come meanwhile. */
static void deleted(struct core *core, struct raw *raw, const struct toystore_result *result)
{
    bool unconditional = raw->request.match == raw->match;
    if (result->status == TOYSTORE_CONFLICT && unconditional && ++raw->tries < DELETE_TRIES_MAX)
        raw_move(core, raw, RAW_LOOK);
    else
        raw_answer(core, raw, result);
}

static void tell_file(struct core *core, const struct raw *raw, struct op_id file)
{
    struct action *action = core_act(core, ACTION_UNNAMED);
    action->file = file;
    action->key = blob_copy(slice_public(raw->request.key));
}

/* Files in chunks among the versions that a put has replaced lose that name. So may the file of a
 * delete that had no quorum; the file layer reads the name again. */
static void tell_unnamed(struct core *core, const struct raw *raw,
                         const struct toystore_result *replaced)
{
    if ((replaced->sloppy || replaced->status == TOYSTORE_INDETERMINATE) &&
        raw->doomed.sequence != 0)
        tell_file(core, raw, raw->doomed);
    if (replaced->status != TOYSTORE_OK || replaced->sloppy)
        return;
    for (size_t i = 0; i < replaced->version_count; i++)
        if (replaced->versions[i].kind == TOYSTORE_REFERENCE)
            tell_file(core, raw, op_from_public(replaced->versions[i].attributes.file));
}

static bool deletes(const struct raw *raw)
{
    return raw->request.type == TOYSTORE_PUT && raw->request.change == TOYSTORE_DELETE;
}

static void done(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    bool nothing = result->status == TOYSTORE_OK && result->entry_count == 0;
    if (raw->request.type == TOYSTORE_LIST) /* its deadline has counted from its last progress */
        raw->deadline_us = max_u64(raw->deadline_us, core->now_us + 1000ULL * GET_DEADLINE_MS);
    if (result->status == TOYSTORE_IS_DIRECTORY && result->version_count > 0 &&
        raw_is_moving(core, raw, &result->versions[0]))
        return;
    if (raw->request.type == TOYSTORE_PUT) {
        tell_unnamed(core, raw, result);
        raw_account(core, raw, result);
    }
    if (raw->request.type == TOYSTORE_GET)
        got(core, raw, result);
    else if (deletes(raw))
        deleted(core, raw, result);
    else if (raw_met_record(raw, result))
        raw_move(core, raw, RAW_FILES);
    else if (raw->request.type == TOYSTORE_LIST && nothing && raw->request.key.size > 0)
        raw_move(core, raw, RAW_LOOK);
    else
        raw_answer(core, raw, result);
}

static void raw_do(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    raw->unsure_puts = core->asks->unsure_puts;
    ask(core, &raw->request, &raw->session, done, raw->op.handle);
}

/* ---- looking first ---- */

static void list_looked(struct core *core, struct raw *raw, const struct toystore_result *result)
{
    if (result->status != TOYSTORE_OK)
        raw_fail(core, raw, result->status, "");
    else if (result->versions[0].kind != TOYSTORE_DIRECTORY)
        raw_fail(core, raw, TOYSTORE_NOT_DIRECTORY, "the key is not a directory");
    else
        raw_answer(core, raw, &(struct toystore_result){.message = ""});
}

static void looked(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    struct toystore_request *request = &raw->request;
    if (request->type == TOYSTORE_LIST) {
        list_looked(core, raw, result);
        return;
    }
    if (result->status == TOYSTORE_IO && request->condition == TOYSTORE_ALWAYS) {
        raw_move(core, raw, RAW_DO); /* the only copy is damaged: nothing else takes it away */
        return;
    }
    if (result->status != TOYSTORE_OK) {
        raw_fail(core, raw, result->status, "");
        return;
    }
    if (raw_is_moving(core, raw, &result->versions[0]))
        return;
    if (result->versions[0].kind == TOYSTORE_DIRECTORY) {
        raw_fail(core, raw, TOYSTORE_IS_DIRECTORY, "the key is a directory");
        return;
    }
    if (request->match != raw->match && raw_matches_record(raw, &result->versions[0])) {
        raw_move(core, raw, RAW_FILES);
        return;
    }
    if (result->versions[0].kind == TOYSTORE_REFERENCE)
        raw->doomed = op_from_public(result->versions[0].attributes.file);
    if (request->condition == TOYSTORE_ALWAYS || request->match == raw->match) {
        request->condition = TOYSTORE_IF_MATCH;
        request->match = raw->match;
        request->match_count = min_size(result->version_count, ARRAY_COUNT(raw->match));
        for (size_t i = 0; i < request->match_count; i++)
            raw->match[i] = result->versions[i].op;
    }
    raw_note_replaced(raw, &result->versions[0]);
    raw_move(core, raw, result->versions[0].kind == TOYSTORE_REFERENCE ? RAW_MEASURE : RAW_DO);
}

static void raw_look(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    struct toystore_request look = {
        .type = TOYSTORE_GET, .key = raw->request.key, .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &look, &raw->session, looked, raw->op.handle);
}

/* ---- the door ---- */

static enum toystore_status check(const struct toystore_request *request, char *error,
                                  size_t error_size)
{
    struct slice key = slice_public(request->key);
    enum toystore_status status = key_check(key, error, error_size);
    if (status != TOYSTORE_OK)
        return status;
    if (key_is_reserved(key)) {
        snprintf(error, error_size, "keys below " KEY_RESERVED "/ are internal");
        return TOYSTORE_RESERVED;
    }
    if (key.size == 0 && request->type != TOYSTORE_LIST) {
        snprintf(error, error_size, "the empty key is the root directory");
        return TOYSTORE_IS_DIRECTORY;
    }
    bool put = request->type == TOYSTORE_PUT &&
               (request->change == TOYSTORE_SET_VALUE || request->change == TOYSTORE_DELETE);
    if (put || request->type == TOYSTORE_GET || request->type == TOYSTORE_LIST)
        return TOYSTORE_OK;
    snprintf(error, error_size, "not a simple request");
    return TOYSTORE_INVALID;
}

void raw_ask(struct core *core, const struct toystore_request *request,
             const struct session *session, ask_done_fn *done_fn, uint64_t handle)
{
    char error[160] = "";
    if (!ask_check(core, request, done_fn, handle))
        return;
    enum toystore_status status = check(request, error, sizeof error);
    pool_handle own;
    struct raw *raw = status == TOYSTORE_OK ? pool_new(&core->asks->raws, &own) : NULL;
    if (!raw) {
        ask_refuse(core, done_fn, handle, status == TOYSTORE_OK ? TOYSTORE_BUSY : status,
                   status == TOYSTORE_OK ? "too many requests" : error);
        return;
    }
    raw->op = (struct operation){.table = &raw_table, .handle = own};
    raw->done = done_fn;
    raw->done_handle = handle;
    raw->session = *session;
    request_copy(&raw->arena, request, &raw->request);
    raw->request.simple = false;
    if (request->type == TOYSTORE_PUT && request->change == TOYSTORE_SET_VALUE)
        raw->request.attributes.flags |= PUT_INLINE_ONLY;
    raw->deadline_us = core->now_us + 1000ull * (request->deadline_ms ? request->deadline_ms
                                                                      : (unsigned)PUT_DEADLINE_MS);
    if (!raw_walk_begin(core, raw))
        raw_move(core, raw,
                 deletes(raw)                   ? RAW_LOOK
                 : raw_needs_root(raw)          ? RAW_ROOT
                 : raw_needs_measure(core, raw) ? RAW_MEASURE
                                                : RAW_DO);
}

void raw_init(struct asks *asks)
{
    pool_init(&asks->raws, sizeof(struct raw), COORD_OPS_MAX);
}

void raw_free(struct asks *asks)
{
    struct raw *raw;
    POOL_EACH(raw, &asks->raws)
    arena_free(&raw->arena);
    pool_free(&asks->raws);
}
