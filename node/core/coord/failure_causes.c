/* failure_causes: see failure_causes.h. */
#include "core/coord/failure_causes.h"

#include "base/name_quoting.h"
#include "core/coord/coord_priv.h"
#include "core/members/members.h"
#include "core/view/view.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- notes ---- */

static uint32_t now_ms(const struct core *core)
{
    return (uint32_t)(core->now_us / 1000);
}

static struct cause *cause_find(struct causes *causes, node_id member, enum wire_method method)
{
    for (unsigned i = 0; i < causes->count; i++)
        if (causes->items[i].member == member && causes->items[i].method == method)
            return &causes->items[i];
    return NULL;
}

/* Finds or adds the entry for `member` and `method`. Returns NULL if there is no space for it. */
static struct cause *cause_get(struct causes *causes, node_id member, enum wire_method method)
{
    struct cause *cause = cause_find(causes, member, method);
    if (cause == NULL && causes->count < ARRAY_COUNT(causes->items)) {
        cause = &causes->items[causes->count++];
        *cause = (struct cause){.member = member, .method = (uint8_t)method};
    }
    return cause;
}

void causes_free(struct causes *causes)
{
    blob_unref(&causes->report);
}

void causes_on_request(const struct core *core, struct causes *causes, node_id member,
                       enum wire_method method)
{
    struct cause *cause = cause_get(causes, member, method);
    if (cause == NULL || cause->is_unanswered)
        return;
    cause->is_unanswered = true;
    cause->since_ms = now_ms(core);
}

void causes_on_status(struct causes *causes, node_id member, enum wire_method method,
                      enum toystore_status status)
{
    struct cause *cause = status == TOYSTORE_OK ? cause_find(causes, member, method)
                                                : cause_get(causes, member, method);
    if (cause == NULL)
        return;
    cause->is_unanswered = false;
    cause->status = (uint8_t)status;
    if (status == TOYSTORE_OK)
        *cause = causes->items[--causes->count];
}

void causes_on_answer(struct causes *causes, enum wire_method method,
                      const struct rpc_answer *answer, enum toystore_status status)
{
    bool is_lost = answer->status == TOYSTORE_UNAVAILABLE && answer->frame == NULL;
    if (is_lost || answer->status == TOYSTORE_TIMEOUT) {
        struct cause *cause = cause_find(causes, answer->from, method);
        if (cause != NULL && cause->is_unanswered)
            cause->status = is_lost ? TOYSTORE_UNAVAILABLE : TOYSTORE_OK;
        return;
    }
    causes_on_status(causes, answer->from, method,
                     answer->status == TOYSTORE_OK ? status : answer->status);
}

static void keep_report(struct causes *causes, node_id member, struct slice text, uint32_t took_ms)
{
    if (text.size == 0 || took_ms < causes->report_ms)
        return;
    text.size = min_size(text.size, CAUSES_TEXT_SIZE);
    blob_unref(&causes->report);
    causes->report = blob_copy(text);
    causes->reporter = member;
    causes->report_ms = took_ms;
}

void causes_on_report(const struct core *core, struct causes *causes, node_id member,
                      enum wire_method method, struct slice text)
{
    const struct cause *cause = cause_find(causes, member, method);
    bool is_timed = cause != NULL && cause->is_unanswered;
    keep_report(causes, member, text, is_timed ? now_ms(core) - cause->since_ms : 0);
}

void causes_inherit(const struct core *core, struct causes *causes)
{
    const struct failure *last = causes_last_failure(core);
    if (last->at_us == core->now_us)
        keep_report(causes, core->id, slice_str(last->text), 0);
}

/* ---- text ---- */

__attribute__((format(printf, 2, 3))) static void append(char text[CAUSES_TEXT_SIZE],
                                                         const char *format, ...)
{
    size_t size = strlen(text);
    if (size > 0)
        snprintf(text + size, CAUSES_TEXT_SIZE - size, "; ");
    size = strlen(text);
    va_list args;
    va_start(args, format);
    vsnprintf(text + size, CAUSES_TEXT_SIZE - size, format, args);
    va_end(args);
}

static const char *name_of(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return member != NULL ? quote_name(member->name) : "an unknown member";
}

static const char *meaning_of(const struct cause *cause)
{
    switch ((enum toystore_status)cause->status) {
    case TOYSTORE_MUTE:
        return "is recovering";
    case TOYSTORE_BUSY:
        return "is busy";
    case TOYSTORE_NOT_FOUND:
        return "lacks the data";
    case TOYSTORE_UNKNOWN:
        return cause->method == METHOD_SYNC ? "lacks the data" : "cannot read its copy";
    case TOYSTORE_NO_SPACE:
        return "has a full disk";
    case TOYSTORE_IO:
        return "has a failing or slow disk";
    case TOYSTORE_STALE:
        return "has a newer layout or epoch";
    case TOYSTORE_NACK:
        return "follows another coordinator";
    default:
        return "failed";
    }
}

static void append_silence(const struct core *core, char text[CAUSES_TEXT_SIZE], node_id member,
                           enum wire_method method, uint32_t waited_ms)
{
    if (method == METHOD_NONE)
        append(text, "%s has waited %.1f s for its disk or for a lease", name_of(core, member),
               waited_ms / 1000.0);
    else
        append(text, "%s has not answered %s for %.1f s%s", name_of(core, member),
               wire_method_name(method), waited_ms / 1000.0,
               members_alive(core, member) ? "" : " and is down");
}

/* Appends a member's error or silence to `text`, but nothing for a request that was just sent. */
static void append_cause(const struct core *core, const struct cause *cause,
                         char text[CAUSES_TEXT_SIZE])
{
    uint32_t waited_ms = now_ms(core) - cause->since_ms;
    if (cause->is_unanswered && (waited_ms >= SILENT_MS || cause->status == TOYSTORE_UNAVAILABLE))
        append_silence(core, text, cause->member, cause->method, waited_ms);
    else if (cause->status != TOYSTORE_OK)
        append(text, "%s %s (%s: %s)", name_of(core, cause->member), meaning_of(cause),
               wire_method_name(cause->method), toystore_status_word(cause->status));
}

static void append_unreachable(const struct core *core, char text[CAUSES_TEXT_SIZE], node_id member)
{
    append(text, "%s %s", name_of(core, member),
           !members_alive(core, member)  ? "is down"
           : rpc_reachable(core, member) ? "is recovering"
                                         : "is unreachable");
}

static bool is_named(const struct core *core, const char *text, node_id member)
{
    const char *name = name_of(core, member);
    for (const char *at = strstr(text, name); at != NULL && *at != '\0'; at = strstr(at + 1, name))
        if ((at == text || at[-1] == ' ' || at[-1] == '(') && at[strlen(name)] == ' ')
            return true;
    return false;
}

void causes_describe(const struct core *core, const struct causes *causes, const struct slice *key,
                     char ret[CAUSES_TEXT_SIZE])
{
    *ret = '\0';
    if (causes->report != NULL && causes->reporter == core->id)
        append(ret, "%s", quote_text_bytes(blob_slice(causes->report)));
    else if (causes->report != NULL)
        append(ret, "%s reports (%s)", name_of(core, causes->reporter),
               quote_text_bytes(blob_slice(causes->report)));
    for (unsigned i = 0; i < causes->count; i++) {
        const struct cause *cause = &causes->items[i];
        /* A coordinator may have fallen silent since its report. */
        bool is_news = cause->is_unanswered && cause->member == causes->reporter;
        if (!gone_is(core, cause->member) && (is_news || !is_named(core, ret, cause->member)))
            append_cause(core, cause, ret);
    }
    if (key == NULL)
        return;
    struct electorate electorate;
    view_electorate_key(core, *key, 0, 0, &electorate);
    for (unsigned i = 0; i < electorate.member_count; i++) {
        node_id id = electorate.members[i];
        if (!view_reachable(core, view_partition_of(core, *key), id) && !gone_is(core, id) &&
            !is_named(core, ret, id))
            append_unreachable(core, ret, id);
    }
}

void causes_describe_node(const struct core *core, uint64_t since_us, char ret[CAUSES_TEXT_SIZE])
{
    size_t count = 0;
    node_id *nodes = view_partition_count(core) > 0 ? view_everybody(core, &count) : NULL;
    const struct failure *last = causes_last_failure(core);
    *ret = '\0';
    if (last->at_us > since_us && last->text[0] != '\0')
        append(ret, "in the last failed request, %s", last->text);
    for (size_t i = 0; i < count; i++) {
        enum wire_method method;
        if (is_named(core, ret, nodes[i]))
            continue;
        uint64_t waited_ms = rpc_longest_wait_us(core, nodes[i], &method) / 1000;
        if (waited_ms >= REPLICA_TIMEOUT_MS)
            append_silence(core, ret, nodes[i], method, (uint32_t)waited_ms);
        else if (!rpc_reachable(core, nodes[i]) && !gone_is(core, nodes[i]))
            append_unreachable(core, ret, nodes[i]);
    }
    free(nodes);
    if (*ret == '\0')
        append(ret, "no storage node is overdue with an answer");
}

void causes_quote_key(struct slice key, char ret[CAUSES_KEY_SIZE])
{
    enum { HALF = (CAUSES_KEY_SIZE - sizeof "...") / 2 };
    const char *quoted = key.size > 0 ? quote_name_bytes(key) : "/";
    size_t size = strlen(quoted);
    if (size < CAUSES_KEY_SIZE)
        snprintf(ret, CAUSES_KEY_SIZE, "%s", quoted);
    else
        snprintf(ret, CAUSES_KEY_SIZE, "%.*s...%.*s", HALF, quoted, HALF, quoted + size - HALF);
}

/* ---- the last failure ---- */

bool causes_apply_to(enum toystore_status status)
{
    return status == TOYSTORE_UNAVAILABLE || status == TOYSTORE_NOT_APPLIED ||
           status == TOYSTORE_INDETERMINATE || status == TOYSTORE_TIMEOUT ||
           status == TOYSTORE_NO_SPACE || status == TOYSTORE_BUSY;
}

void causes_publish(struct core *core, const struct causes *causes, struct slice key,
                    bool has_replicas)
{
    struct failure *last = &core->coord->last_failure;
    last->at_us = core->now_us;
    causes_quote_key(key, last->key);
    causes_describe(core, causes, has_replicas ? &key : NULL, last->text);
}

const struct failure *causes_last_failure(const struct core *core)
{
    return &core->coord->last_failure;
}
