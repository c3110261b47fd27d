/* Fingerprints of file contents; see vfs_fingerprint.h. A small file is hashed by its bytes, and a
 * large one by the checksums in its file record. */
#include "vfs/vfs_fingerprint.h"

#include "fs/core/chunks/file_record.h"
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
                                 : segment->checksum);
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
