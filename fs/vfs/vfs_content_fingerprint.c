/* Fingerprints of file contents; see vfs_content_fingerprint.h. A small file is hashed by its
 * bytes, and a large one by the checksums in its file record. */
#include "vfs/vfs_content_fingerprint.h"

#include "base/byte_order.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/store/op_id_encoding.h"
#include "fs/core/store/xattr_list.h"
#include "rules/content_version.h"
#include "vfs/vfs_priv.h"

static void add_number(struct buf *out, uint64_t number)
{
    buf_append(out, &number, sizeof number);
}

static void add_record(struct buf *out, const struct file_record *record)
{
    add_number(out, record->page_count);
    for (size_t i = 0; i < record->page_count; i++)
        add_number(out, record->pages[i].checksum);
    for (size_t i = 0; i < record->extents.count; i++) {
        const struct extent *extent = &record->extents.items[i];
        const struct segment *segment = extent->segment;
        bool is_patch = op_none(&segment->chunk);
        add_number(out, extent->offset);
        add_number(out, extent->size);
        add_number(out, is_patch ? 0 : extent->start);
        add_number(out, is_patch ? hash64(slice_of(segment->data + extent->start, extent->size))
                                 : segment_checksum(segment));
    }
}

struct hash128 vfs_fingerprint_record(const struct file_record *record, uint64_t size)
{
    struct buf summary = {0};
    add_number(&summary, size);
    add_record(&summary, record);
    struct hash128 fingerprint = hash128(buf_slice(&summary));
    buf_free(&summary);
    return fingerprint;
}

/* Without the record, only the same version is known to be equal. */
static struct hash128 fingerprint_version(const struct toystore_op *version)
{
    uint8_t bytes[sizeof version->session + sizeof version->sequence];
    memcpy(bytes, version->session, sizeof version->session);
    memcpy(bytes + sizeof version->session, &version->sequence, sizeof version->sequence);
    return hash128(slice_of(bytes, sizeof bytes));
}

struct hash128 vfs_fingerprint(const struct vfs_result *inspected)
{
    if (inspected->attr.st_size <= VFS_SMALL_MAX)
        return hash128(inspected->bytes);
    const struct seen *seen = &vfs_inode(inspected->node)->seen;
    struct file_record record;
    if (!op_equal(&seen->record_op, &inspected->version) ||
        file_record_decode(blob_slice(seen->value), &seen->file, &record) != 0)
        return fingerprint_version(&inspected->version);
    struct hash128 fingerprint = vfs_fingerprint_record(&record, (uint64_t)inspected->attr.st_size);
    file_record_free(&record);
    return fingerprint;
}

static struct hash128 hash_and_free(struct buf *text)
{
    struct hash128 hash = hash128(buf_slice(text));
    buf_free(text);
    return hash;
}

static bool has_origins(const struct vfs *vfs)
{
    return fs_allows(vfs->fs, PROTOCOL_ORIGINS);
}

static uint64_t origin_of(const struct toystore_op *file,
                          const struct toystore_attributes *attributes, struct slice xattrs)
{
    uint64_t origin;
    struct slice stored;
    if (xattr_get(xattrs, slice_str(XATTR_ORIGIN), &stored) == 0 && stored.size == sizeof origin) {
        memcpy(&origin, stored.data, sizeof origin);
        return le64toh(origin);
    }
    struct buf text = {0};
    put_op(&text, file);
    append_le(&text, content_version_of(attributes), 8);
    origin = hash64(buf_slice(&text));
    buf_free(&text);
    return origin;
}

struct hash128 vfs_content_stamp(const struct vfs_result *inspected)
{
    const struct inode *inode = vfs_inode(inspected->node);
    const struct image *view =
        inode->content && inode->content->loaded ? &inode->content->view : NULL;
    const struct toystore_attributes *attributes =
        view ? &view->attributes : &inode->seen.attributes;
    struct buf text = {0};
    if (!has_origins(inspected->node->vfs)) {
        put_op(&text, &inspected->version);
        return hash_and_free(&text);
    }
    struct slice xattrs = view ? blob_slice(view->xattrs) : vfs_xattrs_of(&inode->seen);
    append_le(&text, origin_of(&inode->seen.file, attributes, xattrs), 8);
    append_le(&text, attributes->size, 8);
    append_le(&text, (uint64_t)attributes->mtime_ns, 8);
    return hash_and_free(&text);
}

uint64_t vfs_origin(const struct vfs_file *file)
{
    const struct content *content = vfs_content(file);
    if (content->view.attributes.size <= VFS_SMALL_MAX || !has_origins(file->vfs))
        return 0;
    return origin_of(&content->file, &content->view.attributes, blob_slice(content->view.xattrs));
}

void vfs_set_origin(struct vfs_file *file, uint64_t origin)
{
    /* An older mount would keep the origin when it writes. */
    file->origin = has_origins(file->vfs) ? origin : 0;
}

void vfs_store_origin(struct vfs_file *file)
{
    struct content *content = vfs_content(file);
    if (file->origin == 0 || content->view.attributes.size <= VFS_SMALL_MAX)
        return;
    uint64_t little = htole64(file->origin);
    struct slice value = slice_of(&little, sizeof little);
    content_change(content, (struct change){.type = CHANGE_XATTR,
                                            .name = blob_copy(slice_str(XATTR_ORIGIN)),
                                            .value = blob_copy(value),
                                            .time_ns = fs_wall_ns(content->fs)});
}
