/* The sorted names of a directory, from the index in name order (vfs_list_sorted.h). The positions
 * of that index have the order of the texts of s3_directory_text(), so a load seeks to its first
 * name.
 *
 * A caller may use only a few names of a batch, because it skips a common prefix or fills its page
 * from a subdirectory. So a batch has at most NAMES_PER_SEEK names for each one that was taken from
 * the batch before, and a page costs in proportion to its items, whatever lies between them. */
#include "s3/bucket/directory_listing_priv.h"

#include "vfs/vfs_list_sorted.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

enum {
    NAMES_PER_SEEK = 32,         /* reading this many names costs about as much as a request */
    TEXT_SIZE_MAX = NAME_MAX + 1 /* a directory's name and "/" */
};

struct load {
    struct s3_directory *directory;
    vfs_done_fn *done;
    void *arg;
};

enum s3_sorted_next s3_directory_index_next(struct s3_directory *directory, const char *after,
                                            const char **ret_name)
{
    struct s3_index_batch *batch = &directory->index;
    while (batch->passed < batch->count && strcmp(batch->texts[batch->passed], after) <= 0)
        batch->passed++;
    if (batch->passed == batch->count)
        return batch->is_last || strlen(directory->start) > NAME_MAX ? S3_SORTED_END
                                                                     : S3_SORTED_UNKNOWN;
    *ret_name = batch->texts[batch->passed];
    batch->taken += *ret_name != batch->last_taken;
    batch->last_taken = *ret_name;
    return S3_SORTED_FOUND;
}

static void batch_fill(struct s3_directory *directory, const struct vfs_result *page)
{
    struct s3_index_batch *batch = &directory->index;
    arena_free(&batch->arena);
    *batch = (struct s3_index_batch){.is_last = page->next == 0, .unlisted = batch->unlisted};
    batch->end = arena_copy(&batch->arena, page->bytes);
    batch->texts = arena_alloc(&batch->arena, (page->count + 1) * sizeof *batch->texts);
    for (size_t i = 0; i < page->count; i++) {
        const struct vfs_entry *entry = &page->entries[i];
        const char *text =
            s3_directory_text(directory, &batch->arena, entry->name, entry->attr.st_mode);
        if (text)
            batch->texts[batch->count++] = text;
    }
    batch->unlisted += page->count - batch->count;
    s3_directory_count_scanned(page->count);
}

static void load_on_listed(void *arg, const struct vfs_result *page)
{
    struct load load = *(struct load *)arg;
    struct vfs_result result = {0};
    free(arg);
    if (page->error == 0)
        batch_fill(load.directory, page);
    else if (page->error == -EOPNOTSUPP)
        load.directory->index.is_unavailable = true;
    else
        result = (struct vfs_result){.error = page->error, .why = page->why};
    load.done(load.arg, &result);
}

void s3_directory_index_load(struct s3_directory *directory, const char *after, size_t wanted,
                             vfs_done_fn *done, void *arg)
{
    const struct s3_index_batch *batch = &directory->index;
    /* One byte more than a text can have compares with every text as all of `after` does. */
    uint8_t behind[TEXT_SIZE_MAX + 2];
    size_t size = strnlen(after, TEXT_SIZE_MAX + 1);
    memcpy(behind, after, size);
    behind[size] = 1; /* the position of a version list continues its text with a NUL */
    struct vfs_sorted_range range = {.from = slice_of(behind, size + 1),
                                     .prefix = slice_str(directory->start)};
    if (slice_compare(batch->end, range.from) > 0)
        range.from = batch->end;
    /* Adding the unlisted entries doubles the batches within a long run of them. */
    range.limit = min_size(wanted, NAMES_PER_SEEK * max_size(batch->taken, 1)) + batch->unlisted;
    struct load load = {directory, done, arg};
    vfs_list_sorted(directory->node, &range, load_on_listed, base_copy(&load, sizeof load));
}

void s3_directory_index_close(struct s3_directory *directory)
{
    arena_free(&directory->index.arena);
    directory->index = (struct s3_index_batch){0};
}
