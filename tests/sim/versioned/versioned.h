/* versioned: the workload of the version store (fs/vfs/versions). Servers put, lock, delete and
 * read versions in one bucket. Between these requests they act as programs on a mount, which
 * overwrite, remove and rename the visible files, and try to remove or move the bucket.
 *
 * The oracle: a version that was acknowledged stays in its key's history, in its place and with its
 * bytes, until a deletion of it begins. One whose lock was acknowledged stays for ever. */
#ifndef TOYSTORE_SIM_VERSIONED_H
#define TOYSTORE_SIM_VERSIONED_H

#include "sim/movers.h"
#include "vfs/versions/versions.h"

#define VERSIONED_BUCKET "bucket"

enum { VERSION_SERVERS = 4, VERSIONED_KEYS = 3, TRACKED_MAX = 1000, TRACKED_SIZE_MAX = 80000 };

extern const char *const versioned_keys[VERSIONED_KEYS];

/* A version or delete marker. Its index is its number, and is in its ID. Ticks are 0 until then. */
struct tracked {
    unsigned key;
    uint32_t size; /* 0: a delete marker */
    uint32_t began, acknowledged;
    uint32_t locked;                  /* when a lock was acknowledged */
    uint32_t deletion_began, deleted; /* the first of each */
    bool may_be_locked;
};

struct version_server;
typedef void version_step_fn(struct version_server *server);

/* Runs one request at a time. */
struct version_server {
    struct sim *sim;
    struct mover_mount *mount; /* NULL: it rests */
    struct vfs *vfs;
    struct vfs_node *bucket;
    version_step_fn *request;
    unsigned key;
    uint32_t number; /* of the version that it changes or reads */
    uint32_t began;
    uint64_t new_parent; /* the node into which it moves the bucket */
    enum versions_action action;
    struct vfs_file *file;
    struct object_version version;
    struct version_history history;
    uint8_t bytes[TRACKED_SIZE_MAX + 1];
};

struct versioned {
    struct version_server servers[VERSION_SERVERS];
    struct tracked tracked[TRACKED_MAX]; /* the first is unused */
    uint32_t count, tick, renames, bucket_moves;
    bool has_version;  /* one has been acknowledged */
    bool is_verifying; /* all is quiet: every version is read, and no call may fail */
};

static inline struct versioned *versioned_of(const struct sim *sim)
{
    return sim->movers->state;
}

/* ---- census.c ---- */
unsigned versioned_count_files(struct mover_mount *mount);

/* ---- oracle.c ---- */
struct version_id tracked_id(uint32_t number);
/* Returns the contents of a version, which are valid until the next call. */
struct slice tracked_bytes(const struct sim *sim, uint32_t number);
/* Returns true if a read that began at `tick`, and ends now, must find the version. */
bool tracked_must_exist(const struct tracked *tracked, uint32_t tick);
/* Records the result of the server's change, and fails the seed if it cannot be right. */
void oracle_on_change(struct version_server *server, int error);
void oracle_on_history(const struct version_server *server);

/* ---- server.c ---- */
void version_server_end(struct version_server *server);
/* Ends the request and returns true if the result is an error. */
bool version_server_fails(struct version_server *server, const struct vfs_result *result);

/* ---- requests.c: each runs one request, and then calls version_server_end() ---- */
void versioned_put(struct version_server *server);
void versioned_mark(struct version_server *server);
void versioned_lock(struct version_server *server);
void versioned_delete(struct version_server *server);
void versioned_read(struct version_server *server);
void versioned_meddle(struct version_server *server);      /* as a program on a mount */
void versioned_move_bucket(struct version_server *server); /* likewise, out of the top level */

#endif
