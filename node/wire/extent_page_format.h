/* extent_page_format: the encoding of a large file's extent pages (protocol/chunks.md#pages).
 *
 * A file has up to two trees of immutable pages. The leaves of the *extent tree* are rows of
 * extents, in file order. The leaves of the *usage tree* have one row for each chunk of the extent
 * tree, in the order of their names. An *index page* has one row for each of its children, and the
 * file record has the rows of both roots. A reader that only needs the references of a file visits
 * every page, and takes the chunks from the leaves of the extent tree.
 *
 *     extent   see fs/core/chunks/file_record.h
 *     usage    12+8 chunk, u32 its size, u64 the sum of the sizes of its extents
 *     page     12+8 name, u32 rows, u64 checksum; in an index page or an indexed record also
 *              u8 tree, u8 height, u16 zero, 12+8 first, u64 end, bytes, count, score
 *
 * A leaf of the extent tree has only its rows. Every other page begins with u8 tree, u8 height,
 * five zeroes and 0xff, with which no extent begins. Numbers are little-endian. */
#ifndef TOYSTORE_WIRE_EXTENT_PAGE_FORMAT_H
#define TOYSTORE_WIRE_EXTENT_PAGE_FORMAT_H

#include "base/buf.h"
#include "base/byte_order.h"
#include "wire/types.h"

enum file_tree { FILE_TREE_EXTENTS, FILE_TREE_USAGE };

enum {
    FILE_EXTENT_SIZE = 48,
    FILE_USAGE_SIZE = 32,
    FILE_PAGE_SIZE = 32,  /* bytes of a page reference in a file record that is not indexed */
    FILE_INDEX_SIZE = 88, /* bytes of a page reference in an index page or an indexed record */
    FILE_PAGE_EXTENTS_MAX = 2048, /* most rows in a page of any kind */
    FILE_HEIGHT_MAX = 32
};

struct file_extent {
    uint64_t offset;    /* byte offset in the file */
    uint32_t size;      /* length in bytes; never 0 */
    uint32_t start;     /* byte offset in the chunk, or in the record's inline patch bytes */
    struct op_id chunk; /* chunk that holds the data; zero for the record's inline patch bytes */
    uint32_t chunk_size;
    uint64_t checksum; /* hash64 of the whole chunk */
};

struct chunk_usage {
    struct op_id chunk;
    uint32_t size;
    uint64_t referenced; /* total size in bytes of the extents that use the chunk; never 0 */
};

/* Totals of the leaves below a page. All zero if unknown, as in a record that is not indexed. */
struct page_summary {
    /* Lowest key below the page: the first chunk's id in the chunk usage tree, or the first file
     * offset, in `sequence`, in the extent tree. */
    struct op_id first;
    uint64_t end;   /* file offset at which the last extent ends; 0 in the usage tree */
    uint64_t bytes; /* total size of the extents or, in the usage tree, of the chunks */
    uint64_t count; /* number of extents or, in the usage tree, of chunks */
    /* Extent tree: the fragmentation of the worst leaf, in adjoining extents per MiB of data. Chunk
     * usage tree: the unreferenced bytes of the chunks that are less than half in use. */
    uint64_t score;
};

struct file_page {
    struct op_id page;
    uint32_t rows;
    uint64_t checksum; /* hash64 of the encoded page */
    enum file_tree tree;
    unsigned height; /* height in the tree; 0 for a leaf */
    struct page_summary summary;
};

struct op_id file_op_at(const uint8_t *bytes);

/* Returns true if a chunk is *sparse*: less than half of its `size` bytes are in use (`live`). */
static inline bool chunk_is_sparse(uint64_t size, uint64_t live)
{
    return live < size - size / 2;
}

/* ---- rows ---- */

/* Decodes and removes the first of `extents`. One without a chunk must lie within the record's
 * `patch_size` inline bytes. Returns 0 or -EBADMSG. */
int file_extent_take(struct slice *extents, size_t patch_size, struct file_extent *ret);
/* Decodes extent `index` of a leaf page of a file's extent tree, without any checks. The next two
 * functions do the same for a chunk usage leaf and an index page. */
struct file_extent file_extent_row(struct slice rows, size_t index);
struct chunk_usage file_usage_row(struct slice rows, size_t index);
struct file_page file_index_row(struct slice rows, size_t index);
/* Returns true if a file tree's child pointers are valid, in order, and of one tree and height. */
bool file_index_is_valid(struct slice rows);

/* Returns the offset at which a row of the extent tree ends, in a page of this height. */
static inline uint64_t file_row_end(struct slice rows, unsigned height, size_t index)
{
    if (height > 0)
        return load_le(rows.data + index * FILE_INDEX_SIZE + 56, 8);
    const uint8_t *row = rows.data + index * FILE_EXTENT_SIZE;
    return load_le(row, 8) + load_le(row + 8, 4);
}

/* Returns true if `next` follows `extent` both in the file and in their chunk. */
static inline bool file_extent_continues(const struct file_extent *extent,
                                         const struct file_extent *next)
{
    return extent->offset + extent->size == next->offset &&
           extent->start + extent->size == next->start &&
           op_id_equal(&extent->chunk, &next->chunk) && extent->chunk_size == next->chunk_size &&
           extent->checksum == next->checksum;
}

/* Appends one encoded extent to `out`. The next two functions append a row of a chunk usage leaf
 * and of an index page. */
void file_extent_put(struct buf *out, const struct file_extent *extent);
void file_usage_put(struct buf *out, const struct chunk_usage *usage);
void file_index_put(struct buf *out, const struct file_page *page);
/* Appends the short reference to `page`, FILE_PAGE_SIZE bytes, for a file record with a flat list
 * of pages instead of trees. */
void file_page_put(struct buf *out, const struct file_page *page);

/* ---- pages ---- */

size_t file_row_size(enum file_tree tree, unsigned height);
/* Returns the encoded size in bytes of a page of a file's extent or usage tree. */
size_t file_page_size(const struct file_page *page);
/* Appends an encoded page of a file's extent or usage tree: its header, if any, and `rows`. */
void file_page_encode(struct buf *out, enum file_tree tree, unsigned height, struct slice rows);
/* Validates an encoded page of a file's extent or usage tree, and describes it in *ret, except for
 * its name and checksum. Returns 0 or -EBADMSG. */
int file_page_describe(struct slice value, struct file_page *ret);
/* Returns true if `value` is well-formed and agrees with `page`, the row that refers to it. Does
 * not compare the checksum. */
bool file_page_fits(const struct file_page *page, struct slice value);
/* Returns a file tree page's rows: `value`, which must pass file_page_fits(), minus its header. */
struct slice file_page_rows(const struct file_page *page, struct slice value);
/* Returns the range and totals of any number of valid rows of a file's extent or usage tree. */
struct page_summary file_rows_summary(enum file_tree tree, unsigned height, struct slice rows);

#endif
