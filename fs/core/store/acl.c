/* acl: POSIX ACLs (see store/acl.h). An ACL is a version followed by little-endian entries of 8
 * bytes: tag, permissions, id. Entries are ordered by tag: owner, users, group, groups, mask,
 * others. */
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"

#include "base/buf.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <endian.h>
#include <sys/stat.h>

typedef struct posix_acl_xattr_entry entry;

enum { HEAD_SIZE = sizeof(struct posix_acl_xattr_header), NONE = 0, PERMISSION_BITS = 0777 };

static size_t entry_count(struct slice acl)
{
    return acl.size < HEAD_SIZE ? 0 : (acl.size - HEAD_SIZE) / sizeof(entry);
}

static entry entry_at(struct slice acl, size_t index)
{
    entry raw;
    memcpy(&raw, acl.data + HEAD_SIZE + index * sizeof raw, sizeof raw);
    return (entry){le16toh(raw.e_tag), le16toh(raw.e_perm), le32toh(raw.e_id)};
}

static void append_entry(struct buf *acl, entry added)
{
    entry raw = {htole16(added.e_tag), htole16(added.e_perm), htole32(added.e_id)};
    buf_append(acl, &raw, sizeof raw);
}

struct slice acl_access_in(struct slice xattrs)
{
    struct slice acl;
    return xattr_get(xattrs, slice_str(ACL_ACCESS), &acl) == 0 ? acl : slice_of(NULL, 0);
}

/* Returns true if `tag` may follow the tag `last`, which is NONE for the first entry. */
static bool follows(uint32_t last, uint32_t tag)
{
    switch (tag) {
    case ACL_USER_OBJ:
        return last == NONE;
    case ACL_USER:
    case ACL_GROUP_OBJ:
        return last == ACL_USER_OBJ || last == ACL_USER;
    case ACL_GROUP:
    case ACL_MASK:
        return last == ACL_GROUP_OBJ || last == ACL_GROUP;
    case ACL_OTHER:
        return last == ACL_GROUP_OBJ || last == ACL_GROUP || last == ACL_MASK;
    default:
        return false;
    }
}

bool acl_valid(struct slice acl)
{
    uint32_t version, last = NONE;
    bool named = false, masked = false;
    if (acl.size < HEAD_SIZE || (acl.size - HEAD_SIZE) % sizeof(entry) != 0)
        return false;
    memcpy(&version, acl.data, sizeof version);
    if (le32toh(version) != POSIX_ACL_XATTR_VERSION)
        return false;
    for (size_t i = 0; i < entry_count(acl); i++) {
        entry at = entry_at(acl, i);
        if (!follows(last, at.e_tag) || at.e_perm > S_IRWXO)
            return false;
        last = at.e_tag;
        named |= last == ACL_USER || last == ACL_GROUP;
        masked |= last == ACL_MASK;
    }
    return last == ACL_OTHER && (masked || !named);
}

/* Returns the position of an entry's permission bits in a mode, or -1 if it has none. If the ACL
 * has a mask, the mode's group bits are those of the mask. */
static int shift_of(uint32_t tag, bool masked)
{
    switch (tag) {
    case ACL_USER_OBJ:
        return 6;
    case ACL_GROUP_OBJ:
        return masked ? -1 : 3;
    case ACL_MASK:
        return 3;
    case ACL_OTHER:
        return 0;
    default:
        return -1;
    }
}

/* Returns true if a valid ACL has a mask entry, which is then the last entry but one. */
static bool has_mask(struct slice acl)
{
    return entry_at(acl, entry_count(acl) - 2).e_tag == ACL_MASK;
}

static uint32_t mode_of(struct slice acl)
{
    uint32_t mode = 0;
    bool masked = has_mask(acl);
    for (size_t i = 0; i < entry_count(acl); i++) {
        entry at = entry_at(acl, i);
        int shift = shift_of(at.e_tag, masked);
        if (shift >= 0)
            mode |= (uint32_t)at.e_perm << shift;
    }
    return mode;
}

struct blob *acl_chmod(struct slice access_acl, uint32_t mode)
{
    struct blob *changed = blob_copy(access_acl);
    if (!acl_valid(access_acl))
        return changed;
    bool masked = has_mask(access_acl);
    for (size_t i = 0; i < entry_count(access_acl); i++) {
        entry at = entry_at(access_acl, i);
        int shift = shift_of(at.e_tag, masked);
        uint16_t permissions = htole16((uint16_t)(shift < 0 ? at.e_perm : mode >> shift & S_IRWXO));
        memcpy(changed->data + HEAD_SIZE + i * sizeof at + offsetof(entry, e_perm), &permissions,
               sizeof permissions);
    }
    return changed;
}

/* Returns true if the ACL has entries beyond owner, group and others, so that a mode alone cannot
 * express it. */
static bool is_more_than_mode(struct slice acl)
{
    return entry_count(acl) > 3;
}

struct blob *acl_inherit(struct slice default_acl, uint32_t umask, uint32_t *mode)
{
    if (!acl_valid(default_acl)) {
        *mode &= ~(umask & PERMISSION_BITS);
        return NULL;
    }
    *mode &= ~(uint32_t)PERMISSION_BITS | mode_of(default_acl);
    return is_more_than_mode(default_acl) ? acl_chmod(default_acl, *mode) : NULL;
}

int acl_set_access(struct slice access_acl, uint32_t *mode)
{
    if (!acl_valid(access_acl))
        return -EINVAL;
    *mode = (*mode & ~(uint32_t)PERMISSION_BITS) | mode_of(access_acl);
    return is_more_than_mode(access_acl);
}

uint32_t acl_of_all_searchers(struct slice access_acl, uint32_t mode)
{
    uint32_t group = mode >> 3 & S_IRWXO, other = mode & S_IRWXO;
    uint32_t common = ((group & S_IXOTH) ? group : S_IRWXO) & ((other & S_IXOTH) ? other : S_IRWXO);
    for (size_t i = 0; i < entry_count(access_acl); i++) {
        entry at = entry_at(access_acl, i);
        if (shift_of(at.e_tag, true) < 0 && (at.e_perm & group & S_IXOTH))
            common &= at.e_perm;
    }
    return common;
}

uint32_t acl_as_mode(struct slice access_acl, uint32_t mode)
{
    uint32_t mask = mode >> 3 & S_IRWXO, group = mask, other = mode & S_IRWXO;
    /* Without its entry, a named user or group counts as others, or a user as the owning group. */
    for (size_t i = 0; i < entry_count(access_acl); i++) {
        entry at = entry_at(access_acl, i);
        if (at.e_tag == ACL_USER || at.e_tag == ACL_GROUP_OBJ)
            group &= at.e_perm;
        if (at.e_tag == ACL_USER || at.e_tag == ACL_GROUP)
            other &= at.e_perm & mask;
    }
    return (mode & ~(uint32_t)(S_IRWXG | S_IRWXO)) | group << 3 | other;
}

/* Returns the mask after a chmod from the reduced mode `shown` to `wanted`. */
static uint32_t mask_after_chmod(uint32_t mask, uint32_t shown, uint32_t wanted)
{
    uint32_t group = wanted >> 3 & S_IRWXO, other = wanted & S_IRWXO;
    /* The reduced mode shows for others only what the mask lets named users have too. This also
     * keeps the mask from being empty, with which Linux would ignore the entries that deny. */
    return group | (other & (mask | ~shown));
}

struct blob *acl_chmod_reduced(struct slice access_acl, uint32_t old_mode, uint32_t *mode)
{
    if (!acl_valid(access_acl) || !has_mask(access_acl))
        return acl_chmod(access_acl, *mode);
    uint32_t group = *mode >> 3 & S_IRWXO, other = *mode & S_IRWXO;
    uint32_t old_mask = old_mode >> 3 & S_IRWXO;
    uint32_t mask = mask_after_chmod(old_mask, acl_as_mode(access_acl, old_mode), *mode);
    /* Named entries lose the permissions that the mask gains for the group alone. An entry that
     * would grant no more than the mode, and denies nothing, is removed instead: without those
     * permissions it would deny them, and so hide them from the reduced mode. */
    uint32_t unmasked = mask & ~old_mask & ~other;
    bool named_keep_more = (old_mask & mask & ~(group & other)) != 0;
    *mode = (*mode & ~(uint32_t)S_IRWXG) | mask << 3;

    struct buf changed = {0};
    buf_append(&changed, access_acl.data, HEAD_SIZE);
    for (size_t i = 0; i < entry_count(access_acl); i++) {
        entry at = entry_at(access_acl, i);
        int shift = shift_of(at.e_tag, true);
        if (shift >= 0)
            at.e_perm = (uint16_t)(*mode >> shift & S_IRWXO);
        else if (at.e_tag == ACL_GROUP_OBJ)
            at.e_perm = (uint16_t)(group | (at.e_perm & ~old_mask & ~mask));
        else if (unmasked != 0 && !named_keep_more && (mask & ~(uint32_t)at.e_perm) == 0)
            continue;
        else
            at.e_perm &= (uint16_t)~unmasked;
        append_entry(&changed, at);
    }
    return buf_take(&changed);
}

struct blob *acl_limit(struct slice access_acl, uint32_t mode, uint32_t *wanted)
{
    *wanted &= mode | ~(uint32_t)PERMISSION_BITS;
    if (!acl_valid(access_acl))
        return NULL;
    if (*wanted & S_IRWXG)
        return acl_chmod(access_acl, *wanted);
    /* Linux ignores an ACL whose mask is empty, including the entries that deny. */
    *wanted &= acl_as_mode(access_acl, mode) | ~(uint32_t)PERMISSION_BITS;
    return NULL;
}
