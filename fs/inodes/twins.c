/* twins: copies of the pages that the kernel has of a file, as it was given them.
 *
 * Of a mapping the kernel writes back whole pages. Where processes of two mounts each lock a range
 * of one page and change it, each page has old bytes in the other's range. So once a range is
 * locked for writing while another mount locks the file, too, a page that is written back is
 * compared with its twin, and only what differs is written.
 *
 * When twins become too many, the kernel drops its pages, and their twins go behind that.
 *
 * Enters from locks/locks.c and the requests on open files; leaves to content/content.c. */
#include "inodes/inode.h"

#include <stdlib.h>

enum { TWIN_SIZE = 4096, TWINS_MAX = 8192, RUNS_MAX = 64, GAP_MAX = 15 };

struct twins {
    struct map pages;   /* by their number */
    struct map leaving; /* of pages that the kernel is dropping */
};

static void free_pages(struct map *pages)
{
    MAP_EACH(entry, pages)
    free(entry->value);
    map_free(pages);
    *pages = (struct map){0};
}

bool twins_begin(struct inode *inode)
{
    if (inode->twins || inode->content == NULL)
        return false;
    inode->twins = base_alloc(sizeof *inode->twins);
    inode_drop_pages(inode, 0, 0, NULL, NULL);
    return true;
}

void twins_end(struct inode *inode)
{
    if (inode->twins == NULL)
        return;
    free_pages(&inode->twins->pages);
    free_pages(&inode->twins->leaving);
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

void twins_zeroed(struct inode *inode, uint64_t first, uint64_t end)
{
    if (inode->twins == NULL)
        return;
    zero_pages(&inode->twins->pages, first, end);
    zero_pages(&inode->twins->leaving, first, end);
}

static uint8_t *twin_of(const struct twins *twins, uint64_t page)
{
    uint8_t *twin = map_get(&twins->pages, slice_of(&page, sizeof page));
    return twin ? twin : map_get(&twins->leaving, slice_of(&page, sizeof page));
}

/* Of a page that the kernel is given anew, and that may stay when the others are dropped. */
static uint8_t *twin_kept(struct twins *twins, uint64_t page)
{
    struct slice key = slice_of(&page, sizeof page);
    uint8_t *twin = map_get(&twins->pages, key);
    if (twin)
        return twin;
    const uint8_t *leaving = map_get(&twins->leaving, key);
    twin = base_alloc(TWIN_SIZE);
    if (leaving)
        memcpy(twin, leaving, TWIN_SIZE);
    map_put(&twins->pages, key, twin);
    return twin;
}

static void have_left(void *arg)
{
    struct inode *inode = arg;
    if (inode->twins)
        free_pages(&inode->twins->leaving);
}

static void make_room(struct inode *inode)
{
    struct twins *twins = inode->twins;
    if (twins->pages.count < TWINS_MAX || twins->leaving.count > 0)
        return;
    twins->leaving = twins->pages;
    twins->pages = (struct map){0};
    inode_drop_pages(inode, 0, 0, have_left, inode);
}

/* The part of `bytes` that lies in the page of `offset`. */
static struct slice in_one_page(uint64_t offset, struct slice bytes)
{
    return slice_of(bytes.data, min_size(bytes.size, TWIN_SIZE - offset % TWIN_SIZE));
}

static struct slice behind(struct slice bytes, struct slice part)
{
    return slice_of(bytes.data + part.size, bytes.size - part.size);
}

/* The kernel keeps each page that it reads, and of those that it writes the whole ones. */
static void take(struct twins *twins, uint64_t offset, struct slice bytes, bool read)
{
    while (bytes.size > 0) {
        struct slice part = in_one_page(offset, bytes);
        bool anew = read ? offset % TWIN_SIZE == 0 : part.size == TWIN_SIZE;
        uint64_t page = offset / TWIN_SIZE;
        uint8_t *twin = anew ? twin_kept(twins, page) : twin_of(twins, page);
        if (twin)
            memcpy(twin + offset % TWIN_SIZE, part.data, part.size);
        offset += part.size;
        bytes = behind(bytes, part);
    }
}

void twins_read(struct inode *inode, uint64_t offset, const struct iovec *iov, size_t count)
{
    if (inode->twins == NULL)
        return;
    make_room(inode);
    for (size_t i = 0; i < count; offset += iov[i++].iov_len)
        take(inode->twins, offset, slice_of(iov[i].iov_base, iov[i].iov_len), true);
    size_t used = offset % TWIN_SIZE;
    bool ends = used > 0 && offset == inode->content->view.attributes.size;
    uint8_t *last = ends ? twin_of(inode->twins, offset / TWIN_SIZE) : NULL;
    if (last)
        memset(last + used, 0, TWIN_SIZE - used);
}

void twins_written(struct inode *inode, uint64_t offset, struct slice bytes)
{
    if (inode->twins == NULL)
        return;
    make_room(inode);
    take(inode->twins, offset, bytes, false);
}

static size_t count_runs(struct slice part, const uint8_t *before)
{
    size_t runs = 0;
    for (size_t at = 0; at < part.size; at++)
        runs += part.data[at] != before[at] && (at == 0 || part.data[at - 1] == before[at - 1]);
    return runs;
}

/* Who has changed a page all over, as an array of counters, owns the few bytes between them, too.
 * Each run takes a hundred bytes in the log. */
static void write_differences(struct content *content, uint64_t offset, struct slice part,
                              const uint8_t *before)
{
    size_t gap = count_runs(part, before) > RUNS_MAX ? GAP_MAX : 0;
    for (size_t first = 0; first < part.size; first++) {
        if (part.data[first] == before[first])
            continue;
        size_t last = first;
        for (size_t at = first + 1; at < part.size && at <= last + gap + 1; at++)
            last = part.data[at] != before[at] ? at : last;
        content_write(content, offset + first, slice_of(part.data + first, last + 1 - first),
                      false);
        first = last;
    }
}

void twins_write_back(struct inode *inode, uint64_t offset, struct slice bytes)
{
    while (bytes.size > 0) {
        struct slice part = inode->twins ? in_one_page(offset, bytes) : bytes;
        const uint8_t *twin = inode->twins ? twin_of(inode->twins, offset / TWIN_SIZE) : NULL;
        if (twin)
            write_differences(inode->content, offset, part, twin + offset % TWIN_SIZE);
        else
            content_write(inode->content, offset, part, false);
        offset += part.size;
        bytes = behind(bytes, part);
    }
}
