/* open_file_list_scan: see open_file_list_scan.h. */
#include "fs/core/open/open_file_list_scan.h"

#include "fs/core/store/fs_priv.h"

#include "rules/key.h"

static void read_page(struct list_reader *reader, uint64_t after);

static void reader_on_page(void *arg, const struct toystore_result *result)
{
    struct list_reader *reader = arg;
    if (result->status != TOYSTORE_OK || result->sloppy) {
        reader->done(reader, result->status != TOYSTORE_OK ? error_of(result) : -EIO);
        return;
    }
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        if (entry->kind != TOYSTORE_TOMBSTONE && entry->name.size == OP_TEXT_SIZE)
            reader->on_list(reader, op_of_text(slice_from(entry->name)), entry->op);
    }
    if (result->more && result->entry_count > 0)
        read_page(reader, result->entries[result->entry_count - 1].cookie);
    else
        reader->done(reader, result->more ? -EIO : 0);
}

static void read_page(struct list_reader *reader, uint64_t after)
{
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(key_parent(slice_str(reader->prefix))),
                                       .after = after,
                                       .strict = 1};
    int error = reader->face->submit(reader->face->arg, &request, reader_on_page, reader);
    if (error < 0)
        reader->done(reader, error);
}

void list_reader_start(struct list_reader *reader)
{
    read_page(reader, 0);
}
