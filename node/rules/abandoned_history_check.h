/* abandoned_history_check: whether a member may take layouts and removals from a peer, or must keep
 * that peer out because it may be left over from a history that a restore has abandoned
 * (protocol/abandoned-histories.md#following-a-peer). */
#ifndef TOYSTORE_RULES_ABANDONED_HISTORY_CHECK_H
#define TOYSTORE_RULES_ABANDONED_HISTORY_CHECK_H

#include "rules/layout.h"

/* The peer's history, compared with this member's. */
enum lineage_relation {
    LINEAGE_WITHIN, /* this member already has all of the peer's cluster history */
    LINEAGE_AHEAD,  /* the peer has a later layout, a further removal or a later protocol version */
    LINEAGE_REMOVES, /* the peer is ahead, and its history has removed this member */
    LINEAGE_FORKED   /* the peer's newest layout differs from this member's layout of that number */
};

/* What the peer remembers of this member's data directory. */
enum lineage_memory {
    MEMORY_UNTOLD,  /* unknown: the peer dialled an address without knowing the member there */
    MEMORY_REACHED, /* the peer remembers nothing, or a state that this data directory has */
    MEMORY_LATER    /* the peer remembers a state that this data directory lacks: it was restored */
};

enum lineage_acquaintance { PEER_IS_STRANGER, PEER_IS_KNOWN, PEER_IS_ALIVE };

/* The inputs of lineage_judge(). The counts leave out permanently removed members. */
struct lineage_case {
    enum lineage_relation relation;
    enum lineage_memory memory;
    enum lineage_acquaintance acquaintance;
    struct {
        /* True if the peer is a started storage node whose cluster history no member disputes. */
        bool vouches;
        bool lists_self; /* true if the peer's newest layout includes this member */
        unsigned size;   /* number of members in the peer's newest layout */
        /* Number of members of the peer's newest layout that the peer reaches, counting the peer
         * but not this member. */
        unsigned running;
    } peer;
    struct {
        bool is_sole; /* true if this member is the only one in its newest layout */
        /* True if this member's history has advanced since the state that the peer remembers. */
        bool has_resumed;
        /* True if the members of this member's newest layout have had time to answer. */
        bool has_polled;
        unsigned size;  /* number of members in this member's newest layout */
        unsigned ahead; /* number of layout members whose history is ahead of this member's */
        /* Number of running layout members that share this member's history and were not rolled
         * back. */
        unsigned agreeing;
    } own;
};

enum lineage_verdict {
    LINEAGE_ADMITS,  /* admit the peer: its history is not in doubt */
    LINEAGE_FOLLOWS, /* adopt the peer's doubtful history: enough members confirm it */
    LINEAGE_WAITS,   /* keep the peer out until enough members confirm its history */
    LINEAGE_DISPUTES /* keep the peer out: this member's history has advanced without it */
};

enum lineage_verdict lineage_judge(const struct lineage_case *facts);

/* Returns a digest of the layout, which is not 0. Later removals do not change it. */
uint64_t lineage_digest(const struct layout *layout);

#endif
