/* retire_propose: a client that has left, or has been dead for long, is retired by a put of
 * .toystore/sessions/ID (protocol/sessions.md#retiring-a-session). One storing member does it: the
 * first in rank of that key that it knows to be alive; the next ones take over when nothing has
 * happened for a while. Enters from swim (a client is gone) and the timer of retire_tell.c; leaves
 * to ask.c. */
#include <stdio.h>
#include <stdlib.h>

#include "core/ask/ask.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "wire/reports.h"

void retire_key(char name[SESSION_KEY_SIZE], const struct session *session)
{
    static const char digits[] = "0123456789abcdef";
    char *at = name + sizeof KEY_SESSIONS - 1;
    memcpy(name, KEY_SESSIONS, sizeof KEY_SESSIONS - 1);
    for (size_t i = 0; i < SESSION_SIZE; i++) {
        *at++ = digits[session->bytes[i] >> 4];
        *at++ = digits[session->bytes[i] & 15];
    }
    *at = '\0';
}

static struct retiring *find(const struct core *core, uint64_t handle)
{
    LIST_EACH(link, &core->retire->due)
    {
        struct retiring *retiring = container_of(link, struct retiring, link);
        if (retiring->handle == handle)
            return retiring;
    }
    return NULL;
}

static bool waits(const struct core *core, const struct session *session)
{
    LIST_EACH(link, &core->retire->due)
    if (session_compare(&container_of(link, struct retiring, link)->session, session) == 0)
        return true;
    return false;
}

static void forget(struct core *core, struct retiring *retiring)
{
    list_remove(&retiring->link);
    core->retire->due_count--;
    free(retiring);
}

void retire_propose_free(struct retire *retire)
{
    struct list *link;
    while ((link = list_pop_front(&retire->due)) != NULL)
        free(container_of(link, struct retiring, link));
}

/* How many that are alive stand before this node in the rank of the session's key. */
static unsigned turn(const struct core *core, const struct session *session)
{
    char name[SESSION_KEY_SIZE];
    node_id ranked[MEMBERS_MAX];
    retire_key(name, session);
    const struct layout *layout = view_newest(core);
    size_t count =
        layout_rank(layout, view_partition_of(core, slice_str(name)), ranked, ARRAY_COUNT(ranked));
    unsigned before = 0;
    for (size_t i = 0; i < count && ranked[i] != core->id; i++)
        before += members_alive(core, ranked[i]);
    return before;
}

static void add_due(struct core *core, const struct session *session, const char *name,
                    enum session_end end, unsigned probes)
{
    struct retire *retire = core->retire;
    if (retire->due_count >= RETIRE_DUE_MAX || retire_noted(core, session) || waits(core, session))
        return;
    struct retiring *retiring = base_alloc(sizeof *retiring);
    retiring->session = *session;
    snprintf(retiring->name, sizeof retiring->name, "%s", name);
    retiring->end = end;
    retiring->handle = ++retire->handles;
    retiring->at_us = core->now_us + retire_probes_us(core, probes);
    list_push_back(&retire->due, &retiring->link);
    retire->due_count++;
    retire_wake(core);
}

void retire_due(struct core *core, const struct session *session, const char *name,
                enum session_end end)
{
    if (core->config.storing && view_newest(core))
        add_due(core, session, name, end, RETIRE_TAKEOVER_PROBES * turn(core, session));
}

void retire_now(struct core *core, const struct session *session, const char *name,
                enum session_end end)
{
    add_due(core, session, name, end, 0);
}

/* ---- the put ---- */

/* CONFLICT: somebody else was faster. That it is noted comes with the record, or is told. */
static void put_done(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct retiring *retiring = find(core, handle);
    if (!retiring)
        return;
    retiring->asked = false;
    retiring->at_us = core->now_us + retire_probes_us(core, RETIRE_RETRY_PROBES);
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_CONFLICT)
        return;
    core_log(core, LOG_INFO, "the session of %s has expired and is fenced", retiring->name);
    if (core->config.storing)
        retire_record(core, &retiring->session);
    else
        retire_note(core, &retiring->session);
    forget(core, retiring);
}

static const char *end_mark(const struct core *core, enum session_end end)
{
    if (end == SESSION_CLEAN && protocol_allows(core, PROTOCOL_CLEAN_ENDS))
        return SESSION_CLEAN_MARK;
    return end == SESSION_SILENT ? "" : SESSION_ENDED_MARK;
}

static void put(struct core *core, struct retiring *retiring)
{
    char name[SESSION_KEY_SIZE];
    retire_key(name, &retiring->session);
    struct toystore_request request = {
        .type = TOYSTORE_PUT,
        .key = {name, strlen(name)},
        .condition = TOYSTORE_IF_ABSENT,
        .change = TOYSTORE_SET,
        .kind = TOYSTORE_INTERNAL,
        .value = {retiring->name, strlen(retiring->name)},
        .extra = slice_to_public(slice_str(end_mark(core, retiring->end))),
        .durable = true,
        .exclusive = true,
        .strict = 1,
    };
    retiring->asked = true;
    ask(core, &request, NULL, put_done, retiring->handle);
}

bool retire_session_lives(const struct core *core, const struct session *session)
{
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (session_compare(&member->session, session) == 0 && members_alive(core, member->id))
            return true;
    }
    return false;
}

void retire_propose(struct core *core)
{
    if (!core->ready)
        return;
    LIST_EACH(link, &core->retire->due)
    {
        struct retiring *retiring = container_of(link, struct retiring, link);
        if (retiring->asked)
            continue;
        if (retire_noted(core, &retiring->session) ||
            retire_session_lives(core, &retiring->session))
            forget(core, retiring);
        else if (retiring->at_us <= core->now_us)
            put(core, retiring);
    }
}

/* ---- status ---- */

void retire_report(struct core *core, struct retire_info *ret)
{
    const struct retire *retire = core->retire;
    ret->sessions_retired = retire->in_force;
    ret->sessions_retiring = retire->count - retire->in_force + retire->due_count;
    ret->chunks_swept = retire->sweep.deleted;
}
