/* reclaim_open_file_check: finds out whether an open file of any member keeps some garbage, and
 * stores the garbage that cannot be deleted yet in garbage lists, for the collector
 * (protocol/open-files.md#reclaiming). */
#include "fs/core/chunks/reclaim_priv.h"
#include "fs/core/open/garbage_collector_wakeup.h"

#include <stdlib.h>

enum {
    LIST_FILES_MAX = 1024,
    LIST_SIZE_MAX = 128 << 10, /* one further item may exceed it */
    ITEM_PIECES_MAX = 4096
};

/* ---- the census ---- */

bool reclaim_heeds_readers(const struct fs *fs)
{
    return fs->face.census != NULL && fs_allows(fs, PROTOCOL_OPEN_FILES);
}

static void census_on_read(struct census_wait *wait, int error)
{
    struct backlog *backlog = container_of(wait, struct backlog, census);
    struct fs *fs = backlog->throttle.fs;
    bool is_hurried = reclaim_is_hurried(fs); /* then reclaim_run() stores them all */
    LIST_ITEMS (struct remains, remains, &backlog->to_ask, queued) {
        struct op_id file = op_from_public(remains->file);
        if (is_hurried || (error == 0 && !census_covers(fs->face.census, remains->made_ns)))
            continue;
        if (error < 0)
            remains_fail(remains);
        else if (census_keeps(fs->face.census, &file, remains->versions))
            remains->readers = READERS_SOME;
        else
            remains->readers = READERS_NONE;
        remains_schedule(remains);
    }
    reclaim_run(fs);
}

void reclaim_ask_for_readers(struct fs *fs, struct backlog *backlog)
{
    if (!list_empty(&backlog->to_ask) && !census_is_awaited(&backlog->census)) {
        const struct remains *first = container_of(backlog->to_ask.next, struct remains, queued);
        backlog->census.done = census_on_read;
        census_ask(fs->face.census, &backlog->census, first->made_ns);
    }
}

/* ---- garbage lists ---- */

/* The put of one garbage list. It has the first `pieces` of each member. */
struct list_put {
    size_t count;
    struct {
        struct remains *remains;
        size_t pieces;
    } members[LIST_FILES_MAX];
};

static void put_on_stored(void *arg, const struct toystore_result *result)
{
    struct list_put *put = arg;
    struct fs *fs = put->members[0].remains->fs;
    put->members[0].remains->backlog->syncs--;
    for (size_t i = 0; i < put->count; i++) {
        struct remains *remains = put->members[i].remains;
        remains->open--;
        for (size_t j = 0; result->status == TOYSTORE_OK && j < put->members[i].pieces; j++)
            remains_free_piece(container_of(list_pop_front(&remains->garbage), struct piece, link));
        if (result->status == TOYSTORE_OK)
            remains->bytes = 0;
        else
            remains_fail(remains);
        remains_schedule(remains);
    }
    free(put);
    if (result->status == TOYSTORE_OK) {
        struct toystore_request signal = signal_request();
        fs_submit(fs, &signal, NULL, NULL); /* the collector also looks without it */
    }
    reclaim_run(fs);
}

/* Appends an item with the first pieces of `remains`, and returns their number. A SYNC cannot
 * confirm a successor that has been replaced long ago, so kept garbage names none. */
static size_t encode_item(const struct remains *remains, struct buf *out)
{
    struct buf names[2] = {{0}};
    uint32_t counts[2] = {0};
    bool names_successor = remains->own && remains->readers == READERS_UNKNOWN;
    LIST_ITEMS (const struct piece, piece, &remains->garbage, link) {
        if (counts[0] + counts[1] == ITEM_PIECES_MAX)
            break;
        wire_put_OPID(&names[piece->page], op_from_public(piece->op));
        counts[piece->page]++;
    }
    struct garbage_item item = {.file = op_from_public(remains->file),
                                .first_version = remains->versions.first,
                                .version_count = remains->versions.count,
                                .key = blob_slice(remains->key),
                                .bytes = remains->bytes,
                                .chunks = {counts[0], buf_slice(&names[0])},
                                .pages = {counts[1], buf_slice(&names[1])}};
    if (names_successor)
        item.successor = op_from_public(remains->durable_record);
    garbage_item_encode(out, &item);
    buf_free(&names[0]);
    buf_free(&names[1]);
    return counts[0] + counts[1];
}

void reclaim_store_next_list(struct fs *fs, struct backlog *backlog)
{
    struct list_put *put = base_alloc(sizeof *put);
    struct buf items = {0}, value = {0};
    char text[PART_KEY_SIZE_MAX];
    while (!list_empty(&backlog->to_store) && put->count < LIST_FILES_MAX &&
           items.size < LIST_SIZE_MAX) {
        struct remains *remains = container_of(backlog->to_store.next, struct remains, queued);
        list_remove(&remains->queued);
        remains->open++;
        put->members[put->count].remains = remains;
        put->members[put->count++].pieces = encode_item(remains, &items);
    }
    garbage_list_encode(&value,
                        &(struct garbage_list){.files = {(uint32_t)put->count, buf_slice(&items)}});
    struct op_id id = op_from_public(fs->face.op_new(fs->face.arg));
    struct toystore_request request =
        reclaim_put_of(key_part(text, KEY_GARBAGE_LISTS, &id, NULL), buf_slice(&value));
    backlog->syncs++;
    fs_submit(fs, &request, put_on_stored, put);
    buf_free(&items);
    buf_free(&value);
}

static bool add_pieces(struct remains *remains, struct wire_list names, bool are_pages)
{
    struct cursor cursor = cursor_of(names.items);
    struct op_id name;
    uint32_t count = 0;
    for (; count < names.count && wire_get_OPID(&cursor, &name); count++)
        remains_add_piece(remains, (struct leftover_piece){op_to_public(name), are_pages});
    return count == names.count;
}

void reclaim_collect(struct fs *fs, const struct garbage_item *item, waitq_fn *done, void *arg)
{
    struct toystore_op file = op_to_public(item->file);
    struct remains *remains = remains_new(fs, &file);
    remains_join_file(remains);
    remains->since_ns = UINT64_MAX;
    remains->readers = READERS_NONE;
    remains->durable_record = op_to_public(item->successor);
    if (item->version_count > 0)
        remains->record = remains->durable_record;
    remains->done = done;
    remains->done_arg = arg;
    if (!add_pieces(remains, item->chunks, false) || !add_pieces(remains, item->pages, true))
        remains->tries = RECLAIM_TRIES;
    remains_schedule(remains);
}
