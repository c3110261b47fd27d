/* oracle: what the histories of the versioned workload must show; see versioned.h. */
#include "sim/versioned/versioned.h"

struct version_id tracked_id(uint32_t number)
{
    struct version_id id = {{0}};
    memcpy(id.bytes, &number, sizeof number);
    return id;
}

struct slice tracked_bytes(const struct sim *sim, uint32_t number)
{
    static uint32_t words[TRACKED_SIZE_MAX / sizeof(uint32_t)];
    uint32_t size = versioned_of(sim)->tracked[number].size;
    for (uint32_t i = 0; i * sizeof *words < size; i++)
        words[i] = number << 16 | i;
    return slice_of(words, size);
}

static bool is_before(uint32_t tick, uint32_t other)
{
    return tick != 0 && tick < other;
}

bool tracked_must_exist(const struct tracked *tracked, uint32_t tick)
{
    return is_before(tracked->locked, tick) ||
           (is_before(tracked->acknowledged, tick) && tracked->deletion_began == 0);
}

static void set_once(uint32_t *tick, uint32_t now)
{
    if (*tick == 0)
        *tick = now;
}

void oracle_on_change(struct version_server *server, int error)
{
    struct sim *sim = server->sim;
    struct tracked *tracked = &versioned_of(sim)->tracked[server->number];
    uint32_t now = ++versioned_of(sim)->tick;
    trace_say(sim, &sim->nodes[server->mount->node], "versioned: action %u of version %u ends: %d",
              server->action, server->number, error);
    if (server->mount->dead)
        return;
    if (error == -ESRCH && tracked_must_exist(tracked, server->began))
        sim_fail(sim, "version %u was acknowledged, and a change does not find it", server->number);
    if (error == -EACCES && !tracked->may_be_locked)
        sim_fail(sim, "version %u is said to be locked, and never was", server->number);
    if (error < 0)
        return;
    versioned_of(sim)->has_version = true;
    if (server->action == VERSIONS_DELETE && is_before(tracked->locked, server->began))
        sim_fail(sim, "version %u is locked, and was deleted", server->number);
    if (server->action == VERSIONS_DELETE)
        set_once(&tracked->deleted, now);
    else if (server->action == VERSIONS_PUT || server->action == VERSIONS_MARK)
        set_once(&tracked->acknowledged, now);
    if (server->action != VERSIONS_DELETE && server->version.lock.mode != RETENTION_NONE)
        set_once(&tracked->locked, now);
}

/* Returns the version's place in the history, or the history's length if it is missing. */
static size_t place_of(const struct version_history *history, uint32_t number)
{
    struct version_id id = tracked_id(number);
    size_t at = 0;
    while (at < history->count && !version_id_equal(&history->versions[at].id, &id))
        at++;
    return at;
}

/* The visible file is on top whatever it is, and a stalled writer may put an old version there. */
static void check_order(const struct version_server *server)
{
    const struct versioned *versioned = versioned_of(server->sim);
    const struct tracked *above = NULL;
    for (size_t at = 1; at < server->history.count; at++) {
        uint32_t number;
        memcpy(&number, server->history.versions[at].id.bytes, sizeof number);
        if (number == 0 || number > versioned->count ||
            versioned->tracked[number].deletion_began != 0)
            continue;
        if (above && is_before(above->acknowledged, versioned->tracked[number].began))
            sim_fail(server->sim, "version %u is below one that is older", number);
        above = &versioned->tracked[number];
    }
}

void oracle_on_history(const struct version_server *server)
{
    struct sim *sim = server->sim;
    const struct versioned *versioned = versioned_of(sim);
    const struct version_history *history = &server->history;
    bool is_healthy = sim->plan.fault_every_us == 0 && sim->plan.spike_chance == 0;
    for (uint32_t number = 1; number <= versioned->count; number++) {
        const struct tracked *tracked = &versioned->tracked[number];
        size_t at = place_of(history, number);
        if (tracked->key != server->key)
            continue;
        if (at == history->count && tracked_must_exist(tracked, server->began))
            sim_fail(sim, "version %u of %s was acknowledged%s, and is lost", number,
                     versioned_keys[server->key], tracked->locked != 0 ? " and locked" : "");
        if (is_before(tracked->locked, server->began) &&
            history->versions[at].lock.mode != RETENTION_COMPLIANCE)
            sim_fail(sim, "version %u has lost its lock", number);
        if (at < history->count && is_healthy && is_before(tracked->deleted, server->began))
            sim_fail(sim, "version %u was deleted, and is back", number);
    }
    check_order(server);
}
