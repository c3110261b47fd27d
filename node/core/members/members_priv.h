/* members_priv: the table of members, and its entries, in which the failure detector (swim) and
 * negotiate.c keep what they know of each. */
#ifndef TOYSTORE_CORE_MEMBERS_PRIV_H
#define TOYSTORE_CORE_MEMBERS_PRIV_H

#include "core/members/members.h"
#include "core/state/state.h"

enum {
    CONFIRMATIONS_MAX = 2, /* of a suspicion, by others (Lifeguard) */
    TRIPS_KEPT = 4,
    FORGOTTEN_MAX = 256,
    GUEST_SIZE = 96
};

/* What a member says of protocol versions: messages.def, protocol_reply. */
struct spoken {
    bool answers;     /* when it was asked last */
    uint32_t lets_in; /* 0: it never said; does not go back */
    uint32_t speaks, speaks_unheld, layout, guest_speaks;
    char guest[GUEST_SIZE];
};

struct member_entry {
    struct member *member; /* &own, or &core->self */
    struct member own;
    size_t position; /* in members->list */
    bool heard;      /* since this process started; else only remembered */

    struct list queued; /* in swim->news while there is something to tell */
    unsigned transmits; /* of what is queued */
    node_id accuser;    /* who says suspect or dead */

    struct timer suspicion;
    uint64_t suspected_us;
    node_id confirmers[CONFIRMATIONS_MAX + 1]; /* the first accuser and those after it */
    unsigned confirmer_count;

    struct timer forget; /* dead clients */
    uint64_t lost_us;    /* when it last ceased to be alive; 0: not since this process started */
    uint64_t found_us;   /* when it last became alive after it had been dead or unknown */

    int64_t clock_ahead_us; /* of this node's, as last heard */
    bool clock_heard, clock_told; /* told: that it is far ahead */
    int64_t clock_off_us;         /* the member's core->clock_off_us, at its last Hello */
    uint64_t greeted_until_us;    /* until then, that Hello is recent */
    bool announces_time;          /* its last datagram had the cluster's time */
    int64_t announced_ahead_us;   /* how far that is ahead of this node's clock */
    struct condition condition;
    uint64_t trips_us[TRIPS_KEPT]; /* of pings that it answered */
    unsigned trip_count;           /* so far */

    uint64_t stalled_until_us, refuses_until_us; /* coord/witness_failover.c */
    struct {
        uint64_t took_us, took_until_us; /* of its recent chunks; forgotten at that time */
        uint64_t avoided_until_us;
        uint64_t turn; /* when it was last chosen, as a count of choices */
    } relay;           /* coord/relay/chunk_relay_choice.c */
    struct spoken spoken; /* negotiate.c */

    /* rollback_detection.c */
    struct node_progress progress;      /* the highest counters that the member has sent */
    struct node_progress progress_told; /* those of this node that it has last reported as lost */
    bool progress_is_compared;          /* it has sent what it remembers to this process */
    uint64_t progress_ask_us;      /* no Hello about its counters before this time */
};

struct members {
    struct member_entry **list; /* 0 is self */
    size_t count, capacity;
    struct map by_id;
    node_id doubted; /* to be probed next */

    struct forgotten_member {
        node_id id;
        char name[NAME_SIZE_MAX + 1];
    } *forgotten; /* the last FORGOTTEN_MAX entries that have left the list, as a ring */
    size_t forgotten_total;

    node_id *gone;      /* for ever */
    bool *gone_refused; /* and whether its Hello was refused since this process started */
    size_t gone_count;
    struct pool notings;
};

/* One more; `self`: the entry stands for this one, which is kept elsewhere (core->self). */
struct member_entry *members_append(struct core *core, struct member *self);
struct member_entry *members_get(const struct core *core, node_id id); /* NULL: never heard of */
struct member_entry *members_add(struct core *core, const struct member *member); /* NULL: full */
void members_forget(struct core *core, struct member_entry *m);
/* `max` different alive members at most, by chance, without self and `except`. */
size_t members_pick(struct core *core, node_id except, struct member_entry **ret, size_t max);
static inline bool state_is_alive(enum toystore_member_state state)
{
    return state == TOYSTORE_ALIVE || state == TOYSTORE_SUSPECT;
}

/* It has answered a ping after so long. True: this node has come nearer to the others, or is farther now. */
bool distance_heard(struct core *core, struct member_entry *m, uint64_t trip_us);

/* gone.c */
void gone_init(struct members *members);
void gone_free(struct members *members);

#endif
