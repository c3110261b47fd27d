/* retire: sessions whose process has ended, or is taken for dead, and in whose name nothing new is
 * begun any more (protocol/sessions.md#retiring-a-session). A session is retired by a put of
 * .toystore/sessions/ID; every storing member notes it, until a retired range of days stands for it
 * (wire/session_start_day.h). */
#ifndef TOYSTORE_CORE_RETIRE_H
#define TOYSTORE_CORE_RETIRE_H

#include "core/rpc/rpc.h"
#include "core/state/state.h"
#include "wire/record.h"

struct retire;
struct retire *retire_new(void);
void retire_free(struct retire *retire);
void retiring_init(struct retire *retire);
void retiring_free(struct retire *retire);
void retire_start(struct core *core);

/* ---- what is noted here (retire.c) ---- */

/* "session/ID" of TOYSTORE_META at the start. */
void retire_restore(struct core *core, struct slice meta_key, struct slice value);
/* Its operations are refused here. All that is noted is durable. */
bool retire_noted(const struct core *core, const struct session *session);
/* Returns true if a noted range of days contains the session, or the smaller range. */
bool retire_covers(const struct core *core, const struct session *session);
/* Is this op (sequence 0: none) of one that is? Then nothing is begun on behalf of it. */
bool retire_refuses(const struct core *core, const struct op_id *op);
size_t retire_count(const struct core *core);
/* Over all that is noted and that no range covers, in any order. */
struct hash128 retire_digest(const struct core *core);
/* For the replica: what is stored may be .toystore/sessions/ID. The note goes into the batch of the
 * record, and counts once that is durable. */
void retire_with_record(struct batch *batch, struct slice key, const struct record *record);
void retire_record_stored(struct core *core, struct slice key, const struct record *record);

/* ---- everybody tells everybody (retire_tell.c) ---- */

/* RETIRED. */
void retire_handle(struct core *core, const struct rpc_request *request);
/* A giver's digest, as it stood when it gave (protocol/sessions.md#fencing). */
void retire_heard(struct core *core, node_id from, const struct hash128 *digest);
/* Is all noted here that this giver had noted then? */
bool retire_learned(const struct core *core, node_id from);
/* F owners of every partition in every live layout have noted it, as far as this node has heard. */
bool retire_in_force(const struct core *core, const struct session *session);

/* ---- somebody waits for the end of a process (session_retirement_request.c) ---- */

/* ENDED. */
void retire_handle_ended(struct core *core, const struct rpc_request *request);

/* ---- who is to be retired (retire_propose.c) ---- */

/* Nobody begins anything under it any more: a client has left, or has been dead for long enough; or
 * it was of an earlier process of this node. `name` is for the log. */
void retire_due(struct core *core, const struct session *session, const char *name,
                enum session_end end);
/* Like retire_due() for a process that has ended, and of which only this member may know. */
void retire_now(struct core *core, const struct session *session, const char *name,
                enum session_end end);
struct retire_info;
void retire_report(struct core *core, struct retire_info *ret);

/* Reads back "swept" of TOYSTORE_META: the layout in which the marks of the sessions hold, and the
 * position of the sweep. */
bool retire_sweep_restore(struct core *core, struct slice value);
#define META_SWEPT "swept"
/* Sweeps the chunks of every session, for a repair. This also finds those that another process had
 * replaced, and was killed before it deleted them. */
void retire_sweep_again(struct core *core);

/* ---- whose sessions they are (session.c) ---- */

/* Dates the session of a new core, and its later ones. Only dated sessions can be forgotten. */
void session_date(struct core *core, int64_t wall_us);
/* Takes a new session if a wrong clock has dated this one into a retired range. */
void session_leave_ranges(struct core *core);
/* `old` was retired: if it is this node's still, the node goes on under a new one. */
void session_renew(struct core *core, const struct session *old);
/* A chunk is going to be stored under this session, or a lock taken. */
void session_stores(struct core *core, const struct session *session);
/* Returns true if a member that is not known to be dead has the session. */
bool retire_session_lives(const struct core *core, const struct session *session);
/* Returns true if this process uses the session, or has used it earlier. */
bool session_is_own(const struct core *core, const struct session *session);
/* On a storage node, records the sessions that the next start must retire. */
void session_save(struct core *core);
/* Decides whether this process ends cleanly, for its last gossip and for its next start. */
void session_leave(struct core *core);
/* Reads back "sessions" of TOYSTORE_META. */
bool session_restore(struct core *core, struct slice value);
/* Those of earlier processes: once the layout is known. */
void session_retire_past(struct core *core);
#define META_SESSIONS "sessions"

#endif
