/* unpublished_change_log: the log of unpublished changes to a file, and their application to an
 * image of the file. */
#include "fs/core/content/unpublished_change_log.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/keys.h"
#include "fs/core/store/s3_bucket_xattr.h"
#include "fs/core/store/xattr_list.h"
#include "base/container_shrinking.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/content_version.h"

#include <stdlib.h>
#include <sys/stat.h>

static bool joins(const struct change *last, const struct change *next)
{
    if (last->type != next->type || last->segment == NULL || last->segment != next->segment ||
        last->start + last->size != next->start || last->awaited || next->awaited)
        return false;
    return next->type == CHANGE_APPEND ||
           (next->type == CHANGE_WRITE && last->offset + last->size == next->offset);
}

void changes_add(struct changes *changes, struct change change, size_t frozen)
{
    if (changes->count > frozen) {
        struct change *last = &changes->items[changes->count - 1];
        if (joins(last, &change)) {
            last->size += change.size;
            last->time_ns = change.time_ns;
            change_free(&change);
            return;
        }
    }
    ARRAY_RESERVE(changes->items, changes->count, changes->capacity, 4);
    changes->items[changes->count++] = change;
}

void changes_prepend(struct changes *changes, struct change change)
{
    ARRAY_RESERVE(changes->items, changes->count, changes->capacity, 4);
    memmove(changes->items + 1, changes->items, changes->count++ * sizeof *changes->items);
    changes->items[0] = change;
}

void change_free(struct change *change)
{
    if (change->segment)
        segment_unref(change->segment);
    blob_unref(&change->name);
    blob_unref(&change->value);
}

void changes_restamp(struct changes *changes, size_t count, int64_t now_ns)
{
    for (size_t i = 0; i < count; i++)
        changes->items[i].time_ns = now_ns;
}

void changes_drop(struct changes *changes, size_t count)
{
    assert(count <= changes->count);
    for (size_t i = 0; i < count; i++)
        change_free(&changes->items[i]);
    if (count < changes->count)
        memmove(changes->items, changes->items + count,
                (changes->count - count) * sizeof *changes->items);
    changes->count -= count;
    size_t kept = capacity_to_keep(changes->count, changes->capacity);
    if (kept < changes->capacity) {
        changes->capacity = kept;
        changes->items = base_realloc(changes->items, kept * sizeof *changes->items);
    }
}

bool changes_take_back(struct changes *changes, size_t count, size_t *ret_bytes)
{
    size_t kept = 0, before = changes->count;
    *ret_bytes = 0;
    for (size_t i = 0; i < before; i++) {
        struct change *change = &changes->items[i];
        if (i < count && change->awaited) {
            *ret_bytes += change->size;
            change_free(change);
        } else {
            changes->items[kept++] = *change;
        }
    }
    changes->count = kept;
    return kept < before;
}

bool changes_only_empty(const struct changes *changes)
{
    for (size_t i = 0; i < changes->count; i++) {
        const struct change *change = &changes->items[i];
        bool empties = change->type == CHANGE_TRUNCATE && change->offset == 0;
        unsigned set = change->set & ~(unsigned)(CLEAR_SET_ID | CLEAR_SET_GID);
        if (!empties && !(change->type == CHANGE_SET && set == 0))
            return false;
    }
    return true;
}

bool changes_only_append(const struct changes *changes, size_t count, uint64_t size)
{
    for (size_t i = 0; i < count; i++) {
        const struct change *change = &changes->items[i];
        if (change->type == CHANGE_APPEND)
            size += change->size;
        else if (change->type == CHANGE_WRITE && change->offset >= size)
            size = change->offset + change->size;
        else if (change->type != CHANGE_SET && change->type != CHANGE_XATTR &&
                 change->type != CHANGE_GROW)
            return false;
    }
    return true;
}

bool change_is_of_attributes(const struct change *change)
{
    return change->type == CHANGE_SET ||
           (change->type == CHANGE_XATTR &&
            slice_equal(blob_slice(change->name), slice_str(ACL_ACCESS)));
}

size_t changes_leading_sets(const struct changes *changes)
{
    size_t count = 0;
    while (count < changes->count && changes->items[count].type == CHANGE_SET &&
           !changes->items[count].awaited)
        count++;
    return count;
}

/* A write must not clear the set-id bits of a later chmod that overtakes it. */
static void forget_overridden_clears(struct changes *changes)
{
    bool is_overridden = false;
    for (size_t i = changes->count; i-- > 0;) {
        struct change *change = &changes->items[i];
        if (change->type == CHANGE_SET)
            is_overridden = is_overridden || (change->set & SET_MODE);
        else if (is_overridden)
            change->set &= ~(unsigned)(CLEAR_SET_ID | CLEAR_SET_GID);
    }
}

size_t changes_hoist_attributes(struct changes *changes)
{
    struct changes hoisted = {0};
    forget_overridden_clears(changes);
    for (size_t i = 0; i < changes->count; i++) {
        struct change *change = &changes->items[i];
        if (!change_is_of_attributes(change))
            continue;
        changes_add(&hoisted, *change, 0);
        *change = (struct change){.type = CHANGE_SET,
                                  .set = change->type == CHANGE_SET ? change->set & SET_MTIME : 0,
                                  .attributes = change->attributes,
                                  .time_ns = change->time_ns};
    }
    size_t count = hoisted.count;
    for (size_t i = 0; i < changes->count; i++)
        changes_add(&hoisted, changes->items[i], hoisted.count);
    free(changes->items);
    *changes = hoisted;
    return count;
}

void changes_free(struct changes *changes)
{
    changes_drop(changes, changes->count);
    free(changes->items);
    *changes = (struct changes){0};
}

static bool remove_xattr(struct image *image, struct slice name)
{
    struct blob *xattrs = NULL;
    if (xattr_remove(blob_slice(image->xattrs), name, &xattrs) < 0)
        return false;
    blob_unref(&image->xattrs);
    image->xattrs = xattrs;
    return true;
}

static void clear_set_id(uint32_t *mode, unsigned set)
{
    if (set & CLEAR_SET_ID)
        *mode &= ~(uint32_t)S_ISUID;
    if ((set & CLEAR_SET_GID) || ((set & CLEAR_SET_ID) && (*mode & S_IXGRP)))
        *mode &= ~(uint32_t)S_ISGID;
}

/* Sets mtime, ctime and the content version after a change of the contents, and removes the
 * extended attributes that describe the old contents: the ETag and checksums, and those that
 * rclone and s3cmd store and later trust. */
static void modified(struct image *image, const struct change *change)
{
    static const char *const outdated[] = {XATTR_ORIGIN,
                                           XATTR_ETAG,
                                           "user.s3.checksum",
                                           "user.s3.part-checksums",
                                           "user.s3.meta.mtime",
                                           "user.s3.meta.md5chksum",
                                           "user.s3.meta.s3cmd-attrs"};
    image->attributes.mtime_ns = image->attributes.ctime_ns = change->time_ns;
    content_version_advance(&image->attributes);
    clear_set_id(&image->attributes.mode, change->set);
    image->attributes.flags &= ~FLAG_VERSIONED;
    if (xattr_has(blob_slice(image->xattrs), XATTR_UPLOAD_KEY))
        return; /* an upload's metadata describes the finished object */
    for (size_t i = 0; i < ARRAY_COUNT(outdated); i++)
        if (xattr_has(blob_slice(image->xattrs), outdated[i]))
            remove_xattr(image, slice_str(outdated[i]));
    struct slice name, value, rest = blob_slice(image->xattrs);
    while (xattr_next(&rest, XATTR_VERSION, &name, &value) && remove_xattr(image, name))
        rest = blob_slice(image->xattrs);
}

/* Sets the file's mode, and updates its access ACL, if it has one, to match. */
static void set_mode(struct image *image, const struct change *change)
{
    struct slice old = blob_slice(image->xattrs), acl = acl_access_in(old);
    uint32_t *mode = &image->attributes.mode, old_mode = *mode;
    *mode = (old_mode & (uint32_t)S_IFMT) | (change->attributes.mode & ~(uint32_t)S_IFMT);
    if (acl.size == 0)
        return;
    struct blob *changed = (change->set & MODE_IS_REDUCED) ? acl_chmod_reduced(acl, old_mode, mode)
                                                           : acl_chmod(acl, *mode);
    struct blob *xattrs = NULL;
    int error = xattr_set(old, slice_str(ACL_ACCESS), blob_slice(changed), 0, &xattrs);
    blob_unref(&changed);
    if (error < 0)
        return;
    blob_unref(&image->xattrs);
    image->xattrs = xattrs;
}

static void set_mode_to(struct image *image, uint32_t mode)
{
    set_mode(image, &(struct change){.attributes.mode = mode});
}

static void set_attributes(struct image *image, const struct change *change)
{
    struct toystore_attributes *to = &image->attributes;
    const struct toystore_attributes *from = &change->attributes;
    if (change->set & SET_MODE)
        set_mode(image, change);
    if (change->set & ADD_MODE)
        set_mode_to(image, to->mode | from->mode);
    if (change->set & SET_UID)
        to->uid = from->uid;
    if (change->set & SET_GID)
        to->gid = from->gid;
    if (change->set & SET_ATIME)
        to->atime_ns = from->atime_ns;
    if (change->set & SET_MTIME)
        to->mtime_ns = from->mtime_ns;
    clear_set_id(&to->mode, change->set);
    to->ctime_ns = change->time_ns;
}

static bool has_contents_of(const struct image *image, const struct toystore_attributes *known)
{
    return content_version_of(&image->attributes) == content_version_of(known) &&
           image->attributes.size == known->size && image->attributes.mtime_ns == known->mtime_ns;
}

static void set_xattr(struct image *image, const struct change *change)
{
    if ((change->set & IF_UNWRITTEN) && !has_contents_of(image, &change->attributes))
        return;
    struct slice old = blob_slice(image->xattrs), name = blob_slice(change->name);
    struct blob *xattrs = NULL;
    bool is_access = change->value && slice_equal(name, slice_str(ACL_ACCESS));
    bool kept = change->value && (!is_access || acl_set_access(blob_slice(change->value),
                                                               &image->attributes.mode) == 1);
    int error = kept ? xattr_set(old, name, blob_slice(change->value), 0, &xattrs)
                     : xattr_remove(old, name, &xattrs);
    if (!(change->set & IF_UNWRITTEN))
        image->attributes.ctime_ns = change->time_ns;
    if (is_access && (change->set & CLEAR_SET_GID))
        image->attributes.mode &= ~(uint32_t)S_ISGID;
    if (error < 0) /* it was already removed, or other attributes have used up the space */
        return;
    blob_unref(&image->xattrs);
    image->xattrs = xattrs;
    if (kept && (slice_equal(name, slice_str(XATTR_VERSION)) ||
                 slice_equal(name, slice_str(XATTR_BUCKET_MARK))))
        image->attributes.flags |= FLAG_VERSIONED;
}

/* Leaves the times alone, and everything that was written since the change was logged. Does nothing
 * where the pages are not in memory. */
static void swap_chunk(struct extent_map *map, const struct change *change)
{
    struct extent piece;
    for (struct file_range rest = {change->offset, change->offset + change->length};
         extent_map_find(map, rest, NULL, &piece) == FIND_FOUND;
         rest.offset = piece.offset + piece.size)
        if (op_equal(&piece.segment->chunk, &change->swapped))
            extent_map_write(map, piece.offset, piece.size, change->segment, piece.start);
}

void image_apply(struct image *image, const struct change *change)
{
    uint64_t *size = &image->attributes.size;
    uint64_t at = change->type == CHANGE_APPEND ? *size : change->offset;
    switch (change->type) {
    case CHANGE_WRITE:
    case CHANGE_APPEND:
        extent_map_write(&image->extents, at, change->size, change->segment, change->start);
        *size = max_u64(*size, at + change->size);
        modified(image, change);
        break;
    case CHANGE_TRUNCATE:
        extent_map_truncate(&image->extents, at);
        *size = at;
        modified(image, change);
        break;
    case CHANGE_GROW:
        *size = max_u64(*size, at);
        modified(image, change);
        break;
    case CHANGE_PUNCH:
        extent_map_punch(&image->extents, at, change->length);
        modified(image, change);
        break;
    case CHANGE_SET:
        set_attributes(image, change);
        break;
    case CHANGE_XATTR:
        set_xattr(image, change);
        break;
    case CHANGE_SWAP:
        swap_chunk(&image->extents, change);
        break;
    }
}

bool change_restricts(const struct change *change, const struct image *image)
{
    if (!change_is_of_attributes(change))
        return false;
    struct image after = {.attributes = image->attributes, .xattrs = blob_ref(image->xattrs)};
    image_apply(&after, change);
    const struct toystore_attributes *from = &image->attributes, *to = &after.attributes;
    uint32_t owner = from->mode >> 6 & 7, group = from->mode >> 3 & 7, other = from->mode & 7;
    struct slice acl = acl_access_in(blob_slice(image->xattrs));
    /* Root keeps its access without owning the file, but the new owner gets the owner's bits. */
    bool restricts =
        (from->mode & ~to->mode) != 0 ||
        (to->uid != from->uid && (from->uid != 0 || ((group | other) & ~owner) != 0)) ||
        (to->gid != from->gid && (acl.size > 0 || group != other)) ||
        !slice_equal(acl, acl_access_in(blob_slice(after.xattrs)));
    image_free(&after);
    return restricts;
}

/* Returns true if the ACLs of two images differ in more than their modes do. */
static bool has_other_acl(const struct image *image, const struct image *old)
{
    struct image same_mode = {.attributes = old->attributes, .xattrs = blob_ref(old->xattrs)};
    set_mode_to(&same_mode, image->attributes.mode);
    bool differs = !slice_equal(acl_access_in(blob_slice(image->xattrs)),
                                acl_access_in(blob_slice(same_mode.xattrs)));
    image_free(&same_mode);
    return differs;
}

uint32_t image_withhold(struct image *image, const struct image *old)
{
    const uint32_t read = S_IRGRP | S_IROTH, set_id = S_ISUID | S_ISGID;
    const struct toystore_attributes *from = &old->attributes, *to = &image->attributes;
    bool was_public =
        (from->mode & read) == read && acl_access_in(blob_slice(old->xattrs)).size == 0;
    uint32_t exposing = (read | set_id) & ~from->mode;
    if (to->uid != from->uid || to->gid != from->gid)
        exposing |= set_id;
    if (!was_public && (to->gid != from->gid || has_other_acl(image, old)))
        exposing |= read;
    uint32_t withheld = to->mode & exposing;
    if (withheld != 0)
        set_mode_to(image, to->mode & ~withheld);
    return withheld;
}

void image_replay(struct image *image, const struct changes *changes, size_t from, size_t to)
{
    for (size_t i = from; i < to; i++)
        image_apply(image, &changes->items[i]);
}

void image_copy(struct image *to, const struct image *from)
{
    image_free(to);
    to->attributes = from->attributes;
    extent_map_copy(&to->extents, &from->extents);
    to->xattrs = blob_ref(from->xattrs);
}

void image_free(struct image *image)
{
    extent_map_free(&image->extents);
    blob_unref(&image->xattrs);
}
