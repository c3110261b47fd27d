/* session: the sessions under which this node names its operations.
 *
 * Each process has its own. A client that was taken for dead finds its session retired when it
 * wakes up, and goes on under a new one: what is begun from then on has a name that nobody refuses.
 * So does whoever has left a sibling somewhere, and goes on from another version of that key: a
 * later op of the same session would stand for it. What was begun before keeps the old name, and is
 * refused, never renamed in silence: who has named chunks under it must store them anew.
 *
 * A storing member remembers on its disk under which sessions it has stored chunks, made files or locked
 * ("sessions" of TOYSTORE_META). Those of earlier processes it retires when it is there again, so that what these
 * had stored and not published, or not yet deleted, is swept. Enters from ask_put.c (an operation
 * was refused), retire_tell.c (somebody says so), coord_store.c and boot; leaves to
 * retire_propose.c. */
#include "core/retire/clean_session_end.h"
#include "core/retire/non_member_client_sessions.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/state/state.h"
#include "core/swim/swim.h"

#include <stdlib.h>

#include "wire/pack.h"

enum {
    PAST_MAX = 256
}; /* sessions that wait to be retired; of older ones chunks may stay behind */

/* The value has two lists: the sessions, and those of them that have ended cleanly. An older release
 * reads only the first. */
void session_save(struct core *core)
{
    const struct map *commands = &core->retire->commands, *clean = &core->retire->clean_sessions;
    struct batch batch = {0};
    struct buf out = {0};
    if (!core->config.storing)
        return;
    pack_array(&out, (uint32_t)(commands->count + core->past_count) + core->session_stored);
    MAP_EACH(entry, commands)
    pack_bytes(&out, map_key(entry));
    for (size_t i = 0; i < core->past_count; i++)
        pack_bytes(&out, slice_of(core->past[i].bytes, SESSION_SIZE));
    if (core->session_stored)
        pack_bytes(&out, slice_of(core->session.bytes, SESSION_SIZE));
    if (clean->count > 0)
        pack_array(&out, (uint32_t)clean->count);
    MAP_EACH(entry, clean)
    pack_bytes(&out, map_key(entry));
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_SESSIONS), buf_take(&out));
    disk_commit(core, &batch, false, (struct resume){0});
}

static void add_past(struct core *core, const struct session *session)
{
    if (core->past_count == PAST_MAX) {
        map_remove(&core->retire->clean_sessions, session_slice(&core->past[0]));
        memmove(core->past, core->past + 1, --core->past_count * sizeof *core->past);
    }
    core->past = base_realloc(core->past, (core->past_count + 1) * sizeof *core->past);
    core->past[core->past_count++] = *session;
}

void session_date(struct core *core, int64_t wall_us)
{
    session_set_day(&core->session, session_day_at(wall_us));
}

/* The clock may be wrong, so this takes the first day from today on that no range covers. */
static void date_outside_ranges(struct core *core)
{
    int day = session_day_at((int64_t)core_cluster_us(core));
    do
        session_set_day(&core->session, day++);
    while (retire_covers(core, &core->session));
}

void session_leave_ranges(struct core *core)
{
    struct session own = core->session;
    if (retire_covers(core, &own))
        session_renew(core, &own);
}

void session_renew(struct core *core, const struct session *old)
{
    if (session_compare(&core->session, old) != 0)
        return;
    core_log(core, LOG_WARNING,
             "starting a new session: the old one expired or left an unresolved conflict");
    clean_end_doubt(core);
    if (core->session_stored)
        add_past(core, &core->session);
    map_put(&core->retire->earlier_sessions, slice_of(old->bytes, SESSION_SIZE), core->retire);
    core->session_stored = false;
    bool is_dated = session_day(old) != SESSION_UNDATED;
    prng_bytes(&core->prng, core->session.bytes, SESSION_SIZE);
    if (is_dated)
        date_outside_ranges(core);
    core->self.session = core->session;
    swim_update_self(core);
}

bool session_is_own(const struct core *core, const struct session *session)
{
    return session_compare(&core->session, session) == 0 ||
           map_get(&core->retire->earlier_sessions, slice_of(session->bytes, SESSION_SIZE));
}

/* The note is on its way to the disk before any chunk or lock is. */
void session_stores(struct core *core, const struct session *session)
{
    if (!core->config.storing || core->session_stored ||
        session_compare(&core->session, session) != 0)
        return;
    core->session_stored = true;
    session_save(core);
}

bool session_restore(struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint32_t count;
    struct slice bytes;
    if (!cursor_array(&cursor, &count))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct session session;
        if (!cursor_bytes(&cursor, &bytes) || bytes.size != SESSION_SIZE)
            return false;
        memcpy(session.bytes, bytes.data, SESSION_SIZE);
        add_past(core, &session);
    }
    if (!cursor_array(&cursor, &count))
        return true;
    for (uint32_t i = 0; i < count && cursor_bytes(&cursor, &bytes); i++)
        map_put(&core->retire->clean_sessions, bytes, core->retire);
    return true;
}

static void retire_at_next_start(struct core *core, const struct session *command)
{
    (void)core;
    (void)command; /* it stays in the stored list */
}

void session_leave(struct core *core)
{
    commands_check(core, retire_at_next_start);
    core->self.clean = core->calls_open == 0 && clean_end_is_proven(core);
    if (!core->self.clean || !core->session_stored)
        return;
    map_put(&core->retire->clean_sessions, session_slice(&core->session), core->retire);
    session_save(core);
}

void session_retire_past(struct core *core)
{
    struct map *clean = &core->retire->clean_sessions;
    size_t kept = 0;
    for (size_t i = 0; i < core->past_count; i++) {
        struct slice key = session_slice(&core->past[i]);
        if (retire_noted(core, &core->past[i])) {
            map_remove(clean, key);
            continue;
        }
        core->hooks->session_over(core, &core->past[i], core->config.name,
                                  map_get(clean, key) ? SESSION_CLEAN : SESSION_ENDED);
        core->past[kept++] = core->past[i];
    }
    bool changed = kept != core->past_count;
    core->past_count = kept;
    if (changed)
        session_save(core);
}
