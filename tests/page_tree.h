/* page_tree: builds trees of pages and the records that refer to them, for tests that have no file
 * layer (wire/extent_page_format.h has the format). */
#ifndef TOYSTORE_TESTS_PAGE_TREE_H
#define TOYSTORE_TESTS_PAGE_TREE_H

#include "file_bytes.h"

/* Stores the value of `page`, which has no name yet, and returns its name. */
typedef struct op_id tree_store_fn(const struct file_page *page, struct slice value);

struct tree_shape {
    enum file_tree tree;
    unsigned height; /* of the roots */
    size_t leaf_rows, index_rows;
};

/* Stores a page with these rows, and appends its own row to `parent`. */
static inline void tree_add_page(struct buf *parent, enum file_tree tree, unsigned height,
                                 struct slice rows, tree_store_fn *store)
{
    struct buf value = {0};
    file_page_encode(&value, tree, height, rows);
    struct file_page page = {.rows = (uint32_t)(rows.size / file_row_size(tree, height)),
                             .checksum = hash64(buf_slice(&value)),
                             .tree = tree,
                             .height = height,
                             .summary = file_rows_summary(tree, height, rows)};
    page.page = store(&page, buf_slice(&value));
    file_index_put(parent, &page);
    buf_free(&value);
}

/* Stores a tree over the rows of its leaves, level by level, and appends its roots to `roots`. */
static inline void tree_build(struct buf *roots, struct tree_shape shape, struct slice rows,
                              tree_store_fn *store)
{
    struct buf below = {0};
    for (unsigned height = 0; height <= shape.height; height++) {
        struct buf level = {0};
        size_t size =
            file_row_size(shape.tree, height) * (height > 0 ? shape.index_rows : shape.leaf_rows);
        for (size_t at = 0; at < rows.size; at += size)
            tree_add_page(&level, shape.tree, height,
                          slice_of(rows.data + at, min_size(size, rows.size - at)), store);
        buf_free(&below);
        below = level;
        rows = buf_slice(&below);
    }
    buf_append(roots, rows.data, rows.size);
    buf_free(&below);
}

struct tree_record {
    const char *name;            /* NULL: it lists none */
    struct slice extents, roots; /* the roots as rows of an index page */
    bool is_flat;                /* then the roots must be extent leaves */
    unsigned notes;
};

static inline void tree_put_record(struct buf *out, struct tree_record record)
{
    size_t root_count = record.roots.size / FILE_INDEX_SIZE;
    file_put_number(out, file_record_format(!record.is_flat, false), 1);
    file_put_number(out, FILE_FLAG_SURE, 1);
    file_put_number(out, record.name != NULL, 2);
    file_put_number(out, record.extents.size / FILE_EXTENT_SIZE, 4);
    file_put_number(out, root_count, 4);
    file_put_number(out, 0, 4);
    file_put_op(out, &(struct op_id){0});
    if (!record.is_flat) {
        file_put_number(out, record.notes, 1);
        file_put_number(out, 0, 8);
    }
    if (record.name != NULL) {
        file_put_number(out, strlen(record.name), 2);
        buf_append(out, record.name, strlen(record.name));
    }
    buf_append(out, record.extents.data, record.extents.size);
    for (size_t i = 0; i < root_count; i++)
        buf_append(out, record.roots.data + i * FILE_INDEX_SIZE,
                   record.is_flat ? FILE_PAGE_SIZE : FILE_INDEX_SIZE);
}

#endif
