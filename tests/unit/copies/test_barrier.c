/* Barriers, against a model of the permission check of Linux, for every user and set of groups. */
#include "base/prng.h"
#include "client/access/unsearchable_parent_dirs.h"
#include "fs/core/store/acl.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <endian.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

enum { IDS = 4, DEPTH_MAX = 6, ROUNDS = 20000 }; /* id 0 is root; user IDS has no entries */

struct file {
    struct stat attr;
    struct buf acl;
};

/* `groups` has a bit for each group id. */
static bool may(const struct file *file, bool enforces_acl, uint32_t user, unsigned groups,
                unsigned wanted)
{
    unsigned mode = file->attr.st_mode;
    unsigned mask = mode >> 3 & 7;
    bool is_in_group = false;
    if (user == file->attr.st_uid)
        return (mode >> 6 & wanted) == wanted;
    if (file->acl.size == 0 || !enforces_acl || mask == 0)
        return (((groups >> file->attr.st_gid & 1) ? mask : mode) & wanted) == wanted;
    for (size_t at = 4; at < file->acl.size; at += sizeof(struct posix_acl_xattr_entry)) {
        struct posix_acl_xattr_entry entry;
        memcpy(&entry, buf_slice(&file->acl).data + at, sizeof entry);
        unsigned tag = le16toh(entry.e_tag);
        uint32_t id = tag == ACL_GROUP_OBJ ? file->attr.st_gid : le32toh(entry.e_id);
        bool grants = (le16toh(entry.e_perm) & mask & wanted) == wanted;
        bool is_member = (tag == ACL_GROUP_OBJ || tag == ACL_GROUP) && (groups >> id & 1);
        if ((tag == ACL_USER && id == user) || (is_member && grants))
            return grants;
        is_in_group |= is_member;
    }
    return !is_in_group && (mode & wanted) == wanted;
}

static unsigned random_permissions(struct prng *prng)
{
    static const unsigned usual[] = {0, 1, 4, 5, 5, 7, 7, 7};
    return usual[prng_below(prng, ARRAY_COUNT(usual))];
}

static void add_entry(struct file *file, unsigned tag, unsigned permissions, uint32_t id)
{
    struct posix_acl_xattr_entry entry = {htole16((uint16_t)tag), htole16((uint16_t)permissions),
                                          htole32(id)};
    buf_append(&file->acl, &entry, sizeof entry);
}

static struct file random_file(struct prng *prng, bool may_have_acl)
{
    unsigned owner = random_permissions(prng);
    unsigned mask = random_permissions(prng);
    unsigned other = random_permissions(prng);
    uint32_t version = htole32(POSIX_ACL_XATTR_VERSION);
    struct file file = {.attr.st_mode = owner << 6 | mask << 3 | other};
    file.attr.st_uid = (uid_t)prng_below(prng, IDS);
    file.attr.st_gid = (gid_t)prng_below(prng, IDS);
    if (!may_have_acl || prng_below(prng, 2) == 0)
        return file;
    buf_append(&file.acl, &version, sizeof version);
    add_entry(&file, ACL_USER_OBJ, owner, 0);
    for (unsigned tag = ACL_USER; tag <= ACL_GROUP; tag += ACL_GROUP - ACL_USER) {
        if (tag == ACL_GROUP)
            add_entry(&file, ACL_GROUP_OBJ, random_permissions(prng), 0);
        for (uint32_t id = 0; id < IDS; id++)
            if (prng_below(prng, 3) == 0)
                add_entry(&file, tag, random_permissions(prng), id);
    }
    add_entry(&file, ACL_MASK, mask, 0);
    add_entry(&file, ACL_OTHER, other, 0);
    return file;
}

static struct file narrowed(const struct barriers *barriers, const struct file *top)
{
    struct file copy = {.attr = top->attr};
    if (!barriers_narrow(barriers, &copy.attr, buf_slice(&top->acl), &copy.acl))
        buf_append(&copy.acl, buf_slice(&top->acl).data, top->acl.size);
    assert_true(copy.acl.size == 0 || acl_valid(buf_slice(&copy.acl)));
    return copy;
}

/* `source` has the top, and then `depth` parents. The copy is below `target`. */
static void assert_no_wider(const struct file *source, size_t depth, const struct file *target,
                            const struct file *copy, bool enforces_acl)
{
    /* Root's group is the owning group of last resort, which matters only without ACLs. */
    for (unsigned groups = 0; groups < 1U << IDS; groups += enforces_acl ? 1 : 2) {
        for (uint32_t user = 1; user <= IDS; user++) {
            bool passes = true;
            for (size_t i = 1; i <= depth; i++)
                passes = passes && may(&source[i], true, user, groups, 1);
            if (!may(target, enforces_acl, user, groups, 1) ||
                (!enforces_acl && !passes && copy->acl.size > 0 && user != IDS))
                continue; /* only an ACL can deny a single user */
            assert_true(passes || user != copy->attr.st_uid);
            for (unsigned wanted = 1; wanted <= 4; wanted *= 2)
                if (may(copy, enforces_acl, user, groups, wanted))
                    assert_true(passes && (may(source, true, user, groups, wanted) ||
                                           (!enforces_acl && user != IDS)));
        }
    }
}

static void a_copy_gives_no_user_more_than_the_source(void **state)
{
    struct prng prng;
    (void)state;
    prng_seed(&prng, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        bool has_acls = round % 2 == 0;
        size_t depth = 1 + prng_below(&prng, round % 8 < 2 ? DEPTH_MAX : 2);
        struct barriers barriers = {0};
        struct file source[DEPTH_MAX + 1];
        struct file target = {.attr.st_mode = 0755};
        for (size_t i = 0; i <= depth; i++)
            source[i] = random_file(&prng, has_acls);
        for (size_t i = 1; i <= depth; i++)
            barriers_add(&barriers, &source[i].attr, buf_slice(&source[i].acl));
        if (round % 3 == 0)
            target = random_file(&prng, has_acls);
        barriers_remove_implied(&barriers, &target.attr, buf_slice(&target.acl));
        struct file copy = narrowed(&barriers, source);
        assert_no_wider(source, depth, &target, &copy, true);
        if (!has_acls)
            assert_no_wider(source, depth, &target, &copy, false);
        for (size_t i = 0; i <= depth; i++)
            buf_free(&source[i].acl);
        buf_free(&target.acl);
        buf_free(&copy.acl);
    }
}

static void a_restore_in_place_has_no_barriers_left(void **state)
{
    struct prng prng;
    (void)state;
    prng_seed(&prng, 2);
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct barriers barriers = {0};
        struct file parent = random_file(&prng, true);
        barriers_add(&barriers, &parent.attr, buf_slice(&parent.acl));
        barriers_remove_implied(&barriers, &parent.attr, buf_slice(&parent.acl));
        assert_int_equal(barriers.count, 0);
        buf_free(&parent.acl);
    }
}

static void usual_permissions_need_no_acl(void **state)
{
    static const struct {
        unsigned mode, uid, gid;
    } examples[][3] = {/* the parent, the top, and its copy */
                       {{0711, 0, 0}, {0755, 1, 1}, {0755, 1, 1}},
                       {{0700, 1, 1}, {0755, 1, 1}, {0700, 1, 1}},
                       {{0700, 0, 0}, {0755, 0, 0}, {0700, 0, 0}},
                       {{0750, 1, 2}, {0755, 1, 1}, {0750, 1, 2}},
                       {{0770, 0, 2}, {02775, 1, 2}, {02770, 0, 2}}};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        struct barriers barriers = {0};
        struct file files[2] = {0};
        for (size_t k = 0; k < ARRAY_COUNT(files); k++)
            files[k].attr = (struct stat){.st_mode = examples[i][k].mode,
                                          .st_uid = examples[i][k].uid,
                                          .st_gid = examples[i][k].gid};
        barriers_add(&barriers, &files[0].attr, slice_of(NULL, 0));
        struct file copy = narrowed(&barriers, &files[1]);
        assert_int_equal(copy.attr.st_mode, examples[i][2].mode);
        assert_int_equal(copy.attr.st_uid, examples[i][2].uid);
        assert_int_equal(copy.attr.st_gid, examples[i][2].gid);
        assert_int_equal(copy.acl.size, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_copy_gives_no_user_more_than_the_source),
                                       cmocka_unit_test(a_restore_in_place_has_no_barriers_left),
                                       cmocka_unit_test(usual_permissions_need_no_acl)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
