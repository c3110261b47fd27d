/* lost_files: see lost_files.h. Storage nodes list the parts that they have found lost. A check
 * also finds parts of which no node has a trace, and each clone of a lost chunk, but lists only
 * their files. */
#include "client/losses/lost_files.h"

#include "client/files/file_extents.h"
#include "client/losses/unrecorded_losses.h"
#include "client/losses/loss_record.h"
#include "client/wait_messages.h"
#include "rules/reported_lost_files.h"
#include "fs/core/store/keys.h"
#include "rules/lost_data_id_list.h"
#include "rules/torn_files.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

enum { DEADLINE_MS = 10000, POLL_MS = 200 };

struct answer {
    bool done;
    enum toystore_status status;
    struct toystore_op file;
    uint32_t flags;
    struct buf value;
};

static void answer_on_result(void *arg, const struct toystore_result *result)
{
    struct answer *answer = arg;
    answer->done = true;
    answer->status = result->status;
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    answer->file = result->versions[0].attributes.file;
    answer->flags = result->versions[0].attributes.flags;
    buf_append(&answer->value, result->versions[0].value.data, result->versions[0].value.size);
}

/* Sends a request, and waits for its answer, whose value the caller frees. A lost connection is
 * never used again, so no callback runs after the return. */
static struct answer submit_and_wait(struct remote *remote, struct store_face face,
                                     struct toystore_request request)
{
    struct answer answer = {.status = TOYSTORE_UNAVAILABLE};
    if (*remote_error(remote) == '\0' &&
        face.submit(face.arg, &request, answer_on_result, &answer) == 0 && !answer.done)
        remote_run(remote, &answer.done);
    return answer;
}

static struct toystore_request get_of(struct slice key)
{
    return (struct toystore_request){
        .type = TOYSTORE_GET, .key = bytes_of(key), .strict = 1, .deadline_ms = DEADLINE_MS};
}

/* ---- the lists ---- */

/* Returns true if no data loss is pending or unacknowledged. Asks the members before it reads the
 * record, so that a loss that is recorded meanwhile is not missed. */
static bool is_all_acknowledged(struct remote *remote)
{
    char cause[PENDING_TEXT_SIZE];
    struct loss_list *record = base_alloc(sizeof *record);
    bool is_empty = loss_pending_ask(remote, cause) == PENDING_NONE &&
                    loss_record_read(remote, DEADLINE_MS, record) == TOYSTORE_OK &&
                    record->count == 0;
    loss_list_clear(record);
    free(record);
    return is_empty;
}

/* A node says that it searches only while the search advances, so this needs no deadline. */
static void await_torn_search(struct remote *remote)
{
    if (!loss_pending_awaits_torn(remote))
        return;
    waiting_for("the search for files that a power cut has torn");
    do
        waiting_sleep(POLL_MS);
    while (*remote_error(remote) == '\0' && loss_pending_awaits_torn(remote));
    waiting_end();
}

void lost_files_read(struct store_client *client, struct lost_files *ret)
{
    struct remote *remote = client->remote;
    uint64_t at_us = remote_at_us(remote);
    remote_be_at(remote, 0);
    *ret = (struct lost_files){.client = client};
    await_torn_search(remote);
    ret->torn =
        submit_and_wait(remote, remote_face(remote), get_of(slice_str(KEY_TORN_FILES))).value;
    lost_parts_sort(&ret->torn);
    ret->parts =
        submit_and_wait(remote, remote_face(remote), get_of(slice_str(KEY_LOST_PARTS))).value;
    ret->files =
        submit_and_wait(remote, remote_face(remote), get_of(slice_str(KEY_CHECK_LOST))).value;
    if (ret->files.size > 0 && !is_all_acknowledged(remote))
        buf_free(&ret->files);
    remote_be_at(remote, at_us);
}

void lost_files_free(struct lost_files *lost)
{
    buf_free(&lost->parts);
    buf_free(&lost->files);
    buf_free(&lost->torn);
}

bool lost_files_have_all(const struct lost_files *lost)
{
    struct remote *remote = lost->client->remote;
    uint64_t at_us = remote_at_us(remote);
    remote_be_at(remote, 0);
    bool have_all = lost->files.size > 0 && is_all_acknowledged(remote);
    remote_be_at(remote, at_us);
    return have_all;
}

static bool is_listed_part(const struct lost_files *lost, struct slice key)
{
    return lost_parts_have(buf_slice(&lost->parts), lost_part_id(key));
}

static bool is_of_listed_file(const struct lost_files *lost, struct slice key)
{
    return reported_files_cover(buf_slice(&lost->files), reported_id_of(key, false));
}

/* Returns true if the file's record, or the file as a whole, is listed as lost. */
static bool has_listed_record(const struct lost_files *lost, const struct toystore_op *file)
{
    struct file_key record;
    file_record_key(&record, file);
    return is_listed_part(lost, file_key_slice(&record)) ||
           is_of_listed_file(lost, file_key_slice(&record));
}

bool lost_files_have_torn(const struct lost_files *lost, struct store_io *io,
                          const struct toystore_op *file)
{
    struct op_id id = op_from_public(*file);
    struct file_key key;
    if (!lost_parts_have(buf_slice(&lost->torn), torn_id(&id)))
        return false;
    file_record_key(&key, file);
    struct answer record =
        submit_and_wait(io->remote, *vfs_face(io->vfs), get_of(file_key_slice(&key)));
    buf_free(&record.value);
    return (record.flags & FLAG_UNSYNCED) != 0 ||
           (record.status == TOYSTORE_NOT_FOUND && remote_is_past(io->remote));
}

static bool may_be_loss(const struct reply *failed)
{
    return failed->error == -EIO &&
           (!reply_is_outage(failed) || failed->status == TOYSTORE_NOT_FOUND);
}

/* ---- chunks ---- */

struct chunk_search {
    const struct lost_files *lost;
    int is_listed_file; /* 1 if the file is listed as lost, 0 if not, -1 before the lookup */
    struct map keys;    /* set of the keys of chunks that may be lost */
};

static void note_chunk(void *arg, struct slice key)
{
    struct chunk_search *search = arg;
    if (search->is_listed_file < 0)
        search->is_listed_file = is_of_listed_file(search->lost, key);
    if (search->is_listed_file || is_listed_part(search->lost, key))
        map_put(&search->keys, key, search);
}

static bool has_listed_origin(const struct lost_files *lost, struct remote *remote,
                              struct slice key)
{
    struct answer origin = submit_and_wait(
        remote, remote_face(remote),
        (struct toystore_request){.type = TOYSTORE_FOOTPRINT, .key = bytes_of(key)});
    bool is_listed = origin.value.size > 0 && is_listed_part(lost, buf_slice(&origin.value));
    buf_free(&origin.value);
    return is_listed;
}

/* A restored disk may have brought a listed chunk back, so it is read first. */
bool lost_files_have_data(const struct lost_files *lost, struct store_io *io, struct vfs_file *file)
{
    struct chunk_search search = {.lost = lost, .is_listed_file = -1};
    bool is_lost = false;
    if (file != NULL && lost_files_have_torn(lost, io, vfs_file_id(file)))
        return true;
    if (lost->parts.size + lost->files.size == 0 || file == NULL)
        return false;
    struct reply failed = {0};
    file_each_chunk(io, file, &failed, note_chunk, &search);
    bool lacks_page = may_be_loss(&failed) && has_listed_record(lost, vfs_file_id(file));
    reply_clear(&failed);
    MAP_EACH(entry, &search.keys)
    {
        struct slice key = map_key(entry);
        struct answer read = submit_and_wait(
            io->remote, remote_face(io->remote),
            (struct toystore_request){.type = TOYSTORE_PART, .key = bytes_of(key), .limit = 1});
        buf_free(&read.value);
        if (read.status == TOYSTORE_OK)
            continue;
        is_lost = read.status == TOYSTORE_NOT_FOUND || is_listed_part(lost, key) ||
                  has_listed_origin(lost, io->remote, key);
        break;
    }
    map_free(&search.keys);
    return is_lost || lacks_page;
}

/* ---- records ---- */

bool lost_files_list_record(const struct lost_files *lost, const struct toystore_op *file)
{
    struct file_key record;
    if (lost->parts.size == 0)
        return false;
    file_record_key(&record, file);
    return is_listed_part(lost, file_key_slice(&record));
}

bool lost_files_have_name(const struct lost_files *lost, struct store_io *io,
                          const struct vfs_node *directory, const char *name,
                          const struct reply *failed)
{
    struct buf key = {0};
    if (lost_files_are_none(lost) || !may_be_loss(failed))
        return false;
    vfs_entry_key(directory, name, &key);
    struct answer entry =
        submit_and_wait(io->remote, *vfs_face(vfs_of(directory)), get_of(buf_slice(&key)));
    bool is_lost = entry.status == TOYSTORE_IO && is_listed_part(lost, buf_slice(&key));
    if (entry.status == TOYSTORE_OK)
        is_lost =
            has_listed_record(lost, &entry.file) || lost_files_have_torn(lost, io, &entry.file);
    buf_free(&entry.value);
    buf_free(&key);
    if (is_lost)
        store_io_note_progress(io);
    return is_lost;
}

bool lost_files_have(const struct lost_files *lost, struct store_io *io, struct vfs_node *directory,
                     const char *name)
{
    struct reply opened = {0};
    if (lost_files_are_none(lost))
        return false;
    vfs_inspect_open(vfs_of(directory), (struct vfs_path){.at = directory, .text = name},
                     reply_store, &opened);
    bool is_lost = store_io_wait(io, &opened) == 0
                       ? lost_files_have_data(lost, io, opened.file)
                       : lost_files_have_name(lost, io, directory, name, &opened);
    if (*remote_error(io->remote) == '\0')
        vfs_close(opened.file);
    reply_clear(&opened);
    return is_lost;
}
