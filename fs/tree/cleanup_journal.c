/* The record of a tree's cleanup notes; see cleanup_journal.h. */
#include "tree/cleanup_journal.h"

#include "base/blob.h"
#include "tree/trash_list.h"

#include <stdlib.h>

struct journal_key {
    char text[sizeof KEY_TRASH_LIST + TRASH_NAME_SIZE];
};

static struct journal_key key_of(uint64_t id)
{
    struct journal_key key = {KEY_TRASH_LIST "-"};
    trash_name_format(id, key.text + sizeof KEY_TRASH_LIST);
    return key;
}

void journal_read(const struct store_face *face, uint64_t id, internal_record_done_fn *done,
                  void *arg)
{
    internal_record_read(face, key_of(id).text, done, arg);
}

struct journal_write {
    struct blob *notes;
    internal_record_done_fn *done;
    void *arg;
};

static int write_edit(void *arg, struct slice value, struct buf *out)
{
    const struct journal_write *write = arg;
    (void)value;
    buf_append(out, write->notes->data, write->notes->size);
    return 0;
}

static void write_on_stored(void *arg, int error, const char *why, struct slice value)
{
    struct journal_write *write = arg;
    write->done(write->arg, error, why, value);
    blob_unref(&write->notes);
    free(write);
}

void journal_write(const struct store_face *face, uint64_t id, struct slice notes,
                   internal_record_done_fn *done, void *arg)
{
    struct journal_write write = {blob_copy(notes), done, arg};
    internal_record_update(face, key_of(id).text, INTERNAL_RECORD_DURABLE, write_edit,
                           write_on_stored, base_copy(&write, sizeof write));
}
