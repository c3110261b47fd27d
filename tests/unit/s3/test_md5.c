/* MD5 of one stream and of several together, against OpenSSL. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "s3/md5.h"

#include <openssl/evp.h>

enum { DATA_SIZE = 8192, ROUNDS = 2000, PIECES = 4, PIECE_MAX = 5 * MD5_BLOCK_SIZE };

static uint8_t data[DATA_SIZE];

static size_t draw(size_t below)
{
    static uint64_t state = 1;
    state = state * UINT64_C(6364136223846793005) + 1;
    return (size_t)(state >> 33) % below;
}

static void assert_digest(struct md5 *md5, const uint8_t *start, size_t size)
{
    uint8_t expected[MD5_SIZE], found[MD5_SIZE];
    assert_int_equal(EVP_Digest(start, size, expected, NULL, EVP_md5(), NULL), 1);
    md5_end(md5, found);
    assert_memory_equal(found, expected, MD5_SIZE);
}

static void one_stream_of_each_size(void **state)
{
    (void)state;
    for (size_t size = 0; size <= PIECE_MAX; size++) {
        struct md5 md5;
        md5_begin(&md5);
        md5_add(&md5, slice_of(NULL, 0));
        md5_add(&md5, slice_of(data, size));
        assert_digest(&md5, data, size);
    }
}

static void streams_with_unequal_pieces(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        size_t count = 1 + round % MD5_LANES, sizes[MD5_LANES] = {0};
        const uint8_t *starts[MD5_LANES];
        struct md5 streams[MD5_LANES];
        struct md5_input inputs[MD5_LANES];
        for (size_t i = 0; i < count; i++) {
            starts[i] = data + draw(DATA_SIZE - PIECES * PIECE_MAX);
            md5_begin(&streams[i]);
        }
        for (size_t piece = 0; piece < PIECES; piece++) {
            for (size_t i = 0; i < count; i++) {
                size_t size = draw(2) ? draw(PIECE_MAX) : draw(5) * MD5_BLOCK_SIZE;
                inputs[i] = (struct md5_input){&streams[i], slice_of(starts[i] + sizes[i], size)};
                sizes[i] += size;
            }
            md5_add_together(inputs, count);
        }
        for (size_t i = 0; i < count; i++)
            assert_digest(&streams[i], starts[i], sizes[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_stream_of_each_size),
                                       cmocka_unit_test(streams_with_unequal_pieces)};
    for (size_t i = 0; i < DATA_SIZE; i++)
        data[i] = (uint8_t)draw(256);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
