/* workload: starts the jobs and the trash keepers, and verifies the end; see trees.h. */
#include "sim/trees/trees.h"

#include "fs/core/store/internal_record_io.h"
#include "sim/references.h"
#include "tree/trash_list.h"
#include "vfs/vfs_trace.h"
#include "vfs/vfs_trash.h"

#include <stdlib.h>

enum { FIRST_TREES = 3, WAITING_TREES = 2 };
/* The job of each worker. */
enum { COPIER, REMOVER, SNAPSHOT_TAKER, INSPECTOR, FIRST_PROGRAM };

/* ---- workers ---- */

static void worker_on_turn(struct sim *sim, struct sim_event *event);

static struct sim_event *worker_at(struct tree_worker *worker, uint64_t us, sim_fire_fn *fire)
{
    struct sim_event *event = sim_at(worker->sim, worker->sim->now_us + 1 + us, fire);
    event->a = (uint64_t)(worker - trees_of(worker->sim)->workers);
    return event;
}

static void worker_on_rested(struct sim *sim, struct sim_event *event)
{
    struct tree_worker *worker = &trees_of(sim)->workers[event->a];
    worker->after_pause(worker);
}

void tree_worker_pause(struct tree_worker *worker, uint64_t us, tree_step_fn *next)
{
    worker->after_pause = next;
    worker_at(worker, us, worker_on_rested);
}

static void worker_on_freed(void *arg)
{
    struct tree_worker *worker = arg;
    struct trees *trees = trees_of(worker->sim);
    bool is_inside = worker->rescue != RESCUES && worker->snapshot.at_us == 0;
    trees->may_have_orphans |= is_inside && worker->mount->dead;
    worker->mount->users--;
    worker->mount = NULL;
}

static void worker_free(struct tree_worker *worker)
{
    vfs_free(worker->vfs, worker_on_freed, worker);
}

void tree_worker_end(struct tree_worker *worker)
{
    vfs_close(worker->file);
    vfs_node_unref(worker->node);
    tree_worker_pause(worker, 0, worker_free);
}

static void trace_line(void *arg, int level, const char *line)
{
    trace_say(arg, NULL, "vfs, %d: %s", level, line);
}

/* Prepares the worker for a job on the snapshot `at_us`, or on the present. A mount's changes are
 * durable only if the plan cuts the power of all nodes. */
static void worker_begin(struct tree_worker *worker, struct mover_mount *mount, bool is_mount,
                         uint64_t at_us)
{
    struct sim *sim = mount->sim;
    *worker = (struct tree_worker){.sim = sim,
                                   .mount = mount,
                                   .rescue = RESCUES,
                                   .snapshot = {.now = mount->face, .at_us = at_us}};
    worker->vfs = vfs_new(
        &(struct vfs_config){.face = at_us != 0 ? backend_snapshot(&worker->snapshot) : mount->face,
                             .snapshot = at_us != 0,
                             .durable = !is_mount || sim->plan.total_loss,
                             .strict = 1});
    if (sim->print)
        vfs_trace(worker->vfs, trace_line, sim);
}

/* ---- while faults are active ---- */

/* Returns one of the newest snapshots that the node lists, or 0. */
static uint64_t draw_snapshot(struct sim *sim, unsigned node)
{
    static const char field[] = "\"us\": ";
    struct buf report = {0};
    uint64_t time_us = 0;
    core_report(sim->nodes[node].core, slice_str("moments"), slice_of(NULL, 0), &report);
    buf_append(&report, "", 1);
    for (const char *at = (const char *)report.blob->data; (at = strstr(at, field)) != NULL; at++)
        if (time_us == 0 || movers_between(sim, 0, 3) > 0)
            time_us = strtoull(at + strlen(field), NULL, 10);
    buf_free(&report);
    return time_us;
}

/* Returns the number of trees that wait for their removal, and sets *ret_first. */
static unsigned count_waiting(const struct trees *trees, unsigned *ret_first)
{
    unsigned count = 0;
    for (unsigned i = trees->count; i-- > 0;)
        if (trees->records[i].copy == CHANGE_DONE && trees->records[i].removal == CHANGE_NONE) {
            *ret_first = i;
            count++;
        }
    return count;
}

/* Returns the next job of the worker with this index, or NULL. */
static tree_step_fn *choose_job(const struct trees *trees, uint64_t index, unsigned *ret_tree)
{
    unsigned waiting = count_waiting(trees, ret_tree);
    if (index == COPIER)
        return trees->count < TREES_MAX && waiting < WAITING_TREES ? tree_copy : NULL;
    if (index == REMOVER)
        return waiting > 0 ? tree_remove : NULL;
    return index == SNAPSHOT_TAKER ? tree_take_snapshot : tree_inspect;
}

static void worker_on_turn(struct sim *sim, struct sim_event *event)
{
    struct trees *trees = trees_of(sim);
    struct tree_worker *worker = &trees->workers[event->a];
    unsigned tree = 0;
    tree_step_fn *job = choose_job(trees, event->a, &tree);
    if (sim->movers->stopped)
        return;
    worker_at(worker, movers_between(sim, 0, job == tree_inspect ? SECOND : 3 * SECOND),
              worker_on_turn);
    struct mover_mount *mount = job && !worker->mount ? movers_use_any_mount(sim) : NULL;
    if (mount == NULL)
        return;
    uint64_t at_us = job == tree_inspect ? draw_snapshot(sim, mount->node) : 0;
    if (job == tree_inspect && at_us == 0) {
        mount->users--;
        return;
    }
    worker_begin(worker, mount, false, at_us);
    unsigned oldest = trees->doomed > 0 ? trees->doomed - 1 : 0;
    worker->tree =
        job == tree_inspect ? (unsigned)movers_between(sim, oldest, trees->count - 1) : tree;
    job(worker);
}

void tree_start_rescues(struct sim *sim)
{
    for (unsigned i = FIRST_PROGRAM; i < TREE_WORKERS; i++) {
        struct tree_worker *worker = &trees_of(sim)->workers[i];
        struct mover_mount *mount = worker->mount == NULL ? movers_use_any_mount(sim) : NULL;
        if (mount != NULL) {
            worker_begin(worker, mount, true, 0);
            tree_rescue(worker);
        }
    }
}

/* A keeper lasts as long as its mount. */
static void update_keepers(struct sim *sim)
{
    struct trees *trees = trees_of(sim);
    for (unsigned i = 0; i < sim->node_count; i++) {
        struct mover_mount *mount =
            sim->nodes[i].storing && !sim->movers->stopped ? movers_use_mount(sim, i) : NULL;
        if (trees->keepers[i] != NULL && (mount == NULL || mount->id != trees->keeper_mounts[i])) {
            trash_keeper_dismiss(trees->keepers[i]);
            trees->keepers[i] = NULL;
        }
        if (mount != NULL && trees->keepers[i] == NULL) {
            trees->keepers[i] = trash_keeper_start(&mount->face);
            trees->keeper_mounts[i] = mount->id;
        }
        if (mount != NULL)
            mount->users--;
    }
}

static const char *trees_busy(struct sim *sim)
{
    update_keepers(sim);
    for (unsigned i = 0; i < TREE_WORKERS; i++)
        if (trees_of(sim)->workers[i].mount != NULL)
            return "a job on a tree does not end";
    return NULL;
}

static void trees_start(struct sim *sim)
{
    for (unsigned i = 0; i < FIRST_PROGRAM; i++) {
        trees_of(sim)->workers[i].sim = sim;
        worker_at(&trees_of(sim)->workers[i], 0, worker_on_turn);
    }
}

/* ---- before and after the faults: one job at a time ---- */

static struct tree_worker *begin_alone(struct mover_mount *mount)
{
    struct tree_worker *worker = trees_of(mount->sim)->workers;
    mount->users++;
    worker_begin(worker, mount, false, 0);
    return worker;
}

static void run_alone(struct tree_worker *worker, tree_step_fn *job)
{
    struct sim *sim = worker->sim;
    uint64_t end_us = sim->now_us + 600 * SECOND;
    job(worker);
    while (worker->mount != NULL) {
        if (sim->now_us >= end_us)
            sim_fail(sim, "without faults, a job on %s does not end", worker->path);
        sim_loop_until(sim, sim->now_us + 10 * MS);
    }
}

static void trees_prepare(struct sim *sim)
{
    struct mover_mount *mount = movers_use_mount(sim, 0);
    run_alone(begin_alone(mount), tree_build_source);
    for (unsigned i = 0; i < FIRST_TREES; i++)
        run_alone(begin_alone(mount), tree_copy);
    mount->users--;
}

/* The job counts in worker->part what the trash and its list still have. */
static void remains_on_list(void *arg, int error, const char *why, struct slice value)
{
    struct tree_worker *worker = arg;
    (void)why;
    worker->part += error < 0 || value.size > 0;
    tree_worker_end(worker);
}

static void remains_on_listed(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    worker->part = result->error == 0 ? result->count : result->error != -ENOENT;
    internal_record_read(&worker->mount->face, KEY_TRASH_LIST, remains_on_list, worker);
}

static void remains_on_found(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    if (result->error < 0)
        remains_on_listed(worker, result);
    else
        vfs_list(worker->vfs, (struct vfs_path){.at = result->node}, 0, VFS_LIST_NAMES,
                 remains_on_listed, worker);
}

static void count_remains(struct tree_worker *worker)
{
    vfs_find_trash(worker->vfs, remains_on_found, worker);
}

static void empty_trash(struct sim *sim, struct mover_mount *mount)
{
    struct trash_keeper *keeper = trash_keeper_start(&mount->face);
    const struct tree_worker *worker = trees_of(sim)->workers;
    uint64_t end_us = sim->now_us + 600 * SECOND;
    for (run_alone(begin_alone(mount), count_remains); worker->part > 0;
         run_alone(begin_alone(mount), count_remains)) {
        if (sim->now_us >= end_us)
            sim_fail(sim, "the trash is not emptied");
        sim_loop_until(sim, sim->now_us + 5 * SECOND);
    }
    trash_keeper_dismiss(keeper);
}

static void inspect(struct mover_mount *mount, unsigned tree, unsigned rescue,
                    enum presence presence)
{
    struct tree_worker *worker = begin_alone(mount);
    worker->tree = tree;
    worker->rescue = rescue;
    worker->presence = presence;
    run_alone(worker, tree_inspect);
}

static enum presence presence_of(const struct tree_record *record)
{
    if (record->copy == CHANGE_NONE || record->removal == CHANGE_DONE)
        return MUST_BE_ABSENT;
    return record->copy == CHANGE_DONE && record->removal == CHANGE_NONE ? MUST_EXIST : MAY_EXIST;
}

static void trees_verify(struct sim *sim, struct mover_mount *mount)
{
    struct trees *trees = trees_of(sim);
    empty_trash(sim, mount);
    trees->is_quiet = true;
    for (unsigned tree = 0; tree < trees->count; tree++) {
        const struct tree_record *record = &trees->records[tree];
        inspect(mount, tree, RESCUES, presence_of(record));
        for (unsigned i = 0; i < RESCUES; i++)
            if (record->rescues[i] != CHANGE_NONE && rescues[i].way != RESCUE_NOTHING)
                inspect(mount, tree, i, record->rescues[i] == CHANGE_DONE ? MUST_EXIST : MAY_EXIST);
    }
    if (!trees->may_have_orphans)
        references_check_reachable(sim);
}

void trees_workload_new(struct sim *sim)
{
    static const struct mover_workload workload = {.prepare = trees_prepare,
                                                   .start = trees_start,
                                                   .run = update_keepers,
                                                   .busy = trees_busy,
                                                   .verify = trees_verify,
                                                   .free = free,
                                                   .makes_hard_links = true};
    sim->movers->workload = &workload;
    sim->movers->state = base_alloc(sizeof(struct trees));
    sim->movers->is_strict = true;
}
