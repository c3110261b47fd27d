/* workload: starts the holders and changers, and verifies the end; see open_files.h. */
#include "sim/open_files/open_files.h"

#include "sim/blocking.h"
#include "vfs/vfs_trace.h"

#include <stdio.h>
#include <stdlib.h>

#define OBSERVE_EVERY_US (10 * MS) /* no pause or partition is shorter */

const char *open_files_name(unsigned name)
{
    static const char *const names[OPEN_NAMES] = {"file0", "file1", "file2", "file3"};
    return names[name];
}

struct slice open_files_key(const struct op_id *id)
{
    static char text[OP_TEXT_SIZE + 1];
    op_text(text, id);
    return slice_of(text, OP_TEXT_SIZE);
}

struct mover_mount *open_files_use_mount(struct sim *sim)
{
    unsigned first = movers_between(sim, 0, 1) == 0 ? 0 : sim->node_count - sim->plan.gateways;
    return movers_use_mount(sim, (unsigned)movers_between(sim, first, sim->node_count - 1));
}

static void trace_line(void *arg, int level, const char *line)
{
    trace_say(arg, NULL, "vfs, %d: %s", level, line);
}

struct vfs *open_files_new_vfs(struct mover_mount *mount)
{
    struct vfs *vfs = vfs_new(&(struct vfs_config){.face = mount->face, .durable = true});
    if (mount->sim->print)
        vfs_trace(vfs, trace_line, mount->sim);
    return vfs;
}

/* Each storage node has a file layer, for its garbage collector. */
static void observe(struct sim *sim, struct sim_event *event)
{
    (void)event;
    if (open_files_of(sim)->is_over)
        return;
    sim_at(sim, sim->now_us + OBSERVE_EVERY_US, observe);
    for (unsigned i = 0; i < sim->node_count; i++) {
        struct mover_mount *mount = sim->nodes[i].storing ? movers_use_mount(sim, i) : NULL;
        if (mount != NULL)
            mount->users--;
    }
    guarantee_observe(sim);
    leaks_observe(sim);
}

static void open_files_on_call(struct mover_mount *mount, const struct mover_outcome *call)
{
    guarantee_on_call(mount, call);
    leaks_on_call(mount, call);
}

static void open_files_prepare(struct sim *sim)
{
    struct open_files *state = open_files_of(sim);
    struct mover_mount *mount = movers_use_mount(sim, 0);
    if (movers_between(sim, 0, 3) > 0) /* a snapshot keeps chunks readable */
        snapshots_turn_off(sim);
    for (unsigned name = 0; name < OPEN_NAMES; name++)
        for (changer_install(state->changers, mount, name); state->changers->mount != NULL;)
            sim_loop_until(sim, sim->now_us + 10 * MS);
    mount->users--;
}

static void open_files_start(struct sim *sim)
{
    struct open_files *state = open_files_of(sim);
    state->has_started = true;
    observe(sim, NULL);
    for (unsigned i = 0; i < OPEN_HOLDERS; i++) {
        state->holders[i].sim = sim;
        holder_rest(&state->holders[i]);
    }
    for (unsigned i = 0; i < OPEN_AIMED_CHANGER; i++) {
        state->changers[i].sim = sim;
        changer_rest(&state->changers[i]);
    }
}

/* The lists must go while the mounts still run. */
static const char *open_files_busy(struct sim *sim)
{
    struct open_files *state = open_files_of(sim);
    for (unsigned i = 0; i < OPEN_HOLDERS; i++)
        if (state->holders[i].mount != NULL)
            return "a call on an open file does not end";
    for (unsigned i = 0; i < OPEN_CHANGERS; i++)
        if (state->changers[i].mount != NULL)
            return "a deletion does not end";
    const char *list = state->is_over ? NULL : leaks_find_list(sim);
    state->is_over = list == NULL;
    return list;
}

static void unlink_name(struct mover_mount *mount, const char *name)
{
    int error = blocking_lookup(mount, name)->error;
    if (error == 0) {
        fs_unlink(mount->fs, FS_ROOT, name, blocking_done, blocking_begin(mount->sim));
        error = blocking_wait(mount->sim)->error;
    }
    if (error < 0 && error != -ENOENT)
        sim_fail(mount->sim, "when all is quiet %s cannot be deleted: %s", name, strerror(-error));
}

static void open_files_verify(struct sim *sim, struct mover_mount *mount)
{
    struct open_files *state = open_files_of(sim);
    char name[OPEN_NAME_SIZE];
    state->is_over = false;
    observe(sim, NULL);
    for (unsigned i = 0; i < OPEN_NAMES; i++) {
        struct buf bytes = {0};
        int error = blocking_read(mount, open_files_name(i), &bytes);
        buf_free(&bytes);
        if (error < 0 && error != -ENOENT)
            sim_fail(sim, "when all is quiet %s cannot be read: %s", open_files_name(i),
                     strerror(-error));
        unlink_name(mount, open_files_name(i));
    }
    for (unsigned i = 0; i < state->temporaries; i++) {
        snprintf(name, sizeof name, OPEN_TEMPORARY, i);
        unlink_name(mount, name);
    }
    sim_wait_for(sim, leaks_find_chunk, 30 * SECOND, "when all files are deleted");
    sim_wait_for(sim, leaks_find_list, 30 * SECOND, "when all files are deleted");
    state->is_over = true;
}

static void open_files_free(void *state)
{
    guarantee_free(state);
    leaks_free(state);
    free(state);
}

void open_files_workload_new(struct sim *sim)
{
    static const struct mover_workload workload = {.prepare = open_files_prepare,
                                                   .start = open_files_start,
                                                   .busy = open_files_busy,
                                                   .verify = open_files_verify,
                                                   .free = open_files_free,
                                                   .on_call = open_files_on_call,
                                                   .on_end = leaks_on_end};
    struct movers *movers = sim->movers;
    struct open_files *state = base_alloc(sizeof *state);
    list_init(&state->debts);
    /* Writes to a deleted file cannot be made durable. */
    state->in_place_names = sim->plan.total_loss ? 0 : (unsigned)movers_between(sim, 0, 3);
    movers->workload = &workload;
    movers->state = state;
    movers->is_strict = sim->plan.strict;
    movers->has_services = true;
    if (movers_between(sim, 0, 2) == 0) /* as in production */
        return;
    movers->thresholds.patches = (uint32_t)movers_between(sim, 1, 8);
    movers->thresholds.record_extents = (uint32_t)movers_between(sim, 1, 8);
    movers->thresholds.top_extents = (uint32_t)movers_between(sim, 4, 16);
    movers->thresholds.hidden_bytes = (uint32_t)movers_between(sim, 1, OPEN_FILE_SIZE / 2);
    movers->thresholds.page_rows = (uint32_t)movers_between(sim, 6, 16);
    movers->thresholds.page_cache_bytes = (uint32_t)movers_between(sim, 1, 2 << 10);
}
