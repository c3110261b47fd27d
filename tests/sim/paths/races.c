/* races: requests that meet a mount. A file is created in a directory that the mount removes or
 * renames at the same time, or the mount renames a file from or to a key. */
#include "sim/paths/paths.h"

#include <stdio.h>

/* Returns a delay of up to a few round trips. */
static uint64_t race_delay_us(struct sim *sim)
{
    return movers_between(sim, 0, 8 * sim->plan.delay_high_us);
}

/* Makes the server's path that of a new note in `directory`. Returns false if there are too many.
 */
static bool use_note(struct server *server, const char *directory)
{
    struct movers *movers = server->sim->movers;
    if (movers->note_count == MOVER_NOTES_MAX)
        return false;
    server->key = NULL;
    server->note = &movers->notes[movers->note_count];
    snprintf(server->path, sizeof server->path, "%.24s/note%u", directory, movers->note_count++);
    return true;
}

/* ---- a raw put ---- */

static void raw_on_result(void *arg, const struct toystore_result *result)
{
    struct server *server = arg;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_BUSY) /* it has lost races */
        movers_check_failure(server->sim, server->path, -EIO);
    change_end(server, result->status == TOYSTORE_OK ? 0 : -EIO);
    server_end(server);
}

static void raw_put(struct server *server)
{
    const struct store_face *face = &server->mount->face;
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(slice_str(server->path)),
                                   .value = slice_to_public(slice_str("raw")),
                                   .change = TOYSTORE_SET_VALUE,
                                   .simple = true,
                                   .strict = 1};
    change_begin(server, 0);
    face->submit(face->arg, &put, raw_on_result, server);
}

static server_step_fn *draw_writer(const struct server *server)
{
    bool is_raw = server->note != NULL && !server->sim->plan.total_loss &&
                  movers_between(server->sim, 0, 2) > 0;
    return is_raw ? raw_put : server_put;
}

/* Puts a large object whose installation is followed by a power cut. A loss shows best in the root,
 * where no sync of a directory follows, and at a key that nobody replaces. */
static void put_kept(struct server *server)
{
    struct paths *paths = paths_of(server->sim);
    server->is_kept = paths->key_count < PATH_KEYS_MAX && paths->power_cuts < POWER_CUTS_MAX;
    if (server->is_kept) {
        struct path_key *key = &paths->keys[paths->key_count];
        snprintf(key->path, sizeof key->path, "kept%u", paths->key_count++);
        server_use_key(server, key);
    }
    server_put(server);
}

/* The workers of movers.c rename, exchange and remove these directories. */
void request_note(struct server *server)
{
    static const char *const directories[] = {"p", "q", "s", "p/q", "q/p", "s/t/u"};
    uint64_t drawn = movers_between(server->sim, 0, ARRAY_COUNT(directories) - 1);
    if (server->sim->plan.total_loss)
        put_kept(server);
    else if (use_note(server, directories[drawn]))
        draw_writer(server)(server);
    else
        server_end(server);
}

/* ---- a new file in a directory of its own ---- */

static void race_begin(struct server *server)
{
    struct sim *sim = server->sim;
    char directory[OBJECT_PATH_SIZE], renamed[OBJECT_PATH_SIZE];
    memcpy(directory, server->path, sizeof directory);
    *strrchr(directory, '/') = '\0';
    snprintf(renamed, sizeof renamed, "moved%u", ++paths_of(sim)->tick);
    bool renames = server->note != NULL && !sim->plan.total_loss && movers_between(sim, 0, 2) == 0;
    errand_start(sim, race_delay_us(sim), directory, renames ? renamed : NULL, NULL, NULL);
    server_pause(server, race_delay_us(sim), draw_writer(server));
}

static void race_on_made(void *arg, const struct vfs_result *result)
{
    if (!server_fails(arg, result))
        race_begin(arg);
}

void request_race(struct server *server)
{
    struct sim *sim = server->sim;
    struct paths *paths = paths_of(sim);
    char directory[24];
    snprintf(directory, sizeof directory, "d%u/e", paths->tree_count);
    if (paths->tree_count == RACED_TREES_MAX) {
        request_put(server);
        return;
    }
    paths->tree_count++;
    if (paths->key_count < PATH_KEYS_MAX && movers_between(sim, 0, 1) == 0) {
        struct path_key *key = &paths->keys[paths->key_count++];
        snprintf(key->path, sizeof key->path, "%s/k", directory);
        server_use_key(server, key);
    } else if (!use_note(server, directory)) {
        server_end(server);
        return;
    }
    uint64_t dice = movers_between(sim, 0, 5);
    if (dice == 0)
        race_begin(server);
    else if (dice == 1)
        vfs_install_directory(server->vfs, (struct vfs_path){.text = directory},
                              &(struct vfs_placement){.mark = IMPLICIT_MARK}, race_on_made, server);
    else
        vfs_make(server->vfs, (struct vfs_path){.text = directory, .flags = VFS_MAKE_PARENTS},
                 &(struct vfs_attributes){.attr.st_mode = S_IFDIR | 0755}, NULL, VFS_EXCLUSIVE,
                 race_on_made, server);
}

/* ---- the rename of a file ---- */

/* A rename that has failed may have done half of its work. */
static void rename_on_done(void *arg, int error)
{
    change_end(arg, error == 0 ? 0 : -EIO);
    server_end(arg);
}

static void rename_on_installed(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    if (server_fails(server, result))
        return;
    vfs_close(server->file);
    server->file = NULL;
    change_begin(server, server->object);
    errand_start(server->sim, 0, server->upload, server->path, rename_on_done, server);
}

static void rename_install(struct server *server)
{
    server_install(server, &(struct vfs_path){.text = server->upload}, rename_on_installed);
}

void request_rename(struct server *server)
{
    struct sim *sim = server->sim;
    if (!sim->plan.strict || sim->plan.total_loss) { /* the rename would promise nothing */
        request_note(server);
        return;
    }
    server_use_key(server, &paths_of(sim)->keys[0]);
    snprintf(server->upload, sizeof server->upload, "temporary%u",
             paths_of(sim)->temporary_count++);
    if (movers_between(sim, 0, 2) > 0) {
        server_stage(server, rename_install);
        return;
    }
    change_begin(server, 0);
    errand_start(sim, 0, server->path, server->upload, rename_on_done, server);
}
