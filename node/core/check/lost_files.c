/* lost_files: adds the lost files that a check has found to the record of losses, once each; see
 * reported_lost_files.h. */
#include "core/check/check_priv.h"

#include "core/ask/ask.h"
#include "core/check/reported_lost_files.h"
#include "core/losses/losses.h"

enum { ID_SIZE = REPORTED_ID_SIZE, IDS_MAX = REPORTED_IDS_MAX };

/* The keys of check->lost_files are an id and a path. The lowest bit of the id is set if the file
 * is lost in the live tree, and not only in snapshots. */
void lost_files_note(struct check *check, struct slice key, struct slice path, bool is_live)
{
    assert(check->pass == CHECK_PASSES);
    struct reported_id id = reported_id_of(key, is_live);
    struct buf item = {0};
    buf_append(&item, id.bytes, ID_SIZE);
    buf_append(&item, path.data, path.size);
    map_put(&check->lost_files, buf_slice(&item), check);
    buf_free(&item);
}

static bool is_known(const struct map *known, const uint8_t *id)
{
    uint8_t live[ID_SIZE];
    memcpy(live, id, ID_SIZE);
    live[0] |= 1;
    return map_get(known, slice_of(id, ID_SIZE)) != NULL ||
           map_get(known, slice_of(live, ID_SIZE)) != NULL;
}

static void add_paths(struct map *paths, const struct loss_list *list)
{
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        const struct loss *loss = &list->items[i];
        if (strcmp(loss->cause, loss_cause_word(LOSS_UNREADABLE)) != 0 &&
            strcmp(loss->cause, loss_cause_word(LOSS_SNAPSHOT)) != 0)
            continue;
        for (const char *path = NULL; (path = loss_next_path(loss, path)) != NULL;)
            map_put(paths, slice_str(path), paths);
    }
}

/* A scrub may have reported the same file just before. */
static void add_new_losses(struct core *core, const struct check *check, const struct map *known)
{
    struct map listed = {0};
    add_paths(&listed, check->has_read_losses ? losses_recorded(core) : NULL);
    add_paths(&listed, losses_pending(core));
    MAP_EACH(entry, &check->lost_files)
    {
        struct slice path = slice_of(entry->key + ID_SIZE, entry->key_size - ID_SIZE);
        bool is_live = entry->key[0] & 1;
        if (!is_known(known, entry->key) && map_get(&listed, path) == NULL)
            losses_add(core, is_live ? LOSS_UNREADABLE : LOSS_SNAPSHOT, path, "%s",
                       is_live ? "a check has found that no node has all of it"
                               : "a check has found that no node has all of it in some snapshots");
    }
    map_free(&listed);
}

static void record_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct check *check = check_find(core, handle);
    (void)result; /* after a failure, the next check adds the files again */
    if (check != NULL)
        check_continue(core, check);
}

static void record_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct check *check = check_find(core, handle);
    if (check == NULL)
        return;
    struct map known = {0};
    struct slice stored = reported_files_of(result);
    for (size_t at = 0; at + ID_SIZE <= stored.size; at += ID_SIZE)
        map_put(&known, slice_of(stored.data + at, ID_SIZE), check);
    add_new_losses(core, check, &known);
    if (check_is_whole(check) && !check->result.summary.truncated)
        map_free(&known);
    MAP_EACH(entry, &check->lost_files)
    map_put(&known, slice_of(entry->key, ID_SIZE), check);
    struct buf value = {0};
    MAP_EACH(entry, &known)
    buf_append(&value, entry->key, value.size / ID_SIZE < IDS_MAX ? ID_SIZE : 0);
    if (slice_equal(buf_slice(&value), stored))
        check_continue(core, check);
    else
        check_put(core, KEY_CHECK_LOST, buf_slice(&value), record_on_put, handle);
    buf_free(&value);
    map_free(&known);
}

static void record_on_losses(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    struct check *check = check_find(core, handle);
    if (check == NULL)
        return;
    check->has_read_losses = result->status == TOYSTORE_OK;
    check_get(core, KEY_CHECK_LOST, record_on_get, handle);
}

void lost_files_record(struct core *core, struct check *check)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(slice_str(KEY_LOSSES)), .strict = 1};
    if (check->lost_files.count > 0)
        losses_read(core, &get, record_on_losses, check->operation.handle);
    else
        check_get(core, KEY_CHECK_LOST, record_on_get, check->operation.handle);
}
