/* body_index_row_io: see body_index_row_io.h. */
#include "io/disks/body_index_row_io.h"

#include <stdlib.h>

#include "io/store/stores.h"

enum { WALK_ROWS = 1024 };

static bool page_add(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct index_page *page = arg;
    page->more = page->count == page->limit;
    if (!page->more)
        page->pairs[page->count++] = (struct scan_pair){
            arena_copy(&page->arena, slice_from(key)), arena_copy(&page->arena, slice_from(value))};
    return !page->more;
}

int index_page_read(struct index_page *page, struct toystore_store *store,
                    enum toystore_space space, struct slice first, struct slice after,
                    struct slice end)
{
    struct buf next = {0};
    int status = 0;
    if (page->pairs == NULL)
        page->pairs = base_realloc(NULL, (page->limit + 1) * sizeof *page->pairs);
    if (after.size > 0 && slice_compare(after, first) >= 0) {
        buf_append(&next, after.data, after.size);
        buf_append(&next, "", 1);
        first = buf_slice(&next);
    }
    if ((end.size == 0 || slice_compare(first, end) < 0) && !page->more)
        status = store_scan_page(
            store,
            &(struct store_page){space, first, end, page->limit, SIZE_MAX, .keys_only = false},
            page_add, page);
    buf_free(&next);
    return status;
}

void index_page_to_event(const struct index_page *page, struct core_event *event)
{
    event->type = EVENT_SCANNED;
    event->pairs = page->pairs;
    event->pair_count = page->count;
    event->more = page->more;
}

void index_page_free(struct index_page *page)
{
    free(page->pairs);
    arena_free(&page->arena);
}

/* Returns the lowest key above all that start with `prefix`, or NULL if there is none. */
static struct blob *prefix_end(struct slice prefix)
{
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == 0xff)
        prefix.size--;
    if (prefix.size == 0)
        return NULL;
    struct blob *end = blob_copy(prefix);
    end->data[end->size - 1]++;
    return end;
}

int index_walk(struct toystore_store *store, enum toystore_space space, struct slice prefix,
               int (*row)(void *arg, struct slice key, struct slice value), void *arg)
{
    struct blob *end = prefix_end(prefix), *after = NULL;
    int status;
    do {
        struct index_page page = {.limit = WALK_ROWS};
        status = index_page_read(&page, store, space, prefix, blob_slice(after), blob_slice(end));
        for (size_t i = 0; i < page.count && status == 0; i++)
            status = row(arg, page.pairs[i].key, page.pairs[i].value);
        blob_unref(&after);
        if (page.more && status == 0)
            after = blob_copy(page.pairs[page.count - 1].key);
        index_page_free(&page);
    } while (after != NULL);
    blob_unref(&end);
    return status;
}

static void copy_value(void *arg, struct toystore_bytes value)
{
    struct blob **ret = arg;
    if (ret != NULL)
        *ret = blob_copy(slice_from(value));
}

int index_read(struct toystore_store *store, enum toystore_space space, struct slice key,
               struct blob **ret_value)
{
    return store->ops->get(store, space, bytes_of(key), copy_value, ret_value);
}

int index_write(struct toystore_store *store, const struct toystore_write *writes, size_t count,
                const struct batch *rows)
{
    if (rows->count == 0)
        return count == 0 ? 0 : store->ops->write(store, writes, count);
    struct toystore_write *all = base_realloc(NULL, (count + rows->count) * sizeof *all);
    if (count > 0)
        memcpy(all, writes, count * sizeof *all);
    for (size_t i = 0; i < rows->count; i++) {
        const struct batch_write *row = &rows->writes[i];
        all[count + i] = (struct toystore_write){.space = row->space,
                                                 .remove = row->remove,
                                                 .key = bytes_of(blob_slice(row->key)),
                                                 .value = bytes_of(blob_slice(row->value))};
    }
    int status = store->ops->write(store, all, count + rows->count);
    free(all);
    return status;
}
