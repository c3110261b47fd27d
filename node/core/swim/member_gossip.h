/* member_gossip: one piece of gossip about a member. swim_wire.c encodes it. */
#ifndef TOYSTORE_CORE_SWIM_MEMBER_GOSSIP_H
#define TOYSTORE_CORE_SWIM_MEMBER_GOSSIP_H

#include "core/state/member.h"
#include "wire/cursor.h"

enum { NEWS_FIELDS = 18 };

/* The flags in the last field of a gossip item about a member; the other bits are reserved. */
enum { NEWS_KEEPS = 1, NEWS_FAR_SHIFT = 1 /* four bits */, NEWS_WITNESS = 32, NEWS_EMPTIED = 64 };
enum { NEWS_CLEAN = 128 };

struct news {
    struct member member;
    node_id from; /* the member that has observed this state */
};

/* Decodes the next gossip item about a member. Returns false if it is malformed. */
bool news_read(struct cursor *cursor, struct news *ret);

#endif
