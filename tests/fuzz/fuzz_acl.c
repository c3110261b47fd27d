/* Access control lists: a list and the mode that goes with it never say different things. */
#include "fuzz.h"

#include "fs/core/store/acl.h"

#include <linux/posix_acl.h>

enum { BITS = 0777, SET_ID = 06000 };

static void check_chmod(struct slice acl, uint32_t mode)
{
    uint32_t told = SET_ID;
    struct blob *changed = acl_chmod(acl, mode);
    assert(changed->size == acl.size);
    int kept = acl_set_access(blob_slice(changed), &told);
    assert(kept >= 0 && told == (SET_ID | (mode & BITS)));
    blob_unref(&changed);
}

static void check_chmod_reduced(struct slice acl, uint32_t old_mode, uint32_t asked)
{
    uint32_t mode = asked, told = 0;
    struct blob *changed = acl_chmod_reduced(acl, old_mode, &mode);
    int kept = acl_set_access(blob_slice(changed), &told);
    assert(kept >= 0 && told == mode && changed->size <= acl.size);
    assert((acl_as_mode(blob_slice(changed), mode) & ~asked) == 0);
    blob_unref(&changed);
}

static void check_inherit(struct slice acl, uint32_t asked)
{
    uint32_t mode = SET_ID | asked, told = mode;
    struct blob *access = acl_inherit(acl, 0, &mode);
    assert((mode & ~(SET_ID | asked)) == 0 && (mode & SET_ID) == SET_ID);
    if (access) {
        int kept = acl_set_access(blob_slice(access), &told);
        assert(kept == 1 && told == mode);
    }
    blob_unref(&access);
}

void fuzz_one(struct slice bytes)
{
    if (bytes.size < 2)
        return;
    uint32_t asked = ((uint32_t)bytes.data[0] << 8 | bytes.data[1]) & BITS, mode = asked;
    struct slice acl = slice_of(bytes.data + 2, bytes.size - 2);
    bool valid = acl_valid(acl);
    assert((acl_set_access(acl, &mode) < 0) == !valid);
    check_inherit(acl, asked);
    if (!valid)
        return;
    check_chmod(acl, asked);
    check_chmod_reduced(acl, mode, asked);
}

static void add(struct prng *prng, struct buf *out, uint8_t tag, uint8_t id)
{
    const uint8_t entry[] = {tag, 0, (uint8_t)prng_below(prng, 8), 0, id, 0, 0, 0};
    buf_append(out, entry, sizeof entry);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    const uint8_t head[] = {(uint8_t)prng_next(prng), (uint8_t)prng_next(prng), 2, 0, 0, 0};
    uint8_t users = (uint8_t)prng_below(prng, 4), groups = (uint8_t)prng_below(prng, 4);
    buf_append(out, head, sizeof head);
    add(prng, out, ACL_USER_OBJ, 0xff);
    for (uint8_t id = 0; id < users; id++)
        add(prng, out, ACL_USER, id);
    add(prng, out, ACL_GROUP_OBJ, 0xff);
    for (uint8_t id = 0; id < groups; id++)
        add(prng, out, ACL_GROUP, id);
    if (users + groups > 0 || prng_chance(prng, 1, 2))
        add(prng, out, ACL_MASK, 0xff);
    add(prng, out, ACL_OTHER, 0xff);
}
