/* merge_directory: the merge tasks that leave a directory with exactly one name. The location
 * record (protocol/directory-rename.md#location-records) decides between two names, but only if its
 * name has the directory.
 *
 * A name is deleted only in the version that was read before the other name was seen. A rename
 * changes its old name first, so that deletion fails if the two were one name at different times.
 */
#include "core/merge/merge_task.h"

#include "base/name_quoting.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/conflict_key_suffix.h"
#include "wire/messages.h"

#define STATE(name) DIRECTORY_##name
#define TO(name)    (1u << DIRECTORY_##name)
#define DIRECTORY_STATES(S)                                                                        \
    S(NEW, NULL, TO(NAME))                                                                         \
    /* Reads the task's key. */                                                                    \
    S(NAME, read_name, TO(LOCATION))                                                               \
    S(LOCATION, read_location, TO(OTHER) | TO(LIST))                                               \
    /* Reads the name in the location record. */                                                   \
    S(OTHER, read_other, TO(DELETE) | TO(RELOCATE) | TO(LIST))                                     \
    S(DELETE, delete_name, 0)                                                                      \
    S(LIST, list_entries, TO(RELOCATE))                                                            \
    S(RELOCATE, put_location, TO(RESTORE))                                                         \
    S(RESTORE, put_name, 0)
enum { DIRECTORY_STATES(OPERATION_ENUM) };

struct directory_task {
    struct op_id file;
    struct slice prefix, location_key;
    struct toystore_op name_op, location_op;
    struct slice location;
    struct version stale; /* for TASK_DIRECTORY_NAME, the version read at the task's key */
    struct slice name;    /* key of the name that the directory keeps or gets */
};

static operation_enter_fn read_name, read_location, read_other, delete_name, list_entries,
    put_location, put_name;
OPERATION_TABLE(directory_table, "merge of a directory", DIRECTORY_STATES)

static struct directory_task *current(const struct core *core)
{
    return merge_task_current(core)->state;
}

static void go_on(struct core *core, unsigned state)
{
    operation_move(core, &merge_task_current(core)->operation, state);
}

static void set_directory(struct merge_task *task, struct toystore_attributes attributes,
                          struct op_id op, struct slice value)
{
    struct directory_task *directory = task->state;
    char text[PART_KEY_SIZE_MAX];
    struct buf prefix = {0};
    directory->file = attributes.file.sequence != 0 ? op_from_public(attributes.file) : op;
    key_entries(&prefix, task->key, attributes.flags, &directory->file, value);
    directory->prefix = arena_copy(&task->arena, buf_slice(&prefix));
    directory->location_key =
        arena_copy(&task->arena, slice_public(key_part(text, KEY_DIRS, &directory->file, NULL)));
    buf_free(&prefix);
}

static const struct toystore_version *directory_in(const struct toystore_result *result)
{
    bool has_one = result->status == TOYSTORE_OK && result->version_count > 0 &&
                   result->versions[0].kind == TOYSTORE_DIRECTORY;
    return has_one ? &result->versions[0] : NULL;
}

/* Returns true, and schedules a retry of the merge task, if `entry` is being renamed. If the
 * renaming mount has died, the retries end with a data loss report. */
static bool waits_for_rename(struct core *core, const struct toystore_version *entry)
{
    if (entry == NULL || (entry->attributes.flags & TOYSTORE_FLAG_MOVING) == 0)
        return false;
    merge_task_retry(core);
    return true;
}

static bool has_directory(const struct directory_task *directory, struct slice key,
                          const struct toystore_version *entry)
{
    if (entry == NULL)
        return false;
    struct buf prefix = {0};
    struct op_id file = op_from_public(entry->attributes.file);
    key_entries(&prefix, key, entry->attributes.flags, &file, slice_public(entry->value));
    bool is_same = slice_equal(buf_slice(&prefix), directory->prefix);
    buf_free(&prefix);
    return is_same;
}

static struct version version_of(struct merge_task *task, const struct toystore_version *entry)
{
    return (struct version){.op = op_from_public(entry->op),
                            .kind = TOYSTORE_DIRECTORY,
                            .attributes = entry->attributes,
                            .extra = arena_copy(&task->arena, slice_public(entry->extra))};
}

static void name_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    struct merge_task *task = merge_task_current(core);
    struct directory_task *directory = task->state;
    const struct toystore_version *entry = directory_in(result);
    if (merge_task_has_failed(core, result) || waits_for_rename(core, entry))
        return;
    directory->name = task->key;
    if (task->kind == TASK_DIRECTORY_NAME ? entry == NULL
                                          : has_directory(directory, task->key, entry)) {
        merge_task_end(core, TASK_DONE);
        return;
    }
    if (task->kind == TASK_DIRECTORY_NAME) {
        directory->name_op = entry->op;
        directory->stale = version_of(task, entry);
        set_directory(task, entry->attributes, op_from_public(entry->op),
                      slice_public(entry->value));
    } else if (result->status == TOYSTORE_OK) {
        struct blob *name = key_restored(task->key, directory->file.sequence);
        directory->name = arena_copy(&task->arena, blob_slice(name));
        blob_unref(&name);
    }
    go_on(core, DIRECTORY_LOCATION);
}

static void read_name(struct core *core, struct operation *operation)
{
    (void)operation;
    merge_task_get(core, merge_task_current(core)->key, name_on_read);
}

static void location_on_read(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    (void)handle;
    struct merge_task *task = merge_task_current(core);
    struct directory_task *directory = task->state;
    if (merge_task_has_failed(core, result))
        return;
    if (result->status == TOYSTORE_OK) {
        directory->location_op = result->versions[0].op;
        directory->location = arena_copy(&task->arena, slice_public(result->versions[0].value));
    }
    if (directory->location.size > 0 && !slice_equal(directory->location, task->key))
        go_on(core, DIRECTORY_OTHER);
    else if (task->kind == TASK_DIRECTORY_NAME)
        merge_task_end(core, TASK_DONE);
    else
        go_on(core, DIRECTORY_LIST);
}

static void read_location(struct core *core, struct operation *operation)
{
    (void)operation;
    merge_task_get(core, current(core)->location_key, location_on_read);
}

/* Keeps a chmod of the version that goes, for the directory `entry` at its recorded name. A rename
 * sets the ctime as a chmod does, so the ctime of a renamed version proves nothing. */
static void keep_access(struct core *core, const struct toystore_version *entry)
{
    struct merge_task *task = merge_task_current(core);
    struct version winner = version_of(task, entry);
    struct version loser = task->kind == TASK_DIRECTORY_NAME ? current(core)->stale : task->loser;
    winner.attributes.ctime_ns = winner.attributes.mtime_ns;
    if (task->kind == TASK_DIRECTORY_NAME)
        loser.attributes.ctime_ns = loser.attributes.mtime_ns;
    merge_task_keep_access(core, current(core)->location, &winner, &loser);
}

static void other_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    const struct directory_task *directory = current(core);
    if (merge_task_has_failed(core, result) || waits_for_rename(core, directory_in(result)))
        return;
    bool is_there = has_directory(directory, directory->location, directory_in(result));
    if (is_there)
        keep_access(core, directory_in(result));
    if (merge_task_current(core)->kind == TASK_DIRECTORY_NAME)
        go_on(core, is_there ? DIRECTORY_DELETE : DIRECTORY_RELOCATE);
    else if (is_there)
        merge_task_end(core, TASK_DONE);
    else
        go_on(core, DIRECTORY_LIST);
}

static void read_other(struct core *core, struct operation *operation)
{
    (void)operation;
    merge_task_get(core, current(core)->location, other_on_read);
}

static void delete_name(struct core *core, struct operation *operation)
{
    (void)operation;
    const struct directory_task *directory = current(core);
    core_log(core, LOG_WARNING, "both histories have renamed a directory; it is %s, and not %s",
             quote_name_bytes(key_name(directory->location)),
             quote_name_bytes(key_name(directory->name)));
    merge_task_put(core, directory->name, &(struct version){.kind = TOYSTORE_TOMBSTONE},
                   directory->name_op, merge_task_on_last_put);
}

/* Ends the task if the losing directory is empty. Otherwise gives a replaced one a new name, and
 * reports a removed one as lost, because its parent may be gone too. */
static void entries_on_listed(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    (void)handle;
    if (merge_task_has_failed(core, result))
        return;
    if (result->entry_count == 0 && !result->more)
        merge_task_end(core, TASK_DONE);
    else if (merge_task_current(core)->kind == TASK_REMOVED_DIRECTORY)
        merge_task_end(core, TASK_LOST);
    else
        go_on(core, DIRECTORY_RELOCATE);
}

static void list_entries(struct core *core, struct operation *operation)
{
    (void)operation;
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = slice_to_public(current(core)->prefix), .strict = 1};
    ask(core, &request, NULL, entries_on_listed, 0);
}

static void location_on_put(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK && merge_task_current(core)->kind == TASK_REPLACED_DIRECTORY)
        go_on(core, DIRECTORY_RESTORE);
    else
        merge_task_on_last_put(core, handle, result);
}

static void put_location(struct core *core, struct operation *operation)
{
    (void)operation;
    const struct directory_task *directory = current(core);
    merge_task_put(core, directory->location_key,
                   &(struct version){.kind = TOYSTORE_INTERNAL, .value = directory->name},
                   directory->location_op, location_on_put);
}

static void put_name(struct core *core, struct operation *operation)
{
    (void)operation;
    const struct directory_task *directory = current(core);
    struct version entry = merge_task_current(core)->loser;
    struct buf place = {0};
    entry.op = (struct op_id){0};
    entry.attributes.file = op_to_public(directory->file);
    entry.attributes.flags &= TOYSTORE_FLAG_APART | TOYSTORE_FLAG_PREFIX | FLAG_VERSIONED;
    if ((entry.attributes.flags & (TOYSTORE_FLAG_APART | TOYSTORE_FLAG_PREFIX)) == 0) {
        dir_place_encode(&place, &(struct dir_place){.prefix = directory->prefix});
        entry.attributes.flags |= TOYSTORE_FLAG_PREFIX;
        entry.value = buf_slice(&place);
    }
    core_log(core, LOG_WARNING, "both histories have a directory at one name; one is now %s",
             quote_name_bytes(key_name(directory->name)));
    merge_task_put(core, directory->name, &entry, (struct toystore_op){0}, merge_task_on_last_put);
    buf_free(&place);
}

void merge_directory_begin(struct core *core, struct merge_task *task)
{
    task->operation.table = &directory_table;
    task->state = arena_alloc(&task->arena, sizeof(struct directory_task));
    if (task->kind != TASK_DIRECTORY_NAME)
        set_directory(task, task->loser.attributes, task->loser.op, task->loser.value);
    go_on(core, DIRECTORY_NAME);
}
