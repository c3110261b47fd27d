/* server: starts the requests of the versioned workload, and reads all versions at the end. Each
 * request first finds the bucket, and creates it or turns its versioning on if that is due. */
#include "sim/versioned/versioned.h"
#include "vfs/vfs_trace.h"

#include <stdlib.h>

/* One key is also the directory of another. */
const char *const versioned_keys[VERSIONED_KEYS] = {"k", "w", "w/k"};

static void server_on_turn(struct sim *sim, struct sim_event *event);

/* At first, moves of the bucket race with its first version. */
static bool races_with_moves(const struct sim *sim)
{
    enum { BUCKET_MOVES_MAX = 12 };
    return !versioned_of(sim)->has_version && versioned_of(sim)->bucket_moves < BUCKET_MOVES_MAX;
}

static void server_rest(struct version_server *server)
{
    struct sim *sim = server->sim;
    uint64_t longest_us = races_with_moves(sim) ? 20 * MS : 400 * MS;
    sim_at(sim, sim->now_us + 1 + movers_between(sim, 0, longest_us), server_on_turn)->a =
        (uint64_t)(server - versioned_of(sim)->servers);
}

static void server_on_freed(void *arg)
{
    struct version_server *server = arg;
    server->mount->users--;
    server->mount = NULL;
    server_rest(server);
}

void version_server_end(struct version_server *server)
{
    vfs_close(server->file);
    vfs_node_unref(server->bucket);
    version_history_free(&server->history);
    vfs_free(server->vfs, server_on_freed, server);
}

bool version_server_fails(struct version_server *server, const struct vfs_result *result)
{
    static const int expected[] = {-EEXIST, -EAGAIN, -ESTALE,  -ENOENT, -ENOTDIR,
                                   -EISDIR, -ESRCH,  -ENODATA, -EACCES, -EOPNOTSUPP};
    bool is_expected = false;
    if (result->error == 0)
        return false;
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        is_expected = is_expected || result->error == expected[i];
    if (versioned_of(server->sim)->is_verifying)
        sim_fail(server->sim, "when all is quiet %s cannot be read: %s",
                 versioned_keys[server->key], result->why);
    if (!is_expected)
        movers_check_failure(server->sim, versioned_keys[server->key], result->error);
    version_server_end(server);
    return true;
}

/* ---- the bucket ---- */

static int enable_versioning(void *arg, struct bucket_settings *settings)
{
    (void)arg;
    settings->versioning = BUCKET_VERSIONING_ENABLED;
    return 0;
}

static void bucket_on_enabled(void *arg, int error, const char *why,
                              const struct bucket_settings *settings)
{
    (void)error; /* the next request finds out */
    (void)why;
    (void)settings;
    version_server_end(arg);
}

static void bucket_on_made(void *arg, const struct vfs_result *result)
{
    struct version_server *server = arg;
    if (version_server_fails(server, result))
        return;
    server->bucket = vfs_node_ref(result->node);
    bucket_settings_change(server->bucket, enable_versioning, bucket_on_enabled, server);
}

static void bucket_on_found(void *arg, const struct vfs_result *result)
{
    struct version_server *server = arg;
    bool is_new =
        result->error == -ENOENT || (result->error == 0 && !bucket_is_marked(result->node));
    for (unsigned key = 0; is_new && key < VERSIONED_KEYS; key++) {
        server->key = key;
        oracle_on_history(server); /* which is empty */
    }
    if (is_new && versioned_of(server->sim)->is_verifying) {
        version_server_end(server);
    } else if (result->error == -ENOENT) {
        vfs_make(server->vfs, (struct vfs_path){.text = VERSIONED_BUCKET},
                 &(struct vfs_attributes){.attr.st_mode = S_IFDIR | 0755}, NULL, VFS_EXCLUSIVE,
                 bucket_on_made, server);
    } else if (is_new) {
        bucket_on_made(server, result);
    } else if (!version_server_fails(server, result)) {
        server->bucket = vfs_node_ref(result->node);
        server->request(server);
    }
}

/* ---- the workload ---- */

static void trace_line(void *arg, int level, const char *line)
{
    trace_say(arg, NULL, "vfs, %d: %s", level, line);
}

static void server_start(struct version_server *server, struct mover_mount *mount, unsigned key,
                         version_step_fn *request)
{
    struct sim *sim = mount->sim;
    /* A mount's writes may be sloppy. They are durable if the power of all nodes is cut. */
    bool is_mount = request == versioned_meddle || request == versioned_move_bucket;
    struct vfs_config config = {.face = mount->face,
                                .durable = !is_mount || sim->plan.total_loss,
                                .strict = !is_mount || sim->plan.strict};
    *server = (struct version_server){.sim = sim,
                                      .mount = mount,
                                      .vfs = vfs_new(&config),
                                      .request = request,
                                      .key = key,
                                      .began = config.strict ? ++versioned_of(sim)->tick : 0};
    if (sim->print)
        vfs_trace(server->vfs, trace_line, sim);
    vfs_stat(server->vfs, (struct vfs_path){.text = VERSIONED_BUCKET}, bucket_on_found, server);
}

static void server_on_turn(struct sim *sim, struct sim_event *event)
{
    static version_step_fn *const requests[] = {
        versioned_put,    versioned_put,    versioned_put,    versioned_put,
        versioned_mark,   versioned_lock,   versioned_read,   versioned_read,
        versioned_delete, versioned_delete, versioned_meddle, versioned_meddle};
    struct versioned *versioned = versioned_of(sim);
    struct version_server *server = &versioned->servers[event->a];
    if (sim->movers->stopped || versioned->count + VERSION_SERVERS + 1 >= TRACKED_MAX)
        return;
    struct mover_mount *mount = movers_use_any_mount(sim);
    unsigned key = (unsigned)movers_between(sim, 0, VERSIONED_KEYS) % VERSIONED_KEYS;
    if (mount == NULL)
        server_rest(server);
    else if (races_with_moves(sim))
        server_start(server, mount, key, event->a == 0 ? versioned_put : versioned_move_bucket);
    else
        server_start(server, mount, key,
                     requests[movers_between(sim, 0, ARRAY_COUNT(requests) - 1)]);
}

static void versioned_start(struct sim *sim)
{
    for (unsigned i = 0; i < VERSION_SERVERS; i++) {
        versioned_of(sim)->servers[i].sim = sim;
        server_rest(&versioned_of(sim)->servers[i]);
    }
}

static const char *versioned_busy(struct sim *sim)
{
    for (unsigned i = 0; i < VERSION_SERVERS; i++)
        if (versioned_of(sim)->servers[i].mount != NULL)
            return "a call of the version store does not end";
    return NULL;
}

static void versioned_verify(struct sim *sim, struct mover_mount *mount)
{
    struct versioned *versioned = versioned_of(sim);
    uint64_t end_us = sim->now_us + 600 * SECOND;
    versioned->is_verifying = true;
    for (unsigned key = 0; key < VERSIONED_KEYS; key++) {
        mount->users++;
        server_start(versioned->servers, mount, key, versioned_read);
        while (versioned_busy(sim) != NULL && sim->now_us < end_us)
            sim_loop_until(sim, sim->now_us + 10 * MS);
        if (versioned_busy(sim) != NULL)
            sim_fail(sim, "when all is quiet the versions of %s are not read", versioned_keys[key]);
    }
}

void versioned_workload_new(struct sim *sim)
{
    static const struct mover_workload workload = {.start = versioned_start,
                                                   .busy = versioned_busy,
                                                   .verify = versioned_verify,
                                                   .free = free,
                                                   .count_files = versioned_count_files};
    sim->movers->workload = &workload;
    sim->movers->state = base_alloc(sizeof(struct versioned));
    sim->movers->is_strict = sim->plan.strict;
}
