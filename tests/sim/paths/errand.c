/* errand: one rmdir -p or rename through a mount, after the lookups that the kernel would make. */
#include "sim/paths/paths.h"

#include <stdio.h>
#include <stdlib.h>

enum { DEPTH_MAX = 4 };

struct errand {
    struct sim *sim;
    struct mover_mount *mount; /* NULL: it has not begun */
    char path[OBJECT_PATH_SIZE], *rest;
    char to[OBJECT_PATH_SIZE]; /* empty: it removes directories */
    const char *names[DEPTH_MAX];
    uint64_t parents[DEPTH_MAX + 1];
    unsigned depth; /* names that were looked up, and not removed */
    errand_done_fn *done;
    void *arg;
};

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 6};

static void errand_end(struct errand *errand, int error)
{
    trace_say(errand->sim, NULL, "paths: the errand for %s ends: %d", errand->path, error);
    if (errand->done != NULL)
        errand->done(errand->arg, errand->mount == NULL || errand->mount->dead ? -EIO : error);
    if (errand->mount != NULL)
        errand->mount->users--;
    paths_of(errand->sim)->errands--;
    free(errand);
}

static void errand_on_renamed(void *arg, const struct fs_answer *answer)
{
    errand_end(arg, answer->error);
}

static void errand_on_target(void *arg, const struct fs_answer *answer)
{
    struct errand *errand = arg;
    unsigned last = errand->depth - 1;
    (void)answer;
    fs_rename(errand->mount->fs, errand->parents[last], errand->names[last], FS_ROOT, errand->to, 0,
              errand_on_renamed, errand);
}

static void errand_remove(void *arg, const struct fs_answer *previous)
{
    struct errand *errand = arg;
    if (previous->error < 0 || errand->depth == 0) {
        errand_end(errand, previous->error);
        return;
    }
    errand->depth--;
    fs_rmdir(errand->mount->fs, errand->parents[errand->depth], errand->names[errand->depth],
             errand_remove, errand);
}

static void errand_walk(void *arg, const struct fs_answer *previous)
{
    struct errand *errand = arg;
    struct fs *fs = errand->mount->fs;
    errand->parents[errand->depth] = previous->node;
    if (previous->error < 0) {
        errand_end(errand, previous->error);
    } else if (errand->rest != NULL) {
        assert(errand->depth < DEPTH_MAX);
        const char *name = errand->names[errand->depth++] = strsep(&errand->rest, "/");
        fs_lookup(fs, previous->node, name, user, errand_walk, errand);
    } else if (errand->to[0] != '\0') {
        fs_lookup(fs, FS_ROOT, errand->to, user, errand_on_target, errand);
    } else {
        errand_remove(errand, previous);
    }
}

static void errand_on_turn(struct sim *sim, struct sim_event *event)
{
    struct errand *errand = (struct errand *)(uintptr_t)event->a; /* NOLINT(*-no-int-to-ptr) */
    errand->mount = movers_use_any_mount(sim);
    if (errand->mount == NULL) {
        errand_end(errand, -EIO);
        return;
    }
    trace_say(sim, &sim->nodes[errand->mount->node], "paths: %s %s %s",
              errand->to[0] != '\0' ? "mv" : "rmdir -p", errand->path, errand->to);
    errand_walk(errand, &(struct fs_answer){.node = FS_ROOT});
}

void errand_start(struct sim *sim, uint64_t delay_us, const char *path, const char *to,
                  errand_done_fn *done, void *arg)
{
    struct errand *errand = base_alloc(sizeof *errand);
    *errand = (struct errand){.sim = sim, .rest = errand->path, .done = done, .arg = arg};
    snprintf(errand->path, sizeof errand->path, "%s", path);
    snprintf(errand->to, sizeof errand->to, "%s", to != NULL ? to : "");
    paths_of(sim)->errands++;
    sim_at(sim, sim->now_us + 1 + delay_us, errand_on_turn)->a = (uintptr_t)errand;
}
