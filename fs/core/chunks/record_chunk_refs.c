/* record_chunk_refs: see record_chunk_refs.h. */
#include "fs/core/chunks/record_chunk_refs.h"
#include "fs/core/chunks/extent_page_walk.h"
#include "fs/core/chunks/record_load.h"

struct visit {
    struct page_walk *walk;
    /* output list of all chunks and pages; NULL when searching for given ones */
    struct piece_list *all;
    struct map listed; /* the chunks of the record itself; in a search, the wanted pieces */
    struct piece_list batch;
    int result;
    waitq_fn *done;
    void *arg;
};

static void add_to_set(struct map *set, const struct leftover_piece *piece)
{
    struct piece_key key = piece_key_of(&piece->op, piece->is_page);
    map_put(set, slice_of(&key, sizeof key), set);
}

static void take_batch(struct visit *visit)
{
    for (size_t i = 0; i < visit->batch.count; i++) {
        const struct leftover_piece *piece = &visit->batch.items[i];
        struct piece_key key = piece_key_of(&piece->op, piece->is_page);
        bool is_listed = map_get(&visit->listed, slice_of(&key, sizeof key)) != NULL;
        if (visit->all != NULL && !is_listed)
            piece_list_add(visit->all, piece->op, piece->is_page);
        else if (visit->all == NULL && is_listed)
            visit->result = RECORD_USES_PIECE;
    }
    visit->batch.count = 0;
}

/* Continues the walk over a file's pages. Errors end it, but a full listing skips lost pages. */
static void visit_continue(void *arg, int error)
{
    struct visit *visit = arg;
    bool goes_on = error == 0 || (error == -ESTALE && visit->all != NULL);
    if (error < 0)
        visit->result = error;
    for (take_batch(visit); goes_on && visit->result <= 0 && !page_walk_is_over(visit->walk);
         take_batch(visit))
        if (!page_walk_next(visit->walk, &visit->batch, visit_continue, visit))
            return;
    page_walk_free(visit->walk);
    map_free(&visit->listed);
    piece_list_free(&visit->batch);
    visit->done(visit->arg, visit->result);
    free(visit);
}

static void visit_start(struct fs *fs, const struct toystore_op *file, struct slice value,
                        struct visit *visit)
{
    struct file_record record;
    struct extent_map map = {0};
    struct segments chunks = {0};
    if (file_record_decode(value, file, &record) < 0) {
        visit_continue(visit, -EBADMSG);
        return;
    }
    record_outline(fs, file, &record, &map);
    visit->walk = page_walk_new(fs, &map, WALK_ALL);
    extent_map_top_chunks(&map, &chunks);
    for (size_t i = 0; i < chunks.count; i++)
        piece_list_add(&visit->batch, chunks.items[i]->chunk, false);
    take_batch(visit);
    for (size_t i = 0; visit->all != NULL && record.page_count > 0 && i < chunks.count; i++)
        add_to_set(&visit->listed, &(struct leftover_piece){.op = chunks.items[i]->chunk});
    segments_free(&chunks);
    extent_map_free(&map);
    file_record_free(&record);
    visit_continue(visit, 0);
}

void record_list_pieces(struct fs *fs, const struct toystore_op *file, struct slice value,
                        struct piece_list *ret, waitq_fn *done, void *arg)
{
    struct visit visit = {.all = ret, .done = done, .arg = arg};
    visit_start(fs, file, value, base_copy(&visit, sizeof visit));
}

void record_uses_pieces(struct fs *fs, const struct toystore_op *file, struct slice value,
                        const struct piece_list *wanted, waitq_fn *done, void *arg)
{
    struct visit *visit = base_copy(&(struct visit){.done = done, .arg = arg}, sizeof *visit);
    for (size_t i = 0; i < wanted->count; i++)
        add_to_set(&visit->listed, &wanted->items[i]);
    visit_start(fs, file, value, visit);
}
