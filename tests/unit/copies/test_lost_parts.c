/* The list of acknowledged lost parts. */
#include "rules/key.h"
#include "rules/layout.h"
#include "rules/lost_data_id_list.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void an_id_has_the_partition_of_its_key(void **state)
{
    unsigned coded = 0;
    (void)state;
    for (uint64_t i = 0; i < 4096; i++) {
        char text[PART_KEY_SIZE_MAX];
        const struct op_id file = {.sequence = 1}, name = {.sequence = i << 60 | (i + 1)};
        struct slice key = slice_public(key_part(text, KEY_CHUNKS, &file, &name));
        struct hash128 token = key_token(key);
        coded += token_is_coded(&token);
        assert_int_equal(lost_part_partition(lost_part_id(key), 100), partition_of(&token, 100));
    }
    assert_in_range(coded, 1, 4095);
}

static void a_sorted_list_has_each_id_once(void **state)
{
    const uint64_t ids[] = {UINT64_MAX, 256, 1, 256, UINT64_C(1) << 63};
    struct buf list = {0};
    (void)state;
    assert_false(lost_parts_have(buf_slice(&list), 1));
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++)
        lost_parts_append(&list, ids[i]);
    buf_append(&list, "cut", 3);
    lost_parts_sort(&list);
    assert_int_equal(list.size, 4 * LOST_PART_SIZE);
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++)
        assert_true(lost_parts_have(buf_slice(&list), ids[i]));
    assert_false(lost_parts_have(buf_slice(&list), 2));
    buf_free(&list);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_id_has_the_partition_of_its_key),
                                       cmocka_unit_test(a_sorted_list_has_each_id_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
