/* delegators: the workload for delegations (protocol/delegations.md#guarantees). Builders make
 * trees in the mounts of movers.c, which all have -o delegate, and visitors enter those trees from
 * any node. The oracle follows each change to the disks. When all is quiet, movers.c looks for the
 * files. */
#ifndef TOYSTORE_SIM_DELEGATORS_H
#define TOYSTORE_SIM_DELEGATORS_H

#include "sim/movers.h"

enum {
    BUILDERS = 2,
    SIM_TREES_MAX = 48,
    TREE_ENTRIES_MAX = 40,
    ENTRY_NAME_SIZE = 16,
    /* A holder answers only with 500 ms of lease left, and the replicas wait 200 ms longer. So a
     * visitor cannot miss a change of this age, whatever fails. */
    YOUNG_US = 600 * MS
};

enum removal { REMOVAL_NONE, REMOVAL_UNLINK, REMOVAL_RENAME, REMOVAL_REPLACE, REMOVAL_RMDIR };

/* One file or directory at one name. Later ones at that name are other entries. */
struct tree_entry {
    struct sim_tree *tree;
    struct tree_entry *parent;   /* NULL: it is in the root */
    struct tree_entry *previous; /* at the same key */
    char name[ENTRY_NAME_SIZE];
    struct blob *key;
    bool is_directory;
    int note; /* in movers->notes; -1: none */
    uint64_t node;
    struct toystore_op file;
    uint64_t begun_us;
    bool acknowledged;
    uint64_t created_after, removed_after; /* the builder's last op before each change */
    uint32_t created_on, removed_on;       /* nodes that have stored each change */
    enum removal removal;                  /* that has begun */
    size_t removed_behind;                 /* the number of the tree's entries at that time */
    struct tree_entry *renamed_to;         /* of a file that was stored when its rename began */
    bool was_held;
};

struct sim_tree {
    struct mover_mount *mount; /* NULL: it has died */
    unsigned node;
    struct tree_entry entries[TREE_ENTRIES_MAX]; /* the first is the top directory */
    size_t count;
    bool is_rough;          /* visitors remove its directories */
    uint64_t idle_until_us; /* the builder makes no call before this time */
    /* The race for the name "lock" in the top directory. */
    struct blob *lock_key;
    bool builder_has_lock, visitor_has_lock;
    uint64_t builder_began_us, visitor_won_us;
    struct toystore_op visitor_file;
};

struct builder {
    struct sim *sim;
    struct mover_mount *mount; /* NULL: it rests */
    struct sim_tree *tree;
    struct tree_entry *created, *removed; /* by the running call */
    struct tree_entry *refill;            /* a name that was just renamed, and gets a new file */
    unsigned steps_left;
    bool tried_lock;
};

struct delegators {
    struct prng prng;
    struct sim_tree trees[SIM_TREES_MAX];
    size_t tree_count;
    struct builder builders[BUILDERS];
    unsigned visits;   /* that are running */
    struct map by_key; /* key -> its newest struct tree_entry */
};

uint64_t delegators_between(struct sim *sim, uint64_t low, uint64_t high);

/* visitor.c: starts a visit of the tree after `delay_us`. */
void visit_later(struct sim *sim, struct sim_tree *tree, uint64_t delay_us);
/* Cuts the holder of a new tree off while its backlog is empty, starts visits, and lets the builder
 * continue near the end of the first lease. */
void visit_at_lease_end(struct sim *sim, struct sim_tree *tree);

/* oracle.c */
/* Checks that every young change that is not stored yet is still behind a flag. */
void oracle_check_backlog(struct sim *sim, const struct sim_tree *tree);
/* Checks that the flag is gone from the replicas, now that a visitor has got the tree's prefix. */
void oracle_check_entered(struct sim *sim, const struct sim_tree *tree);
/* Checks that an exclusive create has two winners only if the builder was late. */
void oracle_check_lock(struct sim *sim, const struct sim_tree *tree);
/* Returns true if the builder's mount lives, and has recently acknowledged the entry. */
bool oracle_is_young(const struct sim *sim, const struct tree_entry *entry);
bool oracle_is_stored(uint32_t nodes);

#endif
