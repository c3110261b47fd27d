/* entry_writeback: puts one name's version at the replicas, conditional on the version that this
 * mount has published there before (protocol/delegations.md#steps). It is repeated until it has
 * succeeded or met a full disk, because the mount has already reported the change as done.
 *
 * The condition fails only if the holder was late and a visitor has changed the name. The visitor's
 * version then stays, and the holder's becomes a conflict file. A late delete is dropped.
 *
 * The record of a large file precedes its name. If the name is late, a repair may have taken the
 * file for unreachable. The record must then list the name, and a deleted record is a loss.
 *
 * On a congested link, the repetitions of a wave share a window; see begin_retry(). */
#include "core/delegate/directory_delegation_priv.h"
#include "core/losses/losses.h"
#include "core/rpc/rpc.h"
#include "rules/snapshot_retention.h"
#include "wire/hard_link_list.h"

enum { SAME_OP_TRIES = 3 }; /* then the replicas cannot tell what has become of the op */

enum {
    RETRY_OVERHEAD_BYTES = 512,             /* of a repetition, beside its value */
    RETRY_QUICK_MS = REPLICA_TIMEOUT_MS / 2 /* a repetition that ends so soon widens the window */
};

#define STATE(name) PUBLICATION_##name
#define TO(name)    (1u << PUBLICATION_##name)

static void publication_put(struct core *core, struct operation *operation);
static void publication_read(struct core *core, struct operation *operation);
static void publication_read_record(struct core *core, struct operation *operation);

/* READ finds out why a put has failed. LIST adds a late name to its file record. */
#define PUBLICATION_STATES(S)                                                                      \
    S(NEW, NULL, TO(PUT))                                                                          \
    S(PUT, publication_put, TO(READ) | TO(LIST))                                                   \
    S(READ, publication_read, TO(READ) | TO(PUT) | TO(LIST))                                       \
    S(LIST, publication_read_record, TO(LIST))

enum { PUBLICATION_STATES(OPERATION_ENUM) };

static struct publication *publication_of(struct operation *operation)
{
    return container_of(operation, struct publication, op);
}

/* Checks the invariant: a name has one publication at a time, and only a reference has a file
 * record. */
static bool publication_holds(struct operation *operation)
{
    const struct publication *publication = publication_of(operation);
    return publication->name->publication == publication &&
           (operation->state != PUBLICATION_LIST ||
            publication->version.shown.kind == TOYSTORE_REFERENCE);
}

OPERATION_TABLE_THAT(publication_table, "publication", PUBLICATION_STATES, publication_holds)

static struct publication *publication_find(struct core *core, uint64_t handle)
{
    return pool_get(&core->delegations->backlog.publications, handle);
}

/* `deed` is what another client has done, so that `change` has no effect. */
static void report_loss(struct core *core, const struct publication *publication,
                        const char *change, const char *deed)
{
    const struct held_name *name = publication->name;
    struct blob *path = table_whole_path(name->dir, table_stored_key(name));
    losses_add(core, LOSS_OVERRIDDEN, blob_slice(path),
               "%s was not applied: another client %s while this mount was stalled", change, deed);
    blob_unref(&path);
}

/* Returns true if puts of the wave have timed out although the replicas answer. If all of them were
 * repeated at once, they would time out again, and again. */
static bool is_congested(const struct core *core)
{
    const struct backlog *backlog = &core->delegations->backlog;
    return core->now_us - backlog->wave_begun_us >= PUT_DEADLINE_MS * 1000ULL &&
           max_u64(backlog->progress_us, rpc_late_reply_us(core)) > backlog->wave_begun_us;
}

/* Returns false if the repetition must wait for others. On a congested link they go one at a time
 * at first, and the window doubles with each quick round trip. */
static bool begin_retry(struct core *core, struct publication *publication)
{
    struct backlog *backlog = &core->delegations->backlog;
    size_t bytes = publication->version.shown.value.size + RETRY_OVERHEAD_BYTES;
    if (backlog->retry_bytes > 0 && is_congested(core) &&
        backlog->retry_bytes + bytes > backlog->retry_window)
        return false;
    backlog->retry_bytes += bytes;
    publication->retry_bytes = bytes;
    publication->retry_us = core->now_us;
    return true;
}

void publication_end_retry(struct core *core, struct publication *publication)
{
    struct backlog *backlog = &core->delegations->backlog;
    if (publication->retry_bytes == 0)
        return;
    bool was_quick = core->now_us - publication->retry_us < RETRY_QUICK_MS * 1000ULL;
    backlog->retry_window = was_quick ? backlog->retry_window + publication->retry_bytes : 0;
    backlog->retry_bytes -= publication->retry_bytes;
    publication->retry_bytes = 0;
}

static void pause_on_timer(struct core *core, struct timer *timer)
{
    struct publication *publication = container_of(timer, struct publication, pause);
    bool lists = publication->op.state == PUBLICATION_LIST;
    if (!begin_retry(core, publication))
        timer_set_after_ms(core, timer, RETRY_PAUSE_MS, pause_on_timer);
    else
        operation_move(core, &publication->op, lists ? PUBLICATION_LIST : PUBLICATION_READ);
}

/* Reads the name, or the file record, again after a pause. */
static void read_later(struct core *core, struct publication *publication)
{
    publication_end_retry(core, publication);
    timer_set_after_ms(core, &publication->pause, RETRY_PAUSE_MS, pause_on_timer);
}

static void strict_get(struct core *core, struct slice key, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = slice_to_public(key), .strict = 1};
    coord_get(core, &get, done, handle);
}

/* ---- the file record of a late name ---- */

static struct slice record_key(const struct publication *publication, char text[PART_KEY_SIZE_MAX])
{
    struct op_id file = op_from_public(publication->version.shown.attributes.file);
    return slice_public(key_part(text, KEY_FILES, &file, NULL));
}

static void record_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct publication *publication = publication_find(core, handle);
    if (result->status == TOYSTORE_OK)
        backlog_on_published(core, publication, false);
    else
        read_later(core, publication);
}

/* Returns false if no cleanup can have missed the name: a repair puts all names in doubt before it
 * adds one. The mount itself confirms the names of a file with link buckets. */
static bool must_list(const struct publication *publication, const struct file_names *names)
{
    if (publication->name->conflict_key != NULL)
        return true;
    for (size_t i = 0; i < names->count; i++)
        if (file_name_is_bucket(names->items[i].key))
            return false;
    const struct file_name *listed = file_names_find(names, table_stored_key(publication->name));
    return listed == NULL || !listed->sure;
}

/* Puts the record with the name listed. A cleanup that has read the name before it existed, and is
 * about to delete the record, then gets a conflict. A record that cannot take the name is left
 * alone. */
static void record_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct publication *publication = publication_find(core, handle);
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        read_later(core, publication);
        return;
    }
    struct arena arena = {0};
    struct file_names names;
    if (result->status == TOYSTORE_OK &&
        file_names_open(&arena, slice_public(result->versions[0].value), &names) == 0 &&
        must_list(publication, &names) &&
        file_names_add(&names, table_stored_key(publication->name)) == 0) {
        char text[PART_KEY_SIZE_MAX];
        struct buf value = {0};
        struct toystore_request put =
            put_of_version(record_key(publication, text), result->versions, &result->versions->op);
        file_names_encode(&value, slice_public(result->versions[0].value), &names);
        put.value = slice_to_public(buf_slice(&value));
        put.durable = true;
        ask_put(core, &put, NULL, record_on_put, handle);
        buf_free(&value);
    } else {
        if (result->status == TOYSTORE_NOT_FOUND)
            report_loss(core, publication, "the new name",
                        "deleted the file, perhaps in lost+found,");
        backlog_on_published(core, publication, false);
    }
    arena_free(&arena);
}

static void publication_read_record(struct core *core, struct operation *operation)
{
    char text[PART_KEY_SIZE_MAX];
    strict_get(core, record_key(publication_of(operation), text), record_on_read,
               operation->handle);
}

/* ---- the put ---- */

/* The retirement shows a stall that the clock has missed, as in a paused virtual machine. */
static bool is_late(const struct core *core, const struct publication *publication)
{
    const struct held_name *name = publication->name;
    return name->conflict_key != NULL || publication->was_retired ||
           core->now_us - name->unpublished_since_us > FILE_NAME_LATE_MS * 1000ULL;
}

/* Notes that the replicas have the publication's version, as `op`. */
static void publication_succeed(struct core *core, struct publication *publication,
                                struct toystore_op op)
{
    struct held_name *name = publication->name;
    const struct toystore_version *version = &publication->version.shown;
    name->stored_op = op;
    name->stored_file = version->attributes.file;
    if (version->kind == TOYSTORE_REFERENCE && is_late(core, publication))
        operation_move(core, &publication->op, PUBLICATION_LIST);
    else
        backlog_on_published(core, publication, false);
}

static void take_new_op(struct core *core, struct publication *publication)
{
    publication->version.shown.op = op_to_public(core_op_new(core));
    publication->tries = 0;
}

static void publication_on_put(struct core *core, uint64_t handle,
                               const struct toystore_result *result)
{
    struct publication *publication = publication_find(core, handle);
    if (result->status == TOYSTORE_OK) {
        publication_succeed(core, publication, result->op);
    } else if (result->status == TOYSTORE_NO_SPACE && !publication->in_doubt) {
        backlog_on_published(core, publication, true);
    } else if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_RETIRED) {
        take_new_op(core, publication);
        publication->was_retired = publication->was_retired || result->status == TOYSTORE_RETIRED;
        publication->in_doubt = false;
        operation_move(core, &publication->op, PUBLICATION_READ);
    } else {
        publication->in_doubt = publication->in_doubt || result->status == TOYSTORE_INDETERMINATE;
        publication->tries++;
        read_later(core, publication);
    }
}

/* Returns the version as it is stored: a conflict file may have a FILEID of its own. */
static struct toystore_version stored_version(const struct publication *publication)
{
    const struct held_name *name = publication->name;
    struct toystore_version version = publication->version.shown;
    if (name->conflict_key != NULL && version.kind != TOYSTORE_TOMBSTONE &&
        version.kind != TOYSTORE_REFERENCE && same_op(version.attributes.file, name->renamed_file))
        version.attributes.file = name->new_file;
    return version;
}

static void publication_put(struct core *core, struct operation *operation)
{
    struct publication *publication = publication_of(operation);
    const struct held_name *name = publication->name;
    struct toystore_version version = stored_version(publication);
    bool exists = name->stored_file.sequence != 0;
    struct toystore_request put =
        put_of_version(table_stored_key(name), &version, exists ? &name->stored_op : NULL);
    put.op = version.op; /* the mount knows the version by this op */
    put.durable = name->conflict_key != NULL;
    ask_put(core, &put, NULL, publication_on_put, operation->handle);
}

void publication_start(struct core *core, struct publication *publication)
{
    publication->was_retired =
        memcmp(publication->version.shown.op.session, core->session.bytes, SESSION_SIZE) != 0;
    if (publication->was_retired)
        take_new_op(core, publication);
    publication->op.table = &publication_table;
    operation_move(core, &publication->op, PUBLICATION_PUT);
}

/* ---- a visitor has changed the name ---- */

static void drop_change(struct core *core, struct publication *publication, const char *change)
{
    if (!publication->only_touched)
        report_loss(core, publication, change, "changed it");
    backlog_on_published(core, publication, false);
}

/* Repeats the change of a directory's attributes on the visitor's version of that directory. */
static void merge_directory(struct core *core, struct publication *publication,
                            const struct toystore_version *found)
{
    const struct toystore_attributes ours = publication->version.shown.attributes;
    if (publication->only_touched)
        held_version_set(&publication->version, found);
    struct toystore_attributes *merged = &publication->version.shown.attributes;
    if (merged->mtime_ns < ours.mtime_ns)
        merged->mtime_ns = ours.mtime_ns;
    if (merged->ctime_ns < ours.ctime_ns)
        merged->ctime_ns = ours.ctime_ns;
    publication->name->stored_op = found->op;
    take_new_op(core, publication);
    operation_move(core, &publication->op, PUBLICATION_PUT);
}

/* Publishes this and all later versions of the name as a conflict file. An inline file that was
 * published before gets a new FILEID, because the visitor may still have it under the old one. */
static void keep_as_conflict(struct core *core, struct publication *publication)
{
    struct held_name *name = publication->name;
    const struct toystore_version *version = &publication->version.shown;
    struct toystore_op file = version->attributes.file;
    bool keeps_file_id = version->kind == TOYSTORE_REFERENCE || !same_op(name->stored_file, file);
    if (!keeps_file_id) {
        name->renamed_file = file;
        name->new_file = op_to_public(core_op_new(core));
        name->new_file.sequence |= file_is_transient(file.sequence) ? FILE_TRANSIENT : 0;
    }
    blob_unref(&name->conflict_key);
    name->conflict_key = conflict_key_new(core, blob_slice(name->key));
    name->stored_op = name->stored_file = (struct toystore_op){0};
    conflicts_add(core, &(struct conflict_file){.dir = name->dir,
                                                .lost_key = blob_slice(name->key),
                                                .key = blob_slice(name->conflict_key),
                                                .file = file,
                                                .keeps_file_id = keeps_file_id});
    take_new_op(core, publication);
    operation_move(core, &publication->op, PUBLICATION_PUT);
}

static void lose_race(struct core *core, struct publication *publication,
                      const struct toystore_version *found)
{
    const struct held_name *name = publication->name;
    const struct toystore_version *ours = &publication->version.shown;
    bool changes_directory =
        ours->kind == TOYSTORE_DIRECTORY && same_op(name->stored_file, ours->attributes.file);
    publication->in_doubt = false;
    name->dir->tree->safe_until_us = 0;
    tree_end(core, name->dir->tree);
    if (ours->kind == TOYSTORE_TOMBSTONE)
        drop_change(core, publication, "the deletion");
    else if (changes_directory && same_op(found->attributes.file, ours->attributes.file))
        merge_directory(core, publication, found);
    else if (changes_directory)
        drop_change(core, publication, "a change of the directory's attributes");
    else
        keep_as_conflict(core, publication);
}

/* ---- after a failed put ---- */

/* Returns true if the replicas' version makes the publication unnecessary. */
static bool is_published(const struct toystore_version *found, const struct toystore_version *ours)
{
    const struct toystore_attributes *a = &found->attributes, *b = &ours->attributes;
    if (found->kind != ours->kind || !same_op(a->file, b->file))
        return false;
    if (ours->kind == TOYSTORE_TOMBSTONE || ours->kind == TOYSTORE_REFERENCE)
        return true; /* a reference's attributes are in its file record */
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->flags == b->flags &&
           a->mtime_ns == b->mtime_ns && a->ctime_ns == b->ctime_ns &&
           slice_equal(slice_public(found->value), slice_public(ours->value)) &&
           slice_equal(slice_public(found->extra), slice_public(ours->extra));
}

static void publication_on_read(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    static const struct toystore_version absent;
    struct publication *publication = publication_find(core, handle);
    const struct held_name *name = publication->name;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        read_later(core, publication);
        return;
    }
    const struct toystore_version *found =
        result->status == TOYSTORE_OK ? result->versions : &absent;
    struct toystore_version ours = stored_version(publication);
    bool is_unchanged =
        name->stored_file.sequence != 0 ? same_op(found->op, name->stored_op) : found == &absent;
    /* The replicas remember an op that they have applied, even if a visitor has replaced it. */
    bool may_ask_again = publication->tries < SAME_OP_TRIES;
    if (!is_unchanged && is_published(found, &ours)) {
        unapplied_add(core, blob_slice(name->key));
        publication_succeed(core, publication, found->op);
    } else if (is_unchanged || (publication->in_doubt && may_ask_again)) {
        if (!may_ask_again)
            take_new_op(core, publication);
        operation_move(core, &publication->op, PUBLICATION_PUT);
    } else {
        unapplied_add(core, blob_slice(name->key));
        lose_race(core, publication, found);
    }
}

static void publication_read(struct core *core, struct operation *operation)
{
    strict_get(core, table_stored_key(publication_of(operation)->name), publication_on_read,
               operation->handle);
}
