/* leaks: finds what the deleted files have left on the disks.
 *
 * A process that puts a file's record, or stores a chunk of it, has a *debt*: it may have garbage
 * that only it knows. The debt ends after some seconds without a failure.
 * protocol/orphaned-chunks.md#the-sweep leaves a file to the sweep or to a repair if a process is
 * killed with such a debt, or if the outcome of one of those requests is unknown, or the put was
 * sloppy. Even then, the chunks and pages of a garbage list must go. */
#include "sim/open_files/open_files.h"

#include "fs/core/store/keys.h"
#include "rules/open_files.h"
#include "rules/version.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

#define DEBT_US (10 * SECOND)

struct debt {
    struct list link;
    const struct mover_mount *mount;
    struct op_id file;
    uint64_t since_us;
    bool is_unpublished; /* a chunk, which is a debt until the file is closed */
};

static bool set_has(const struct map *set, const struct op_id *id)
{
    return map_get(set, open_files_key(id)) != NULL;
}

static void set_add(struct map *set, const struct op_id *id)
{
    if (!set_has(set, id))
        map_put(set, open_files_key(id), set);
}

static void excuse(struct sim *sim, const struct op_id *file)
{
    char text[OP_TEXT_SIZE + 1];
    op_text(text, file);
    trace_say(sim, NULL, "open: %s may be left to a repair", text);
    set_add(&open_files_of(sim)->excused, file);
}

static struct debt *debt_renew(const struct mover_mount *mount, const struct op_id *file)
{
    struct list *debts = &open_files_of(mount->sim)->debts;
    LIST_ITEMS (struct debt, debt, debts, link)
        if (debt->mount == mount && op_id_equal(&debt->file, file)) {
            debt->since_us = mount->sim->now_us;
            return debt;
        }
    struct debt *debt = base_alloc(sizeof *debt);
    *debt = (struct debt){.mount = mount, .file = *file, .since_us = mount->sim->now_us};
    list_push_back(debts, &debt->link);
    return debt;
}

static void debt_free(struct debt *debt)
{
    list_remove(&debt->link);
    free(debt);
}

void leaks_observe(struct sim *sim)
{
    LIST_ITEMS (struct debt, debt, &open_files_of(sim)->debts, link) {
        struct toystore_op file = op_to_public(debt->file);
        if (mover_mount_is_delayed(debt->mount) ||
            (debt->is_unpublished && fs_has_file_open(debt->mount->fs, &file)))
            debt->since_us = sim->now_us;
        if (sim->now_us > max_u64(debt->since_us, debt->mount->failed_us) + DEBT_US)
            debt_free(debt);
    }
}

/* A process that ends by itself keeps only the debts that it could not pay for a failure. */
void leaks_on_end(struct mover_mount *mount)
{
    LIST_ITEMS (struct debt, debt, &open_files_of(mount->sim)->debts, link) {
        if (debt->mount != mount)
            continue;
        if (mount->dead || mount->failed_us >= debt->since_us)
            excuse(mount->sim, &debt->file);
        debt_free(debt);
    }
}

static void pieces_on_listed(struct sim *sim, struct wire_list pieces)
{
    struct cursor cursor = cursor_of(pieces.items);
    struct op_id piece;
    for (uint32_t i = 0; i < pieces.count && wire_get_OPID(&cursor, &piece); i++)
        set_add(&open_files_of(sim)->listed, &piece);
}

static void garbage_list_on_stored(struct sim *sim, struct slice value)
{
    struct garbage_list list;
    struct garbage_item item;
    if (!garbage_list_decode(value, &list))
        sim_fail(sim, "a garbage list is malformed");
    struct cursor cursor = cursor_of(list.files.items);
    for (uint32_t i = 0; i < list.files.count && garbage_item_read(&cursor, &item); i++) {
        pieces_on_listed(sim, item.chunks);
        pieces_on_listed(sim, item.pages);
    }
}

void leaks_on_call(struct mover_mount *mount, const struct mover_outcome *call)
{
    const struct toystore_request *request = call->request;
    struct slice key = slice_from(request->key);
    struct op_id file = key_file(key);
    bool is_put = request->type == TOYSTORE_PUT;
    if (call->result == NULL)
        return;
    enum toystore_status status = call->result->status;
    if (is_put && key_has_prefix(key, KEY_GARBAGE_LISTS) && request->change == TOYSTORE_SET &&
        status == TOYSTORE_OK)
        garbage_list_on_stored(mount->sim, slice_from(request->value));
    if (request->type != TOYSTORE_STORE && !(is_put && key_has_prefix(key, KEY_FILES)))
        return;
    set_add(&open_files_of(mount->sim)->written, &file);
    debt_renew(mount, &file)->is_unpublished = !is_put || status != TOYSTORE_OK;
    if ((status != TOYSTORE_OK && status != TOYSTORE_CONFLICT) || (is_put && call->result->sloppy))
        excuse(mount->sim, &file);
}

/* ---- the disks ---- */

static bool is_live(const struct blob *stored)
{
    struct arena arena = {0};
    struct entry entry;
    struct record record;
    struct visible visible = {0};
    if (stored != NULL && entry_decode(blob_slice(stored), &entry) == 0 &&
        record_decode(&arena, entry.record, &record) == 0)
        record_visible(&record, &visible);
    arena_free(&arena);
    return visible.count > 0;
}

/* A file that has lost its name and kept its record is not deleted, but left to a repair. */
static bool has_record(const struct sim *sim, const struct op_id *file)
{
    char text[PART_KEY_SIZE_MAX];
    struct slice key = slice_from(key_part(text, KEY_FILES, file, NULL));
    for (unsigned i = 0; i < sim->node_count; i++)
        if (is_live(disk_get(&sim->nodes[i].disk, TOYSTORE_RECORDS, key)))
            return true;
    return false;
}

static bool may_stay(const struct sim *sim, struct slice key)
{
    const struct open_files *state = open_files_of(sim);
    struct op_id file = key_file(key), piece = key_part_name(key);
    if (key_has_prefix(key, KEY_RECLAIM))
        return false;
    if (!set_has(&state->written, &file) || has_record(sim, &file))
        return true;
    return set_has(&state->excused, &file) && !set_has(&state->listed, &piece);
}

static const char *find_below(const struct sim *sim, const char *prefix)
{
    static char words[200];
    for (unsigned node = 0; node < sim->node_count; node++) {
        const struct disk *disk = &sim->nodes[node].disk;
        const struct disk_space *space = &disk->spaces[TOYSTORE_RECORDS];
        for (size_t at = disk_find(disk, TOYSTORE_RECORDS, slice_str(prefix));
             at < space->count && key_has_prefix(blob_slice(space->pairs[at].key), prefix); at++) {
            struct slice key = blob_slice(space->pairs[at].key);
            if (!is_live(space->pairs[at].value) || may_stay(sim, key))
                continue;
            snprintf(words, sizeof words, "node %u still has %.*s", node, (int)key.size,
                     (const char *)key.data);
            return words;
        }
    }
    return NULL;
}

const char *leaks_find_list(struct sim *sim)
{
    const char *found = find_below(sim, KEY_OPEN_LISTS);
    return found != NULL ? found : find_below(sim, KEY_GARBAGE_LISTS);
}

const char *leaks_find_chunk(struct sim *sim)
{
    const char *found = find_below(sim, KEY_CHUNKS);
    return found != NULL ? found : find_below(sim, KEY_PAGES);
}

void leaks_free(struct open_files *state)
{
    for (struct list *link; (link = list_pop_front(&state->debts)) != NULL;)
        free(container_of(link, struct debt, link));
    map_free(&state->written);
    map_free(&state->excused);
    map_free(&state->listed);
}
