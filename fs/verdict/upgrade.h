/* upgrade: the state of an upgrade to a newer protocol version, from the reports of all members. */
#ifndef TOYSTORE_FS_VERDICT_UPGRADE_H
#define TOYSTORE_FS_VERDICT_UPGRADE_H

#include "verdict/verdict.h"

enum upgrade_state {
    UPGRADE_COMPLETE, /* the newest protocol version is active */
    UPGRADE_HELD,     /* a hold file on a storage node keeps the new version from being activated */
    /* No node is known to hold the upgrade back, but a storage node is silent or too old to report
     * a hold. */
    UPGRADE_UNKNOWN,
    /* No node holds the upgrade back: it activates once all members support it. */
    UPGRADE_AUTOMATIC,
    /* Activation has begun: a storage node already rejects the previous release. */
    UPGRADE_ACTIVATING
};

struct upgrade {
    enum upgrade_state state;
    unsigned active; /* the cluster's protocol version */
    unsigned newest; /* the highest protocol version that a member or this program supports */
    unsigned probe_interval_ms; /* the longest failure-detector probe interval of any member */
    /* True if a storage node does not answer, and so may have begun to activate the new version. */
    bool has_silent_node;
    /* True if a member that answers has not learned the active version yet. */
    bool has_lagging_member;
    struct upgrade_member_info_list members;
    /* The processes that delay the newest protocol version, other than by an administrator's hold
     * file, which postpones upgrades. */
    struct upgrade_blocker_info_list waits_for;
    struct arena arena; /* owns `members` and `waits_for` */
};

/* Derives the upgrade's state from the members' reports. The result does not refer to `cluster`. */
struct upgrade upgrade_evaluate(const struct cluster_report *cluster);
void upgrade_free(struct upgrade *upgrade);

#endif
