/* server: starts the requests of the path workload, and reads all keys at the end. */
#include "sim/blocking.h"
#include "sim/paths/paths.h"
#include "vfs/vfs_trace.h"

#include <stdio.h>
#include <stdlib.h>

static void server_on_turn(struct sim *sim, struct sim_event *event);

static void schedule(struct server *server, uint64_t delay_us, sim_fire_fn *fire)
{
    struct sim *sim = server->sim;
    sim_at(sim, sim->now_us + 1 + delay_us, fire)->a = (uint64_t)(server - paths_of(sim)->servers);
}

static void server_rest(struct server *server)
{
    schedule(server, movers_between(server->sim, 0, 400 * MS), server_on_turn);
}

static void server_on_freed(void *arg)
{
    struct server *server = arg;
    server->mount->users--;
    server->mount = NULL;
    server_rest(server);
}

void server_end(struct server *server)
{
    vfs_close(server->file);
    vfs_close(server->source);
    vfs_node_unref(server->uploads);
    vfs_free(server->vfs, server_on_freed, server);
}

bool server_fails(struct server *server, const struct vfs_result *result)
{
    int error = result->error;
    bool lost_race = error == -EEXIST || error == -ECANCELED || error == -EAGAIN ||
                     error == -ESTALE || object_is_absent(error);
    if (error == 0)
        return false;
    if (!lost_race)
        movers_check_failure(server->sim, server->path, error);
    server_end(server);
    return true;
}

static void server_on_pause(struct sim *sim, struct sim_event *event)
{
    struct server *server = &paths_of(sim)->servers[event->a];
    server->next(server);
}

void server_pause(struct server *server, uint64_t delay_us, server_step_fn *next)
{
    server->next = next;
    schedule(server, delay_us, server_on_pause);
}

void server_use_key(struct server *server, struct path_key *key)
{
    server->key = key;
    memcpy(server->path, key->path, sizeof server->path);
}

struct path_key *paths_shared_key(struct sim *sim)
{
    return &paths_of(sim)->keys[movers_between(sim, 0, SHARED_KEYS - 1)];
}

static void trace_line(void *arg, int level, const char *line)
{
    trace_say(arg, NULL, "vfs, %d: %s", level, line);
}

static void server_on_turn(struct sim *sim, struct sim_event *event)
{
    static server_step_fn *const requests[] = {
        request_get,    request_get,         request_put,    request_put,
        request_put,    request_copy_object, request_delete, request_delete,
        request_delete, request_prune,       request_race,   request_race,
        request_race,   request_note,        request_upload, request_rename};
    struct paths *paths = paths_of(sim);
    struct server *server = &paths->servers[event->a];
    if (sim->movers->stopped || paths->object_count + 2 * PATH_SERVERS >= OBJECTS_MAX)
        return;
    *server = (struct server){.sim = sim, .mount = movers_use_any_mount(sim)};
    if (server->mount == NULL) {
        server_rest(server);
        return;
    }
    server->vfs =
        vfs_new(&(struct vfs_config){.face = server->mount->face, .durable = true, .strict = 1});
    if (sim->print)
        vfs_trace(server->vfs, trace_line, sim);
    server_use_key(server, paths_shared_key(sim));
    requests[movers_between(sim, 0, ARRAY_COUNT(requests) - 1)](server);
}

static void paths_start(struct sim *sim)
{
    for (unsigned i = 0; i < PATH_SERVERS; i++) {
        paths_of(sim)->servers[i].sim = sim;
        server_rest(&paths_of(sim)->servers[i]);
    }
    if (!sim->plan.total_loss) /* they sync nothing */
        movers_start_workers(sim, 1);
}

static const char *paths_busy(struct sim *sim)
{
    for (unsigned i = 0; i < PATH_SERVERS; i++)
        if (paths_of(sim)->servers[i].mount != NULL)
            return "a call of the path API does not end";
    return paths_of(sim)->errands > 0 ? "an rmdir or rename does not end" : NULL;
}

/* An interrupted rename leaves a file with both names, and must keep it when one of them goes. */
static void remove_temporaries(struct sim *sim, struct mover_mount *mount)
{
    for (unsigned i = 0; i < paths_of(sim)->temporary_count; i++) {
        char name[OBJECT_PATH_SIZE];
        snprintf(name, sizeof name, "temporary%u", i);
        int error = blocking_lookup(mount, name)->error;
        if (error == 0) {
            fs_unlink(mount->fs, FS_ROOT, name, blocking_done, blocking_begin(sim));
            error = blocking_wait(sim)->error;
        }
        if (error < 0 && error != -ENOENT)
            sim_fail(sim, "when all is quiet %s cannot be removed: %s", name, strerror(-error));
    }
}

static void paths_verify(struct sim *sim, struct mover_mount *mount)
{
    struct paths *paths = paths_of(sim);
    remove_temporaries(sim, mount);
    for (const struct path_key *key = paths->keys; key < paths->keys + paths->key_count; key++) {
        struct buf bytes = {0};
        int error = blocking_read(mount, key->path, &bytes);
        if (error < 0 && !object_is_absent(error))
            sim_fail(sim, "when all is quiet %s cannot be read: %s", key->path, strerror(-error));
        uint32_t object = error < 0 ? 0 : object_identify(sim, key->path, buf_slice(&bytes));
        buf_free(&bytes);
        key_check_read(sim, key, object, ++paths->tick);
    }
}

static void paths_free(void *state)
{
    struct paths *paths = state;
    for (size_t i = 0; i < paths->key_count; i++)
        cell_free(&paths->keys[i].cell);
    free(paths);
}

void paths_workload_new(struct sim *sim)
{
    static const struct mover_workload workload = {
        .start = paths_start, .busy = paths_busy, .verify = paths_verify, .free = paths_free};
    /* One key is also the directory of another. */
    static const char *const shared[SHARED_KEYS] = {"top", "o/k", "o/a/k", "o/a/b/k", "w", "w/c/k"};
    struct paths *paths = base_alloc(sizeof *paths);
    for (; paths->key_count < SHARED_KEYS; paths->key_count++)
        snprintf(paths->keys[paths->key_count].path, OBJECT_PATH_SIZE, "%s",
                 shared[paths->key_count]);
    sim->movers->workload = &workload;
    sim->movers->state = paths;
    sim->movers->is_strict = sim->plan.strict;
}
