/* extent_page_walk: lists the pages of a version of a file, and the chunks that they refer to, a
 * batch at a time. It leaves out the top layer. A page is listed in an earlier batch than anything
 * below it.
 */
#ifndef TOYSTORE_FS_CORE_CHUNKS_EXTENT_PAGE_WALK_H
#define TOYSTORE_FS_CORE_CHUNKS_EXTENT_PAGE_WALK_H

#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/chunk_id_list.h"

enum page_walk_scope { WALK_ALL, WALK_UNSYNCED /* skips pages known to be durable */ };

struct page_walk;

struct page_walk *page_walk_new(struct fs *fs, const struct extent_map *map,
                                enum page_walk_scope scope);
/* Frees the walk. Accepts NULL. No page_walk_next() may be in progress. */
void page_walk_free(struct page_walk *walk);
bool page_walk_is_over(const struct page_walk *walk);
/* Appends the file's next batch of pages and chunks to `ret`. Returns true if that needed no fetch;
 * otherwise calls `done` with 0 or an error of page_hold_fetch(). The walk can go on after an
 * error, but skips the subtrees of unreadable pages. */
bool page_walk_next(struct page_walk *walk, struct piece_list *ret, waitq_fn *done, void *arg);
/* Marks the pages that the walk has listed as durable, so that WALK_UNSYNCED skips them. */
void page_walk_note_durable(struct page_walk *walk);

#endif
