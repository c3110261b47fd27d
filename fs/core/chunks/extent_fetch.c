/* extent_fetch: see extent_fetch.h. A large piece shares its chunk's buffer. A small one is copied,
 * so that a fragmented range does not keep hundreds of chunks in memory.
 *
 * Scattered writes are packed into chunks in file order, so a sequential reader returns to hundreds
 * of chunks in turn, each time for the next few bytes. Those chunks would not fit in the cache. The
 * parts that it fetches of each grow instead, for as long as they stay cached. */
#include "fs/core/chunks/extent_fetch.h"

#include "base/bulk_buffer.h"

#include <stdlib.h>

enum {
    LARGE_FRACTION = 16,        /* of a chunk */
    SMALL_CHUNK_MAX = 64 << 10, /* a replica reads this much for any part */
    READ_AHEAD_MAX = 32 << 10,
    READ_AHEAD_GROWTH = 4
};

struct piece_place {
    struct piece_key chunk;
    uint32_t start, size;
};

/* One request for the needed ranges of a chunk. */
struct chunk_fetch {
    struct fs *fs;
    struct held_pieces *held;
    struct segment *chunk;    /* reference to the chunk being fetched */
    struct page_cache *parts; /* reference to the cache for read-ahead bytes, or NULL */
    uint32_t start, size;     /* byte range of the chunk to fetch */
    size_t count;
    struct extent pieces[]; /* the extents that this fetch serves; they hold no references */
};

bool piece_is_large(const struct segment *chunk, uint64_t bytes)
{
    return bytes >= chunk->size / LARGE_FRACTION;
}

static struct piece_place place_of(const struct segment *chunk, const struct extent *piece)
{
    return (struct piece_place){piece_key_of(&chunk->chunk, false), piece->start, piece->size};
}

static struct blob *look_up(const struct held_pieces *held, const struct extent *piece)
{
    struct piece_place place = place_of(piece->segment, piece);
    return map_get(&held->by_place, slice_of(&place, sizeof place));
}

uint8_t *held_pieces_find(const struct held_pieces *held, const struct extent *piece)
{
    if (piece->segment->data != NULL)
        return piece->segment->data + piece->start;
    const struct blob *found = look_up(held, piece);
    return found != NULL ? found->data : NULL;
}

void held_pieces_free(struct held_pieces *held)
{
    MAP_VALUES (struct blob, bytes, &held->by_place)
        blob_unref(&bytes);
    map_free(&held->by_place);
    *held = (struct held_pieces){0};
}

/* ---- one chunk ---- */

static void request_ended(struct held_pieces *held, int error)
{
    if (error < 0)
        held->error = error;
    if (--held->pending == 0)
        held->done(held->arg, held->error);
}

/* Frees a fetch after saving its ranges from `bytes`: the chunk's data from `start` on, or NULL. */
static void fetch_end(struct chunk_fetch *fetch, const uint8_t *bytes, uint32_t start, int error)
{
    struct held_pieces *held = fetch->held;
    for (size_t i = 0; bytes != NULL && i < fetch->count; i++) {
        const struct extent *piece = &fetch->pieces[i];
        struct piece_place place = place_of(fetch->chunk, piece);
        if (map_get(&held->by_place, slice_of(&place, sizeof place)) == NULL)
            map_put(&held->by_place, slice_of(&place, sizeof place),
                    bulk_share(slice_of(bytes + (piece->start - start), piece->size)));
    }
    segment_unref(fetch->chunk);
    page_cache_unref(fetch->parts);
    free(fetch);
    request_ended(held, error);
}

static void fetch_on_chunk(void *arg, int error)
{
    struct chunk_fetch *fetch = arg;
    fetch_end(fetch, fetch->chunk->data, 0, error);
}

static void fetch_on_part(void *arg, const struct toystore_result *result)
{
    struct chunk_fetch *fetch = arg;
    if (result->status != TOYSTORE_OK || result->version_count == 0 ||
        result->versions[0].value.size != fetch->size) {
        segment_fetch(fetch->fs, fetch->chunk, fetch_on_chunk, fetch); /* which finds the cause */
        return;
    }
    struct slice bytes = slice_from(result->versions[0].value);
    if (fetch->parts != NULL)
        page_cache_set_part(fetch->parts, fetch->chunk, fetch->start, bytes);
    fetch_end(fetch, bytes.data, fetch->start, 0);
}

static void fetch_part(struct chunk_fetch *fetch)
{
    uint32_t start = 0;
    struct slice last = fetch->parts != NULL ? page_cache_part(fetch->parts, fetch->chunk, &start)
                                             : slice_of(NULL, 0);
    bool follows = last.size > 0 && fetch->start >= start && fetch->start <= start + last.size;
    if (follows && fetch->start + fetch->size <= start + last.size) {
        fetch_end(fetch, last.data, start, 0);
        return;
    }
    size_t ahead = follows ? min_size(READ_AHEAD_GROWTH * last.size, READ_AHEAD_MAX) : 0;
    fetch->size =
        (uint32_t)min_size(max_size(fetch->size, ahead), fetch->chunk->size - fetch->start);
    struct file_key key;
    segment_key(fetch->chunk, &key);
    struct toystore_request request = {.type = TOYSTORE_PART,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .after = fetch->start,
                                       .limit = fetch->size};
    fs_submit(fetch->fs, &request, fetch_on_part, fetch);
}

static bool wants_whole(const struct piece_request *request, const struct chunk_fetch *fetch)
{
    const struct segment *chunk = fetch->chunk;
    if (chunk->data != NULL || chunk->fetching || request->access == ACCESS_ALL ||
        (request->access == ACCESS_SMALL && chunk->size <= CHUNK_SIZE_MAX))
        return true;
    if (request->is_random && chunk->size > SMALL_CHUNK_MAX)
        return fetch->size > SMALL_CHUNK_MAX;
    return piece_is_large(chunk, fetch->size);
}

/* Starts the fetch of `count` sorted pieces of one chunk. */
static void fetch_chunk(struct fs *fs, struct held_pieces *held,
                        const struct piece_request *request, const struct extent *pieces,
                        size_t count)
{
    struct chunk_fetch *fetch = base_alloc(sizeof *fetch + count * sizeof *pieces);
    struct segment *chunk = segment_ref(pieces[0].segment);
    *fetch =
        (struct chunk_fetch){.fs = fs,
                             .held = held,
                             .chunk = chunk,
                             .parts = request->is_random ? NULL : page_cache_ref(request->parts),
                             .start = pieces[0].start,
                             .count = count};
    for (size_t i = 0; i < count; i++) {
        fetch->pieces[i] = pieces[i];
        fetch->size =
            (uint32_t)max_u64(fetch->size, pieces[i].start + pieces[i].size - fetch->start);
    }
    held->pending++;
    if (wants_whole(request, fetch)) {
        segment_fetch(fs, chunk, fetch_on_chunk, fetch);
        return;
    }
    bool counts = request->is_random && request->access != ACCESS_SPARING;
    fetch_part(fetch);
    if (counts && !segment_is_read_randomly(chunk))
        chunk->parts++;
    if (counts && segment_is_read_randomly(chunk))
        segment_fetch(fs, chunk, NULL, NULL);
}

/* ---- all of them ---- */

/* Orders segments by chunk name and size, so that those of the same chunk compare equal. */
static int compare_chunks(const struct segment *a, const struct segment *b)
{
    struct op_id a_name = op_from_public(a->chunk), b_name = op_from_public(b->chunk);
    int order = op_id_compare(&a_name, &b_name);
    return order != 0 ? order : compare_u64(a->size, b->size);
}

static int compare_pieces(const void *left, const void *right)
{
    const struct extent *a = left, *b = right;
    int order = compare_chunks(a->segment, b->segment);
    return order != 0 ? order : compare_u64(a->start, b->start);
}

void held_pieces_fetch(struct fs *fs, struct held_pieces *held, struct piece_request request,
                       waitq_fn *done, void *arg)
{
    struct extent *pieces = base_alloc((request.count + 1) * sizeof *pieces);
    size_t count = 0;
    assert(held->pending == 0);
    *held = (struct held_pieces){held->by_place, .pending = 1, .done = done, .arg = arg};
    for (size_t i = 0; i < request.count; i++)
        if (look_up(held, &request.pieces[i]) == NULL)
            pieces[count++] = request.pieces[i];
    if (count > 1)
        qsort(pieces, count, sizeof *pieces, compare_pieces);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && compare_chunks(pieces[first].segment, pieces[end].segment) == 0)
            end++;
        fetch_chunk(fs, held, &request, pieces + first, end - first);
    }
    free(pieces);
    request_ended(held, 0);
}
