/* lineage: whether a member may take layouts and removals from a peer, or must keep that peer out
 * because it may be left over from a history that a restore has abandoned (PROTOCOL 7, "Abandoned
 * histories"). */
#ifndef TOYSTORE_RULES_LINEAGE_H
#define TOYSTORE_RULES_LINEAGE_H

#include "rules/layout.h"

/* The peer's history, compared with this member's. */
enum lineage_relation {
    LINEAGE_WITHIN,  /* this member has all of it */
    LINEAGE_AHEAD,   /* it has a later layout, a further removal or a later protocol version */
    LINEAGE_REMOVES, /* one of those removals is this member's */
    LINEAGE_FORKED   /* its newest layout is not this member's layout of that number */
};

/* What the peer remembers of this member's data directory. */
enum lineage_memory {
    MEMORY_UNTOLD,  /* the peer has called an address, without knowing the member there */
    MEMORY_REACHED, /* nothing, or a state that the directory has */
    MEMORY_LATER    /* a state that the directory lacks: it was restored */
};

enum lineage_acquaintance { PEER_IS_STRANGER, PEER_IS_KNOWN, PEER_IS_ALIVE };

/* The inputs of lineage_judge(). The counts leave out permanently removed members. */
struct lineage_case {
    enum lineage_relation relation;
    enum lineage_memory memory;
    enum lineage_acquaintance acquaintance;
    struct {
        bool vouches;     /* it is a storage node, has started, and no member disputes it */
        bool lists_self;  /* its newest layout has this member */
        unsigned size;    /* of that layout */
        unsigned running; /* those of them that it reaches, with itself and without this member */
    } peer;
    struct {
        bool is_sole;      /* this member is all of its newest layout */
        bool has_resumed;  /* its history has gone on since the state that the peer remembers */
        bool has_polled;   /* the members of that layout have had time to answer */
        unsigned size;     /* of that layout */
        unsigned ahead;    /* those of them that are ahead of this member, as the peer is */
        unsigned agreeing; /* those that run with this member's history, and were not set back */
    } own;
};

enum lineage_verdict {
    LINEAGE_ADMITS,  /* there is no reason for doubt */
    LINEAGE_FOLLOWS, /* there is, but enough members confirm the peer's history */
    LINEAGE_WAITS,   /* the peer is kept out until they do */
    LINEAGE_DISPUTES /* the peer is kept out, because this member's history has gone on without it
                      */
};

enum lineage_verdict lineage_judge(const struct lineage_case *facts);

/* Returns a digest of the layout, which is not 0. Later removals do not change it. */
uint64_t lineage_digest(const struct layout *layout);

#endif
