/* index_counter_rebuild: rebuilds the in-memory counts of an index by a background scan; see
 * index_counter_rebuild.h. */
#include "core/replica/index_counter_rebuild.h"

#include "core/replica/replica_priv.h"

#include <stdlib.h>

enum { PAGE_ROWS = 2048, SLOW_PAGE_ROWS = 2, RETRY_MS = 10000 };

struct row_note {
    struct blob *key;
    struct blob *value; /* NULL: the row is removed */
};

static void note_free(struct row_note *note)
{
    if (note == NULL)
        return;
    blob_unref(&note->key);
    blob_unref(&note->value);
    free(note);
}

struct recount *recount_of(const struct core *core, enum recount_id id)
{
    return &core->replica->recounts[id];
}

bool recount_is_running(const struct core *core, enum recount_id id)
{
    return recount_of(core, id)->index != NULL;
}

void recount_begin(struct core *core, const struct recount_index *index,
                   recount_done_fn *on_first_page)
{
    struct recount *recount = recount_of(core, index->id);
    assert(recount->index == NULL);
    recount->index = index;
    recount->on_first_page = on_first_page;
}

void recount_seek(struct recount *recount, struct slice from, struct slice end)
{
    blob_unref(&recount->next);
    blob_unref(&recount->end);
    recount->next = blob_copy(from);
    recount->end = blob_copy(end);
}

void recount_end(struct recount *recount)
{
    MAP_VALUES (void, value, &recount->notes)
        note_free(value);
    map_free(&recount->notes);
    blob_unref(&recount->next);
    blob_unref(&recount->end);
    recount->notes = (struct map){0};
    recount->index = NULL;
}

bool recount_note(struct recount *recount, struct slice key, struct slice row,
                  const struct buf *value)
{
    struct row_note *note = base_alloc(sizeof *note);
    note->key = blob_copy(key);
    note->value = value != NULL ? blob_copy(buf_slice(value)) : NULL;
    note_free(map_get(&recount->notes, row));
    map_put(&recount->notes, row, note);
    return slice_compare(row, blob_slice(recount->next)) < 0;
}

/* Forgets the tracked writes of keys with no operation in progress, because the next scan sees them
 * in the store. Memory is thus bounded by the writes during one page. */
static void drop_finished_notes(const struct core *core, struct recount *recount)
{
    struct map kept = {0};
    MAP_EACH(entry, &recount->notes)
    {
        struct row_note *note = entry->value;
        if (map_get(&core->replica->keys, blob_slice(note->key)) != NULL)
            map_put(&kept, map_key(entry), note);
        else
            note_free(note);
    }
    map_free(&recount->notes);
    recount->notes = kept;
}

static void count_page(struct core *core, struct recount *recount, const struct core_event *page)
{
    struct buf end = {0};
    bool is_last = !page->more || page->pair_count == 0;
    struct slice last = is_last ? blob_slice(recount->end) : page->pairs[page->pair_count - 1].key;
    buf_append(&end, last.data, last.size);
    buf_append(&end, "", is_last ? 0 : 1);
    for (size_t i = 0; i < page->pair_count; i++)
        if (map_get(&recount->notes, page->pairs[i].key) == NULL)
            recount->index->count(core, page->pairs[i].key, page->pairs[i].value);
    MAP_EACH(entry, &recount->notes)
    {
        const struct row_note *note = entry->value;
        if (note->value != NULL && slice_compare(map_key(entry), blob_slice(recount->next)) >= 0 &&
            (end.size == 0 || slice_compare(map_key(entry), buf_slice(&end)) < 0))
            recount->index->count(core, map_key(entry), blob_slice(note->value));
    }
    blob_unref(&recount->next);
    if (is_last)
        blob_unref(&recount->end);
    else
        recount->next = buf_take(&end);
    buf_free(&end);
}

static void retry_on_timer(struct core *core, struct timer *timer)
{
    recount_read(core, container_of(timer, struct recount, pause), PACE_NORMAL);
}

static void page_on_error(struct core *core, struct recount *recount, int error)
{
    if (recount->index->only_verifies == NULL || !recount->index->only_verifies(core)) {
        core_stop(core, error, "cannot read the data directory: %s", strerror(-error));
        return;
    }
    core_log(core, LOG_ERROR, "cannot verify an index in the data directory: %s; check the disk",
             strerror(-error));
    timer_set_after_ms(core, &recount->pause, RETRY_MS, retry_on_timer);
}

static void page_on_scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    struct recount *recount = recount_of(core, (enum recount_id)resume.handle);
    recount_done_fn *on_first_page = recount->on_first_page;
    pace_end(core, &recount->step);
    if (event->status < 0) {
        page_on_error(core, recount, event->status);
        return;
    }
    recount->on_first_page = NULL;
    count_page(core, recount, event);
    if (recount->index->on_page != NULL)
        recount->index->on_page(core);
    else if (recount->next != NULL)
        recount_read(core, recount, PACE_DEGRADED);
    else
        recount_end(recount);
    if (on_first_page != NULL)
        on_first_page(core);
}

static void page_scan(struct core *core, struct recount *recount, size_t rows)
{
    drop_finished_notes(core, recount);
    disk_scan(core, recount->index->space, blob_slice(recount->next), blob_slice(recount->end),
              rows, resume_to(page_on_scanned, recount->index->id, 0));
}

static void page_on_turn(struct core *core, struct pace_step *step)
{
    page_scan(core, container_of(step, struct recount, step), PAGE_ROWS);
}

static void slow_page_on_timer(struct core *core, struct timer *timer)
{
    page_scan(core, container_of(timer, struct recount, pause), SLOW_PAGE_ROWS);
}

void recount_read(struct core *core, struct recount *recount, enum pace_priority priority)
{
    if (core->config.slow_recount_ms != 0)
        timer_set_after_ms(core, &recount->pause, core->config.slow_recount_ms, slow_page_on_timer);
    else
        pace_request(core, &recount->step, PACE_LOOP, priority, page_on_turn);
}

void recount_prefix(struct core *core, const struct recount_index *index, const char *prefix,
                    recount_done_fn *on_first_page)
{
    struct recount *recount = recount_of(core, index->id);
    struct blob *end = blob_copy(slice_str(prefix));
    end->data[end->size - 1]++;
    recount_begin(core, index, on_first_page);
    recount_seek(recount, slice_str(prefix), blob_slice(end));
    recount_read(core, recount, PACE_FOREGROUND);
    blob_unref(&end);
}
