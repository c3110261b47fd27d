/* acl: what a list and a mode make of each other, as on ext4. */
#include "fs/core/store/acl.h"

#include <linux/posix_acl.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { USER_ID = 1000 };

/* A list from pairs of tag and permissions; the version is that of the kernel's format. */
struct list_of {
    uint8_t bytes[4 + 8 * 8];
    size_t size;
};

static struct list_of make(const uint8_t (*pairs)[2], size_t count)
{
    struct list_of list = {.bytes = {2}, .size = 4 + 8 * count};
    for (size_t i = 0; i < count; i++) {
        uint8_t *at = list.bytes + 4 + 8 * i;
        bool named = pairs[i][0] == ACL_USER || pairs[i][0] == ACL_GROUP;
        at[0] = pairs[i][0];
        at[2] = pairs[i][1];
        memset(at + 4, 0xff, 4);
        if (named)
            memcpy(at + 4, (uint8_t[]){USER_ID & 0xff, USER_ID >> 8, 0, 0}, 4);
    }
    return list;
}

#define LIST(...)                                                                                  \
    make((const uint8_t[][2]){__VA_ARGS__}, sizeof((const uint8_t[][2]){__VA_ARGS__}) / 2)
#define BYTES(list) slice_of((list).bytes, (list).size)

static void mode_follows_list(void **state)
{
    (void)state;
    uint32_t mode = 0102644;
    struct list_of plain = LIST({ACL_USER_OBJ, 7}, {ACL_GROUP_OBJ, 5}, {ACL_OTHER, 1});
    assert_int_equal(acl_set_access(BYTES(plain), &mode), 0);
    assert_int_equal(mode, 0102751);
    struct list_of named =
        LIST({ACL_USER_OBJ, 6}, {ACL_USER, 7}, {ACL_GROUP_OBJ, 4}, {ACL_MASK, 7}, {ACL_OTHER, 0});
    assert_int_equal(acl_set_access(BYTES(named), &mode), 1);
    assert_int_equal(mode, 0102670);
}

static void list_follows_mode(void **state)
{
    (void)state;
    struct list_of before =
        LIST({ACL_USER_OBJ, 6}, {ACL_USER, 7}, {ACL_GROUP_OBJ, 4}, {ACL_MASK, 7}, {ACL_OTHER, 0});
    struct list_of after =
        LIST({ACL_USER_OBJ, 7}, {ACL_USER, 7}, {ACL_GROUP_OBJ, 4}, {ACL_MASK, 5}, {ACL_OTHER, 1});
    struct blob *changed = acl_chmod(BYTES(before), 0100751);
    assert_true(slice_equal(blob_slice(changed), BYTES(after)));
    blob_unref(&changed);
    struct list_of unmasked = LIST({ACL_USER_OBJ, 6}, {ACL_GROUP_OBJ, 4}, {ACL_OTHER, 0});
    after = LIST({ACL_USER_OBJ, 7}, {ACL_GROUP_OBJ, 5}, {ACL_OTHER, 1});
    changed = acl_chmod(BYTES(unmasked), 0751);
    assert_true(slice_equal(blob_slice(changed), BYTES(after)));
    blob_unref(&changed);
}

static void new_entries(void **state)
{
    (void)state;
    uint32_t mode = 0100666;
    assert_null(acl_inherit(slice_of(NULL, 0), 0027, &mode));
    assert_int_equal(mode, 0100640);
    struct list_of plain = LIST({ACL_USER_OBJ, 7}, {ACL_GROUP_OBJ, 5}, {ACL_OTHER, 0});
    mode = 0100666;
    assert_null(acl_inherit(BYTES(plain), 0777, &mode)); /* no umask here */
    assert_int_equal(mode, 0100640);
    struct list_of named =
        LIST({ACL_USER_OBJ, 7}, {ACL_USER, 7}, {ACL_GROUP_OBJ, 5}, {ACL_MASK, 7}, {ACL_OTHER, 5});
    struct list_of wanted =
        LIST({ACL_USER_OBJ, 6}, {ACL_USER, 7}, {ACL_GROUP_OBJ, 5}, {ACL_MASK, 4}, {ACL_OTHER, 0});
    mode = 0100640;
    struct blob *access = acl_inherit(BYTES(named), 0777, &mode);
    assert_int_equal(mode, 0100640);
    assert_true(slice_equal(blob_slice(access), BYTES(wanted)));
    blob_unref(&access);
}

static void no_lists(void **state)
{
    (void)state;
    struct list_of good = LIST({ACL_USER_OBJ, 7}, {ACL_GROUP_OBJ, 5}, {ACL_OTHER, 0});
    assert_true(acl_valid(BYTES(good)));
    assert_false(acl_valid(slice_of(good.bytes, good.size - 1)));
    assert_false(acl_valid(slice_of(good.bytes, 3)));
    assert_false(acl_valid(slice_of(good.bytes, 4)));
    good.bytes[0] = 1;
    assert_false(acl_valid(BYTES(good)));
    struct list_of bad[] = {
        LIST({ACL_USER_OBJ, 7}, {ACL_GROUP_OBJ, 5}),
        LIST({ACL_GROUP_OBJ, 7}, {ACL_USER_OBJ, 5}, {ACL_OTHER, 0}),
        LIST({ACL_USER_OBJ, 8}, {ACL_GROUP_OBJ, 5}, {ACL_OTHER, 0}),
        LIST({ACL_USER_OBJ, 7}, {ACL_USER, 7}, {ACL_GROUP_OBJ, 5}, {ACL_OTHER, 0}),
        LIST({ACL_USER_OBJ, 7}, {ACL_GROUP_OBJ, 5}, {ACL_OTHER, 0}, {ACL_OTHER, 0}),
    };
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        uint32_t mode = 0644;
        assert_int_equal(acl_set_access(BYTES(bad[i]), &mode), -EINVAL);
        assert_int_equal(mode, 0644);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(mode_follows_list),
                                       cmocka_unit_test(list_follows_mode),
                                       cmocka_unit_test(new_entries), cmocka_unit_test(no_lists)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
