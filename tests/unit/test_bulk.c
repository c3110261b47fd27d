/* Bulk buffers: large values are shared instead of copied, and never get another's checksum. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/bulk_buffer.h"
#include "base/hash.h"

enum { LARGE = 100000 };

static struct blob *filled(size_t size, int byte)
{
    struct blob *blob = bulk_new(size);
    memset(blob->data, byte, size);
    return blob;
}

static void a_large_slice_is_shared_and_outlives_its_blob(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct blob *blob = filled(LARGE, 'a');
    struct slice part = slice_of(blob->data + 10, LARGE - 10);
    assert_ptr_equal(arena_share(&arena, part).data, part.data);
    assert_ptr_not_equal(arena_share(&arena, slice_of(part.data, 100)).data, part.data);
    assert_false(bulk_reuse(blob));
    blob_unref(&blob);
    blob = filled(LARGE, 'b');
    assert_int_equal(part.data[part.size - 1], 'a');
    blob_unref(&blob);
    arena_free(&arena);
}

static void other_memory_is_copied(void **state)
{
    (void)state;
    static uint8_t bytes[LARGE] = "text";
    assert_null(bulk_find(slice_of(bytes, sizeof bytes)));
    struct blob *copy = bulk_share(slice_of(bytes, sizeof bytes));
    assert_ptr_not_equal(copy->data, bytes);
    assert_memory_equal(copy->data, bytes, sizeof bytes);
    blob_unref(&copy);
}

static void a_checksum_is_kept_only_for_the_same_bytes(void **state)
{
    (void)state;
    struct blob *blob = filled(LARGE, 'a');
    struct slice all = blob_slice(blob);
    struct slice shorter = slice_of(all.data, LARGE - 1);
    uint64_t first = hash64(all);
    assert_int_equal(bulk_checksum(all, 0), first);
    assert_int_equal(bulk_checksum(all, 7), hash64_seeded(all, 7));
    assert_int_equal(bulk_checksum(shorter, 0), hash64(shorter));
    blob->data[0] = 'x'; /* against the rule, to show that the bytes are not read again */
    assert_int_equal(bulk_checksum(all, 0), first);
    assert_true(bulk_reuse(blob));
    assert_int_equal(bulk_checksum(all, 0), hash64(all));

    blob_unref(&blob);
    blob = filled(LARGE, 'b');
    assert_ptr_equal(blob->data, all.data);
    assert_int_equal(bulk_checksum(all, 0), hash64(all));
    blob_unref(&blob);
}

static void assert_wraps(const struct blob *whole, const char *outer, const struct blob *inner)
{
    assert_int_equal(whole->size, inner->size + 4);
    assert_memory_equal(whole->data, outer, 3);
    assert_memory_equal(whole->data + 3, inner->data, inner->size);
    assert_int_equal(whole->data[whole->size - 1], outer[3]);
}

static void only_the_first_message_gets_the_padding(void **state)
{
    (void)state;
    struct blob *inner = filled(LARGE, 'a');
    struct blob *part = bulk_insert(slice_str("abc."), 3, slice_of(inner->data, LARGE - 1));
    struct blob *first = bulk_insert(slice_str("one."), 3, blob_slice(inner));
    struct blob *second = bulk_insert(slice_str("two!"), 3, blob_slice(inner));
    assert_int_equal(inner->data[LARGE - 1], 'a');
    assert_ptr_equal(first->data + 3, inner->data);
    assert_wraps(first, "one.", inner);
    assert_wraps(second, "two!", inner);
    blob_unref(&part);
    blob_unref(&first);
    blob_unref(&second);
    blob_unref(&inner);
}

static void trimming_leaves_buffers_in_use(void **state)
{
    (void)state;
    struct blob *blobs[40];
    for (size_t i = 0; i < ARRAY_COUNT(blobs); i++)
        blobs[i] = filled(LARGE + 9000 * i, (int)i);
    for (size_t i = 0; i < ARRAY_COUNT(blobs); i += 2)
        blob_unref(&blobs[i]);
    bulk_trim();
    bulk_trim();
    for (size_t i = 1; i < ARRAY_COUNT(blobs); i += 2) {
        struct blob *last = bulk_find(slice_of(blobs[i]->data + blobs[i]->size - 1, 1));
        assert_true(last != NULL && last->bulk == blobs[i]->bulk && last->data[0] == i);
        blob_unref(&last);
        blob_unref(&blobs[i]);
    }
}

/* A request of the kernel: headers, and most of a chunk. */
static void only_the_end_of_a_buffer_is_extended(void **state)
{
    (void)state;
    enum { HEADERS = 80, PART = LARGE - 200, WHOLE = LARGE - 100 };
    struct blob *request = filled(LARGE, 'a');
    struct slice part = slice_of(request->data + HEADERS, PART);
    assert_null(bulk_extend(part, WHOLE));
    bulk_narrow(slice_of(request->data, HEADERS + PART));
    assert_null(bulk_extend(part, 2 * (size_t)LARGE));
    struct blob *chunk = bulk_extend(part, WHOLE);
    assert_true(chunk != NULL && chunk->data == part.data && chunk->size == WHOLE);
    assert_null(bulk_extend(part, WHOLE));
    assert_false(bulk_has_padding(blob_slice(chunk)));
    bulk_drop_before(part.data);
    assert_true(bulk_has_padding(blob_slice(chunk)));
    blob_unref(&chunk);
    blob_unref(&request);
}

static void only_a_slice_that_fills_its_buffer_is_whole(void **state)
{
    (void)state;
    struct blob *fitting = filled(LARGE, 'a');
    struct blob *roomy = filled(2 * (size_t)LARGE, 'b');
    bulk_narrow(slice_of(roomy->data, LARGE));
    assert_null(bulk_find_whole(slice_of(roomy->data, LARGE)));
    assert_null(bulk_find_whole(slice_of(fitting->data, LARGE - 1)));
    struct blob *found = bulk_find_whole(blob_slice(fitting));
    assert_true(found != NULL && found->data == fitting->data && found->size == LARGE);
    blob_unref(&found);
    blob_unref(&roomy);
    blob_unref(&fitting);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_slice_is_shared_and_outlives_its_blob),
        cmocka_unit_test(other_memory_is_copied),
        cmocka_unit_test(a_checksum_is_kept_only_for_the_same_bytes),
        cmocka_unit_test(only_the_first_message_gets_the_padding),
        cmocka_unit_test(only_the_end_of_a_buffer_is_extended),
        cmocka_unit_test(only_a_slice_that_fills_its_buffer_is_whole),
        cmocka_unit_test(trimming_leaves_buffers_in_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
