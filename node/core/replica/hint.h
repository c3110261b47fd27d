/* hint: what an unreachable owner has missed, durably, until it has it
 * (protocol/sloppy-quorum.md#hints, Dynamo 4.6). */
#ifndef TOYSTORE_CORE_HINT_H
#define TOYSTORE_CORE_HINT_H

#include "core/state/event.h"

struct hints;
struct hints *hints_new(struct core *core);
void hints_end(struct hints *hints); /* what is on its way; before hints_free */
void hints_free(struct hints *hints);
/* Adds the entry (owner, key) to a batch that commits with what it is about. */
void hint_add(struct core *core, struct batch *batch, node_id owner, struct slice key);
/* The hint that was just added stands for a sloppy put. */
void hint_note_sloppy(struct core *core, node_id owner);
/* Returns true while sloppy puts are on their way to a replica that can be reached. A snapshot that
 * is sealed now would gain them later. A replica that takes none is waited for a minute at most. */
bool hints_sloppy_undelivered(struct core *core);
void hints_start(struct core *core);   /* begins the rounds of delivery, every handoff interval */
/* Counts what is on disk. */
void hints_restore(struct core *core, void (*done)(struct core *core));
void hints_on_member(struct core *core, node_id id);    /* it is back: deliver now */
/* Returns true while at least `least` hints are being delivered to the member. */
bool hints_travel(const struct core *core, node_id id, uint64_t least);
void hints_view_changed(struct core *core); /* entries of former owners die or move on */
/* Whom a hint is kept for under this key; returns how many. */
size_t hints_of_key(const struct core *core, struct slice key, node_id *ret_owners, size_t max);
struct status_report;
/* "hints_for" of status: whom they wait for, how many, and since when. */
void hints_report(const struct core *core, struct arena *arena, struct status_report *status);
uint64_t hints_count(const struct core *core, node_id owner); /* 0: all owners together */

#endif
