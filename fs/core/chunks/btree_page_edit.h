/* btree_page_edit: applies sorted edits to a tree of pages (chunks/extent_page_btree.h), one range
 * of keys at a time. Each such *round* needs only a bounded number of pages in memory. It replaces
 * the pages that change, and their ancestors, and begins to upload the new ones. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_BTREE_PAGE_EDIT_H
#define TOYSTORE_FS_CORE_CHUNKS_BTREE_PAGE_EDIT_H

#include "fs/core/chunks/extent_page_btree.h"
#include "fs/core/chunks/segments.h"

/* A half-open range of B-tree keys: [from, until). */
struct key_range {
    struct op_id from, until;
};

struct op_id key_after_all(void);

/* Callbacks that describe the edits to one of a file's B-trees (extents or chunk usage). */
struct tree_edits {
    enum file_tree kind;
    bool (*touches)(void *arg, struct key_range range);
    /* Appends the rows of a leaf to `out`, with the edits in `range` applied. It may extend the
     * last row in `out`. */
    void (*apply)(void *arg, struct slice rows, struct key_range range, struct buf *out);
    void *arg;
};

/* Where and how page_edit_apply() stores new pages, and records the replaced ones. */
struct page_writer {
    struct fs *fs;
    struct page_cache *cache;
    struct outbox *outbox;
    /* True to write full B-trees. False while members of older releases must read the file: the
     * root of the extent tree then lists all leaves, and the usage tree is not stored. */
    bool is_indexed;
    /* limit on the new pages (`created`) that are put durably; later ones are not */
    size_t durable_max;
    struct segments *created;    /* output: the new pages, whose uploads have begun */
    struct piece_list *replaced; /* output: the pages that the B-tree no longer refers to */
    struct page_hold *fresh; /* pins the new pages in memory, because they cannot be fetched yet */
};

/* Shortens `range` to the keys that one page_edit_apply() can edit with a bounded number of pages,
 * and adds those pages to `hold`, to be fetched and pinned. */
void page_edit_plan(const struct page_tree *tree, struct page_cache *cache,
                    const struct tree_edits *edits, struct key_range *range,
                    struct page_hold *hold);
/* Applies the `edits` in a key range from page_edit_plan() to a B-tree whose pages are loaded. */
void page_edit_apply(struct page_tree *tree, const struct page_writer *writer,
                     const struct tree_edits *edits, struct key_range range);
/* Returns the maximum number of children of the root of a file's extent or chunk usage B-tree. */
size_t page_edit_root_max(const struct fs *fs);

#endif
