/* builder: programs that make a directory and work below it, one call at a time. A builder leaves
 * its tree at the first error. */
#include "sim/delegators/delegators.h"
#include "fs/core/inodes/inode.h"

#include <stdio.h>
#include <stdlib.h>

enum { DEPTH_MAX = 5, DIRECTORIES_PER_TREE_MAX = 7 };

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 3};

uint64_t delegators_between(struct sim *sim, uint64_t low, uint64_t high)
{
    return low + prng_below(&sim->movers->delegators->prng, high - low + 1);
}

void delegators_new(struct sim *sim)
{
    sim->movers->delegators = base_alloc(sizeof *sim->movers->delegators);
    sim->movers->delegates = true;
    prng_seed(&sim->movers->delegators->prng, ~sim->seed * 11);
}

void delegators_free(struct delegators *delegators)
{
    for (size_t t = 0; delegators != NULL && t < delegators->tree_count; t++) {
        for (size_t i = 0; i < delegators->trees[t].count; i++)
            blob_unref(&delegators->trees[t].entries[i].key);
        blob_unref(&delegators->trees[t].lock_key);
    }
    if (delegators != NULL)
        map_free(&delegators->by_key);
    free(delegators);
}

/* ---- entries ---- */

static struct blob *key_in(const struct builder *builder, const struct tree_entry *parent,
                           const char *name)
{
    struct slice key;
    struct inode *inode = inode_get(builder->mount->fs, parent ? parent->node : FS_ROOT);
    int error = name_join(inode_prefix(inode), slice_str(name), &key);
    assert(error == 0);
    struct blob *copy = blob_copy(key);
    slice_free(key);
    return copy;
}

static uint64_t last_op(const struct builder *builder)
{
    return core_op_new(builder->sim->nodes[builder->mount->node].core).sequence;
}

/* Begins a new entry. With `at`, it takes that entry's name. */
static struct tree_entry *entry_new(struct builder *builder, struct tree_entry *parent,
                                    bool is_directory, const struct tree_entry *at)
{
    struct movers *movers = builder->sim->movers;
    struct sim_tree *tree = builder->tree;
    struct tree_entry *entry = builder->created = &tree->entries[tree->count++];
    *entry = (struct tree_entry){.tree = tree,
                                 .parent = parent,
                                 .is_directory = is_directory,
                                 .note = is_directory ? -1
                                         : at         ? at->note
                                                      : (int)movers->note_count++,
                                 .begun_us = builder->sim->now_us,
                                 .created_after = last_op(builder)};
    if (is_directory)
        snprintf(entry->name, sizeof entry->name, "tree%u_%u",
                 (unsigned)(tree - movers->delegators->trees) % 100, (unsigned)tree->count % 100);
    else
        snprintf(entry->name, sizeof entry->name, "note%d", entry->note);
    entry->key = key_in(builder, parent, entry->name);
    entry->previous = map_get(&movers->delegators->by_key, blob_slice(entry->key));
    map_put(&movers->delegators->by_key, blob_slice(entry->key), entry);
    return entry;
}

static void entry_remove(struct builder *builder, struct tree_entry *entry, enum removal removal)
{
    entry->removal = removal;
    entry->removed_after = last_op(builder);
    entry->removed_behind = entry->tree->count;
    if (entry->note >= 0)
        builder->sim->movers->notes[entry->note].told = false;
}

static unsigned depth_of(const struct tree_entry *entry)
{
    unsigned depth = 0;
    for (; entry != NULL; entry = entry->parent)
        depth++;
    return depth;
}

/* Returns a living file or directory of the tree other than `except`, or NULL. */
static struct tree_entry *pick(struct builder *builder, bool is_directory,
                               const struct tree_entry *except)
{
    struct sim_tree *tree = builder->tree;
    size_t start = delegators_between(builder->sim, 0, 2 * tree->count); /* often the newest */
    for (size_t i = 0; i < tree->count; i++) {
        size_t at = (min_size(start, tree->count - 1) + tree->count - i) % tree->count;
        struct tree_entry *entry = &tree->entries[at];
        if (entry->is_directory == is_directory && entry->removal == REMOVAL_NONE &&
            entry != except && (entry->parent != NULL || is_directory))
            return entry;
    }
    return NULL;
}

/* ---- time ---- */

static void begin(struct sim *sim, struct sim_event *event);
static void step(struct sim *sim, struct sim_event *event);

static void later(struct builder *builder, uint64_t delay_us, sim_fire_fn *fire)
{
    struct sim *sim = builder->sim;
    sim_at(sim, sim->now_us + 1 + delay_us, fire)->a =
        (uint64_t)(builder - sim->movers->delegators->builders);
}

static void rest(struct builder *builder)
{
    if (builder->mount != NULL)
        builder->mount->users--;
    builder->mount = NULL;
    later(builder, delegators_between(builder->sim, 0, 400) * MS, begin);
}

static void think(struct builder *builder)
{
    struct sim *sim = builder->sim;
    uint64_t dice = delegators_between(sim, 0, 19);
    later(builder,
          dice < 11   ? 0
          : dice < 18 ? delegators_between(sim, 0, 60 * MS)
                      : delegators_between(sim, 100, 1700) * MS,
          step);
}

static void plan_visits(struct sim *sim, struct sim_tree *tree)
{
    if (sim->plan.fault_every_us != 0 && delegators_between(sim, 0, 9) == 0) {
        visit_at_lease_end(sim, tree);
        return;
    }
    for (uint64_t i = delegators_between(sim, 0, 2); i > 0; i--)
        visit_later(sim, tree, delegators_between(sim, 0, 2500) * MS);
}

static void on_answer(void *arg, const struct fs_answer *answer)
{
    struct builder *builder = arg;
    struct sim *sim = builder->sim;
    struct tree_entry *created = builder->created;
    trace_say(sim, &sim->nodes[builder->mount->node], "builder: %s: %d",
              created ? created->name : "", answer->error);
    builder->created = NULL;
    if (answer->error < 0 || builder->mount->dead) {
        rest(builder);
        return;
    }
    if (created != NULL) {
        if (created->node == 0) {
            created->node = answer->node;
            created->file = inode_get(builder->mount->fs, answer->node)->seen.file;
        }
        created->acknowledged = true;
        if (created->note >= 0)
            sim->movers->notes[created->note].told = true;
        oracle_check_backlog(sim, builder->tree);
    }
    if (builder->tree->lock_key == NULL) {
        builder->tree->lock_key = key_in(builder, builder->tree->entries, "lock");
        plan_visits(sim, builder->tree);
    }
    if (delegators_between(sim, 0, 24) == 0)
        visit_later(sim, builder->tree, 0);
    think(builder);
}

/* ---- calls ---- */

static void make_file(struct builder *builder, struct tree_entry *parent,
                      const struct tree_entry *at)
{
    const struct tree_entry *entry = entry_new(builder, parent, false, at);
    fs_mknod(builder->mount->fs, parent ? parent->node : FS_ROOT, entry->name, S_IFREG | 0644, 0,
             user, on_answer, builder);
}

static void make_directory(struct builder *builder, struct tree_entry *parent)
{
    const struct tree_entry *entry = entry_new(builder, parent, true, NULL);
    fs_mkdir(builder->mount->fs, parent ? parent->node : FS_ROOT, entry->name, 0755, user,
             on_answer, builder);
}

static void rename_note(struct builder *builder, struct tree_entry *from)
{
    struct sim *sim = builder->sim;
    struct tree_entry *over = delegators_between(sim, 0, 1) ? pick(builder, false, from) : NULL;
    struct tree_entry *parent = over ? over->parent : pick(builder, true, NULL);
    if (over != NULL)
        entry_remove(builder, over, REMOVAL_REPLACE);
    struct tree_entry *to = entry_new(builder, parent, false, over);
    to->node = from->node;
    to->file = from->file;
    entry_remove(builder, from, REMOVAL_RENAME);
    from->renamed_to = from->created_on != 0 ? to : NULL;
    builder->refill = delegators_between(sim, 0, 1) ? from : NULL;
    fs_rename(builder->mount->fs, from->parent->node, from->name, parent->node, to->name, 0,
              on_answer, builder);
}

static void remove_entry(struct builder *builder, struct tree_entry *entry)
{
    entry_remove(builder, entry, entry->is_directory ? REMOVAL_RMDIR : REMOVAL_UNLINK);
    if (entry->is_directory)
        fs_rmdir(builder->mount->fs, entry->parent->node, entry->name, on_answer, builder);
    else
        fs_unlink(builder->mount->fs, entry->parent->node, entry->name, on_answer, builder);
}

/* Removes the next entry of builder->removed, as rm -r does, and last that directory. */
static void remove_next(struct builder *builder)
{
    struct sim_tree *tree = builder->tree;
    struct tree_entry *next = builder->removed;
    for (size_t i = 0; i < tree->count; i++) /* a child comes after its parent */
        if (tree->entries[i].parent == next && tree->entries[i].removal == REMOVAL_NONE)
            next = &tree->entries[i];
    if (next == builder->removed)
        builder->removed = NULL;
    remove_entry(builder, next);
}

static void on_lock_answer(void *arg, const struct fs_answer *answer)
{
    struct builder *builder = arg;
    builder->tree->builder_has_lock = answer->error == 0 && !builder->mount->dead;
    oracle_check_lock(builder->sim, builder->tree);
    on_answer(builder, &(struct fs_answer){.error = answer->error == -EEXIST ? 0 : answer->error});
}

static void take_lock(struct builder *builder)
{
    builder->tried_lock = true;
    builder->tree->builder_began_us = builder->sim->now_us;
    fs_mknod(builder->mount->fs, builder->tree->entries[0].node, "lock", S_IFREG | 0644, 0, user,
             on_lock_answer, builder);
}

static void random_call(struct builder *builder)
{
    struct sim_tree *tree = builder->tree;
    struct tree_entry *file = pick(builder, false, NULL), *directory = pick(builder, true, NULL);
    unsigned directories = 0;
    for (size_t i = 0; i < tree->count; i++)
        directories += tree->entries[i].is_directory;
    uint64_t dice = delegators_between(builder->sim, 0, 19);
    if (dice < 5 && depth_of(directory) < DEPTH_MAX && directories < DIRECTORIES_PER_TREE_MAX) {
        make_directory(builder, directory);
    } else if (dice >= 5 && dice < 7 && file != NULL) {
        remove_entry(builder, file);
    } else if (dice >= 7 && dice < 10 && file != NULL) {
        rename_note(builder, file);
    } else if (dice == 10 && directory->parent != NULL) {
        builder->removed = directory;
        remove_next(builder);
    } else if (dice == 11) {
        fs_setattr(builder->mount->fs, directory->node, 0, &(struct stat){.st_mode = 0750},
                   FS_SET_MODE, user, on_answer, builder);
    } else if (dice >= 12 && dice < 14 && !builder->tried_lock) {
        take_lock(builder);
    } else {
        make_file(builder, dice == 14 ? NULL : directory, NULL); /* in the root it is a marker */
    }
}

static void step(struct sim *sim, struct sim_event *event)
{
    struct builder *builder = &sim->movers->delegators->builders[event->a];
    struct tree_entry *refill = builder->refill;
    builder->refill = NULL;
    if (sim->movers->stopped || builder->mount->dead || builder->steps_left-- == 0 ||
        builder->tree->count == TREE_ENTRIES_MAX || sim->movers->note_count == MOVER_NOTES_MAX) {
        rest(builder);
    } else if (sim->nodes[builder->mount->node].paused ||
               sim->now_us < builder->tree->idle_until_us) {
        builder->steps_left++;
        later(builder, 10 * MS, step);
    } else if (refill != NULL) {
        make_file(builder, refill->parent, refill);
    } else if (builder->removed != NULL) {
        remove_next(builder);
    } else {
        random_call(builder);
    }
}

static void begin(struct sim *sim, struct sim_event *event)
{
    struct delegators *delegators = sim->movers->delegators;
    struct builder *builder = &delegators->builders[event->a];
    unsigned node = (unsigned)delegators_between(sim, 0, sim->node_count - 1);
    if (sim->movers->stopped || delegators->tree_count == SIM_TREES_MAX)
        return;
    *builder = (struct builder){.sim = sim, .mount = movers_use_mount(sim, node)};
    if (builder->mount == NULL) {
        rest(builder);
        return;
    }
    builder->tree = &delegators->trees[delegators->tree_count++];
    builder->tree->mount = builder->mount;
    builder->tree->node = node;
    builder->tree->is_rough = delegators_between(sim, 0, 4) == 0;
    builder->steps_left = (unsigned)delegators_between(sim, 5, 30);
    make_directory(builder, NULL);
}

void delegators_start(struct sim *sim)
{
    for (unsigned i = 0; i < BUILDERS; i++) {
        sim->movers->delegators->builders[i].sim = sim;
        rest(&sim->movers->delegators->builders[i]);
    }
}

const char *delegators_busy(struct sim *sim)
{
    const struct delegators *delegators = sim->movers->delegators;
    for (unsigned i = 0; i < BUILDERS; i++)
        if (delegators->builders[i].mount != NULL)
            return "a call in a delegated directory does not end";
    return delegators->visits > 0 ? "a visit of a delegated directory does not end" : NULL;
}
