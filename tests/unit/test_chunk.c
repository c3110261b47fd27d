/* The forms of an immutable key's record: plain, head, and marked as deleted. */
#include "rules/chunk.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;

static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static struct slice encode(const struct record *record)
{
    struct buf out = {0};
    record_encode(&out, record);
    struct slice bytes = arena_copy(&arena, buf_slice(&out));
    buf_free(&out);
    return bytes;
}

static struct record plain_of(const char *value)
{
    struct record record = {.has_register = true};
    record.reg.version = (struct version){.kind = TOYSTORE_INTERNAL,
                                          .value = slice_str(value),
                                          .extra = slice_str("x"),
                                          .time_us = 5};
    record.reg.version.checksum = version_checksum(&record.reg.version);
    return record;
}

static bool same_hash(struct slice a, struct slice b)
{
    return memcmp(chunk_hash(a).bytes, chunk_hash(b).bytes, sizeof(struct hash128)) == 0;
}

static void test_a_head_and_its_body_give_the_plain_record(void **state)
{
    (void)state;
    struct record record = plain_of("0123456789");
    struct slice plain = encode(&record), head, body;
    assert_false(chunk_split(&arena, plain, 11, &head, &body));
    assert_true(chunk_split(&arena, plain, 10, &head, &body));
    assert_int_equal(chunk_body_size(head), 10);
    assert_int_equal(chunk_body_size(plain), 0);
    assert_true(same_hash(head, plain));
    const struct record *decoded = chunk_decode(&arena, head);
    assert_true(chunk_body_fits(decoded, body));
    assert_false(chunk_body_fits(decoded, slice_str("0123456780")));
    struct record joined = chunk_join(decoded, body);
    assert_true(slice_equal(encode(&joined), plain));
}

static void test_the_time_of_deletion_changes_the_hash_of_either_form_alike(void **state)
{
    (void)state;
    struct record record = plain_of("0123456789");
    struct slice plain = encode(&record), head, marked_head, body;
    assert_true(chunk_split(&arena, plain, 1, &head, &body));
    struct slice marked = chunk_mark_deleted(&arena, plain, 7);
    assert_int_equal(chunk_decode(&arena, marked)->chunk.deleted_us, 7);
    assert_false(same_hash(marked, plain));
    assert_false(same_hash(marked, chunk_mark_deleted(&arena, marked, 6)));
    assert_true(chunk_split(&arena, marked, 1, &marked_head, &body));
    assert_true(slice_equal(marked_head, chunk_mark_deleted(&arena, head, 7)));
    assert_true(same_hash(marked_head, marked));
}

static void test_a_chunk_is_replaced_only_by_an_earlier_one_or_a_tombstone(void **state)
{
    (void)state;
    struct record first = plain_of("a"), other = plain_of("b"), tombstone = plain_of("");
    tombstone.reg.version.kind = TOYSTORE_TOMBSTONE;
    assert_true(chunk_stays(&first.reg, &other.reg));
    other.reg.version.time_us++;
    assert_true(chunk_stays(&first.reg, &other.reg));
    assert_false(chunk_stays(&other.reg, &first.reg));
    assert_false(chunk_stays(&first.reg, &tombstone.reg));
    assert_true(chunk_stays(&tombstone.reg, &first.reg));
}

static void test_torn_and_mutable_records_are_refused(void **state)
{
    (void)state;
    struct record torn = plain_of("a"), voted = plain_of("a"), both = plain_of("a");
    torn.reg.version.checksum ^= 1;
    voted.reg.ballot.counter = 1;
    both.chunk.body_size = 1;
    assert_null(chunk_decode(&arena, encode(&torn)));
    assert_null(chunk_decode(&arena, encode(&voted)));
    assert_null(chunk_decode(&arena, encode(&both)));
    assert_null(chunk_decode(&arena, slice_of(NULL, 0)));
}

#define TEST(name) cmocka_unit_test_teardown(test_##name, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_head_and_its_body_give_the_plain_record),
        TEST(the_time_of_deletion_changes_the_hash_of_either_form_alike),
        TEST(a_chunk_is_replaced_only_by_an_earlier_one_or_a_tombstone),
        TEST(torn_and_mutable_records_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
