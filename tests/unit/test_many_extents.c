/* A file of hundreds of extents, in pages, that one mount writes to, or two in turn: it is what was
 * written, nothing goes that a version names, and of one mount nothing stays that none does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs_calls.h"
#include "fs/core/chunks/file_record.h"

enum { SIZE = 2 << 20, PIECE_MAX = 5000, ROUNDS = 60, SEEDS = 6, LONG_MS = 30 * 60 * 1000 };

static struct fs *a, *b; /* mounts of one cluster */
static uint8_t bytes[SIZE];
static size_t size;
static bool paged;

/* ---- what the file's record names ---- */

static void name_all(struct map *named, const struct toystore_op *file, const struct extents *row)
{
    static char yes;
    for (size_t i = 0; i < row->count; i++) {
        struct file_key key;
        chunk_key(&key, file, &row->items[i].segment->chunk);
        if (!op_none(&row->items[i].segment->chunk))
            map_put(named, file_key_slice(&key), &yes);
    }
}

static void name_version(struct map *named, const struct map *versions,
                         const struct double_version *version)
{
    const struct toystore_op *file = &version->attributes.file;
    struct file_record record;
    assert_int_equal(file_record_decode(blob_slice(version->value), file, &record), 0);
    name_all(named, file, &record.extents);
    for (size_t i = 0; i < record.page_count; i++) {
        struct file_key key;
        struct extents row = {0};
        page_key(&key, file, &record.pages[i].page);
        const struct double_version *page = map_get(versions, file_key_slice(&key));
        assert_true(page && page->kind != TOYSTORE_TOMBSTONE);
        assert_int_equal(page_decode(blob_slice(page->value), file, &row), 0);
        name_all(named, file, &row);
        extents_free(&row);
        map_put(named, file_key_slice(&key), named);
    }
    paged = paged || record.page_count > 0;
    file_record_free(&record);
}

static struct map named_in(const struct map *versions)
{
    struct map named = {0};
    MAP_EACH(entry, versions)
    {
        const struct double_version *version = entry->value;
        if (begins(map_key(entry), FILES_ROOM) && version->kind != TOYSTORE_TOMBSTONE)
            name_version(&named, versions, version);
    }
    return named;
}

/* Neither the version that stands there nor one that a power loss brings back. */
static void look_at_deletion(struct slice key)
{
    const struct map *versions[] = {&store.versions, &store.durable};
    for (size_t i = 0; i < ARRAY_COUNT(versions); i++) {
        struct map named = named_in(versions[i]);
        assert_null(map_get(&named, key));
        map_free(&named);
    }
}

/* ---- */

static void write_some(struct fs *fs, uint64_t handle, struct prng *prng)
{
    for (uint64_t i = prng_chance(prng, 1, 6) ? 400 : 1 + prng_below(prng, 30); i > 0; i--) {
        size_t at = prng_below(prng, SIZE - PIECE_MAX), length = 1 + prng_below(prng, PIECE_MAX);
        prng_bytes(prng, bytes + at, length);
        fs_write(fs, handle, at, slice_of(bytes + at, length), 0, user, keep, NULL);
        assert_int_equal(ended(), 0);
        size = max_size(size, at + length);
    }
}

static void truncate_to(struct fs *fs, uint64_t handle, size_t to)
{
    struct stat attr = {.st_size = (off_t)to};
    fs_setattr(fs, lookup(fs, "f"), handle, &attr, FS_SET_SIZE, user, keep, NULL);
    assert_int_equal(ended(), 0);
    memset(bytes + to, 0, SIZE - to);
    size = to;
}

static void one_round(struct fs *fs, struct prng *prng)
{
    uint64_t handle = open_file(fs, "f", O_RDWR | O_CREAT);
    write_some(fs, handle, prng);
    if (prng_chance(prng, 1, 8))
        truncate_to(fs, handle, prng_below(prng, SIZE));
    if (prng_chance(prng, 1, 2)) {
        fs_fsync(fs, handle, keep, NULL);
        assert_int_equal(ended(), 0);
        write_some(fs, handle, prng);
    }
    assert_int_equal(flush(fs, handle), 0);
    release(fs, handle);
}

static void it_is_what_was_written(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        store_open();
        store.protocol = 1 + seed / 2 % 2;
        store.deleting = look_at_deletion;
        a = mount_new();
        b = mount_new();
        memset(bytes, 0, sizeof bytes);
        size = 0;
        for (unsigned round = 0; round < ROUNDS; round++) {
            one_round(seed % 2 && prng_chance(&prng, 1, 3) ? b : a, &prng);
            check_large(prng_chance(&prng, 1, 2) ? b : a, "f", bytes, size);
            pass_ms(prng_below(&prng, 4000));
        }
        pass_ms(LONG_MS);
        check_large(a, "f", bytes, size);
        struct map named = named_in(&store.versions);
        size_t stored = count_of(CHUNKS_ROOM) + count_of(NAMES_RESERVED "/pages/");
        if (seed % 2 == 0) /* what others may name in pages stays until the session is swept */
            assert_int_equal(stored, named.count);
        map_free(&named);
        drain(a);
        drain(b);
        fs_free(a);
        fs_free(b);
        store_close();
    }
    assert_true(paged);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_is_what_was_written)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
