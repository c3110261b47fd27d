/* changer: takes a file's name or contents away, with one job at a time. A job runs on a mount, as
 * the request of a server, or as a command, which is a process of its own that ends at once. */
#include "sim/open_files/open_files.h"

#include <fcntl.h>
#include <stdio.h>

static const struct fs_caller root = {.pid = 30};

static void changer_on_turn(struct sim *sim, struct sim_event *event);

static unsigned index_of(const struct changer *changer)
{
    return (unsigned)(changer - open_files_of(changer->sim)->changers);
}

static void say(const struct changer *changer, const char *what, int error)
{
    trace_say(changer->sim, &changer->sim->nodes[changer->mount->node], "open: %s %u of %s %s: %d",
              changer->mount->is_command ? "command" : "changer", index_of(changer),
              open_files_name(changer->name), what, error);
}

void changer_rest(struct changer *changer)
{
    struct sim *sim = changer->sim;
    sim_at(sim, sim->now_us + movers_between(sim, 1, 5 * SECOND), changer_on_turn)->a =
        index_of(changer);
}

static void changer_on_outage(struct sim *sim, struct sim_event *event)
{
    (void)event;
    if (!sim->healed)
        fault_storage_down(sim);
}

static void changer_end(void *arg)
{
    struct changer *changer = arg;
    struct sim *sim = changer->sim;
    say(changer, "ends", changer->error);
    if (changer->deletion_us != 0 && !changer->mount->dead)
        guarantee_check_deletion(changer);
    changer->mount->users--;
    if (changer->mount->is_command)
        mover_mount_end(changer->mount);
    changer->mount = NULL;
    if (index_of(changer) == OPEN_AIMED_CHANGER)
        sim_at(sim, sim->now_us + movers_between(sim, 1, SECOND), changer_on_outage);
    else if (open_files_of(sim)->has_started)
        changer_rest(changer);
}

/* ---- on a mount ---- */

static void changer_on_done(void *arg, const struct fs_answer *answer)
{
    struct changer *changer = arg;
    changer->error = answer->error;
    changer_end(changer);
}

static void look_up(struct changer *changer, fs_done_fn *done)
{
    fs_lookup(changer->mount->fs, FS_ROOT, open_files_name(changer->name), root, done, changer);
}

static void rename_on_found(void *arg, const struct fs_answer *answer)
{
    struct changer *changer = arg;
    (void)answer;
    say(changer, "renames", 0);
    changer->deletion_us = changer->sim->now_us;
    fs_rename(changer->mount->fs, FS_ROOT, changer->temporary, FS_ROOT,
              open_files_name(changer->name), 0, changer_on_done, changer);
}

static void write_on_released(void *arg, const struct fs_answer *answer)
{
    struct changer *changer = arg;
    if (changer->error == 0 && answer->error == 0 && changer->temporary[0] != '\0')
        look_up(changer, rename_on_found);
    else
        changer_end(changer);
}

static void write_on_synced(void *arg, const struct fs_answer *answer)
{
    struct changer *changer = arg;
    changer->error = answer->error;
    fs_release(changer->mount->fs, changer->handle, write_on_released, changer);
}

/* The runs are written backwards, so that each becomes an extent. */
static void write_next(void *arg, const struct fs_answer *previous)
{
    struct changer *changer = arg;
    struct fs *fs = changer->mount->fs;
    if (previous->error < 0) {
        write_on_synced(changer, previous);
    } else if (changer->written_runs == changer->runs) {
        fs_fsync(fs, changer->handle, write_on_synced, changer);
    } else {
        struct open_range run = {.count = OPEN_FILE_BLOCKS / changer->runs};
        run.first = OPEN_FILE_BLOCKS - ++changer->written_runs * run.count;
        fs_write(fs, changer->handle, (uint64_t)run.first * OPEN_BLOCK_SIZE,
                 contents_of(changer->stamp, run), O_WRONLY, root, write_next, changer);
    }
}

static void write_on_opened(void *arg, const struct fs_answer *answer)
{
    static const unsigned runs[] = {1, 2, 8, 40};
    struct changer *changer = arg;
    if (answer->error < 0) {
        changer_on_done(changer, answer);
        return;
    }
    changer->handle = answer->handle;
    changer->stamp = contents_new_stamp(changer->sim);
    changer->runs = runs[movers_between(changer->sim, 0, ARRAY_COUNT(runs) - 1)];
    write_next(changer, answer);
}

static void job_install(struct changer *changer)
{
    snprintf(changer->temporary, sizeof changer->temporary, OPEN_TEMPORARY,
             open_files_of(changer->sim)->temporaries++);
    fs_create(changer->mount->fs, FS_ROOT, changer->temporary, S_IFREG | 0644, O_WRONLY | O_EXCL,
              root, write_on_opened, changer);
}

void changer_install(struct changer *changer, struct mover_mount *mount, unsigned name)
{
    *changer = (struct changer){.sim = mount->sim, .mount = mount, .name = name};
    mount->users++;
    job_install(changer);
}

static void truncate_on_found(void *arg, const struct fs_answer *answer)
{
    struct changer *changer = arg;
    if (answer->error < 0)
        changer_on_done(changer, answer);
    else
        fs_open(changer->mount->fs, answer->node, O_WRONLY | O_TRUNC, root, write_on_opened,
                changer);
}

static void job_truncate(struct changer *changer)
{
    look_up(changer, truncate_on_found);
}

static void unlink_on_found(void *arg, const struct fs_answer *answer)
{
    struct changer *changer = arg;
    if (answer->error < 0) {
        changer_on_done(changer, answer);
        return;
    }
    changer->deletion_us = changer->sim->now_us;
    fs_unlink(changer->mount->fs, FS_ROOT, open_files_name(changer->name), changer_on_done,
              changer);
}

static void job_unlink(struct changer *changer)
{
    look_up(changer, unlink_on_found);
}

/* ---- by path ---- */

static void request_on_free(struct sim *sim, struct sim_event *event)
{
    struct changer *changer = &open_files_of(sim)->changers[event->a];
    vfs_free(changer->vfs, changer_end, changer);
}

/* A server answers now, and a command only when it has ended. */
static void request_on_done(void *arg, const struct vfs_result *result)
{
    struct changer *changer = arg;
    struct sim *sim = changer->sim;
    changer->error = result->error;
    say(changer, "is answered", result->error);
    if (!changer->mount->is_command && !changer->mount->dead) {
        guarantee_check_deletion(changer);
        changer->deletion_us = 0;
    }
    sim_at(sim, sim->now_us + 1, request_on_free)->a = index_of(changer);
}

static struct vfs_path request_begin(struct changer *changer)
{
    changer->vfs = open_files_new_vfs(changer->mount);
    changer->deletion_us = changer->sim->now_us;
    return (struct vfs_path){.text = open_files_name(changer->name)};
}

static void request_put(struct changer *changer, enum vfs_existing existing)
{
    struct vfs_path path = request_begin(changer);
    struct slice contents =
        contents_of(contents_new_stamp(changer->sim), (struct open_range){0, OPEN_FILE_BLOCKS});
    vfs_put(changer->vfs, path, existing, NULL, contents, request_on_done, changer);
}

static void job_replace(struct changer *changer)
{
    request_put(changer, VFS_REPLACE);
}

static void job_overwrite(struct changer *changer)
{
    request_put(changer, VFS_OVERWRITE);
}

static void job_remove(struct changer *changer)
{
    struct vfs_path path = request_begin(changer);
    vfs_remove(changer->vfs, path, VFS_UNLINK, NULL, request_on_done, changer);
}

/* ---- turns ---- */

/* Returns a holder that has opened its file too recently to have announced it, or NULL. */
static const struct holder *find_new_holder(const struct sim *sim)
{
    for (unsigned i = OPEN_HOLDERS; i-- > 0;) {
        const struct holder *holder = &open_files_of(sim)->holders[i];
        if (holder->file.sequence != 0 && sim->now_us < holder->guarantee.opened_us + 2 * SECOND &&
            !sim->nodes[holder->mount->node].storing)
            return holder;
    }
    return NULL;
}

static bool is_being_changed(const struct open_files *state, unsigned name)
{
    for (unsigned i = 0; i < OPEN_CHANGERS; i++)
        if (state->changers[i].mount != NULL && state->changers[i].name == name)
            return true;
    return false;
}

static void changer_on_turn(struct sim *sim, struct sim_event *event)
{
    static const struct job {
        const char *name;
        void (*run)(struct changer *changer);
        bool is_by_path, is_in_place;
    } jobs[] = {
        {"installs", job_install, false, false},   {"installs", job_install, false, false},
        {"installs", job_install, false, false},   {"unlinks", job_unlink, false, false},
        {"replaces", job_replace, true, false},    {"replaces", job_replace, true, false},
        {"removes", job_remove, true, false},      {"truncates", job_truncate, false, true},
        {"overwrites", job_overwrite, true, true}, {"overwrites", job_overwrite, true, true}};
    struct open_files *state = open_files_of(sim);
    struct changer *changer = &state->changers[event->a];
    const struct job *job = &jobs[movers_between(sim, 0, ARRAY_COUNT(jobs) - 1)];
    if (sim->healed)
        return;
    *changer = (struct changer){.sim = sim};
    const struct holder *holder = movers_between(sim, 0, 1) == 0 ? find_new_holder(sim) : NULL;
    if (!job->is_in_place)
        changer->name = holder ? holder->name : (unsigned)movers_between(sim, 0, OPEN_NAMES - 1);
    if ((!job->is_in_place || state->in_place_names > 0) && !is_being_changed(state, changer->name))
        changer->mount = open_files_use_mount(sim);
    if (changer->mount == NULL) {
        changer_rest(changer);
        return;
    }
    if (job->is_by_path && movers_between(sim, 0, 2) > 0) {
        changer->mount->users--;
        changer->mount = mover_command_new(sim, changer->mount->node);
        changer->mount->users++;
    }
    say(changer, job->name, 0);
    job->run(changer);
}

void changer_aim_outage(struct sim *sim, unsigned name)
{
    struct open_files *state = open_files_of(sim);
    struct changer *changer = &state->changers[OPEN_AIMED_CHANGER];
    if (sim->plan.weights[FAULT_STORAGE_DOWN] == 0 || changer->mount != NULL ||
        is_being_changed(state, name) || sim->now_us < state->impaired_us + 3 * SECOND)
        return;
    struct mover_mount *mount = movers_use_mount(
        sim, sim->node_count - (unsigned)movers_between(sim, 1, sim->plan.gateways));
    if (mount != NULL) {
        changer_install(changer, mount, name);
        mount->users--;
    }
}
