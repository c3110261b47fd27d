/* Looks up the version of a path in a snapshot; see file_version.h. */
#include "client/files/file_version.h"

#include "fs/core/chunks/file_record.h"
#include "client/files/lookup.h"
#include "client/files/blocking_store_io.h"
#include "fs/core/store/xattr_list.h"
#include "rules/key.h"
#include "vfs/vfs_content_fingerprint.h"
#include "vfs/vfs_handle.h"

struct answer {
    struct toystore_op file; /* FILEID of the requested file record; zero for any other key */
    enum toystore_status status;
    struct toystore_version version; /* the stored version; its value is not kept */
    struct toystore_op op;
    struct hash128 fingerprint;
    bool has_tombstone_note;
    struct op_id piece;
    bool piece_is_page, is_upload;
};

static void take_record(struct answer *answer, struct slice value)
{
    struct file_record record;
    if (file_record_decode(value, &answer->file, &record) != 0)
        return;
    answer->fingerprint = vfs_fingerprint_record(&record, answer->version.attributes.size);
    answer->is_upload = xattr_has(record.xattrs, XATTR_UPLOAD_KEY);
    answer->piece_is_page = record.page_count > 0;
    if (answer->piece_is_page)
        answer->piece = record.pages[record.page_count - 1].page;
    for (size_t i = record.extents.count; answer->piece.sequence == 0 && i-- > 0;)
        answer->piece = op_from_public(record.extents.items[i].segment->chunk);
    file_record_free(&record);
}

static void on_answer(void *arg, const struct toystore_result *result)
{
    struct answer *answer = arg;
    *answer = (struct answer){.file = answer->file, .status = result->status, .op = result->op};
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        answer->version = result->versions[0];
    answer->fingerprint = hash128(slice_public(answer->version.value));
    if (answer->file.sequence != 0 && result->status == TOYSTORE_OK)
        take_record(answer, slice_public(answer->version.value));
    answer->has_tombstone_note = result->status == TOYSTORE_NOT_FOUND && result->version_count > 0;
}

static bool get(struct store_client *client, struct toystore_bytes key, uint64_t time_us,
                struct answer *answer, struct file_version *ret)
{
    struct toystore_request request = {.type = TOYSTORE_GET, .key = key, .strict = 1};
    remote_be_at(client->remote, time_us);
    bool alive = remote_call(client->remote, &request, on_answer, answer);
    remote_be_at(client->remote, 0);
    if (!alive) {
        client->exit_status = client_finish(client, false);
        return false;
    }
    switch (answer->status) {
    case TOYSTORE_OK:
        ret->state = VERSION_PRESENT;
        ret->fingerprint = answer->fingerprint;
        return true;
    case TOYSTORE_NOT_FOUND:
        ret->state = VERSION_ABSENT;
        return true;
    case TOYSTORE_IO:
        ret->state = VERSION_LOST;
        return true;
    case TOYSTORE_EXPIRED:
        ret->state = VERSION_EXPIRED;
        return true;
    default:
        client->exit_status =
            client_complain(client->subject, toystore_status_meaning(answer->status));
        return false;
    }
}

bool file_record_at(struct store_client *client, const struct op_id *file, uint64_t time_us,
                    struct file_version *ret)
{
    char key[PART_KEY_SIZE_MAX];
    struct answer answer = {.file = op_to_public(*file)};
    if (!get(client, key_part(key, KEY_FILES, file, NULL), time_us, &answer, ret))
        return false;
    ret->record_op = op_from_public(answer.version.op);
    ret->attributes = answer.version.attributes;
    ret->attributes.file = op_to_public(*file);
    ret->is_upload = answer.is_upload;
    ret->piece = answer.piece;
    ret->piece_is_page = answer.piece_is_page;
    return true;
}

bool file_has_name(struct store_client *client, const struct op_id *file, bool *ret_has_name)
{
    struct store_io io;
    struct reply found = {0};
    struct toystore_op id = op_to_public(*file);
    store_io_open(&io, client->remote);
    vfs_locate(io.vfs, &id, S_IFREG, slice_str(""), reply_store, &found);
    int error = store_io_wait(&io, &found);
    *ret_has_name = error == 0;
    if (error < 0 && error != -ENOENT)
        client->exit_status = client_complain(client->subject, found.why);
    reply_clear(&found);
    store_io_close(&io);
    return error == 0 || error == -ENOENT;
}

bool file_piece_exists(struct store_client *client, const struct file_version *version,
                       bool *ret_exists)
{
    char key[PART_KEY_SIZE_MAX];
    struct op_id file = op_from_public(version->attributes.file);
    const char *prefix = version->piece_is_page ? KEY_PAGES : KEY_CHUNKS;
    struct file_version piece = {.state = VERSION_ABSENT};
    struct answer answer = {0};
    bool known = version->piece.sequence == 0 ||
                 get(client, key_part(key, prefix, &file, &version->piece), 0, &answer, &piece);
    *ret_exists = piece.state != VERSION_ABSENT;
    return known;
}

bool file_key_at(struct store_client *client, const char *path, uint64_t time_us,
                 struct lookup *ret)
{
    remote_be_at(client->remote, time_us);
    bool found = lookup_run(client, LOOKUP_KEY, path, ret);
    remote_be_at(client->remote, 0);
    bool known = found || lookup_is_absent(ret) || ret->error == -ESTALE;
    if (!known)
        lookup_fail(client, path, ret);
    return known;
}

bool file_entry_at(struct store_client *client, const char *key, uint64_t time_us,
                   struct file_version *ret)
{
    struct answer answer = {0};
    *ret = (struct file_version){.state = VERSION_ABSENT};
    if (!get(client, client_key(key), time_us, &answer, ret))
        return false;
    ret->name_op = op_from_public(ret->state == VERSION_PRESENT ? answer.version.op : answer.op);
    ret->renamed = answer.has_tombstone_note;
    if (ret->state != VERSION_PRESENT)
        return true;
    struct op_id file = op_from_public(answer.version.attributes.file);
    ret->kind = answer.version.kind;
    ret->attributes = answer.version.attributes;
    return ret->kind != TOYSTORE_REFERENCE || file_record_at(client, &file, time_us, ret);
}

bool file_version_at(struct store_client *client, const char *path, uint64_t time_us,
                     struct file_version *ret)
{
    struct lookup lookup;
    bool known = file_key_at(client, path, time_us, &lookup);
    *ret =
        (struct file_version){.state = lookup.error == -ESTALE ? VERSION_EXPIRED : VERSION_ABSENT};
    if (lookup.error == 0)
        known = file_entry_at(client, lookup.key, time_us, ret);
    lookup_free(&lookup);
    return known;
}
