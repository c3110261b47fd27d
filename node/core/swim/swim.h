/* swim: who is there: SWIM with Lifeguard over datagrams, full exchange
 * over TCP. Liveness changes routing only, never ownership.
 *
 * Source: SWIM (Das, Gupta, Motivala 2002); Lifeguard (Dadgar, Phillips, Currey 2017). */
#ifndef TOYSTORE_CORE_SWIM_H
#define TOYSTORE_CORE_SWIM_H

#include "core/rpc/rpc.h"
#include "core/state/event.h"
#include "core/state/limits.h"

struct swim;
struct swim *swim_new(struct core *core);
void swim_free(struct swim *swim);
/* Called once the node knows who it is (core->self is filled in): restores remembered
 * members and begins to probe and to join the seeds, again and again until one answers. */
void swim_start(struct core *core);
/* Reads back "members" of TOYSTORE_META. */
void swim_restore(struct core *core, struct slice value);
void swim_on_datagram(struct core *core, const struct address *from, struct slice bytes);
void swim_handle_exchange(struct core *core, const struct rpc_request *request);
/* This node's own attributes (layout_newest, cluster ...) changed: raise incarnation, tell. */
void swim_update_self(struct core *core);
/* Sends this node's counters (core/members/rollback_detection.h) to some storage nodes, in turn. */
void swim_announce_progress(struct core *core);
/* Says "left" to some members at once, and whether data or hints stay behind on the disk; the
 * process ends. */
void swim_leave(struct core *core, bool keeps);
/* Another layout is known: its members should be, too. */
void swim_view_changed(struct core *core);
/* This member will never come back: nothing is told of it any more. */
void swim_on_gone(struct core *core, node_id id);

/* This node's wall clock has moved by `step_us` more than the monotonic one. The other members' clocks
 * have not, so the cluster's time must not follow until they are heard. */
void swim_clock_stepped(struct core *core, int64_t step_us);
/* A member has reported its wall clock in a reply that has just arrived. */
void swim_clock_reported(struct core *core, node_id id, uint64_t wall_us);
/* The same for the reply to a Hello, which also has the member's cluster time. That reply precedes
 * every vote, so a node that has just started never stamps a version by its own clock alone. */
void swim_clock_greeted(struct core *core, node_id id, uint64_t wall_us, uint64_t cluster_us);

#endif
