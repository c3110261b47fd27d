/* negotiate: negotiation of the cluster's active protocol version. All members understand the data
 * that the active version allows to be stored (wire/features_by_version.def).
 *
 * While a member supports a newer version than the active one, it polls the others for the versions
 * that they support and accept. Once every process that it knows supports V, it permanently rejects
 * peers below V. These processes are the members, mounts included, and their *guests*: the
 * non-members connected to them. Once all members reject such peers, V is active, and a member that
 * knows this announces it in each Hello.
 *
 * An older process is therefore always known to the member that accepted it, and that member keeps
 * accepting its version until it has gone. A member that is down blocks the upgrade, unless it has
 * already reported that it rejects older peers. A member reports this only after storing it, in a
 * format that an older toystore refuses to read. A member that missed the upgrade must learn V
 * before its requests are accepted (hello_outdated).
 *
 * A storage node with a *hold file* agrees to no version beyond the highest that a storage node
 * already requires of its peers. No node is then the first to require V, until negotiate_finish()
 * makes one do so. That one stored fact ends all holds for V, so they need no state of their own.
 *
 * The version is not part of the layout, because a new layout makes every replica catch up on all
 * of its partitions. */
#ifndef TOYSTORE_CORE_VERSION_NEGOTIATE_H
#define TOYSTORE_CORE_VERSION_NEGOTIATE_H

#include "core/rpc/rpc.h"

struct negotiation;
struct negotiation *negotiate_new(void);
void negotiate_free(struct negotiation *negotiation);
void negotiate_start(struct core *core);
/* Keeps this member, and with it the cluster, from activating a protocol version above `version`,
 * so that a process which supports no later one can still take its place. 0 ends the hold. */
void negotiate_hold(struct core *core, uint32_t version);
/* Sets the description, for the status report, of the file that holds back protocol upgrades on
 * this storage node; "" if there is none. */
void negotiate_set_hold_file(struct core *core, const char *description);
/* Begins to activate the newest protocol version on a storage node, even if files hold back
 * upgrades. Returns NULL, or the reason why it cannot do so now. */
const char *negotiate_finish(struct core *core);
/* Serves METHOD_PROTOCOL: records the sender's versions, and replies with the protocol versions
 * that this node supports, accepts and has active. */
void negotiate_handle(struct core *core, const struct rpc_request *request);
/* Serves METHOD_WANT. It only replies OK, because no protocol version's activation waits for a
 * member's request. */
void negotiate_handle_want(struct core *core, const struct rpc_request *request);
struct status_report;
/* Adds the active protocol version, the processes that block the next one, and the quorum setting
 * to "status". */
void negotiate_report(const struct core *core, struct arena *arena, struct status_report *status);

#endif
