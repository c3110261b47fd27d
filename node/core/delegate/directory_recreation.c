/* directory_recreation: after a late batch, recreates the directories that a visitor has removed
 * meanwhile (protocol/delegations.md#late-batches). The visitor saw them without the backlog, whose
 * files would otherwise be unreachable. This is the check that any mount makes after it has created
 * a name (protocol/directory-rename.md#removed-parents).
 *
 * Directories are checked one at a time. A missing one returns as NAME.conflict-..., and then its
 * parent is checked. A failed step is repeated from the start. */
#include "core/delegate/directory_delegation_priv.h"

#include "rules/parent_dir_check.h"

#include <stdlib.h>
#include <sys/stat.h>

enum { INTENT_READS_MAX = 15 }; /* a rename that takes longer has left the directory intact */

struct restore {
    struct operation op;
    struct held_dir *dir;
    struct blob *key; /* key at which the directory is expected, or is being recreated */
    bool key_is_taken;
    /* Version of the directory's location record; zero: there is none. */
    struct toystore_op location;
    unsigned intent_reads;
    struct timer pause;
};

#define STATE(name) RESTORE_##name
#define TO(name)    (1u << RESTORE_##name)

static void restore_read(struct core *core, struct operation *operation);
static void restore_locate(struct core *core, struct operation *operation);
static void restore_claim(struct core *core, struct operation *operation);
static void restore_put(struct core *core, struct operation *operation);

/* READ also removes the seal of a pending rmdir. CLAIM writes the location record. */
#define RESTORE_STATES(S)                                                                          \
    S(NEW, NULL, TO(READ))                                                                         \
    S(READ, restore_read, TO(READ) | TO(LOCATE))                                                   \
    S(LOCATE, restore_locate, TO(READ) | TO(CLAIM))                                                \
    S(CLAIM, restore_claim, TO(READ) | TO(PUT))                                                    \
    S(PUT, restore_put, TO(READ))

enum { RESTORE_STATES(OPERATION_ENUM) };

/* Checks the invariant: a restore belongs to a running batch, which keeps its tree alive. */
static bool restore_holds(struct operation *operation)
{
    return container_of(operation, struct restore, op)->dir->tree->barrier != 0;
}

OPERATION_TABLE_THAT(restore_table, "restore", RESTORE_STATES, restore_holds)

void restore_free(struct restore *restore)
{
    if (restore != NULL)
        blob_unref(&restore->key);
    free(restore);
}

static void move(struct core *core, unsigned state)
{
    operation_move(core, &core->delegations->restore->op, state);
}

static void set_key(struct restore *restore, struct blob *key)
{
    blob_unref(&restore->key);
    restore->key = key;
}

static void pause_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    move(core, RESTORE_READ);
}

static void read_later(struct core *core)
{
    timer_set_after_ms(core, &core->delegations->restore->pause, RETRY_PAUSE_MS, pause_on_timer);
}

static void strict_get(struct core *core, struct slice key, ask_done_fn *done)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = slice_to_public(key), .strict = 1};
    coord_get(core, &get, done, 0);
}

/* Returns the key of the directory's location record, which the caller frees. */
static struct blob *location_key(const struct held_dir *dir)
{
    struct buf key = {0};
    struct op_id file = op_from_public(dir->file);
    key_entries(&key, blob_slice(dir->key), TOYSTORE_FLAG_APART, &file, slice_of(NULL, 0));
    return buf_take(&key);
}

/* ---- recreating ---- */

static void restore_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct delegations *all = core->delegations;
    struct restore *restore = all->restore;
    struct held_dir *dir = restore->dir, *parent = dir->parent;
    (void)handle;
    if (parent != NULL && !list_linked(&parent->written)) /* the put may have been applied */
        list_push_back(&all->backlog.written, &parent->written);
    if (result->status != TOYSTORE_OK) {
        read_later(core);
        return;
    }
    conflicts_add(core, &(struct conflict_file){.dir = parent,
                                                .lost_key = blob_slice(dir->key),
                                                .key = blob_slice(restore->key),
                                                .file = dir->file});
    restore_run(core);
}

/* Puts the directory with its prefix. If its attributes are not in the table, only the owner of the
 * top directory may enter it. */
static void restore_put(struct core *core, struct operation *operation)
{
    const struct restore *restore = container_of(operation, struct restore, op);
    const struct held_dir *dir = restore->dir;
    int64_t now_ns = (int64_t)core_hybrid_us(core) * 1000;
    struct toystore_version version = {.kind = TOYSTORE_DIRECTORY,
                                       .attributes = {.mode = S_IFDIR | 0700,
                                                      .uid = dir->tree->uid,
                                                      .gid = dir->tree->gid,
                                                      .atime_ns = now_ns,
                                                      .mtime_ns = now_ns,
                                                      .ctime_ns = now_ns,
                                                      .file = dir->file}};
    if (dir->name != NULL && same_op(dir->name->now.shown.attributes.file, dir->file))
        version = dir->name->now.shown;
    struct buf value = {0};
    dir_place_encode(&value, &(struct dir_place){.prefix = blob_slice(dir->prefix)});
    version.attributes.flags = TOYSTORE_FLAG_PREFIX;
    version.value = slice_to_public(buf_slice(&value));
    struct toystore_request put = put_of_version(blob_slice(restore->key), &version, NULL);
    put.durable = true;
    ask_put(core, &put, NULL, restore_on_put, 0);
    buf_free(&value);
}

static void restore_on_claimed(struct core *core, uint64_t handle,
                               const struct toystore_result *result)
{
    (void)handle;
    if (result->status == TOYSTORE_OK)
        move(core, RESTORE_PUT);
    else
        read_later(core);
}

/* Writes the new name to the location record, so that all mounts recreate the directory there. */
static void restore_claim(struct core *core, struct operation *operation)
{
    const struct restore *restore = container_of(operation, struct restore, op);
    struct blob *key = location_key(restore->dir);
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(blob_slice(restore->key))};
    struct toystore_request put = put_of_version(
        blob_slice(key), &version, restore->location.sequence != 0 ? &restore->location : NULL);
    ask_put(core, &put, NULL, restore_on_claimed, 0);
    blob_unref(&key);
}

/* ---- searching ---- */

static void restore_on_located(struct core *core, uint64_t handle,
                               const struct toystore_result *result)
{
    struct restore *restore = core->delegations->restore;
    bool exists = result->status == TOYSTORE_OK;
    (void)handle;
    if (!exists && result->status != TOYSTORE_NOT_FOUND) {
        read_later(core);
        return;
    }
    /* The name must have been read after this version of the location record. */
    if (exists && !same_op(result->versions[0].op, restore->location)) {
        restore->location = result->versions[0].op;
        set_key(restore, blob_copy(slice_public(result->versions[0].value)));
        move(core, RESTORE_READ);
        return;
    }
    if (!exists)
        restore->location = (struct toystore_op){0};
    if (!exists || restore->key_is_taken)
        set_key(restore, conflict_key_new(core, blob_slice(restore->dir->key)));
    move(core, RESTORE_CLAIM);
}

static void restore_locate(struct core *core, struct operation *operation)
{
    struct blob *key = location_key(container_of(operation, struct restore, op)->dir);
    strict_get(core, blob_slice(key), restore_on_located);
    blob_unref(&key);
}

static void restore_on_unsealed(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    (void)handle;
    if (result->status == TOYSTORE_OK)
        restore_run(core);
    else
        read_later(core);
}

/* Returns true if this mount has itself sealed the directory. Its rmdir then lists it again. */
static bool is_sealed_here(const struct held_dir *dir, const struct toystore_version *found)
{
    return dir->name != NULL && same_op(dir->name->stored_op, found->op);
}

static void restore_on_read(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct restore *restore = core->delegations->restore;
    enum parent_verdict verdict = parent_judge(result, &restore->dir->file);
    (void)handle;
    if (verdict == PARENT_UNKNOWN ||
        (verdict == PARENT_MOVING && ++restore->intent_reads < INTENT_READS_MAX)) {
        read_later(core);
    } else if (verdict == PARENT_SEALED && !is_sealed_here(restore->dir, result->versions)) {
        struct toystore_request put =
            parent_unseal_request(blob_slice(restore->key), result->versions);
        ask_put(core, &put, NULL, restore_on_unsealed, 0);
    } else if (verdict == PARENT_GONE || verdict == PARENT_REPLACED) {
        restore->key_is_taken = verdict == PARENT_REPLACED;
        move(core, RESTORE_LOCATE);
    } else {
        restore_run(core);
    }
}

static void restore_read(struct core *core, struct operation *operation)
{
    strict_get(core, blob_slice(container_of(operation, struct restore, op)->key), restore_on_read);
}

void restore_run(struct core *core)
{
    struct delegations *all = core->delegations;
    struct list *link = list_pop_front(&all->backlog.written);
    restore_free(all->restore);
    all->restore = NULL;
    if (link == NULL) {
        backlog_on_restored(core);
        return;
    }
    struct held_dir *dir = container_of(link, struct held_dir, written);
    all->restore = base_alloc(sizeof *all->restore);
    all->restore->op.table = &restore_table;
    all->restore->dir = dir;
    all->restore->key = blob_copy(dir->name ? table_stored_key(dir->name) : blob_slice(dir->key));
    move(core, RESTORE_READ);
}
