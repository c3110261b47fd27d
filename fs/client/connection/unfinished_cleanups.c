/* Saves and resumes the unfinished cleanups of deleted files; see unfinished_cleanups.h. */
#include "client/connection/unfinished_cleanups.h"

#include "client/connection/remote_priv.h"
#include "fs/core/requests/file_cleanup_retry.h"
#include "embed/node_pending_cleanups.h"
#include "system/trusted_path.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

enum { POLL_MS = 10 };

struct command_leftovers {
    struct leftovers notes;
    char cluster[sizeof((struct remote *)0)->cluster];
};

struct command_leftovers *command_leftovers_begin(struct remote *remote)
{
    struct command_leftovers *own = base_alloc(sizeof *own);
    leftovers_init(&own->notes);
    memcpy(own->cluster, remote->cluster, sizeof own->cluster);
    remote->leftovers = &own->notes;
    return own;
}

/* Saves the unfinished cleanups `notes` in the local spool file. Returns 0 or a negative errno. */
static int write_spool(struct spool *spool, const char *cluster, struct leftovers *notes)
{
    struct spool_place place = leftovers_spool_place(cluster, NULL);
    struct buf bytes = {0};
    leftover_sweep_collect(notes);
    if (notes->by_id.count > 0)
        leftovers_encode(notes, &bytes);
    int error = spool_write(spool, &place, buf_slice(&bytes));
    buf_free(&bytes);
    return error;
}

struct taking {
    struct leftover_sweep sweep;
    const char *cluster;
    struct spool spool;
};

static bool take_over(void *arg, struct slice bytes)
{
    struct taking *taking = arg;
    struct leftovers *notes = &taking->sweep.leftovers;
    return leftovers_decode(notes, bytes) == 0 &&
           write_spool(&taking->spool, taking->cluster, notes) == 0;
}

void command_leftovers_sweep(struct command_leftovers *own, struct remote *remote)
{
    /* Requests that the cluster has not answered point into it until the process ends. */
    static struct taking taking;
    struct leftover_sweep *sweep = &taking.sweep;
    struct spool_place place = leftovers_spool_place(own->cluster, NULL);
    struct pollfd others[2] = {{.fd = -1}, {.fd = -1}};
    enum sweep_progress progress;
    taking.cluster = own->cluster;
    leftover_sweep_init(sweep, remote_face(remote));
    sweep->still_named_ms = 0;
    leftover_sweep_hurry(sweep, true);
    spool_take_all(&place, take_over, &taking);
    leftover_sweep_run_all(sweep);
    while ((progress = leftover_sweep_progress(sweep)) == SWEEP_WORKS &&
           remote_poll(remote, others, POLL_MS))
        continue;
    leftover_sweep_halt(sweep);
    if (progress == SWEEP_AT_REST) /* otherwise, and after a failure, the whole list stays */
        write_spool(&taking.spool, own->cluster, &sweep->leftovers);
    spool_release(&taking.spool);
}

void command_leftovers_end(struct command_leftovers *own)
{
    struct spool spool = {.fd = 0};
    int error = write_spool(&spool, own->cluster, &own->notes);
    spool_release(&spool);
    if (error < 0)
        fprintf(stderr,
                "toystore: cannot keep the list of unfinished deletions on this machine: %s; "
                "toystore repair may put deleted files into lost+found\n",
                trusted_strerror(error));
    leftovers_destroy(&own->notes);
    free(own);
}
