/* The record of a restore's target; see incremental_chain_position.h. Its value is four
 * little-endian numbers of 64 bits, in the order of struct chain_record. */
#include "backup/restore/incremental_chain_position.h"

#include "client/client.h"

#include "rules/key.h"

#include <endian.h>
#include <stdio.h>

#define KEY_RESTORES KEY_RESERVED "/restores/"

enum { RECORD_NUMBERS = 4 };

struct outcome {
    enum toystore_status status;
    struct chain_record record;
};

static void record_on_result(void *arg, const struct toystore_result *result)
{
    struct outcome *outcome = arg;
    uint64_t numbers[RECORD_NUMBERS];
    outcome->status = result->status;
    if (result->status != TOYSTORE_OK || result->version_count == 0 ||
        result->versions[0].value.size < sizeof numbers)
        return;
    memcpy(numbers, result->versions[0].value.data, sizeof numbers);
    outcome->record = (struct chain_record){le64toh(numbers[0]), le64toh(numbers[1]),
                                            le64toh(numbers[2]), le64toh(numbers[3])};
}

static int call(struct store_io *io, const struct vfs_node *directory,
                struct toystore_request request, struct outcome *ret)
{
    char key[sizeof KEY_RESTORES + OP_TEXT_SIZE] = KEY_RESTORES;
    struct op_id file = op_from_public(vfs_node_identity(directory).file);
    op_text(key + sizeof KEY_RESTORES - 1, &file);
    request.key = client_key(key);
    request.strict = 1;
    *ret = (struct outcome){.status = TOYSTORE_UNAVAILABLE};
    if (!remote_call(io->remote, &request, record_on_result, ret))
        io->state = STORE_IO_DISCONNECTED;
    else if (ret->status == TOYSTORE_OK || ret->status == TOYSTORE_NOT_FOUND)
        return EXIT_DONE;
    return client_complain(
        request.type == TOYSTORE_GET ? "cannot read which archives the target directory has"
                                     : "cannot record which archives the target directory has",
        io->state == STORE_IO_DISCONNECTED ? remote_error(io->remote)
                                           : toystore_status_meaning(ret->status));
}

int chain_record_read(struct store_io *io, const char *directory, struct chain_record *ret)
{
    struct reply found = {0};
    struct outcome outcome = {0};
    vfs_stat(io->vfs, (struct vfs_path){.text = directory}, reply_store, &found);
    int error = store_io_wait(io, &found), status = EXIT_DONE;
    if (error == 0) {
        status = call(io, found.node, (struct toystore_request){.type = TOYSTORE_GET}, &outcome);
    } else if (error != -ENOENT) {
        report_path(directory, found.why);
        status = client_exit_of_errno(error);
    }
    reply_clear(&found);
    *ret = outcome.record;
    return status;
}

int chain_record_write(struct store_io *io, const struct vfs_node *directory,
                       const struct chain_record *record)
{
    uint64_t numbers[RECORD_NUMBERS] = {htole64(record->chain), htole64(record->number),
                                        htole64(record->id), htole64(record->begun_id)};
    struct toystore_request put = {
        .type = TOYSTORE_PUT, .kind = TOYSTORE_INTERNAL, .value = {numbers, sizeof numbers}};
    struct outcome outcome;
    return call(io, directory, put, &outcome);
}
