/* members: who is, or was, in the cluster, by id; an address is an attribute that may change. What
 * stands here is what gossip says (swim); and who was removed for good. */
#ifndef TOYSTORE_CORE_MEMBERS_H
#define TOYSTORE_CORE_MEMBERS_H

#include "core/state/limits.h"
#include "core/state/member.h"

struct members;
struct members *members_new(void);
void members_free(struct members *members);

const struct member *members_find(const struct core *core, node_id id); /* NULL: never heard of */
/* Returns the name of a member, also of one that this process has lately forgotten because it was
 * removed or silent. Returns NULL if the name is unknown. */
const char *members_name(const struct core *core, node_id id);
bool members_alive(const struct core *core, node_id id); /* alive or suspect; self: true */
/* Like members_alive(), if that has been true for the last `span_us` without a break. */
bool members_alive_for(const struct core *core, node_id id, uint64_t span_us);
size_t members_count(const struct core *core);           /* members known, self included */
size_t members_alive_count(const struct core *core);     /* self included */
const struct member *members_at(const struct core *core, size_t index); /* 0 is self */
/* What it said last of itself; it may be dead by now. */
const struct condition *members_condition(const struct core *core, node_id id);
void condition_heard(struct condition *known, const struct condition *said);
/* Of a datagram to it and back, microseconds: the shortest of the last few; 0: not known, or itself. */
uint64_t members_distance_us(const struct core *core, node_id id);
/* How far it is from most others, as it says. 0: near; 2: more than 3 ms there and back, and each
 * further step is twice as far. */
unsigned members_far(const struct core *core, node_id id);
/* Returns the round-trip time that members_far() stands for, or 0 for a member that is near. */
uint64_t members_far_us(const struct core *core, node_id id);
/* A request to this member went unanswered: it is probed next. */
void members_doubt(struct core *core, node_id id);

/* Members that will never come back (protocol/fault-tolerance.md#permanent-removal): a set that
 * only grows, fsynced. Each is told to the hook `gone`. False: the set is full, or too much is
 * being noted. `resume` when it is durable. */
#define META_GONE "layout-gone" /* sorts before the layouts */
bool gone_is(const struct core *core, node_id id);
size_t gone_count(const struct core *core);
node_id gone_at(const struct core *core, size_t index);
/* A Hello of that member is refused. True: it is the first one, since this process started. */
bool gone_refuse(struct core *core, node_id id);
bool gone_note(struct core *core, const node_id *ids, size_t count, struct resume resume);
/* Reads back META_GONE of TOYSTORE_META. */
void gone_restore(struct core *core, struct slice value);

#endif
