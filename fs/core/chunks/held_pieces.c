/* held_pieces: see held_pieces.h. A large piece shares its chunk's buffer. A small one is copied,
 * so that a fragmented range does not keep hundreds of chunks in memory. */
#include "fs/core/chunks/held_pieces.h"

#include "base/bulk.h"

#include <stdlib.h>

struct held_piece {
    struct segment *segment; /* a reference, so that no other segment gets its address */
    struct blob *bytes;
};

struct piece_place {
    uint64_t segment;
    uint32_t start, size;
};

struct piece_fetch {
    struct held_pieces *held;
    struct extent piece;
    void (*done)(void *arg, int error);
    void *arg;
};

static struct piece_place place_of(const struct extent *piece)
{
    return (struct piece_place){(uintptr_t)piece->segment, piece->start, piece->size};
}

static struct held_piece *look_up(const struct held_pieces *held, const struct extent *piece)
{
    struct piece_place place = place_of(piece);
    return map_get(&held->by_place, slice_of(&place, sizeof place));
}

uint8_t *held_pieces_find(const struct held_pieces *held, const struct extent *piece)
{
    if (piece->segment->data != NULL)
        return piece->segment->data + piece->start;
    const struct held_piece *found = look_up(held, piece);
    return found != NULL ? found->bytes->data : NULL;
}

static void piece_on_fetched(void *arg, int error)
{
    struct piece_fetch fetch = *(struct piece_fetch *)arg;
    const struct extent *piece = &fetch.piece;
    free(arg);
    if (piece->segment->data != NULL && look_up(fetch.held, piece) == NULL) {
        struct piece_place place = place_of(piece);
        struct held_piece kept = {
            segment_ref(piece->segment),
            bulk_share(slice_of(piece->segment->data + piece->start, piece->size))};
        map_put(&fetch.held->by_place, slice_of(&place, sizeof place),
                base_copy(&kept, sizeof kept));
    }
    segment_unref(piece->segment);
    fetch.done(fetch.arg, error);
}

void held_pieces_add(struct fs *fs, struct held_pieces *held, const struct extent *piece,
                     void (*done)(void *arg, int error), void *arg)
{
    struct piece_fetch fetch = {held, *piece, done, arg};
    if (look_up(held, piece) != NULL)
        done(arg, 0);
    else
        segment_fetch(fs, segment_ref(piece->segment), piece_on_fetched,
                      base_copy(&fetch, sizeof fetch));
}

void held_pieces_free(struct held_pieces *held)
{
    MAP_EACH(entry, &held->by_place)
    {
        struct held_piece *piece = entry->value;
        segment_unref(piece->segment);
        blob_unref(&piece->bytes);
        free(piece);
    }
    map_free(&held->by_place);
}
