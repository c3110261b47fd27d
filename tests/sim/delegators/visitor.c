/* visitor: enters a builder's tree from any node: by a raw get, by a listing of the root, or
 * through a mount, which then races for the name "lock" or removes a directory. Some visits follow
 * a fault that is aimed at the tree. */
#include "sim/delegators/delegators.h"
#include "fs/core/inodes/inode.h"
#include "rules/key.h"

#include <stdio.h>
#include <stdlib.h>

struct visit {
    struct sim *sim;
    struct sim_tree *tree;
    struct mover_mount *mount;
    const struct tree_entry *wanted;
};

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 4};

static void visit_end(struct visit *visit)
{
    visit->mount->users--;
    visit->sim->movers->delegators->visits--;
    free(visit);
}

/* Submits a request as an entry point other than the mount does. */
static void submit_raw(struct visit *visit, const struct toystore_request *request,
                       toystore_done_fn *done)
{
    const struct store_face *face = &visit->mount->fs->face;
    face->submit(face->arg, request, done, visit);
}

/* ---- a raw get of the newest file ---- */

static void raw_on_get(void *arg, const struct toystore_result *result)
{
    struct visit *visit = arg;
    if (result->status == TOYSTORE_NOT_FOUND && !result->sloppy && !visit->tree->is_rough &&
        oracle_is_young(visit->sim, visit->wanted))
        sim_fail(visit->sim, "a visitor misses %s, which was closed before it looked",
                 visit->wanted->name);
    visit_end(visit);
}

static void get_newest(struct visit *visit)
{
    char path[200] = "", below[sizeof path];
    visit->wanted = &visit->tree->entries[visit->tree->count - 1];
    while (!visit->wanted->acknowledged)
        visit->wanted--;
    for (const struct tree_entry *entry = visit->wanted; entry != NULL; entry = entry->parent) {
        memcpy(below, path, sizeof path);
        snprintf(path, sizeof path, "%s%s%.150s", entry->name, below[0] ? "/" : "", below);
    }
    submit_raw(
        visit,
        &(struct toystore_request){
            .type = TOYSTORE_GET, .key = bytes_of(slice_str(path)), .simple = true, .strict = 1},
        raw_on_get);
}

/* ---- a listing that shows only the top directory ---- */

static void list_on_result(void *arg, const struct toystore_result *result)
{
    struct visit *visit = arg;
    if (result->entry_count > 0 &&
        op_equal(&result->entries[0].attributes.file, &visit->tree->entries[0].file))
        oracle_check_entered(visit->sim, visit->tree);
    visit_end(visit);
}

static void list_top(struct visit *visit)
{
    uint64_t cookie = key_cookie(slice_str(visit->tree->entries[0].name));
    submit_raw(visit,
               &(struct toystore_request){.type = TOYSTORE_LIST, .after = cookie - 1, .limit = 1},
               list_on_result);
}

/* ---- another mount ---- */

static void mount_on_rmdir(void *arg, const struct fs_answer *answer)
{
    (void)answer;
    visit_end(arg);
}

static void mount_on_lock(void *arg, const struct fs_answer *answer)
{
    struct visit *visit = arg;
    struct sim_tree *tree = visit->tree;
    if (answer->error == 0 && !visit->mount->dead) {
        tree->visitor_has_lock = true;
        tree->visitor_won_us = visit->sim->now_us;
        tree->visitor_file = inode_get(visit->mount->fs, answer->node)->seen.file;
        oracle_check_lock(visit->sim, tree);
    }
    visit_end(visit);
}

static void mount_on_lookup(void *arg, const struct fs_answer *answer)
{
    struct visit *visit = arg;
    const struct sim_tree *tree = visit->tree;
    struct fs *fs = visit->mount->fs;
    if (answer->error < 0 || visit->mount->dead) {
        visit_end(visit);
        return;
    }
    oracle_check_entered(visit->sim, tree);
    const struct tree_entry *victim = &tree->entries[tree->count - 1];
    while (victim->parent != NULL && victim->parent != tree->entries)
        victim = victim->parent;
    if (!tree->is_rough)
        fs_mknod(fs, answer->node, "lock", S_IFREG | 0644, 0, user, mount_on_lock, visit);
    else if (victim->parent != NULL && victim->is_directory)
        fs_rmdir(fs, answer->node, victim->name, mount_on_rmdir, visit);
    else
        fs_rmdir(fs, FS_ROOT, tree->entries[0].name, mount_on_rmdir, visit);
}

/* ---- the start ---- */

static void visit_begin(struct sim *sim, struct sim_event *event)
{
    struct delegators *delegators = sim->movers->delegators;
    struct sim_tree *tree = &delegators->trees[event->a];
    unsigned node = (unsigned)delegators_between(sim, 0, sim->node_count - 1);
    struct mover_mount *mount = sim->movers->stopped ? NULL : movers_use_mount(sim, node);
    if (mount == NULL)
        return;
    struct visit *visit = base_alloc(sizeof *visit);
    *visit = (struct visit){.sim = sim, .tree = tree, .mount = mount};
    delegators->visits++;
    trace_say(sim, &sim->nodes[node], "visits %s", tree->entries[0].name);
    uint64_t dice = delegators_between(sim, 0, node == tree->node ? 1 : 3);
    if (dice == 0)
        get_newest(visit);
    else if (dice == 1)
        list_top(visit);
    else
        fs_lookup(mount->fs, FS_ROOT, tree->entries[0].name, user, mount_on_lookup, visit);
}

static void reconnect(struct sim *sim, struct sim_event *event)
{
    (void)event;
    net_heal(sim);
}

/* Cuts the holder off for longer than its lease. Half of the time the other replicas also restart,
 * and so forget that lease. */
static void aim_fault(struct sim *sim, struct sim_event *event)
{
    const struct sim_tree *tree = &sim->movers->delegators->trees[event->a];
    if (sim->healed || sim->movers->stopped)
        return;
    trace_say(sim, &sim->nodes[tree->node], "is cut off");
    for (unsigned other = 0; other < sim->node_count; other++) {
        net_block(sim, tree->node, other, other != tree->node);
        net_block(sim, other, tree->node, other != tree->node);
    }
    sim_at(sim, sim->now_us + delegators_between(sim, 2200, 4000) * MS, reconnect);
    bool restarts = delegators_between(sim, 0, 1) == 0;
    for (unsigned i = 0; i < sim->plan.storing && restarts; i++) {
        if (sim->nodes[i].state == NODE_UP && i != tree->node) {
            node_kill(sim, &sim->nodes[i]);
            node_start(sim, &sim->nodes[i]);
        }
    }
}

void visit_at_lease_end(struct sim *sim, struct sim_tree *tree)
{
    uint64_t index = (uint64_t)(tree - sim->movers->delegators->trees);
    tree->idle_until_us = sim->now_us + delegators_between(sim, 1300, 2000) * MS;
    sim_at(sim, sim->now_us + 300 * MS, aim_fault)->a = index;
    for (unsigned i = 0; i < 2; i++)
        sim_at(sim, sim->now_us + delegators_between(sim, 301, 900) * MS, visit_begin)->a = index;
}

void visit_later(struct sim *sim, struct sim_tree *tree, uint64_t delay_us)
{
    uint64_t index = (uint64_t)(tree - sim->movers->delegators->trees);
    uint64_t at_us = sim->now_us + 1 + delay_us;
    if (sim->plan.fault_every_us != 0 && delegators_between(sim, 0, 7) == 0) {
        sim_at(sim, at_us, aim_fault)->a = index;
        at_us += delegators_between(sim, 1, 400) * MS;
    }
    /* A second visitor may come while the first one's put is on its way. */
    sim_at(sim, at_us, visit_begin)->a = index;
    if (delegators_between(sim, 0, 1) == 0)
        sim_at(sim, at_us + delegators_between(sim, 0, 6 * sim->plan.delay_high_us), visit_begin)
            ->a = index;
}
