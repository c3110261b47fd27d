/* Reads the trash list; see trash_list_reader.h. */
#include "client/files/trash_list_reader.h"

#include "fs/core/store/internal_record_io.h"
#include "vfs/vfs_file_install.h"

static void reading_on_read(void *arg, int error, const char *why, struct slice value)
{
    struct trash_reading *reading = arg;
    reply_store(&reading->reply, &(struct vfs_result){.error = error, .why = why, .bytes = value});
    trash_list_decode(slice_of(reading->reply.text, error == 0 ? value.size : 0), &reading->list);
}

int trash_reading_fetch(struct store_io *io, struct trash_reading *reading)
{
    reply_clear(&reading->reply);
    internal_record_read(vfs_face(io->vfs), KEY_TRASH_LIST, reading_on_read, reading);
    return store_io_wait(io, &reading->reply);
}
