/* movers: the state of its mounts and workers. */
#ifndef TOYSTORE_SIM_MOVERS_H
#define TOYSTORE_SIM_MOVERS_H

#include "fs/core/requests/fs.h"
#include "base/list.h"
#include "sim/sim.h"

enum { MOVER_WORKERS = 4, MOVER_NOTES_MAX = 400 };

/* The file layer of a mount, on a node; it ends with the node's process (movers_mount.c). */
struct mover_mount {
    struct list link;
    struct sim *sim;
    struct fs *fs;
    struct store_face face; /* of its node, for the other entry points of that process */
    uint64_t id;
    unsigned node;
    bool dead; /* whatever it asks fails, until it has ended */
    bool draining, drained;
    bool is_command;    /* a process of its own, which is no member and uses its node's session */
    uint64_t failed_us; /* when a request last failed for a fault */
    uint64_t warned_us; /* when it last logged a warning */
    struct mover_services *services; /* may be NULL */
    unsigned users;                  /* that wait for its answers */
    struct list calls, timers;
};

/* A request of a mount. */
struct mover_outcome {
    const struct toystore_request *request;
    const struct toystore_result *result; /* NULL: it has just been submitted */
    uint64_t asked_us;
};

/* A file that says who has made it. */
struct mover_note {
    bool told; /* its maker was told that it is there */
    unsigned found;
};

struct delegators;
struct writers;

/* A workload that runs in the mounts instead of the workers that rename directories. Only
 * `verify` and `free` are required. */
struct mover_workload {
    void (*prepare)(struct sim *sim); /* blocks, before the first fault */
    void (*start)(struct sim *sim);
    void (*run)(struct sim *sim);         /* blocks, and is repeated while faults are active */
    const char *(*busy)(struct sim *sim); /* NULL, or words that say what has not ended */
    void (*verify)(struct sim *sim, struct mover_mount *mount); /* blocks, when all is quiet */
    void (*free)(void *state);
    /* Blocks, after `verify`. Returns the number of files that a usage count must find, if that is
     * not the number of names in the tree. */
    unsigned (*count_files)(struct mover_mount *mount);
    /* Runs when a mount submits a request, and again before it gets the result. */
    void (*on_call)(struct mover_mount *mount, const struct mover_outcome *call);
    void (*on_end)(struct mover_mount *mount); /* just before it is freed */
    bool makes_hard_links;                     /* so the count is not checked */
};

/* See blocking.h. */
struct blocking_call {
    struct fs_answer answer;
    struct buf data;
    bool is_answered;
    void *context; /* of the caller, for a call with a second callback */
};

struct movers {
    struct prng prng;
    struct list mounts;
    uint64_t ids;                           /* of mounts, calls and timers */
    struct mover_mount *of_node[NODES_MAX]; /* NULL: none, or it has died */
    struct mover_worker *workers;
    struct mover_note notes[MOVER_NOTES_MAX];
    unsigned note_count, renamed;
    bool stopped, hasty;
    struct mover_look *look;               /* at everything, once all is quiet */
    struct writers *writers;               /* NULL: nobody keeps files open */
    struct delegators *delegators;         /* NULL: no builders make trees */
    const struct mover_workload *workload; /* may be NULL */
    void *state;                           /* of that workload */
    struct blocking_call blocking;

    /* Options of all mounts. */
    bool is_strict, delegates;
    bool has_services; /* see movers_services.c */
    struct fs_thresholds thresholds;
};

uint64_t movers_between(struct sim *sim, uint64_t low, uint64_t high);
void movers_start_workers(struct sim *sim, unsigned count); /* that rename directories */
/* Returns the node's mount with one more user, or NULL if the node does not answer. */
struct mover_mount *movers_use_mount(struct sim *sim, unsigned node);
struct mover_mount *movers_use_any_mount(struct sim *sim); /* likewise, of a random node */
/* A call has failed with `error`. Fails the seed if its plan has no fault that could cause that. */
void movers_check_failure(struct sim *sim, const char *path, int error);

struct mover_mount *mover_mount_new(struct sim *sim, unsigned node);
struct mover_mount *mover_command_new(struct sim *sim, unsigned node);
/* Returns true if the mount is paused, or has been waiting for a reply for long. */
bool mover_mount_is_delayed(const struct mover_mount *mount);
void mover_mount_die(struct mover_mount *mount);
/* Ends it once it has no users, and gives its memory back. */
void mover_mount_end(struct mover_mount *mount);

/* ---- movers_services.c: what the file systems of a process share ---- */
void mover_services_start(struct mover_mount *mount);      /* and adds them to its face */
void mover_services_drop_cache(struct mover_mount *mount); /* of chunks */
/* Call this until it returns true, after the drain and while no request is in flight. */
bool mover_services_stop(struct mover_mount *mount);
void mover_services_free(struct mover_mount *mount);

/* ---- writers.c: programs that keep files open, instead of those that rename directories ---- */
void writers_free(struct writers *writers);
void writers_start(struct sim *sim);
const char *writers_busy(struct sim *sim);
void writers_listed(struct sim *sim, const char *name); /* when all is quiet, before they look */
const char *writers_unseen(struct sim *sim, struct mover_mount *mount);

/* ---- delegators/: mounts with -o delegate, instead of those that rename directories ---- */
void delegators_free(struct delegators *delegators);
void delegators_start(struct sim *sim);
const char *delegators_busy(struct sim *sim);
void delegators_on_write(struct sim *sim, const struct sim_node *node, const struct batch *batch);
void delegators_on_death(struct sim *sim, const struct mover_mount *mount);
void delegators_check_end(struct sim *sim); /* when all is quiet */

#endif
