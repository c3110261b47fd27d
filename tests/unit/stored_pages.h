/* An oracle for large files in the store's double. It reads a file record and its pages without the
 * file layer, and checks what they say about each other. */
#ifndef TOYSTORE_TEST_STORED_PAGES_H
#define TOYSTORE_TEST_STORED_PAGES_H

#include "fs_calls.h"

#include "fs/core/chunks/chunk_id_list.h"
#include "wire/file_pieces.h"

#define PAGES_ROOM NAMES_RESERVED "/pages/"

struct stored_file {
    const struct map *versions;
    struct toystore_op id;
    struct file_pieces pieces;
    struct map keys;  /* of all its chunks and pages; for a chunk, the bytes that pages refer to */
    struct map names; /* the same by piece_key, which is quicker to make */
    size_t usage_count; /* rows of the usage tree */
    size_t paged_chunks, extents, pages;
    uint64_t paged_bytes;
    unsigned height; /* of the pages that the record refers to */
};

static inline uint64_t *stored_key(struct stored_file *file, const struct op_id *name, bool is_page)
{
    struct toystore_op op = op_to_public(*name);
    struct piece_key short_key = piece_key_of(&op, is_page);
    uint64_t *referenced = map_get(&file->names, slice_of(&short_key, sizeof short_key));
    if (referenced != NULL)
        return referenced;
    struct file_key key;
    (is_page ? page_key : chunk_key)(&key, &file->id, &op);
    referenced = base_alloc(sizeof *referenced);
    map_put(&file->keys, file_key_slice(&key), referenced);
    map_put(&file->names, slice_of(&short_key, sizeof short_key), referenced);
    return referenced;
}

static inline void stored_page_read(struct stored_file *file, const struct file_page *page)
{
    struct toystore_op op = op_to_public(page->page);
    struct file_key key;
    page_key(&key, &file->id, &op);
    const struct double_version *version = map_get(file->versions, file_key_slice(&key));
    assert_true(version != NULL && version->kind != TOYSTORE_TOMBSTONE);
    struct slice value = version != NULL ? blob_slice(version->value) : slice_of(NULL, 0);
    assert_true(file_page_fits(page, value) && hash64(value) == page->checksum);
    assert_null(map_get(&file->keys, file_key_slice(&key)));
    stored_key(file, &page->page, true);
    file->pages++;
    struct slice rows = file_page_rows(page, value);
    for (size_t i = 0; i < page->rows; i++) {
        if (page->height > 0) {
            struct file_page child = file_index_row(rows, i);
            stored_page_read(file, &child);
        } else if (page->tree == FILE_TREE_USAGE) {
            struct chunk_usage usage = file_usage_row(rows, i);
            assert_int_equal(*stored_key(file, &usage.chunk, false), usage.referenced);
            file->usage_count++;
        } else {
            struct file_extent extent = file_extent_row(rows, i);
            uint64_t *referenced = stored_key(file, &extent.chunk, false);
            file->paged_chunks += *referenced == 0;
            *referenced += extent.size;
            file->paged_bytes += extent.size;
            file->extents++;
        }
    }
}

/* Reads the only file record among `versions`, and its pages from the store. It is empty if there
 * is none. */
static inline struct stored_file stored_file_read(const struct map *versions)
{
    struct stored_file file = {.versions = &store.versions};
    MAP_EACH(entry, versions)
    {
        const struct double_version *version = entry->value;
        if (!begins(map_key(entry), FILES_ROOM) || version->kind == TOYSTORE_TOMBSTONE)
            continue;
        assert_true(op_none(&file.id));
        file.id = version->attributes.file;
        assert_int_equal(file_pieces_open(blob_slice(version->value), &file.pieces), 0);
    }
    struct file_page page;
    for (uint32_t i = 0; i < file.pieces.page_count; i++) {
        file_page_at(&file.pieces, i, &page);
        file.height = page.tree == FILE_TREE_EXTENTS ? page.height : file.height;
        stored_page_read(&file, &page);
    }
    assert_true(file.pieces.usage_page_count == 0 || file.usage_count == file.paged_chunks);
    struct file_extent extent;
    for (struct slice rows = file.pieces.extents;
         file_extent_take(&rows, file.pieces.patches.size, &extent) == 0; file.extents++)
        if (extent.chunk.sequence != 0)
            stored_key(&file, &extent.chunk, false);
    return file;
}

static inline void stored_file_free(struct stored_file *file)
{
    MAP_EACH(entry, &file->keys)
    {
        free(entry->value);
    }
    map_free(&file->keys);
    map_free(&file->names);
}

/* Returns true if a power cut would leave all chunks and pages of the file. */
static inline bool stored_file_is_durable(const struct stored_file *file)
{
    MAP_EACH(entry, &file->keys)
    {
        if (double_visible(map_get(&store.durable, map_key(entry))) == NULL)
            return false;
    }
    return true;
}

#endif
