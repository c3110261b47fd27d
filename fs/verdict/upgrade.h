/* upgrade: the state of an upgrade to a newer protocol version, from the reports of all members. */
#ifndef TOYSTORE_FS_VERDICT_UPGRADE_H
#define TOYSTORE_FS_VERDICT_UPGRADE_H

#include "verdict/verdict.h"

enum upgrade_state {
    UPGRADE_COMPLETE,  /* the newest version is active */
    UPGRADE_HELD,      /* a storage node has a hold file */
    UPGRADE_UNKNOWN,   /* no hold is known, but a storage node is silent or too old to report one */
    UPGRADE_AUTOMATIC, /* no hold: the version is activated once all members support it */
    UPGRADE_ACTIVATING /* a storage node already rejects the previous release */
};

struct upgrade {
    enum upgrade_state state;
    unsigned active;            /* the cluster's protocol version */
    unsigned newest;            /* the highest that a member or this program supports */
    unsigned probe_interval_ms; /* the longest of any member */
    bool has_silent_node;       /* a storage node does not answer, and may be activating */
    bool has_lagging_member;    /* a member that answers has not learned the active version yet */
    struct upgrade_member_info_list members;
    /* The processes that delay the newest version, apart from their holds. */
    struct upgrade_blocker_info_list waits_for;
    struct arena arena; /* of both lists */
};

/* Derives the upgrade's state from the members' reports. The result does not refer to `cluster`. */
struct upgrade upgrade_evaluate(const struct cluster_report *cluster);
void upgrade_free(struct upgrade *upgrade);

#endif
