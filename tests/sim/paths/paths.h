/* paths: the workload of the path API (fs/vfs), through which S3, HTTP, backup and the mirror
 * write. Servers store, read, copy and remove objects with a vfs for each request. Errands race
 * with them through a mount, and remove or rename their directories.
 *
 * Each key is a path below directories that are never renamed, and a cell (cell.h) says which
 * object it may have. A note of movers.c may be below any directory, and must remain reachable. */
#ifndef TOYSTORE_SIM_PATHS_H
#define TOYSTORE_SIM_PATHS_H

#include "sim/cell.h"
#include "sim/movers.h"
#include "vfs/vfs_file_install.h"

enum {
    PATH_SERVERS = 4,
    SHARED_KEYS = 6, /* the first is in the root; each later key is written only once */
    PATH_KEYS_MAX = SHARED_KEYS + 40,
    RACED_TREES_MAX = 70,
    POWER_CUTS_MAX = 2,
    OBJECTS_MAX = 2000,
    OBJECT_SIZE_MAX = 80000,
    KEPT_SIZE = 270000, /* a file of up to 256 KiB is uploaded durably, and needs no sync */
    OBJECT_PATH_SIZE = 48
};

/* Its number is its index. The number 0 stands for an absent key. */
struct path_object {
    uint32_t size;
    uint32_t origin;  /* the object whose bytes it has, apart from its number at the start */
    bool is_replaced; /* by a change that was conditional on its version */
    bool is_installed_twice;
};

struct path_key {
    char path[OBJECT_PATH_SIZE];
    struct cell cell;
};

struct server;
typedef void server_step_fn(struct server *server);

enum server_condition { IF_ANY, IF_ABSENT, IF_FOUND };

/* Runs one request at a time. */
struct server {
    struct sim *sim;
    struct mover_mount *mount; /* NULL: it rests */
    struct vfs *vfs;
    server_step_fn *next; /* after a pause or a read */

    char path[OBJECT_PATH_SIZE];
    struct path_key *key;    /* NULL: the path is that of a note */
    struct mover_note *note; /* NULL: it is that of a key */
    enum server_condition condition;
    uint32_t began; /* the tick at which the running read or change began */
    size_t write;   /* of the running change, in the key's cell */

    bool is_kept;    /* see put_kept() */
    uint32_t object; /* that is being written */
    struct vfs_file *file;
    uint64_t copied;
    struct vfs_node *uploads; /* the hidden directory of multipart uploads */
    char upload[OBJECT_PATH_SIZE];
    unsigned parts, installs;

    uint32_t found; /* the object that was read */
    struct vfs_file *source;
    struct toystore_op version;
    uint8_t bytes[OBJECT_SIZE_MAX + 1];
};

struct paths {
    struct server servers[PATH_SERVERS];
    struct path_key keys[PATH_KEYS_MAX];
    struct path_object objects[OBJECTS_MAX];
    uint32_t key_count, object_count, tree_count, temporary_count;
    uint32_t tick;
    unsigned errands; /* that are running */
    unsigned power_cuts;
};

static inline struct paths *paths_of(const struct sim *sim)
{
    return sim->movers->state;
}

/* ---- objects.c: contents, and the oracle ---- */
uint32_t object_new(struct sim *sim, uint32_t size);
/* Returns the object's contents, which are valid until the next call. */
struct slice object_bytes(const struct sim *sim, uint32_t object);
/* Returns the object that has these contents. Fails the seed if there is none. */
uint32_t object_identify(struct sim *sim, const char *path, struct slice bytes);
/* Returns true if the error of a read says that no file has the path. */
bool object_is_absent(int error);
/* Fails the seed unless a read that began at `tick` may find the object at the key. */
void key_check_read(struct sim *sim, const struct path_key *key, uint32_t object, uint32_t tick);
/* The server begins to give its path this object, or with 0 to remove it. */
void change_begin(struct server *server, uint32_t object);
/* Records the result of that change, and checks it against the change's condition. */
void change_end(struct server *server, int error);

/* ---- server.c ---- */
void server_end(struct server *server); /* closes its files, and rests */
/* Ends the request and returns true if the result is an error. */
bool server_fails(struct server *server, const struct vfs_result *result);
void server_pause(struct server *server, uint64_t delay_us, server_step_fn *next);
void server_use_key(struct server *server, struct path_key *key);
struct path_key *paths_shared_key(struct sim *sim);

/* ---- requests.c, upload.c, races.c: each runs one request, and then calls server_end() ---- */
void request_get(struct server *server);
void request_put(struct server *server);
void request_copy_object(struct server *server);
void request_delete(struct server *server);
void request_prune(struct server *server);
void request_upload(struct server *server);
void request_race(struct server *server);
void request_note(struct server *server);
void request_rename(struct server *server);

/* requests.c: the steps that requests share */
#define IMPLICIT_MARK "user.implicit"
/* Stages a new object in server->file, and calls `next`. */
void server_stage(struct server *server, server_step_fn *next);
/* Installs server->file at the server's path. */
void server_install(struct server *server, const struct vfs_path *path, vfs_done_fn *done);
void server_put(struct server *server); /* both, and the end of the request */

/* ---- errand.c ---- */
typedef void errand_done_fn(void *arg, int error);
/* After the delay, a mount renames `path` to the name `to` in the root. Without `to`, it removes
 * the directory `path` and its parents, like rmdir -p. `done` may be NULL. */
void errand_start(struct sim *sim, uint64_t delay_us, const char *path, const char *to,
                  errand_done_fn *done, void *arg);

#endif
