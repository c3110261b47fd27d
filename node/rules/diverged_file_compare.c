/* Compares two diverged versions of one file; see diverged_file_compare.h. */
#include "rules/diverged_file_compare.h"

#include "rules/content_version.h"
#include "wire/file_pieces.h"

#include <sys/stat.h>

static bool begins_with(struct slice whole, struct slice start)
{
    return whole.size >= start.size && slice_equal(slice_of(whole.data, start.size), start);
}

/* The part of a record's own extents that is still to be compared. */
struct extent_reader {
    struct file_pieces pieces;
    struct file_extent extent; /* the current extent; its size is 0 after the last one */
};

static void reader_skip(struct extent_reader *reader, uint32_t size)
{
    reader->extent.offset += size;
    reader->extent.start += size;
    reader->extent.size -= size;
    if (reader->extent.size == 0)
        file_extent_take(&reader->pieces.extents, reader->pieces.patches.size, &reader->extent);
}

static bool readers_agree(const struct extent_reader *a, const struct extent_reader *b,
                          uint32_t size)
{
    const struct file_extent *x = &a->extent, *y = &b->extent;
    if (size == 0 || x->offset != y->offset || (x->chunk.sequence == 0) != (y->chunk.sequence == 0))
        return false;
    if (x->chunk.sequence != 0)
        return x->checksum == y->checksum && x->chunk_size == y->chunk_size && x->start == y->start;
    return memcmp(a->pieces.patches.data + x->start, b->pieces.patches.data + y->start, size) == 0;
}

/* Returns true if the extent tree of `whole` has the roots of that of `start`, and any others lie
 * beyond `start_size`. Equal checksums mean equal subtrees. A root that an append has rewritten
 * cannot be told from one with other changes. Flat rows have no offsets, so two flat records are
 * compared without them. */
static bool roots_begin_with(const struct file_pieces *whole, const struct file_pieces *start,
                             uint64_t start_size)
{
    uint32_t count = whole->page_count - whole->usage_page_count;
    uint32_t start_count = start->page_count - start->usage_page_count;
    struct file_page x, y;
    if (count < start_count)
        return false;
    for (uint32_t i = 0; i < start_count; i++) {
        file_page_at(whole, i, &x);
        file_page_at(start, i, &y);
        if (x.checksum != y.checksum || x.rows != y.rows || x.height != y.height)
            return false;
    }
    if (count == start_count || (!whole->is_indexed && !start->is_indexed))
        return true;
    file_page_at(whole, start_count, &x);
    return x.summary.first.sequence >= start_size;
}

static bool record_begins_with(const struct version *whole, const struct version *start)
{
    struct extent_reader a = {0}, b = {0};
    if (file_pieces_open(whole->value, &a.pieces) != 0 ||
        file_pieces_open(start->value, &b.pieces) != 0 ||
        !roots_begin_with(&a.pieces, &b.pieces, start->attributes.size))
        return false;
    for (uint32_t size = 0;;) {
        reader_skip(&a, size);
        reader_skip(&b, size);
        if (b.extent.size == 0)
            break;
        size = a.extent.size < b.extent.size ? a.extent.size : b.extent.size;
        if (!readers_agree(&a, &b, size))
            return false;
    }
    return b.pieces.extents.size == 0 && whole->attributes.size >= start->attributes.size &&
           (a.extent.size == 0 || a.extent.offset >= start->attributes.size);
}

static bool has_more_writes(const struct version *one, const struct version *other)
{
    uint32_t lead = (content_version_of(&one->attributes) + CONTENT_VERSION_MASK -
                     content_version_of(&other->attributes)) %
                    CONTENT_VERSION_MASK;
    return lead > 0 && lead <= CONTENT_VERSION_MASK / 2;
}

bool fork_file_includes(const struct version *one, const struct version *other)
{
    if (one->kind != other->kind)
        return false;
    if (one->kind == TOYSTORE_FILE)
        return begins_with(one->value, other->value) &&
               (one->value.size == other->value.size || has_more_writes(one, other));
    return one->kind == TOYSTORE_INTERNAL && record_begins_with(one, other) &&
           (one->attributes.size == other->attributes.size || has_more_writes(one, other));
}

/* A chmod, link or rename keeps the old mtime. A touch does not, so only an append wins over it. */
bool fork_file_has_last_write(const struct version *one, const struct version *other)
{
    struct op_id file = op_from_public(one->attributes.file);
    struct op_id other_file = op_from_public(other->attributes.file);
    bool is_file = one->kind == TOYSTORE_FILE || one->kind == TOYSTORE_INTERNAL;
    return is_file && one->kind == other->kind && op_id_equal(&file, &other_file) &&
           has_more_writes(one, other) && !fork_file_includes(other, one) &&
           (one->attributes.mtime_ns > other->attributes.mtime_ns ||
            fork_file_includes(one, other));
}

/* ---- permissions ---- */

bool fork_file_has_same_mode(const struct toystore_attributes *a,
                             const struct toystore_attributes *b)
{
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid;
}

static bool has_same_names_and_xattrs(const struct version *a, const struct version *b)
{
    struct file_pieces x, y;
    return a->kind != TOYSTORE_INTERNAL ||
           (file_pieces_open(a->value, &x) == 0 && file_pieces_open(b->value, &y) == 0 &&
            slice_equal(x.names, y.names) && slice_equal(x.xattrs, y.xattrs));
}

/* A chmod or chown sets only the ctime, whereas a write or touch sets the mtime too. A rename or
 * link changes the names, and a program that sets old times changes the atime. */
static bool ends_with_chmod(const struct version *one, const struct version *other)
{
    const struct toystore_attributes *own = &one->attributes, *theirs = &other->attributes;
    return own->ctime_ns > own->mtime_ns && has_same_names_and_xattrs(one, other) &&
           (own->atime_ns == theirs->atime_ns || theirs->atime_ns == theirs->ctime_ns);
}

/* Returns true if the winner may get the loser's mode. The group bits may be the mask of an ACL
 * that the winner lacks, and a write clears set-id bits for a reason. */
static bool takes_mode(const struct version *winner, const struct version *loser)
{
    if (winner->kind != TOYSTORE_FILE && !slice_equal(winner->extra, loser->extra))
        return false;
    if (winner->kind == TOYSTORE_DIRECTORY || slice_equal(winner->value, loser->value))
        return true;
    return (loser->attributes.mode & ~winner->attributes.mode & (S_ISUID | S_ISGID)) == 0 &&
           (fork_file_includes(winner, loser) || fork_file_has_last_write(winner, loser));
}

enum fork_access fork_file_access(const struct version *winner, const struct version *loser)
{
    /* A reference has only an outdated copy of its record's attributes. */
    if (winner->kind != loser->kind || winner->kind == TOYSTORE_TOMBSTONE ||
        winner->kind == TOYSTORE_REFERENCE)
        return ACCESS_OF_WINNER;
    if (fork_file_has_same_mode(&winner->attributes, &loser->attributes) &&
        (winner->kind != TOYSTORE_DIRECTORY || slice_equal(winner->extra, loser->extra)))
        return ACCESS_OF_WINNER;
    struct op_id file = op_from_public(winner->attributes.file);
    struct op_id other_file = op_from_public(loser->attributes.file);
    bool by_winner = ends_with_chmod(winner, loser);
    if (by_winner == ends_with_chmod(loser, winner) || !op_id_equal(&file, &other_file))
        return ACCESS_UNKNOWN;
    if (by_winner)
        return ACCESS_OF_WINNER;
    return takes_mode(winner, loser) ? ACCESS_OF_LOSER : ACCESS_UNKNOWN;
}
