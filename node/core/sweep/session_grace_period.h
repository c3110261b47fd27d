/* session_grace_period: the time that a silent mount gets to return after its session was retired
 * (protocol/orphaned-chunks.md#deleting-a-chunk). A process that is known to have ended gets
 * none. */
#ifndef TOYSTORE_CORE_SWEEP_SESSION_GRACE_PERIOD_H
#define TOYSTORE_CORE_SWEEP_SESSION_GRACE_PERIOD_H

#include "core/ask/ask.h"
#include "core/retire/retire_priv.h"

/* Returns the longest grace period before the chunks of a silent mount's retired session are freed.
 * The sweep ages sessions in groups, and gives some only half of it. */
static inline uint64_t grace_max_us(const struct core *core)
{
    return retire_probes_us(core, 2 * SWEEP_PROBES);
}

/* Reads the record of the session's retirement, whose value is the name of its member. */
static inline void grace_read_session(struct core *core, const struct session *session,
                                      ask_done_fn *done, uint64_t handle)
{
    char key[SESSION_KEY_SIZE];
    retire_key(key, session);
    ask(core,
        &(struct toystore_request){.type = TOYSTORE_GET, .key = {key, strlen(key)}, .strict = 1},
        NULL, done, handle);
}

/* Returns how the session has ended, by the result of grace_read_session(). A session whose record
 * cannot be read counts as silent. */
static inline enum session_end grace_end_of(const struct toystore_result *result)
{
    if (result->status != TOYSTORE_OK || result->version_count != 1)
        return SESSION_SILENT;
    struct slice mark = slice_public(result->versions[0].extra);
    if (slice_equal(mark, slice_str(SESSION_CLEAN_MARK)))
        return SESSION_CLEAN;
    return slice_equal(mark, slice_str(SESSION_ENDED_MARK)) ? SESSION_ENDED : SESSION_SILENT;
}

static inline bool grace_has_ended(const struct toystore_result *result)
{
    return grace_end_of(result) != SESSION_SILENT;
}

#endif
