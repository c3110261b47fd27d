/* quorum_setting: this member's copy of `toystore config quorum`
 * (protocol/sloppy-quorum.md#strict-quorums).
 *
 * The setting matters only when no quorum answers, so it cannot be a record that needs a quorum to
 * be read. It is one number, the *revision*, which is odd for strict and even for sloppy, and 0 in
 * a cluster that has never set it. Each change raises it, and every member follows the highest
 * revision that it has heard of. Datagrams and the replies to Hello and Layout carry it, and a
 * storage node keeps it in its data directory. core/move/quorum_change.h makes a change. */
#ifndef TOYSTORE_CORE_MEMBERS_QUORUM_SETTING_H
#define TOYSTORE_CORE_MEMBERS_QUORUM_SETTING_H

#include "core/state/state.h"

#define META_QUORUM "quorum"

/* Loads the quorum setting from the stored row META_QUORUM. Returns false if it is malformed. */
bool quorum_setting_restore(struct core *core, struct slice value);

uint64_t quorum_setting_revision(const struct core *core);
/* Returns the revision of the quorum setting that is durable on this node. A client stores none,
 * and returns the revision that it uses. */
uint64_t quorum_setting_kept_revision(const struct core *core);
bool quorum_setting_is_strict(const struct core *core);
/* Returns "strict" or "sloppy". */
const char *quorum_setting_word(const struct core *core);

/* Adopts `revision` of the quorum setting, if it is higher than the current one. */
void quorum_setting_raise(struct core *core, uint64_t revision);
/* Like quorum_setting_raise(), but only if the sender's `cluster_id` is this member's. A newcomer
 * may get messages from several clusters, and learns the setting together with its first layout. */
void quorum_setting_hear(struct core *core, struct slice cluster_id, uint64_t revision);

#endif
