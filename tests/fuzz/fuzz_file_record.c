/* File records, and the moves of a name: the first byte says which. */
#include "fuzz.h"

#include "fs/core/chunks/file_record.h"
#include "fs/core/identity/inline_file_identity.h"

#include "wire/hard_link_list.h"

static const struct toystore_op file = {.session = {1}, .sequence = 1};

/* In order, none empty, none beyond its segment: what readers count on. */
static void check_extents(const struct extents *extents)
{
    for (size_t i = 0; i < extents->count; i++) {
        const struct extent *extent = &extents->items[i];
        assert(extent->size > 0);
        assert((uint64_t)extent->start + extent->size <= extent->segment->size);
        assert(i == 0 ||
               extents->items[i - 1].offset + extents->items[i - 1].size <= extent->offset);
    }
}

static uint64_t bytes_shown(const struct extents *extents)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < extents->count; i++)
        sum += extents->items[i].size;
    return sum;
}

/* The same record with one name less, then with other ones. */
static void other_names(struct slice bytes, const struct file_record *record)
{
    struct arena arena = {0};
    struct file_names names;
    struct file_record changed;
    struct buf out = {0};
    bool open = file_names_open(&arena, bytes, &names) == 0;
    assert(open && names.count == record->name_count);
    for (struct file_name *name; (name = file_names_next(&names)) != NULL;)
        name->found = name->key.size % 2 ? NAME_GONE : NAME_REFERS;
    size_t count = file_names_count(&names);
    file_names_reconcile(&names, slice_of(NULL, 0), true);
    assert(names.count == count && count + names.forgotten == record->name_count);
    bool added = file_names_add(&names, slice_str("new")) == 0;
    file_names_encode(&out, bytes, &names);
    bool same = file_record_decode(buf_slice(&out), &file, &changed) == 0;
    assert(same && changed.name_count == names.count && (!added || changed.name_count > 0));
    assert(bytes_shown(&changed.extents) == bytes_shown(&record->extents));
    assert(slice_equal(changed.xattrs, record->xattrs) && changed.stored == record->stored);
    file_record_free(&changed);
    buf_free(&out);
    arena_free(&arena);
}

/* Patches that lie beside each other may come back as one extent. */
static void one_record(struct slice bytes)
{
    struct file_record record, again;
    if (file_record_decode(bytes, &file, &record) != 0)
        return;
    check_extents(&record.extents);
    struct buf out = {0};
    file_record_encode(&out, &record);
    bool same = file_record_decode(buf_slice(&out), &file, &again) == 0;
    assert(same);
    assert(again.name_count == record.name_count && again.page_count == record.page_count);
    assert(again.is_durable == record.is_durable && again.is_indexed == record.is_indexed);
    assert(again.stored == record.stored && slice_equal(again.xattrs, record.xattrs));
    assert(bytes_shown(&again.extents) == bytes_shown(&record.extents));
    other_names(bytes, &record);
    file_record_free(&again);
    file_record_free(&record);
    buf_free(&out);
}

static void one_moves(struct slice bytes)
{
    struct slice to;
    struct blob *before = blob_copy(bytes);
    struct blob *after = moves_add(before, &file, slice_str("a/new/name"));
    bool found = moves_find(blob_slice(after), &file, &to);
    assert(found && slice_equal(to, slice_str("a/new/name")));
    blob_unref(&before);
    blob_unref(&after);
}

void fuzz_one(struct slice bytes)
{
    static void (*const all[])(struct slice bytes) = {one_record, one_moves};
    if (bytes.size > 0)
        all[bytes.data[0] % ARRAY_COUNT(all)](slice_of(bytes.data + 1, bytes.size - 1));
}

static void fill_extents(struct prng *prng, struct extents *extents)
{
    uint64_t offset = 0;
    for (uint64_t i = prng_below(prng, 20); i > 0; i--) {
        struct toystore_op chunk = {.session = {2}, .sequence = i};
        struct segment *segment = prng_chance(prng, 1, 3)
                                      ? segment_of_bytes(slice_str("some patched bytes"))
                                      : segment_of_chunk(&file, &chunk, 1000, 77);
        offset += prng_below(prng, 100);
        uint32_t size = (uint32_t)(1 + prng_below(prng, segment->size));
        extents_write(extents, offset, size, segment,
                      (uint32_t)prng_below(prng, segment->size - size + 1));
        offset += size;
        segment_unref(segment);
    }
}

static void example_record(struct prng *prng, struct buf *out)
{
    struct slice names[2] = {slice_str("a/name"), slice_str("another")};
    struct file_page page = {.page = {.session = {{3}}, .sequence = 9},
                             .rows = 5,
                             .summary = {.end = 900, .bytes = 800, .count = 5}};
    struct file_record record = {.names = names,
                                 .name_count = prng_below(prng, 3),
                                 .pages = &page,
                                 .page_count = prng_below(prng, 2),
                                 .stored = prng_below(prng, 2) * 5000};
    record.is_indexed = prng_chance(prng, 1, 2);
    record.is_durable = record.is_indexed && prng_chance(prng, 1, 2);
    record.sure_count = prng_below(prng, record.name_count + 1);
    record.xattrs = slice_str(prng_chance(prng, 1, 2) ? "" : "some attributes");
    fill_extents(prng, &record.extents);
    file_record_encode(out, &record);
    extents_free(&record.extents);
}

static void example_moves(struct prng *prng, struct buf *out)
{
    struct blob *moves = NULL;
    for (uint64_t i = prng_below(prng, 20); i > 0; i--) {
        struct toystore_op moved = {.session = {4}, .sequence = i};
        struct blob *more = moves_add(moves, &moved, slice_str("where/it/went"));
        blob_unref(&moves);
        moves = more;
    }
    buf_append(out, blob_slice(moves).data, blob_slice(moves).size);
    blob_unref(&moves);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static void (*const all[])(struct prng * prng, struct buf * out) = {example_record,
                                                                        example_moves};
    uint8_t which = (uint8_t)prng_below(prng, ARRAY_COUNT(all));
    buf_append(out, &which, 1);
    all[which](prng, out);
}
