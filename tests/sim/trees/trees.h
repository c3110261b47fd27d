/* trees: the workload of `rm -r` and `cp -r` (fs/tree). Workers copy one source to new trees,
 * remove those, and take snapshots. Others work inside a tree during its removal, as programs on a
 * mount do, and rescue parts of it by moves and links. Each storage node runs a trash keeper.
 *
 * The oracle: a tree is whole or absent, also in every snapshot, and so is each rescued part. An
 * acknowledged change has happened. In the end the trash is empty, and a check finds nothing. */
#ifndef TOYSTORE_SIM_TREES_H
#define TOYSTORE_SIM_TREES_H

#include "fs/core/store/snapshot_view_backend.h"
#include "sim/movers.h"
#include "tree/clone.h"
#include "tree/trash_background_purge.h"

#define TREE_SOURCE "source"
#define RESCUED     "rescued" /* the directory of the rescued parts */

enum { TREE_WORKERS = 8, TREES_MAX = 24, RESCUES = 7, PART_SIZE_MAX = 40000, TREE_PATH_SIZE = 40 };

/* An entry that every tree has. A parent precedes its entries. */
struct tree_part {
    const char *path;
    uint32_t size;        /* 0: a directory */
    const char *original; /* of a further name, or NULL */
};
extern const struct tree_part tree_parts[];
extern const size_t tree_part_count;

/* What a program inside a tree does to `name` in `directory`. */
struct rescue {
    enum { RESCUE_MOVE, RESCUE_LINK, RESCUE_NOTHING /* it creates the name */ } way;
    const char *directory, *name;
};
extern const struct rescue rescues[RESCUES];

enum change { CHANGE_NONE, CHANGE_BEGUN, CHANGE_DONE };

struct tree_record {
    enum change copy, removal, rescues[RESCUES];
};

enum presence { MAY_EXIST, MUST_EXIST, MUST_BE_ABSENT };

struct tree_worker;
typedef void tree_step_fn(struct tree_worker *worker);

/* Runs one job at a time, with a vfs of its own. */
struct tree_worker {
    struct sim *sim;
    struct mover_mount *mount; /* NULL: it rests */
    struct vfs *vfs;
    tree_step_fn *after_pause;
    unsigned tree, rescue; /* RESCUES: the job is about the whole tree */
    char path[TREE_PATH_SIZE];
    uint64_t trash_id;
    struct vfs_node *node;
    struct vfs_file *file;
    uint64_t nodes[4]; /* in the mount, of a move */

    /* Of a copy. */
    struct scratch scratch;
    struct scratch_map links;
    struct clone_totals totals;

    /* Of an inspection. */
    struct backend_snapshot snapshot; /* at_us is 0 for the present */
    enum presence presence;
    size_t part;
    uint8_t bytes[PART_SIZE_MAX + 1];
};

struct trees {
    struct tree_worker workers[TREE_WORKERS];
    struct tree_record records[TREES_MAX];
    unsigned count;
    unsigned doomed; /* the tree that was last chosen for removal */
    struct trash_keeper *keepers[NODES_MAX];
    uint64_t keeper_mounts[NODES_MAX]; /* their ids */
    bool may_have_orphans;             /* a program inside a tree has failed midway */
    bool is_quiet;                     /* no call may fail */
};

static inline struct trees *trees_of(const struct sim *sim)
{
    return sim->movers->state;
}

/* ---- workload.c ---- */
void tree_worker_end(struct tree_worker *worker);
void tree_start_rescues(struct sim *sim); /* in the doomed tree, by all idle programs */
void tree_worker_pause(struct tree_worker *worker, uint64_t us, tree_step_fn *next);

/* ---- jobs.c: each runs one job, and then calls tree_worker_end() ---- */
void tree_build_source(struct tree_worker *worker);
void tree_copy(struct tree_worker *worker);
void tree_remove(struct tree_worker *worker);
void tree_rescue(struct tree_worker *worker);
void tree_take_snapshot(struct tree_worker *worker);

/* ---- inspection.c ---- */
/* Returns the contents of a part, which are valid until the next call. */
struct slice tree_part_bytes(size_t part);
/* Sets worker->path to that of its tree, or of the rescued part. */
void tree_set_path(struct tree_worker *worker);
/* A job: fails the seed unless that path is whole or absent, as worker->presence allows. */
void tree_inspect(struct tree_worker *worker);

#endif
