/* oracle: follows the builders' changes to the disks, and checks the rules of
 * protocol/delegations.md#rules at each write. Any state of the disks is one that a crash of the
 * holder or a snapshot can show. These checks count disks, so they run only in plans whose three
 * replicas never change. */
#include "sim/delegators/delegators.h"
#include "rules/directory_delegation.h"
#include "rules/version.h"
#include "wire/record.h"

enum { MAJORITY = 2 };

static bool counts_disks(const struct sim *sim)
{
    return sim->plan.joining == 0;
}

bool oracle_is_stored(uint32_t nodes)
{
    return __builtin_popcount(nodes) >= MAJORITY;
}

bool oracle_is_young(const struct sim *sim, const struct tree_entry *entry)
{
    return entry->tree->mount != NULL && entry->acknowledged && entry->removal == REMOVAL_NONE &&
           sim->now_us < entry->begun_us + YOUNG_US;
}

/* Decodes a stored record. Returns false if there is none. */
static bool decode(struct arena *arena, const struct blob *stored, struct record *ret)
{
    struct entry entry;
    return stored != NULL && entry_decode(blob_slice(stored), &entry) == 0 &&
           entry.record.size != 0 && record_decode(arena, entry.record, ret) == 0;
}

/* ---- the recall ---- */

/* Returns true if a holder may still have a lease on the flagged record of this directory. */
static bool is_held(const struct sim *sim, const struct tree_entry *directory)
{
    uint32_t cleared = 0;
    struct arena arena = {0};
    for (unsigned i = 0; i < sim->plan.storing && directory->was_held; i++) {
        struct record record;
        const struct blob *stored =
            disk_get(&sim->nodes[i].disk, TOYSTORE_RECORDS, blob_slice(directory->key));
        if (!decode(&arena, stored, &record) || !record.has_register)
            continue;
        const struct version *version = &record.reg.version;
        if (!(version->attributes.flags & DIRECTORY_HELD))
            cleared |= 1U << i;
        /* The holder itself removes the flag only after it has stopped answering. */
        if (!(version->attributes.flags & DIRECTORY_DELEGATED) &&
            memcmp(version->op.session.bytes, directory->file.session, SESSION_SIZE) == 0)
            cleared = UINT32_MAX;
    }
    arena_free(&arena);
    return directory->was_held && !oracle_is_stored(cleared);
}

void oracle_check_backlog(struct sim *sim, const struct sim_tree *tree)
{
    for (size_t i = 0; i < tree->count && counts_disks(sim); i++) {
        const struct tree_entry *entry = &tree->entries[i], *above = entry->parent;
        if (!oracle_is_young(sim, entry) || oracle_is_stored(entry->created_on))
            continue;
        while (above != NULL && !is_held(sim, above))
            above = above->parent;
        if (above == NULL)
            sim_fail(sim, "visitors can enter, but %s was closed and is not stored", entry->name);
    }
}

void oracle_check_entered(struct sim *sim, const struct sim_tree *tree)
{
    if (counts_disks(sim) && is_held(sim, tree->entries))
        sim_fail(sim, "a visitor has entered %s, which is still delegated", tree->entries[0].name);
}

void oracle_check_lock(struct sim *sim, const struct sim_tree *tree)
{
    if (tree->builder_has_lock && tree->visitor_has_lock && tree->mount != NULL &&
        tree->visitor_won_us < tree->builder_began_us + YOUNG_US)
        sim_fail(sim, "O_EXCL has two winners in %s", tree->entries[0].name);
}

/* ---- the order of publication ---- */

static bool is_settled(const struct tree_entry *entry)
{
    return oracle_is_stored(entry->created_on) || entry->removal != REMOVAL_NONE ||
           !entry->acknowledged;
}

/* Checks that the tree's first `count` entries are stored, before `what` happens to `entry`. */
static void check_earlier(struct sim *sim, const struct tree_entry *entry, size_t count,
                          const char *what)
{
    for (size_t i = 0; i < count; i++)
        if (!is_settled(&entry->tree->entries[i]))
            sim_fail(sim, "%s is %s before %s is stored", entry->name, what,
                     entry->tree->entries[i].name);
}

static void check_creation(struct sim *sim, const struct tree_entry *entry)
{
    if (entry->parent == NULL)
        check_earlier(sim, entry, (size_t)(entry - entry->tree->entries), "stored");
    else if (!oracle_is_stored(entry->parent->created_on))
        sim_fail(sim, "%s is stored in a directory that is not", entry->name);
}

static void check_removal(struct sim *sim, const struct tree_entry *entry, bool is_deleted)
{
    const struct sim_tree *tree = entry->tree;
    if (entry->removal == REMOVAL_UNLINK && is_deleted)
        check_earlier(sim, entry, entry->removed_behind, "deleted");
    if (entry->renamed_to != NULL && !oracle_is_stored(entry->renamed_to->created_on) &&
        entry->renamed_to->removal == REMOVAL_NONE)
        sim_fail(sim, "%s was renamed, and has no name now", entry->name);
    for (size_t i = 0; i < tree->count && entry->removal == REMOVAL_RMDIR; i++) {
        const struct tree_entry *child = &tree->entries[i];
        if (child->parent == entry && child->created_on != 0 &&
            !oracle_is_stored(child->removed_on))
            sim_fail(sim, "%s is deleted before %s in it", entry->name, child->name);
    }
}

/* Returns true if the version shows another file that had the entry's name earlier. */
static bool shows_previous(const struct tree_entry *entry, const struct version *version)
{
    for (const struct tree_entry *old = entry->previous; old != NULL; old = old->previous)
        if (same_op(version->attributes.file, old->file) && !same_op(old->file, entry->file))
            return true;
    return false;
}

static void note_version(struct sim *sim, const struct sim_node *node, struct tree_entry *entry,
                         const struct version *version)
{
    bool checks = counts_disks(sim) && !entry->tree->is_rough;
    bool is_deleted = version->kind == TOYSTORE_TOMBSTONE;
    bool is_other = entry->file.sequence != 0 && !same_op(version->attributes.file, entry->file);
    entry->was_held = entry->was_held || (version->attributes.flags & DIRECTORY_HELD);
    if (shows_previous(entry, version))
        return;
    if (!is_deleted && !is_other && version->op.sequence > entry->created_after) {
        if (checks && entry->created_on == 0)
            check_creation(sim, entry);
        entry->created_on |= 1U << node->index;
    } else if (entry->removal != REMOVAL_NONE && (is_deleted || is_other) &&
               version->op.sequence > entry->removed_after) {
        if (checks && entry->removed_on == 0 && entry->created_on != 0)
            check_removal(sim, entry, is_deleted);
        entry->removed_on |= 1U << node->index;
    }
}

void delegators_on_write(struct sim *sim, const struct sim_node *node, const struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        const struct batch_write *write = &batch->writes[i];
        struct tree_entry *newest =
            write->space == TOYSTORE_RECORDS && !write->remove
                ? map_get(&sim->movers->delegators->by_key, blob_slice(write->key))
                : NULL;
        struct arena arena = {0};
        struct record record;
        struct version versions[2];
        size_t count = 0;
        if (newest != NULL && decode(&arena, write->value, &record)) {
            if (record.has_register)
                versions[count++] = record.reg.version;
            if (record.sloppy_count > 0)
                versions[count++] = record.sloppy[0].version;
        }
        arena_free(&arena); /* only the versions' own members are read below */
        for (struct tree_entry *entry = newest; entry != NULL; entry = entry->previous)
            for (size_t v = 0; v < count; v++)
                note_version(sim, node, entry, &versions[v]);
        if (newest != NULL && newest->was_held)
            oracle_check_backlog(sim, newest->tree);
    }
}

/* ---- the end of a mount, and of the seed ---- */

void delegators_on_death(struct sim *sim, const struct mover_mount *mount)
{
    struct delegators *delegators = sim->movers->delegators;
    for (size_t t = 0; t < delegators->tree_count; t++) {
        struct sim_tree *tree = &delegators->trees[t];
        if (tree->mount != mount)
            continue;
        tree->mount = NULL;
        for (size_t i = 0; i < tree->count; i++) { /* the backlog is lost */
            const struct tree_entry *entry = &tree->entries[i];
            bool is_safe =
                counts_disks(sim) && !tree->is_rough && oracle_is_stored(entry->created_on);
            if (entry->note >= 0 && !is_safe && entry->removal == REMOVAL_NONE)
                sim->movers->notes[entry->note].told = false;
        }
    }
}

/* Returns true if some disk has a key that begins with `start`. */
static bool has_key_like(const struct sim *sim, struct slice start)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct disk_space *space = &sim->nodes[i].disk.spaces[TOYSTORE_RECORDS];
        size_t at = disk_find(&sim->nodes[i].disk, TOYSTORE_RECORDS, start);
        if (at < space->count && space->pairs[at].key->size >= start.size &&
            memcmp(space->pairs[at].key->data, start.data, start.size) == 0)
            return true;
    }
    return false;
}

static void check_lock_files(struct sim *sim, const struct sim_tree *tree)
{
    struct arena arena = {0};
    struct buf start = {0};
    bool is_overwritten = false;
    for (unsigned i = 0; i < sim->node_count; i++) {
        struct record record;
        const struct blob *stored =
            disk_get(&sim->nodes[i].disk, TOYSTORE_RECORDS, blob_slice(tree->lock_key));
        if (decode(&arena, stored, &record) && record.has_register)
            is_overwritten |= !same_op(record.reg.version.attributes.file, tree->visitor_file);
    }
    buf_append(&start, tree->lock_key->data, tree->lock_key->size);
    buf_append(&start, ".conflict-", strlen(".conflict-"));
    bool is_kept = has_key_like(sim, buf_slice(&start));
    buf_free(&start);
    arena_free(&arena);
    if (is_overwritten)
        sim_fail(sim, "the visitor's lock in %s was overwritten", tree->entries[0].name);
    if (tree->builder_has_lock && tree->mount != NULL && !is_kept)
        sim_fail(sim, "the builder's lock in %s was dropped", tree->entries[0].name);
}

void delegators_check_end(struct sim *sim)
{
    const struct delegators *delegators = sim->movers->delegators;
    for (size_t t = 0; t < delegators->tree_count; t++)
        if (delegators->trees[t].visitor_has_lock)
            check_lock_files(sim, &delegators->trees[t]);
}
