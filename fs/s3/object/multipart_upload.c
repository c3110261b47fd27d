/* The ID and the table of an upload; CreateMultipartUpload and AbortMultipartUpload. */
#include "s3/object/multipart_upload.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/versions/versioning_and_object_lock.h"

#include "base/hash.h"
#include "vfs/vfs_hidden_bucket_dirs.h"
#include "vfs/vfs_snapshot_exclusion.h"
#include "vfs/vfs_uploads.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

/* Each entry may lie in another chunk, and a read holds all of its chunks in memory. */
enum { ENTRIES_AT_ONCE = 64 };

/* ---- IDs ---- */

const char *s3_upload_bucket_prefix(struct s3_request *request)
{
    return s3_format(request, "%016" PRIx64, (uint64_t)request->bucket_attr.st_ino);
}

static const char *id_prefix(struct s3_request *request)
{
    char digest[S3_ID_KEY_SIZE + 1];
    struct s3_checksum sha256 = s3_checksum_of(S3_CHECKSUM_SHA256, slice_str(request->key));
    s3_hex_encode(slice_of(sha256.bytes, S3_ID_KEY_SIZE / 2), digest);
    return s3_format(request, "%s%s", s3_upload_bucket_prefix(request), digest);
}

static const char *id_new(struct s3_request *request)
{
    const struct store_face *face = s3_face(request);
    struct toystore_op op = face->op_new(face->arg);
    uint64_t unique = hash64_seeded(slice_of(op.session, sizeof op.session), op.sequence);
    char initiator[S3_INITIATOR_DIGEST_SIZE + 1];
    s3_initiator_digest(request, initiator);
    return s3_format(request, "%s%016" PRIx64 "%08" PRIx32 "%s", id_prefix(request),
                     (uint64_t)face->wall_ns(face->arg) / 1000, (uint32_t)unique, initiator);
}

bool s3_upload_id_is_valid(const struct s3_upload *upload)
{
    struct s3_request *request = upload->request;
    const char *id = upload->id;
    return strlen(id) == S3_ID_SIZE && strspn(id, "0123456789abcdef") == S3_ID_SIZE &&
           strncmp(id, id_prefix(request), S3_ID_BUCKET_SIZE + S3_ID_KEY_SIZE) == 0;
}

int64_t s3_upload_initiated(const char *id)
{
    char digits[S3_ID_TIME_SIZE + 1] = "";
    if (strlen(id) == S3_ID_SIZE)
        memcpy(digits, id + S3_ID_BUCKET_SIZE + S3_ID_KEY_SIZE, S3_ID_TIME_SIZE);
    return (int64_t)(strtoull(digits, NULL, 16) / 1000000);
}

void s3_upload_write_owners(struct s3_xml *xml)
{
    static const char *const roles[] = {"Initiator", "Owner"};
    for (size_t i = 0; i < ARRAY_COUNT(roles); i++) {
        s3_xml_open(xml, roles[i]);
        s3_xml_text(xml, "ID", S3_OWNER);
        s3_xml_text(xml, "DisplayName", S3_OWNER);
        s3_xml_close(xml);
    }
    s3_xml_text(xml, "StorageClass", "STANDARD");
}

struct s3_upload_checksum s3_upload_checksum_of(const struct vfs_result *upload)
{
    const struct slice *algorithm = vfs_xattr_find(upload, S3_XATTR_ALGORITHM);
    char *name = base_string(algorithm ? *algorithm : slice_str(""));
    struct s3_upload_checksum checksum = {
        s3_checksum_named(name),
        vfs_xattr_find(upload, S3_XATTR_FULL_OBJECT) ? S3_FULL_OBJECT : S3_COMPOSITE};
    free(name);
    return checksum;
}

const struct slice *s3_upload_key_of(const struct vfs_result *upload)
{
    const struct slice *key = vfs_xattr_find(upload, S3_XATTR_KEY);
    return key ? key : vfs_xattr_find(upload, S3_XATTR_GATHERED_KEY);
}

/* ---- the handle ---- */

static void upload_on_request_freed(void *arg)
{
    struct s3_upload *upload = arg;
    vfs_close(upload->file);
    vfs_discount_end(s3_vfs(upload->request), false);
    vfs_node_unref(upload->directory);
    free(upload->parts);
}

struct s3_upload *s3_upload_new(struct s3_request *request)
{
    struct s3_upload *upload = s3_alloc(request, sizeof *upload);
    upload->request = request;
    upload->id = s3_query(request, "uploadId");
    s3_defer(request, upload_on_request_freed, upload);
    return upload;
}

void s3_upload_fail(struct s3_upload *upload, const struct vfs_result *result)
{
    if (result->error == -ENOENT || result->error == -ECANCELED)
        s3_fail(upload->request, S3_NO_SUCH_UPLOAD);
    else
        s3_fail_write(upload->request, result);
}

void s3_upload_set_directory(struct s3_upload *upload, struct vfs_node *directory, bool is_counted)
{
    struct vfs_node *previous = upload->directory;
    upload->directory = vfs_node_ref(directory);
    upload->is_counted = is_counted;
    vfs_node_unref(previous);
}

/* ---- the table ---- */

static void table_read(struct s3_upload *upload);

static void table_on_read(void *arg, const struct vfs_result *result)
{
    struct s3_upload *upload = arg;
    size_t count = result->error == 0 ? result->size / S3_PART_ENTRY_SIZE : 0;
    for (size_t i = 0; i < count && upload->part_count < upload->parts_wanted; i++) {
        struct s3_part *part = &upload->parts[upload->part_count];
        part->number = upload->next++;
        upload->part_count += s3_part_decode(upload->entries + i * S3_PART_ENTRY_SIZE, part);
    }
    if (count == 0 || upload->next > upload->last || upload->part_count == upload->parts_wanted)
        upload->done(upload->arg, result);
    else
        table_read(upload);
}

static void table_read(struct s3_upload *upload)
{
    size_t count = min_size(upload->last + 1 - upload->next, ENTRIES_AT_ONCE);
    vfs_read(upload->file, (uint64_t)upload->next * S3_PART_ENTRY_SIZE, upload->entries,
             count * S3_PART_ENTRY_SIZE, table_on_read, upload);
}

void s3_upload_read_parts(struct s3_upload *upload, unsigned first, unsigned last, size_t most,
                          vfs_done_fn *done, void *arg)
{
    assert(first <= last);
    free(upload->parts);
    upload->parts = base_alloc(most * sizeof *upload->parts);
    upload->part_count = 0;
    upload->parts_wanted = most;
    upload->next = first;
    upload->last = last;
    upload->entries = s3_alloc(upload->request, (size_t)ENTRIES_AT_ONCE * S3_PART_ENTRY_SIZE);
    upload->done = done;
    upload->arg = arg;
    table_read(upload);
}

/* ---- CreateMultipartUpload ---- */

struct creation {
    struct s3_upload *upload;
    struct s3_metadata *metadata;
};

static void create_stage(void *arg, const struct vfs_result *result);

static void create_on_installed(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    struct s3_upload *upload = creation->upload;
    struct s3_request *request = upload->request;
    if (s3_upload_find_credit(upload, S3_CREDIT_REPLACED, result, create_stage, creation))
        return;
    if (result->error < 0) {
        s3_fail_write(request, result);
        return;
    }
    if (upload->checksum.algorithm != S3_CHECKSUM_NONE) {
        s3_reply_header(request, "x-amz-checksum-algorithm",
                        s3_checksum_info(upload->checksum.algorithm)->name);
        s3_reply_header(request, "x-amz-checksum-type",
                        s3_checksum_type_name(upload->checksum.type));
    }
    s3_lifecycle_reply_upload(request, s3_upload_initiated(upload->id));
    struct s3_xml xml;
    s3_xml_begin(&xml, "InitiateMultipartUploadResult");
    s3_xml_text(&xml, "Bucket", request->bucket);
    s3_xml_text(&xml, "Key", request->key);
    s3_xml_text(&xml, "UploadId", upload->id);
    s3_reply_xml(request, 200, &xml);
}

static void create_on_staged(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    struct s3_upload *upload = creation->upload;
    struct vfs_placement placement = {.mark = S3_XATTR_IMPLICIT,
                                      .exclusive = true,
                                      .attributes = {.set = VFS_SET_XATTRS_BELOW,
                                                     .xattrs = creation->metadata->xattrs,
                                                     .xattr_count = creation->metadata->count,
                                                     .xattr_prefix = S3_XATTR_PREFIX}};
    (void)result; /* the file then stays in all snapshots; the completion reports a bad key */
    vfs_install(upload->file, s3_upload_path(upload), &placement, create_on_installed, creation);
}

static void create_stage(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    struct s3_upload *upload = creation->upload;
    struct s3_request *request = upload->request;
    if (result->error < 0) {
        s3_fail_write(request, result);
        return;
    }
    s3_upload_discount(upload, 0, 0);
    vfs_close(upload->file); /* of an attempt that a quota refused */
    upload->file = vfs_stage(s3_vfs(request));
    vfs_follow_snapshots_of(upload->file, s3_object_path(request, request->key), create_on_staged,
                            creation);
}

static void create_on_shared(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    if (result->error == 0)
        s3_upload_set_directory(creation->upload, result->node, false);
    create_stage(creation, result);
}

/* While the cluster has older members, any of which may get the next part, there are no annexes. */
static void create_on_annex(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    if (result->error == 0)
        s3_upload_set_directory(creation->upload, result->node, true);
    if (result->error == -EOPNOTSUPP)
        vfs_hidden(s3_vfs(creation->upload->request), S3_UPLOADS_DIRECTORY, VFS_MISSING_IS_MADE,
                   create_on_shared, creation);
    else
        create_stage(creation, result);
}

/* Reads x-amz-checksum-algorithm and x-amz-checksum-type into `upload` and `metadata`. Returns
 * false if the headers do not name a valid combination. */
static bool take_checksum_headers(struct s3_upload *upload, struct s3_metadata *metadata)
{
    const char *algorithm = s3_header(upload->request, "x-amz-checksum-algorithm");
    const char *type = s3_header(upload->request, "x-amz-checksum-type");
    if (algorithm == NULL)
        return type == NULL;
    upload->checksum.algorithm = s3_checksum_named(algorithm);
    bool full = type ? strcasecmp(type, "FULL_OBJECT") == 0
                     : upload->checksum.algorithm == S3_CHECKSUM_CRC64NVME;
    upload->checksum.type = full ? S3_FULL_OBJECT : S3_COMPOSITE;
    s3_metadata_set(metadata, S3_XATTR_ALGORITHM, slice_str(algorithm));
    if (full)
        s3_metadata_set(metadata, S3_XATTR_FULL_OBJECT, slice_str("1"));
    return upload->checksum.algorithm != S3_CHECKSUM_NONE &&
           upload->checksum.algorithm != S3_CHECKSUM_MD5 &&
           (!full || s3_checksum_is_crc(upload->checksum.algorithm));
}

void s3_create_multipart_upload(struct s3_request *request)
{
    struct creation *creation = s3_alloc(request, sizeof *creation);
    struct s3_upload *upload = creation->upload = s3_upload_new(request);
    struct s3_metadata *metadata = creation->metadata = s3_metadata_new(request);
    if (!take_checksum_headers(upload, metadata)) {
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "x-amz-checksum-algorithm must be CRC32, CRC32C, CRC64NVME, SHA1 or SHA256, "
                     "and a CRC for the type FULL_OBJECT.");
    } else if (s3_metadata_take(metadata, request, S3_METADATA_HEADERS | S3_METADATA_TAGS)) {
        s3_metadata_set(metadata, S3_XATTR_KEY, slice_str(request->key));
        s3_lock_save(metadata);
        upload->id = id_new(request);
        vfs_annex_for(request->bucket_node, request->key, ANNEX_UPLOADS, create_on_annex, creation);
    }
}

/* ---- AbortMultipartUpload ---- */

static void abort_on_removed(void *arg, const struct vfs_result *result)
{
    struct s3_upload *upload = arg;
    if (result->error < 0)
        s3_upload_fail(upload, result);
    else
        s3_reply(upload->request, 204);
}

void s3_abort_multipart_upload(struct s3_request *request)
{
    struct s3_upload *upload = s3_upload_new(request);
    s3_upload_remove(upload, abort_on_removed, upload);
}
