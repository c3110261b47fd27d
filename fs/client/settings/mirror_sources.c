/* The paths of the directories that mirrors send; see mirror_sources.h. */
#include "client/settings/mirror_sources.h"

#include "client/connection/cluster_version.h"
#include "fs/core/store/internal_record_io.h"
#include "vfs/mirror_snapshot_name.h"
#include "vfs/vfs_file_install.h"

#include <inttypes.h>
#include <stdio.h>

struct source_key {
    char text[40];
};

static struct source_key key_of(uint32_t hash)
{
    struct source_key key;
    snprintf(key.text, sizeof key.text, ".toystore/config/mirror-%08" PRIx32, hash);
    return key;
}

struct recording {
    struct slice directory;
    bool is_done;
};

static int record_edit(void *arg, struct slice value, struct buf *out)
{
    const struct recording *recording = arg;
    if (slice_equal(value, recording->directory))
        return INTERNAL_RECORD_KEEP;
    buf_append(out, recording->directory.data, recording->directory.size);
    return 0;
}

static void record_on_stored(void *arg, int error, const char *why, struct slice value)
{
    (void)error, (void)why, (void)value;
    ((struct recording *)arg)->is_done = true;
}

void mirror_source_record(struct store_client *client, const char *directory)
{
    struct recording recording = {.directory = slice_str(directory)};
    struct store_face face = remote_face(client->remote);
    if (!cluster_allows(client, PROTOCOL_TRASH))
        return;
    internal_record_update(&face, key_of(mirror_name_of(directory).path).text,
                           INTERNAL_RECORD_DURABLE, record_edit, record_on_stored, &recording);
    remote_run(client->remote, &recording.is_done);
}

static void read_on_read(void *arg, int error, const char *why, struct slice value)
{
    reply_store(arg, &(struct vfs_result){.error = error,
                                          .why = why,
                                          .bytes = value.size > 0 ? value : slice_str("")});
}

int mirror_source_read(struct store_io *io, uint32_t hash, struct reply *ret)
{
    internal_record_read(vfs_face(io->vfs), key_of(hash).text, read_on_read, ret);
    return store_io_wait(io, ret);
}
