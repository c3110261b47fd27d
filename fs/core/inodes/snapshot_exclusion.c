/* snapshot_exclusion: see snapshot_exclusion.h. */
#include "fs/core/inodes/snapshot_exclusion.h"

#include "fs/core/entries/trash.h"
#include "fs/core/store/xattr_list.h"

#include "rules/snapshot_retention.h"

/* Outside the namespaces that users can read or set, and not listed by xattr_names(). */
#define XATTR_SNAPSHOTS "toystore.snapshots"
#define VALUE_OFF       "off"
#define VALUE_ON_AGAIN  "on"
#define VALUE_STAGING   "staging"

enum directory_snapshots transient_setting(const struct inode *directory)
{
    struct slice value;
    if (directory == NULL || xattr_get(xattr_of_extra(blob_slice(directory->seen.extra)),
                                       slice_str(XATTR_SNAPSHOTS), &value) < 0)
        return SNAPSHOTS_ALWAYS_ON;
    if (slice_equal(value, slice_str(VALUE_STAGING)))
        return SNAPSHOTS_STAGING;
    return slice_equal(value, slice_str(VALUE_OFF)) ? SNAPSHOTS_OFF : SNAPSHOTS_ON_AGAIN;
}

struct change transient_change(enum directory_snapshots setting)
{
    assert(setting != SNAPSHOTS_ALWAYS_ON);
    const char *value = setting == SNAPSHOTS_OFF       ? VALUE_OFF
                        : setting == SNAPSHOTS_STAGING ? VALUE_STAGING
                                                       : VALUE_ON_AGAIN;
    return (struct change){.type = CHANGE_XATTR,
                           .name = blob_copy(slice_str(XATTR_SNAPSHOTS)),
                           .value = blob_copy(slice_str(value))};
}

bool transient_is_default(struct slice name, struct slice value)
{
    return slice_equal(name, slice_str(XATTR_SNAPSHOTS)) &&
           slice_equal(value, slice_str(VALUE_ON_AGAIN));
}

bool transient_applies(const struct inode *directory)
{
    return transient_setting(directory) == SNAPSHOTS_OFF &&
           fs_allows(directory->fs, PROTOCOL_SEALS);
}

void transient_inherit(const struct inode *directory, struct toystore_attributes *attributes,
                       struct blob **xattrs)
{
    struct blob *with_setting = NULL;
    if (!transient_applies(directory))
        return;
    if (S_ISREG(attributes->mode))
        attributes->file.sequence |= FILE_TRANSIENT;
    if (!S_ISDIR(attributes->mode) || xattr_set(blob_slice(*xattrs), slice_str(XATTR_SNAPSHOTS),
                                                slice_str(VALUE_OFF), 0, &with_setting) < 0)
        return;
    blob_unref(xattrs);
    *xattrs = with_setting;
}

int transient_check_move(const struct inode *entry, const struct inode *from,
                         const struct inode *to)
{
    enum directory_snapshots target = transient_setting(to);
    enum directory_snapshots source = transient_setting(from);
    if (to != NULL && key_is_trash(inode_key(to)))
        return 0;
    bool staged = source == SNAPSHOTS_STAGING || target == SNAPSHOTS_STAGING;
    if (from != NULL && !staged && (source == SNAPSHOTS_OFF) != (target == SNAPSHOTS_OFF))
        return -EXDEV;
    /* A backup finds out from the directories that a snapshot omits files. */
    bool transient = entry != NULL && file_is_transient(entry->seen.file.sequence);
    return transient && target == SNAPSHOTS_ALWAYS_ON && from != to ? -EXDEV : 0;
}
