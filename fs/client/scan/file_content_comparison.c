/* Compares the contents of files; see file_content_comparison.h. */
#include "client/scan/file_content_comparison.h"

#include "base/hash.h"
#include "client/files/file_extents.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

enum { READ_SIZE = 1 << 20, BLOCK_SIZE = 4096 };

enum relation {
    RELATION_SHARED,  /* both files have the range in the same chunk */
    RELATION_UNKNOWN, /* both files have data in the range, which must be read to compare it */
    RELATION_NEW      /* the old file has no data in the range */
};

struct span {
    uint64_t offset, size;
    enum relation relation;
};

struct range_walk {
    struct opened new, old;
    uint8_t *new_bytes, *old_bytes;
    range_fn *visit;
    void *arg;
};

static uint64_t size_of(struct opened file)
{
    return (uint64_t)file.reply->attr.st_size;
}

/* Like file_extent_at(). A failure stops the run if the extent is `needed`. */
static int extent_at(struct opened file, uint64_t offset, bool needed, struct vfs_extent *ret)
{
    struct reply reply = {0};
    int found = file_extent_at(&file.scanned->io, file.reply->file, offset, &reply, ret);
    if (found < 0 && needed)
        scanned_tree_wait(file.scanned, &reply, &file.scanned->tree, file.entry);
    else if (found < 0)
        scanned_tree_try(file.scanned, &reply);
    reply_clear(&reply);
    return found;
}

static bool must_be_readable(struct opened old)
{
    return old.scanned->damage == DAMAGE_STOPS_COMPARISON;
}

/* Finds the next data of the new file that lies in one extent of either file. */
static bool next_piece(const struct range_walk *walk, uint64_t offset, struct span *ret)
{
    struct vfs_extent new, old;
    if (extent_at(walk->new, offset, true, &new) <= 0)
        return false;
    *ret = (struct span){new.offset, new.size, RELATION_NEW};
    if (walk->old.reply == NULL || walk->old.reply->file == NULL ||
        extent_at(walk->old, new.offset, must_be_readable(walk->old), &old) <= 0)
        return true;
    if (old.offset > new.offset) {
        ret->size = min_u64(new.size, old.offset - new.offset);
        return true;
    }
    bool shared = !op_none(&new.chunk) && op_equal(&new.chunk, &old.chunk) &&
                  new.start == old.start && new.checksum == old.checksum;
    ret->size = min_u64(new.size, old.size);
    ret->relation = shared ? RELATION_SHARED : RELATION_UNKNOWN;
    return true;
}

/* Like next_piece(), but joins adjacent pieces of one relation. */
static bool next_span(const struct range_walk *walk, uint64_t offset, struct span *ret)
{
    struct span next;
    if (!next_piece(walk, offset, ret))
        return false;
    uint64_t most = ret->relation == RELATION_SHARED ? UINT64_MAX : READ_SIZE;
    while (ret->size < most && next_piece(walk, ret->offset + ret->size, &next) &&
           next.offset == ret->offset + ret->size && next.relation == ret->relation)
        ret->size += next.size;
    ret->size = min_u64(ret->size, most);
    return true;
}

/* Reads a range of data into *buffer. Returns NULL if that fails and the range is not `needed`. */
static const uint8_t *read_span(struct opened file, struct span span, uint8_t **buffer, bool needed)
{
    struct reply reply = {0};
    if (size_of(file) <= VFS_SMALL_MAX)
        return (const uint8_t *)file.reply->text + span.offset;
    if (*buffer == NULL)
        *buffer = base_realloc(NULL, min_u64(size_of(file), READ_SIZE));
    vfs_read(file.reply->file, span.offset, *buffer, span.size, reply_store, &reply);
    if (needed)
        scanned_tree_wait(file.scanned, &reply, &file.scanned->tree, file.entry);
    bool complete = scanned_tree_try(file.scanned, &reply) == 0 && reply.size == span.size;
    assert(complete || !needed);
    reply_clear(&reply);
    return complete ? *buffer : NULL;
}

static bool block_is_equal(const uint8_t *a, const uint8_t *b, uint64_t at, uint64_t size)
{
    return memcmp(a + at, b + at, min_u64(BLOCK_SIZE, size - at)) == 0;
}

static bool visit_span(struct range_walk *walk, struct span span)
{
    if (span.relation == RELATION_SHARED)
        return walk->visit(walk->arg, span.offset, span.size, NULL);
    const uint8_t *new = read_span(walk->new, span, &walk->new_bytes, true);
    const uint8_t *old = NULL;
    if (span.relation != RELATION_NEW)
        old = read_span(walk->old, span, &walk->old_bytes, must_be_readable(walk->old));
    if (old == NULL)
        return walk->visit(walk->arg, span.offset, span.size, new);
    for (uint64_t at = 0, end; at < span.size; at = end) {
        bool equal = block_is_equal(new, old, at, span.size);
        end = at + BLOCK_SIZE;
        while (end < span.size && block_is_equal(new, old, end, span.size) == equal)
            end += BLOCK_SIZE;
        end = min_u64(end, span.size);
        if (!walk->visit(walk->arg, span.offset + at, end - at, equal ? NULL : new + at))
            return false;
    }
    return true;
}

bool ranges_walk(struct opened new, struct opened old, uint64_t offset, range_fn *visit, void *arg)
{
    struct range_walk walk = {.new = new, .old = old, .visit = visit, .arg = arg};
    struct span span;
    bool goes_on = true;
    for (; goes_on && next_span(&walk, offset, &span); offset = span.offset + span.size)
        goes_on = visit_span(&walk, span);
    free(walk.new_bytes);
    free(walk.old_bytes);
    return goes_on;
}

static bool count_if_equal(void *arg, uint64_t offset, uint64_t size, const uint8_t *bytes)
{
    (void)offset;
    *(uint64_t *)arg += size;
    return bytes == NULL;
}

/* Returns UINT64_MAX if it is unknown. */
static uint64_t data_size_of(struct opened old)
{
    uint64_t size = 0;
    int found;
    for (struct vfs_extent extent = {0};
         (found = extent_at(old, extent.offset + extent.size, must_be_readable(old), &extent)) > 0;)
        size += extent.size;
    return found < 0 ? UINT64_MAX : size;
}

bool ranges_are_equal(struct opened new, struct opened old)
{
    uint64_t equal_size = 0;
    if (new.reply->file == NULL || old.reply->file == NULL || size_of(new) != size_of(old))
        return false;
    if (size_of(new) <= VFS_SMALL_MAX) /* its holes depend on how it is stored */
        return memcmp(new.reply->text, old.reply->text, size_of(new)) == 0;
    return ranges_walk(new, old, 0, count_if_equal, &equal_size) && equal_size == data_size_of(old);
}

uint64_t ranges_fingerprint(struct opened file)
{
    uint64_t hash = size_of(file);
    uint8_t *buffer = NULL;
    if (file.reply->file == NULL)
        return 0;
    if (size_of(file) <= VFS_SMALL_MAX)
        return hash64(slice_of(file.reply->text, size_of(file)));
    int found;
    bool needed = file.scanned->damage != DAMAGE_HIDES;
    for (struct vfs_extent extent = {0};
         (found = extent_at(file, extent.offset + extent.size, needed, &extent)) > 0;) {
        uint64_t numbers[] = {extent.offset, extent.size, extent.start, extent.checksum};
        if (op_none(&extent.chunk)) { /* a patch, which is in memory */
            struct span span = {extent.offset, min_u64(extent.size, READ_SIZE), RELATION_NEW};
            numbers[2] = 0;
            numbers[3] = hash64(slice_of(read_span(file, span, &buffer, true), span.size));
        }
        hash = hash64_seeded(slice_of(numbers, sizeof numbers), hash);
    }
    free(buffer);
    return found < 0 ? 0 : hash;
}
