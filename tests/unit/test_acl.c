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

/* ---- mounts without -o acl ---- */

/* A user other than the owner is any combination of these. */
enum { IS_NAMED = 1, IN_OWNING_GROUP = 2, IN_NAMED_GROUP = 4, USER_KINDS = 8 };

static unsigned rights_by_mode(uint32_t mode, unsigned user)
{
    return ((user & IN_OWNING_GROUP) ? mode >> 3 : mode) & 7;
}

/* Returns the permissions that POSIX gives to `user`. */
static unsigned rights_by_acl(struct slice acl, uint32_t mode, unsigned user)
{
    unsigned mask = mode >> 3 & 7, of_groups = 0;
    bool in_group = false;
    for (const uint8_t *at = acl.data + 4; at < acl.data + acl.size; at += 8) {
        if (at[0] == ACL_USER && (user & IS_NAMED))
            return at[2] & mask;
        if ((at[0] == ACL_GROUP_OBJ && (user & IN_OWNING_GROUP)) ||
            (at[0] == ACL_GROUP && (user & IN_NAMED_GROUP))) {
            in_group = true;
            of_groups |= at[2];
        }
    }
    return in_group ? of_groups & mask : mode & 7;
}

/* Linux ignores an ACL whose mask is empty. */
static unsigned rights_on_linux(struct slice acl, uint32_t mode, unsigned user)
{
    return (mode & 070) ? rights_by_acl(acl, mode, user) : rights_by_mode(mode, user);
}

static void check_reduced_chmod(struct slice acl, uint32_t old_mode, uint32_t wanted)
{
    uint32_t shown = acl_as_mode(acl, old_mode), mode = wanted, implied = 0;
    struct blob *changed = acl_chmod_reduced(acl, old_mode, &mode);
    struct slice new_acl = blob_slice(changed);
    assert_int_equal(acl_set_access(new_acl, &implied), 1);
    assert_int_equal(implied, mode);
    assert_int_equal(acl_as_mode(new_acl, mode) & ~wanted, 0);
    assert_int_equal(shown & wanted & ~acl_as_mode(new_acl, mode), 0);
    unsigned left = (wanted >> 3 | wanted) & 7;
    for (unsigned user = 0; user < USER_KINDS; user++) {
        unsigned before = rights_by_acl(acl, old_mode, user);
        unsigned after = rights_on_linux(new_acl, mode, user);
        unsigned stated = rights_by_mode(wanted, user) | (wanted & 7);
        if ((user & (IS_NAMED | IN_NAMED_GROUP)) == 0)
            assert_int_equal(after, rights_by_mode(wanted, user));
        assert_int_equal(after & ~(before | stated), 0);
        assert_int_equal(after & ~left, 0);
        if (user & IS_NAMED) /* its entry, which is the second, still denies */
            assert_int_equal(after & ~(unsigned)acl.data[4 + 8 + 2], 0);
        bool keeps_rest = ((shown ^ wanted) & 077) == 0;
        bool only_adds = (shown & ~wanted) == 0 && (user & IN_NAMED_GROUP) == 0;
        if ((user & IS_NAMED) && (keeps_rest || only_adds))
            assert_int_equal(before & left & ~after, 0);
    }
    blob_unref(&changed);
}

/* Tries every ACL with one named user and one named group, and every chmod, in two permissions. */
static void reduced_modes_widen_nothing(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 1 << 10; n++) {
        struct list_of list =
            LIST({ACL_USER_OBJ, 3}, {ACL_USER, n & 3}, {ACL_GROUP_OBJ, n >> 2 & 3},
                 {ACL_GROUP, n >> 4 & 3}, {ACL_MASK, n >> 6 & 3}, {ACL_OTHER, n >> 8 & 3});
        uint32_t mode = 0;
        acl_set_access(BYTES(list), &mode);
        for (unsigned user = 0; user < USER_KINDS; user++)
            assert_int_equal(rights_by_mode(acl_as_mode(BYTES(list), mode), user) &
                                 ~rights_by_acl(BYTES(list), mode, user),
                             0);
        for (uint32_t wanted = 0; wanted <= 0333; wanted++)
            if ((wanted & 0444) == 0)
                check_reduced_chmod(BYTES(list), mode, wanted);
    }
}

/* A program creates a file with mode 600 below a default ACL, and then sets the final mode. */
static void reduced_chmod_of_a_new_file(void **state)
{
    (void)state;
    struct list_of inherited =
        LIST({ACL_USER_OBJ, 6}, {ACL_USER, 7}, {ACL_GROUP_OBJ, 5}, {ACL_MASK, 0}, {ACL_OTHER, 0});
    const uint32_t modes[] = {0100600, 0100640, 0100644, 0100664, 0102755};
    for (size_t i = 0; i < ARRAY_COUNT(modes); i++) {
        uint32_t mode = modes[i];
        struct blob *changed = acl_chmod_reduced(BYTES(inherited), 0100600, &mode);
        assert_int_equal(acl_as_mode(blob_slice(changed), mode), modes[i]);
        blob_unref(&changed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(mode_follows_list),
                                       cmocka_unit_test(list_follows_mode),
                                       cmocka_unit_test(new_entries),
                                       cmocka_unit_test(no_lists),
                                       cmocka_unit_test(reduced_modes_widen_nothing),
                                       cmocka_unit_test(reduced_chmod_of_a_new_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
