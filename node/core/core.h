/* core: the protocols of a node as a function of (state, event with time) to actions.
 *
 * One door: core_step. No clock, no chance, no IO, no threads: a driver (io/driver.c on libuv, or
 * the simulator) feeds events in and carries the actions out, in order. The driver calls core_step
 * with EVENT_TICK no later than core_deadline.
 *
 * Connections: the core opens them with ACTION_CONNECT under an id that it draws (top bit 0);
 * the driver reports inbound ones with EVENT_OPENED under an id of its own (CONN_INBOUND set). A
 * frame is one whole MessagePack-RPC message. Either side may close.
 *
 * Storage: loads and scans see all commits whose action came before them. A commit is answered
 * once the operating system holds it, a durable one after fsync; commits of one batch of actions
 * may be joined into one.
 */
#ifndef TOYSTORE_CORE_H
#define TOYSTORE_CORE_H

#include "core/state/event.h"

struct core *core_new(const struct core_config *config);
/* The first step: begins to read the disk, then to join. */
void core_start(struct core *core, uint64_t now_us, int64_t wall_us, struct actions *out);
void core_step(struct core *core, const struct core_event *event, struct actions *out);
uint64_t core_deadline(const struct core *core); /* in now_us; UINT64_MAX: none */
void core_free(struct core *core);
/* Gets are not answered from memory (protocol/leases.md#key-leases). */
void core_ask_always(struct core *core, bool always);
/* Sets what the report "status" says about this process's secrets. */
struct secret_ids;
void core_set_secrets(struct core *core, const struct secret_ids *secrets);

/* Of TOYSTORE_META: a driver keeps a copy of these pairs where the loss of the store does not reach,
 * as new as the last durable commit, and gives it back as core_config.start. */
bool core_start_keeps(struct slice key);
/* Each of those keys begins with one of these. The list ends with NULL. */
extern const char *const core_start_prefixes[];

/* For drivers and reports; the core does not change. */
bool core_ready(const struct core *core);
/* The protocol version that holds for the whole cluster; never goes back. */
unsigned core_protocol(const struct core *core);
/* Returns true if every key has more than one replica, so that a corrupt copy can be replaced. */
bool core_is_replicated(const struct core *core);
/* Are most storing members alive? */
bool core_majority(const struct core *core);
/* Returns true if a witness may be standing in for a data node that does not answer. */
bool core_is_degraded(const struct core *core);
/* For a caller that gives up after `waited_ms`: names the storage nodes that do not answer. */
void core_describe_waits(const struct core *core, uint64_t waited_ms, char *ret, size_t size);
node_id core_id(const struct core *core);
struct session core_session(const struct core *core);
/* JSON, as toystore_report; false: no such report. */
bool core_report(struct core *core, struct slice what, struct slice argument, struct buf *out);
/* Walks the member list, this node first. */
void core_members(const struct core *core,
                  void (*each)(void *arg, const struct toystore_member *member), void *arg);

#endif
