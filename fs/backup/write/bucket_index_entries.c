/* The stamps of buckets; see bucket_index_entries.h. */
#include "backup/write/bucket_index_entries.h"

#include "backup/format/format.h"
#include "vfs/xattr_array.h"

#include <stdlib.h>

/* An older release takes the names for deleted paths, and with this prefix they name no file. */
#define STAMP_PREFIX ("/" BACKUP_RESERVED "/")

struct old_stamp {
    struct row row;
    uint64_t position;
};

bool bucket_stamp_parse(const char *name, struct bucket_stamp_name *ret)
{
    if (strncmp(name, STAMP_PREFIX, strlen(STAMP_PREFIX)) != 0)
        return false;
    const char *bucket = name + strlen(STAMP_PREFIX), *key = strstr(bucket, "//");
    if (key == NULL)
        return false;
    *ret = (struct bucket_stamp_name){.bucket = slice_of(bucket, (size_t)(key - bucket))};
    key += 2;
    const char *id = strstr(key, "//");
    if (id == NULL)
        return *key == '\0';
    ret->key = slice_of(key, (size_t)(id - key));
    return id != key && version_id_parse(id + 2, &ret->id);
}

void bucket_stamps_begin(struct bucket_stamps *stamps, struct row_table *old)
{
    *stamps = (struct bucket_stamps){.old = old, .cursor.rows = old};
    path_sorter_init(&stamps->renewed, old->scratch, PATHS_PARENTS_FIRST);
}

static void append_text(struct buf *buf, const char *text)
{
    buf_append(buf, text, strlen(text) + 1);
    buf->size--; /* the NUL stays behind the end */
}

void bucket_stamps_seek(struct bucket_stamps *stamps, const char *bucket, const char *key)
{
    struct row_cursor *at = &stamps->cursor;
    const char *parts[] = {STAMP_PREFIX, bucket, "//", key ? key : "", key ? "//" : ""};
    map_free_with_values(&stamps->of_key);
    stamps->name.size = 0;
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        append_text(&stamps->name, parts[i]);
    const char *name = (const char *)stamps->name.blob->data;
    size_t size = stamps->name.size;
    for (row_cursor_seek(at, name);
         at->row != NULL && strncmp(at->path, name, size) == 0 && (key || at->path[size] == '\0');
         row_cursor_next(at)) {
        struct old_stamp old = {*at->row, at->position};
        if (old.row.is_known)
            map_put(&stamps->of_key, slice_str(at->path + size), base_copy(&old, sizeof old));
    }
}

static struct slice text_of(const struct version_id *id, char text[VERSION_ID_TEXT_SIZE])
{
    text[0] = '\0';
    if (id != NULL)
        version_id_format(id, text);
    return slice_str(text);
}

const struct stamp *bucket_stamps_get(const struct bucket_stamps *stamps,
                                      const struct version_id *id)
{
    char text[VERSION_ID_TEXT_SIZE];
    const struct old_stamp *old = map_get(&stamps->of_key, text_of(id, text));
    return old != NULL ? &old->row.known : NULL;
}

struct stamp bucket_stamps_renew(struct bucket_stamps *stamps, const struct version_id *id,
                                 struct stamp stamp)
{
    char text[VERSION_ID_TEXT_SIZE];
    struct old_stamp *old = map_remove(&stamps->of_key, text_of(id, text));
    struct stamp known = old != NULL ? old->row.known : (struct stamp){0};
    size_t size = stamps->name.size;
    if (old != NULL)
        row_table_store(stamps->old, old->position, &(struct row){.is_known = false});
    append_text(&stamps->name, text);
    path_sorter_put(&stamps->renewed, buf_slice(&stamps->name), BYTES_OF(stamp));
    stamps->name.size = size;
    free(old);
    return known;
}

void bucket_stamps_doubt_key(struct bucket_stamps *stamps)
{
    MAP_VALUES (struct old_stamp, old, &stamps->of_key) {
        old->row.is_candidate = true;
        row_table_store(stamps->old, old->position, &old->row);
    }
}

void bucket_stamps_finish(struct bucket_stamps *stamps)
{
    row_cursor_end(&stamps->cursor);
    row_table_free(stamps->old);
    while (path_sorter_next(&stamps->renewed)) {
        struct row row = {.is_known = true};
        sorter_value_take(stamps->renewed.value, &row.known, sizeof row.known);
        row_table_append(stamps->old, stamps->renewed.path, &row);
    }
    path_sorter_clear(&stamps->renewed);
    map_free_with_values(&stamps->of_key);
    buf_free(&stamps->name);
}
