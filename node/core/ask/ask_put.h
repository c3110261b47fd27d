/* ask_put: one put as seen by who asks, shared by ask_put.c (the line of its session, routing, the
 * end) and ask_answer.c (what a coordinator answered). */
#ifndef TOYSTORE_CORE_ASK_PUT_H
#define TOYSTORE_CORE_ASK_PUT_H

#include "core/ask/ask_priv.h"
#include "core/lease/key_cache.h"

/* One coordinator that the op was given to. */
struct given {
    node_id id;
    enum {
        GIVEN_IDLE,   /* no request is outstanding */
        GIVEN_OPEN,   /* the put waits for its reply */
        GIVEN_OVERDUE /* the put goes on without it, but a late reply may still end the doubt */
    } state;
    uint64_t due_us; /* when an open request becomes overdue */
    bool again; /* it was told that it is not the first */
    bool tried; /* in this pass over the owners */
};

struct ask_line {
    struct list waiting; /* of struct ask_put; the first one runs */
    size_t count;
    size_t name_size;
    uint8_t name[];
};

struct ask_put {
    struct operation op;
    struct key_cache_put put; /* what this node answers from memory knows of it */
    bool sure;             /* it was done, once, or never will be: */
    bool absent;           /* nothing stood there whose times it could raise */
    bool is_sloppy;        /* it ended as a sloppy put, which may have a sibling */
    struct list link;
    struct ask_line *line;
    ask_done_fn *done;
    uint64_t done_handle;
    struct arena arena;
    struct toystore_request request; /* a copy, in the arena */
    struct slice key;
    uint32_t partition;
    struct op name;    /* the op */
    uint64_t before;   /* see struct retry */
    uint64_t floor_us; /* its time must be above (TOO_LATE) */
    bool knows; /* a directory, where others may have been renamed */
    bool maybe;        /* an accept with this op may be somewhere */
    bool stored;       /* sloppy copies of it may be somewhere */
    bool refused;      /* by the register's chain, after that */
    bool unsure;       /* whether there are: the tries before were not this node's */
    bool asks_only;    /* of an op whose first time and era are not known: what became of it? */
    bool sloppy_may, foreign_op;
    bool bound; /* to the session in which it was asked for: never begun anew in another */
    struct op_id caller_op; /* sequence 0: the caller named none */
    bool repeated;          /* sent to a coordinator while an earlier try was in doubt */
    unsigned renames;
    struct given given[ELECTORATE_MAX];
    unsigned given_count;
    enum toystore_status last; /* why the last owner could not */
    struct causes causes;
    struct view stale_view;
    node_id stale_from;
    node_id coordinator; /* the last one that was asked, */
    uint64_t slow_us;    /* and from when on another one is, though that one is alive */
    struct ballot told;  /* in which it was accepted */
    uint32_t told_by;    /* by these of its owners, as they have told this node themselves */
    struct timer timer, overdue, deadline;
    uint64_t deadline_us;
    uint64_t alone_us; /* since when no owner can be asked; 0: one can */
};

enum {
    ASK_NEW,
    ASK_WAITING, /* for an earlier put of this session to this key */
    ASK_ROUTE,   /* to the next owner */
    ASK_GIVEN,   /* a coordinator has it */
    ASK_PAUSE,   /* no owner left in this pass */
    ASK_STALE,   /* taking over a newer view */
    ASK_SLOPPY,
    ASK_DONE
};

struct ask_put *ask_find(struct core *core, uint64_t handle);
void ask_move(struct core *core, struct ask_put *put, unsigned state);
bool ask_any_open(const struct ask_put *put);
/* True if a try has applied the op or still may: a coordinator has not answered yet, or its answer
 * did not rule that out. While this is false the op exists nowhere, and may be given a new id. */
bool ask_in_doubt(const struct ask_put *put);
/* The next in its line may go on. */
void ask_leave_line(struct core *core, struct ask_put *put);

/* The one answer. */
void ask_finish(struct core *core, struct ask_put *put, struct toystore_result *result);
void ask_finish_status(struct core *core, struct ask_put *put, enum toystore_status status);
/* Nobody has applied it, or somebody may. */
void ask_finish_failed(struct core *core, struct ask_put *put);
/* No majority yet: a sloppy put, or another pass while there is time for one. */
void ask_without_majority(struct core *core, struct ask_put *put);

/* Refused in its session: begun anew in a new one where that is certain to be the first time. */
void ask_retired(struct core *core, struct ask_put *put);
/* FORWARD's answer (ask_answer.c); `index` into put->given. */
void ask_answer(struct core *core, uint64_t handle, uint64_t index,
                const struct rpc_answer *answer);

#endif
