/* extent_page_btree: a copy-on-write B-tree of immutable pages (wire/extent_page_format.h). The
 * root is in memory, and belongs in the file record. All other pages are read through the file's
 * page cache.
 *
 * Both trees of a file are sorted by a key in the form of an op id: the name of a chunk, or a file
 * offset as the sequence. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_EXTENT_PAGE_BTREE_H
#define TOYSTORE_FS_CORE_CHUNKS_EXTENT_PAGE_BTREE_H

#include "fs/core/chunks/extent_page_cache.h"

/* The in-memory root of a B-tree of extents or of chunk usage. A zeroed tree is empty. */
struct page_tree {
    struct blob *root; /* encoded entries of the root node; NULL: the tree is empty */
    /* levels below the root; 0: the root is the only leaf, and no page is stored */
    unsigned height;
    struct page_summary summary;
};

struct file_range {
    uint64_t offset, end;
};

void page_tree_free(struct page_tree *tree);
/* Copies the B-tree's root into `to`, which must be empty. */
void page_tree_copy(struct page_tree *to, const struct page_tree *from);
/* Replaces the B-tree's root by a copy of `rows`, its encoded entries, which must be valid. */
void page_tree_set(struct page_tree *tree, enum file_tree kind, unsigned height, struct slice rows);
/* Returns the number of child pages of the B-tree's root. The next function returns one of them. */
size_t page_tree_page_count(const struct page_tree *tree);
struct file_page page_tree_page(const struct page_tree *tree, size_t index);

/* ---- lookups. Each takes a hold, which may be NULL (chunks/extent_page_cache.h). ---- */

enum find_result {
    FIND_NOTHING,
    FIND_FOUND,
    FIND_UNKNOWN /* the lookup needs a page that is not in memory */
};

/* A file's B-tree, with the page cache and the hold (set of pinned pages) that lookups use. */
struct tree_reader {
    const struct page_tree *tree;
    struct page_cache *cache;
    struct page_hold *hold;
};

/* Finds the first extent that overlaps `range`, and does not trim it. With FIND_UNKNOWN, *ret_span
 * is the range of the missing page. */
enum find_result page_tree_extent(struct tree_reader reader, struct file_range range,
                                  struct file_extent *ret, struct file_range *ret_span);
/* Returns true if all pages that overlap `range` are in memory. Adds missing ones to reader.hold,
 * to be fetched. */
bool page_tree_cover(struct tree_reader reader, struct file_range range);
/* Sets *ret_end so that the file has no hole from `offset` to there; more data may follow. Needs
 * only pages with holes. Returns FIND_NOTHING if `offset` is in a hole. */
enum find_result page_tree_data_end(struct tree_reader reader, uint64_t offset, uint64_t *ret_end);
/* Returns the bytes of data in `range`, without holes. If a needed page is not in memory, the
 * result is an upper bound. */
uint64_t page_tree_bytes(struct tree_reader reader, struct file_range range);
/* Returns the end offset of the largest subtree at `offset` that both trees share, or `offset` if
 * the pages in memory show none. */
uint64_t page_tree_shared_end(struct tree_reader one, struct tree_reader other, uint64_t offset);
/* Finds the first leaf page that ends after `offset`, and has at least `score` adjoining extents
 * per MiB of data. */
enum find_result page_tree_scored_leaf(struct tree_reader reader, uint64_t offset, uint64_t score,
                                       struct file_page *ret);
/* Looks up how much of `chunk` the file uses, in the file's tree of chunk usage. */
enum find_result page_tree_usage(struct tree_reader reader, const struct op_id *chunk,
                                 struct chunk_usage *ret);

#endif
