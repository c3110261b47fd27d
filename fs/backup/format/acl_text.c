/* ACLs in archives; see acl_text.h. libarchive parses the text form. */
#include "backup/format/acl_text.h"

#include "fs/core/store/acl.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <archive.h>
#include <archive_entry.h>
#include <endian.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>

typedef struct posix_acl_xattr_entry item;

enum { HEAD_SIZE = sizeof(struct posix_acl_xattr_header) };

bool acl_is_default(const char *name)
{
    return strcmp(name, ACL_DEFAULT) == 0;
}

/* ---- to text ---- */

static const char *word_of(unsigned tag)
{
    switch (tag) {
    case ACL_USER_OBJ:
    case ACL_USER:
        return "user";
    case ACL_GROUP_OBJ:
    case ACL_GROUP:
        return "group";
    default:
        return tag == ACL_MASK ? "mask" : "other";
    }
}

bool acl_to_text(const char *name, struct slice value, struct buf *ret)
{
    if ((!acl_is_default(name) && strcmp(name, ACL_ACCESS) != 0) || !acl_valid(value))
        return false;
    for (size_t at = HEAD_SIZE; at < value.size; at += sizeof(item)) {
        item raw;
        char id[16] = "", line[48];
        memcpy(&raw, value.data + at, sizeof raw);
        unsigned tag = le16toh(raw.e_tag), permissions = le16toh(raw.e_perm);
        if (tag == ACL_USER || tag == ACL_GROUP)
            snprintf(id, sizeof id, "%u", le32toh(raw.e_id));
        int size = snprintf(line, sizeof line, "%s%s:%s:%c%c%c", at > HEAD_SIZE ? "," : "",
                            word_of(tag), id, permissions & 4 ? 'r' : '-',
                            permissions & 2 ? 'w' : '-', permissions & 1 ? 'x' : '-');
        buf_append(ret, line, (size_t)size);
    }
    return true;
}

/* ---- from an archive ---- */

static unsigned tag_of(int tag)
{
    switch (tag) {
    case ARCHIVE_ENTRY_ACL_USER_OBJ:
        return ACL_USER_OBJ;
    case ARCHIVE_ENTRY_ACL_USER:
        return ACL_USER;
    case ARCHIVE_ENTRY_ACL_GROUP_OBJ:
        return ACL_GROUP_OBJ;
    case ARCHIVE_ENTRY_ACL_GROUP:
        return ACL_GROUP;
    default:
        return tag == ARCHIVE_ENTRY_ACL_MASK ? ACL_MASK : ACL_OTHER;
    }
}

static int find_id(unsigned tag, int number, const char *name, uint32_t *ret)
{
    const struct passwd *user = NULL;
    const struct group *group = NULL;
    *ret = (uint32_t)number;
    if ((tag != ACL_USER && tag != ACL_GROUP) || number != -1)
        return 0;
    if (tag == ACL_USER && name && (user = getpwnam(name)) != NULL)
        *ret = user->pw_uid;
    else if (tag == ACL_GROUP && name && (group = getgrnam(name)) != NULL)
        *ret = group->gr_gid;
    return user || group ? 0 : -ENOENT;
}

/* Compares two ACL entries for qsort(): by tag, then by id, the order that the kernel requires. */
static int compare(const void *a, const void *b)
{
    const item *left = a, *right = b;
    uint32_t left_tag = le16toh(left->e_tag), right_tag = le16toh(right->e_tag);
    uint32_t left_id = le32toh(left->e_id), right_id = le32toh(right->e_id);
    return left_tag != right_tag ? (left_tag > right_tag) - (left_tag < right_tag)
                                 : (left_id > right_id) - (left_id < right_id);
}

/* Limits the ACL's entries for groups and others to `allowed`, the rights of an entry that was left
 * out. Its users now match these entries, and must gain no access by that. */
static void limit_fallbacks(struct buf *acl, unsigned allowed)
{
    item *items = (item *)(acl->blob->data + HEAD_SIZE);
    size_t count = (acl->size - HEAD_SIZE) / sizeof(item);
    for (size_t i = 0; i < count; i++)
        if (le16toh(items[i].e_tag) == ACL_MASK)
            allowed &= le16toh(items[i].e_perm);
    for (size_t i = 0; i < count; i++)
        if (le16toh(items[i].e_tag) & (ACL_GROUP_OBJ | ACL_GROUP | ACL_OTHER))
            items[i].e_perm &= htole16((uint16_t)allowed);
}

int acl_of_entry(struct archive_entry *entry, const char *name, struct buf *ret)
{
    int wanted =
        acl_is_default(name) ? ARCHIVE_ENTRY_ACL_TYPE_DEFAULT : ARCHIVE_ENTRY_ACL_TYPE_ACCESS;
    int type, permissions, tag, number, error = 0, allowed = 7;
    const char *name_of_id;
    struct posix_acl_xattr_header head = {htole32(POSIX_ACL_XATTR_VERSION)};
    if (archive_entry_acl_reset(entry, wanted) == 0)
        return 0;
    buf_append(ret, &head, sizeof head);
    while (archive_entry_acl_next(entry, wanted, &type, &permissions, &tag, &number, &name_of_id) ==
           ARCHIVE_OK) {
        uint32_t id;
        if (find_id(tag_of(tag), number, name_of_id, &id) < 0) {
            error = -ENOENT;
            allowed &= permissions;
            continue;
        }
        item raw = {htole16((uint16_t)tag_of(tag)), htole16((uint16_t)(permissions & 7)),
                    htole32(id)};
        buf_append(ret, &raw, sizeof raw);
    }
    qsort(ret->blob->data + HEAD_SIZE, (ret->size - HEAD_SIZE) / sizeof(item), sizeof(item),
          compare);
    if (error < 0)
        limit_fallbacks(ret, (unsigned)allowed);
    return error;
}
