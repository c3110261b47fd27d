/* Sorts paths; see path_sorter.h. A record's key is the path in a code that sorts bytewise. Its
 * value begins with a byte that is 0 for a removal. */
#include "backup/path_sorter.h"

void path_sorter_init(struct path_sorter *paths, struct scratch *scratch, enum path_order order)
{
    *paths = (struct path_sorter){.order = order};
    sorter_init(&paths->sorter, scratch);
}

void path_sorter_clear(struct path_sorter *paths)
{
    sorter_clear(&paths->sorter);
    buf_free(&paths->key);
    buf_free(&paths->record);
    path_sorter_init(paths, paths->sorter.scratch, paths->order);
}

/* Converts paths->key in place from a path to a key that sorts bytewise, or back. */
static void recode(struct path_sorter *paths)
{
    uint8_t *bytes = paths->key.blob->data;
    size_t size = paths->key.size;
    if (paths->order == PATHS_PARENTS_LAST)
        for (size_t i = 0; i < size; i++)
            bytes[i] = (uint8_t)~bytes[i];
    else
        for (size_t i = 0; i + 1 < size; i++)
            bytes[i] = bytes[i] == '/' ? 0 : bytes[i] == 0 ? '/' : bytes[i];
}

static void replace(struct buf *buf, struct slice bytes)
{
    buf->size = 0;
    buf_append(buf, bytes.data, bytes.size);
}

static void add_record(struct path_sorter *paths, struct slice path, uint8_t exists,
                       struct slice value)
{
    replace(&paths->key, path);
    buf_append(&paths->key, "", 1);
    recode(paths);
    SORTER_ADD(&paths->sorter, buf_slice(&paths->key), BYTES_OF(exists), value);
}

void path_sorter_put(struct path_sorter *paths, struct slice path, struct slice value)
{
    paths->list_size += path.size + 1;
    add_record(paths, path, 1, value);
}

void path_sorter_remove(struct path_sorter *paths, struct slice path)
{
    add_record(paths, path, 0, slice_str(""));
}

bool path_sorter_next(struct path_sorter *paths)
{
    struct sorter *sorter = &paths->sorter;
    struct sorter_record record;
    uint8_t exists = 0;
    if (sorter->state == SORTER_ADDING)
        sorter_seal(sorter);
    while (exists == 0 && sorter_peek(sorter, &record)) {
        replace(&paths->key, record.key);
        do {
            replace(&paths->record, sorter_value_take(record.value, &exists, sizeof exists));
            sorter_pop(sorter);
        } while (sorter_peek(sorter, &record) && slice_equal(record.key, buf_slice(&paths->key)));
    }
    if (exists == 0 || sorter->scratch->error < 0)
        return false;
    recode(paths);
    paths->path = (const char *)paths->key.blob->data;
    paths->value = buf_slice(&paths->record);
    return true;
}
