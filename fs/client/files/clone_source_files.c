/* Asks for the origins of a file's chunks, several at a time; see clone_source_files.h. */
#include "client/files/clone_source_files.h"

#include "client/files/file_extents.h"
#include "fs/core/store/keys.h"
#include "rules/key.h"

enum { ASKING_MAX = 64 };

struct visit {
    struct remote *remote;
    chunk_origin_fn *each;
    void *arg;
    size_t asking;
    bool answered;
    enum toystore_status failure;
};

static void visit_on_footprint(void *arg, const struct toystore_result *result)
{
    struct visit *visit = arg;
    visit->asking--;
    visit->answered = true;
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        visit->each(visit->arg, key_file(slice_public(result->versions[0].value)));
    else if (result->status != TOYSTORE_NOT_FOUND) /* no replica has that chunk */
        visit->failure = result->status;
}

static void visit_wait(struct visit *visit, size_t most)
{
    while (visit->asking > most) {
        visit->answered = false;
        if (!remote_run(visit->remote, &visit->answered)) {
            visit->failure = TOYSTORE_STOPPING;
            return;
        }
    }
}

static void visit_chunk(void *arg, struct slice key)
{
    struct visit *visit = arg;
    struct store_face face = remote_face(visit->remote);
    struct toystore_request request = {.type = TOYSTORE_FOOTPRINT, .key = bytes_of(key)};
    if (visit->failure != TOYSTORE_OK)
        return;
    if (face.submit(face.arg, &request, visit_on_footprint, visit) == 0)
        visit->asking++;
    else
        visit->failure = TOYSTORE_INVALID;
    visit_wait(visit, ASKING_MAX - 1);
}

enum toystore_status chunk_origins_visit(struct store_io *io, struct vfs_file *file,
                                         chunk_origin_fn *each, void *arg)
{
    struct visit visit = {.remote = io->remote, .each = each, .arg = arg};
    struct reply failed = {0};
    file_each_chunk(io, file, &failed, visit_chunk, &visit);
    if (*remote_error(io->remote) == '\0')
        visit_wait(&visit, 0);
    if (failed.error < 0 && visit.failure == TOYSTORE_OK)
        visit.failure = failed.error == -EPIPE         ? TOYSTORE_STOPPING
                        : failed.status != TOYSTORE_OK ? failed.status
                                                       : TOYSTORE_IO;
    reply_clear(&failed);
    return visit.failure;
}
