/* Cleans up after `cp` processes that have died, which no longer renew their heartbeat. */
#include "client/trees/copy_tree.h"

#include "client/files/trash_list_reader.h"
#include "client/wait_messages.h"
#include "tree/trash_job.h"

#include <stdlib.h>

enum { WATCH_MS = 20000, POLL_MS = 500 };

static int read_list(struct store_io *io, struct trash_reading *reading)
{
    return trash_reading_fetch(io, reading) == 0
               ? EXIT_DONE
               : client_complain("cannot read the list of unfinished copies", reading->reply.why);
}

/* Keeps in `suspects` only the copies to `target` (NULL: any) with the same heartbeat in `now`. */
static void narrow_down(struct trash_list *suspects, struct trash_list *now, const char *target)
{
    for (size_t i = suspects->count; i-- > 0;) {
        const struct trash_entry *before = &suspects->entries[i];
        const struct trash_entry *entry = trash_list_find(now, before->id);
        if (entry == NULL || entry->kind != TRASH_COPY || entry->beat != before->beat ||
            (target != NULL && !slice_equal(entry->path, slice_str(target))))
            trash_list_remove(suspects, before->id);
    }
}

static void withdraw_on_done(void *arg, int error, const char *why)
{
    reply_store(arg, &(struct vfs_result){.error = error == -ESTALE ? 0 : error, .why = why});
}

static int withdraw(struct store_io *io, const struct trash_entry *entry)
{
    struct reply reply = {0};
    char *path = base_string(entry->path);
    trash_job_start(&(struct trash_job_options){.vfs = io->vfs,
                                                .entry = *entry,
                                                .claim = CLAIM_TAKE,
                                                .effort = TRASH_LEAVES_TO_NODES,
                                                .done = withdraw_on_done,
                                                .arg = &reply});
    int status = store_io_wait(io, &reply) == 0 ? EXIT_DONE : client_complain(path, reply.why);
    if (status == EXIT_DONE)
        client_say("removed the unfinished %s, which an interrupted copy has left",
                   quote_name(path));
    reply_clear(&reply);
    free(path);
    return status;
}

int copies_withdraw_abandoned(struct store_client *client, const char *target)
{
    struct trash_reading *first = base_alloc(sizeof *first), *last = base_alloc(sizeof *last);
    struct trash_list *suspects = &first->list;
    struct store_io io;
    store_io_open_durable(&io, client->remote, VFS_QUOTAS_COUNT);
    int status = read_list(&io, first);
    narrow_down(suspects, suspects, target);
    uint64_t end_ms = store_io_now_ms(&io) + WATCH_MS;
    while (status == EXIT_DONE && suspects->count > 0 && store_io_now_ms(&io) < end_ms) {
        waiting_for("a sign of life from an unfinished copy");
        store_io_sleep(&io, POLL_MS);
        status = read_list(&io, last);
        narrow_down(suspects, &last->list, target);
    }
    waiting_end();
    for (size_t i = 0; status == EXIT_DONE && i < suspects->count; i++)
        status = withdraw(&io, &suspects->entries[i]);
    store_io_close(&io);
    reply_clear(&first->reply);
    reply_clear(&last->reply);
    free(first);
    free(last);
    return status;
}
