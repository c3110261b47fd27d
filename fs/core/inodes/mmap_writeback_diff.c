/* mmap_writeback_diff: copies ("twins") of a file's pages, as the kernel received them.
 *
 * The kernel writes back whole pages of a mapping. If processes on two mounts lock and change
 * different ranges of one page, each page has old bytes in the other's range. So once a range is
 * write-locked while another mount also locks the file, a written-back page is compared with its
 * twin, and only the differences are written.
 *
 * At TWINS_MAX twins, the kernel's pages are invalidated, and their twins are freed afterwards. */
#include "fs/core/inodes/inode_mount_handover.h"

#include <stdlib.h>

enum { TWIN_SIZE = 4096, TWINS_MAX = 8192, RUNS_MAX = 64, GAP_MAX = 15 };

struct page_diff {
    struct map pages;    /* copies of the kernel's pages, by page number */
    struct map evicting; /* copies of the pages that the kernel is dropping */
};

bool page_diff_begin(struct inode *inode)
{
    if (inode->twins || inode->content == NULL)
        return false;
    inode->twins = base_alloc(sizeof *inode->twins);
    inode_drop_pages(inode, 0, 0, NULL, NULL);
    return true;
}

void page_diff_end(struct inode *inode)
{
    if (inode->twins == NULL)
        return;
    map_free_with_values(&inode->twins->pages);
    map_free_with_values(&inode->twins->evicting);
    free(inode->twins);
    inode->twins = NULL;
}

static void zero_pages(struct map *pages, uint64_t first, uint64_t end)
{
    MAP_EACH(entry, pages)
    {
        uint64_t page;
        memcpy(&page, map_key(entry).data, sizeof page);
        uint64_t from = max_u64(first, page * TWIN_SIZE), to = min_u64(end, (page + 1) * TWIN_SIZE);
        if (from < to)
            memset((uint8_t *)entry->value + from % TWIN_SIZE, 0, to - from);
    }
}

void page_diff_note_zeroed(struct inode *inode, uint64_t first, uint64_t end)
{
    if (inode->twins == NULL)
        return;
    zero_pages(&inode->twins->pages, first, end);
    zero_pages(&inode->twins->evicting, first, end);
}

static uint8_t *twin_of(const struct page_diff *twins, uint64_t page)
{
    uint8_t *twin = map_get(&twins->pages, slice_of(&page, sizeof page));
    return twin ? twin : map_get(&twins->evicting, slice_of(&page, sizeof page));
}

/* Returns the twin of a page that the kernel receives anew, creating it if needed. The twin
 * outlives an invalidation in progress, because the page may too. */
static uint8_t *twin_get_or_create(struct page_diff *twins, uint64_t page)
{
    struct slice key = slice_of(&page, sizeof page);
    uint8_t *twin = map_get(&twins->pages, key);
    if (twin)
        return twin;
    const uint8_t *evicting = map_get(&twins->evicting, key);
    twin = base_alloc(TWIN_SIZE);
    if (evicting)
        memcpy(twin, evicting, TWIN_SIZE);
    map_put(&twins->pages, key, twin);
    return twin;
}

static void evict_on_pages_dropped(void *arg)
{
    struct inode *inode = arg;
    if (inode->twins)
        map_free_with_values(&inode->twins->evicting);
}

static void evict_if_full(struct inode *inode)
{
    struct page_diff *twins = inode->twins;
    if (twins->pages.count < TWINS_MAX || twins->evicting.count > 0)
        return;
    twins->evicting = twins->pages;
    twins->pages = (struct map){0};
    inode_drop_pages(inode, 0, 0, evict_on_pages_dropped, inode);
}

/* Returns the leading part of `bytes`, which start at `offset`, up to the next page boundary. */
static struct slice in_one_page(uint64_t offset, struct slice bytes)
{
    return slice_of(bytes.data, min_size(bytes.size, TWIN_SIZE - offset % TWIN_SIZE));
}

static struct slice slice_after(struct slice bytes, struct slice part)
{
    return slice_of(bytes.data + part.size, bytes.size - part.size);
}

/* Copies `bytes` into the twins (page copies) at `offset`. The kernel caches every page that it
 * reads but only whole pages that it writes, so a partial write updates existing twins only. */
static void update_twins(struct page_diff *twins, uint64_t offset, struct slice bytes, bool read)
{
    while (bytes.size > 0) {
        struct slice part = in_one_page(offset, bytes);
        bool creates = read ? offset % TWIN_SIZE == 0 : part.size == TWIN_SIZE;
        uint64_t page = offset / TWIN_SIZE;
        uint8_t *twin = creates ? twin_get_or_create(twins, page) : twin_of(twins, page);
        if (twin)
            memcpy(twin + offset % TWIN_SIZE, part.data, part.size);
        offset += part.size;
        bytes = slice_after(bytes, part);
    }
}

void page_diff_note_read(struct inode *inode, uint64_t offset, const struct iovec *iov,
                         size_t count)
{
    if (inode->twins == NULL)
        return;
    evict_if_full(inode);
    for (size_t i = 0; i < count; offset += iov[i++].iov_len)
        update_twins(inode->twins, offset, slice_of(iov[i].iov_base, iov[i].iov_len), true);
    size_t used = offset % TWIN_SIZE;
    bool ends = used > 0 && offset == inode->content->view.attributes.size;
    uint8_t *last = ends ? twin_of(inode->twins, offset / TWIN_SIZE) : NULL;
    if (last)
        memset(last + used, 0, TWIN_SIZE - used);
}

void page_diff_note_write(struct inode *inode, uint64_t offset, struct slice bytes)
{
    if (inode->twins == NULL)
        return;
    evict_if_full(inode);
    update_twins(inode->twins, offset, bytes, false);
}

static size_t count_runs(struct slice part, const uint8_t *before)
{
    size_t runs = 0;
    for (size_t at = 0; at < part.size; at++)
        runs += part.data[at] != before[at] && (at == 0 || part.data[at - 1] == before[at - 1]);
    return runs;
}

/* Writes to `content` only the runs of bytes in `part` that differ from `before`. Each run costs
 * about 100 bytes in the log. So a page with very many runs, such as an array of counters, is
 * assumed to belong to the writer, and short gaps are written too. */
static void write_differences(struct content *content, uint64_t offset, struct slice part,
                              const uint8_t *before, unsigned how)
{
    size_t gap = count_runs(part, before) > RUNS_MAX ? GAP_MAX : 0;
    for (size_t first = 0; first < part.size; first++) {
        if (part.data[first] == before[first])
            continue;
        size_t last = first;
        for (size_t at = first + 1; at < part.size && at <= last + gap + 1; at++)
            last = part.data[at] != before[at] ? at : last;
        content_write(content, offset + first, slice_of(part.data + first, last + 1 - first), how);
        first = last;
    }
}

void page_diff_write_back(struct inode *inode, uint64_t offset, struct slice bytes, unsigned how)
{
    while (bytes.size > 0) {
        struct slice part = inode->twins ? in_one_page(offset, bytes) : bytes;
        const uint8_t *twin = inode->twins ? twin_of(inode->twins, offset / TWIN_SIZE) : NULL;
        if (twin)
            write_differences(inode->content, offset, part, twin + offset % TWIN_SIZE, how);
        else
            content_write(inode->content, offset, part, how);
        offset += part.size;
        bytes = slice_after(bytes, part);
    }
}

void page_diff_state(struct state_io *io, struct inode *inode)
{
    if (state_number(io, inode->twins != NULL) == 0)
        return;
    if (inode->twins && !state_is_read(io)) {
        state_count(io, inode->twins->pages.count);
        MAP_EACH(entry, &inode->twins->pages)
        {
            uint64_t page;
            memcpy(&page, map_key(entry).data, sizeof page);
            state_number(io, page);
            state_bytes(io, slice_of(entry->value, TWIN_SIZE));
        }
        return;
    }
    inode->twins = base_alloc(sizeof *inode->twins);
    for (size_t count = state_count(io, 0); count > 0; count--) {
        uint64_t page = state_number(io, 0);
        struct slice bytes = state_bytes(io, slice_of(NULL, 0));
        if (state_require(io, bytes.size == TWIN_SIZE))
            memcpy(twin_get_or_create(inode->twins, page), bytes.data, TWIN_SIZE);
    }
}
