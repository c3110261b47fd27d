/* backup_mirror_loss_guard: see backup_mirror_loss_guard.h. The caller may be reading a snapshot,
 * but losses concern the present, so each entry point switches the remote to it meanwhile. */
#include "client/losses/backup_mirror_loss_guard.h"

#include "client/losses/unrecorded_losses.h"
#include "client/losses/loss_record.h"
#include "client/spill_file.h"
#include "client/files/blocking_store_io.h"

#include <stdio.h>
#include <stdlib.h>

enum { DEADLINE_MS = 10000, PENDING_WAIT_MS = 8000, PENDING_POLL_MS = 200, CLUSTER_TEXT_SIZE = 65 };

struct guard_check {
    struct store_client *client;
    uint64_t at_us;     /* time of the snapshot that the caller reads; 0: none */
    struct store_io io; /* reads the current files */
    struct loss_list losses;
    const struct loss *found; /* the latest loss that blocks the mirror or backup, or NULL */
    const char *path;         /* the suspected lost path, or NULL; see loss_may_explain() */
};

static const struct removals no_removals = {.directory = ""};

static struct guard_check *check_begin(struct store_client *client)
{
    struct guard_check *check = base_alloc(sizeof *check);
    check->client = client;
    check->at_us = remote_at_us(client->remote);
    remote_be_at(client->remote, 0);
    store_io_open(&check->io, client->remote);
    return check;
}

static void check_end(struct guard_check *check)
{
    store_io_close(&check->io);
    remote_be_at(check->client->remote, check->at_us);
    loss_list_clear(&check->losses);
    free(check);
}

static enum path_state probe_path(void *arg, const char *path)
{
    struct store_io *io = arg;
    struct reply reply = {0};
    if (store_io_failed(io))
        return PATH_IS_MISSING_OR_UNREADABLE;
    vfs_stat(io->vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    enum path_state state = store_io_wait(io, &reply) < 0 ? PATH_IS_MISSING_OR_UNREADABLE
                            : S_ISDIR(reply.attr.st_mode) ? PATH_IS_DIRECTORY
                                                          : PATH_IS_FILE;
    reply_clear(&reply);
    return state;
}

static enum toystore_status find_loss(struct guard_check *check, const struct removals *removals)
{
    enum toystore_status status =
        loss_record_read(check->client->remote, DEADLINE_MS, &check->losses);
    for (size_t i = check->losses.count; status == TOYSTORE_OK && !check->found && i-- > 0;) {
        const struct loss *loss = &check->losses.items[i];
        if (loss_is_unnamed(loss) ||
            loss_may_explain(loss, removals, probe_path, &check->io, &check->path))
            check->found = loss;
    }
    return status;
}

static int refuse_unchecked(const char *copy, const char *failure, const char *cause)
{
    client_say("refused: %s, so the %s could take lost files for deleted ones%s%s; see "
               "toystore status, and try again",
               failure, copy, *cause != '\0' ? ": " : "", cause);
    return EXIT_NO_QUORUM;
}

static int check_record(struct guard_check *check, const char *copy,
                        const struct removals *removals)
{
    enum toystore_status status = find_loss(check, removals);
    const char *error = remote_error(check->client->remote);
    if (spill_has_failed())
        return EXIT_NO;
    if (status != TOYSTORE_OK)
        return refuse_unchecked(
            copy, "cannot read the record of losses",
            status == TOYSTORE_STOPPING && *error ? error : toystore_status_meaning(status));
    if (check->found == NULL)
        return EXIT_DONE;
    unsigned long long number = check->found->number;
    client_say("refused: loss %llu of this cluster %s%s, so the %s would take lost files "
               "for deleted ones, and may have their only copies. See toystore losses, restore the "
               "missing files from the %s first, and then run: toystore losses --acknowledge %llu",
               number,
               check->path != NULL             ? "names "
               : check->found->paths.size == 0 ? "names no files"
                                               : "names only some of its files",
               check->path != NULL ? quote_name(check->path) : "", copy, copy, number);
    return EXIT_NO;
}

static int deliver_spooled(struct guard_check *check, const char *copy)
{
    char cluster[CLUSTER_TEXT_SIZE];
    if (!client_cluster_id(check->client, cluster, sizeof cluster))
        return check->client->exit_status;
    loss_record_deliver(check->client->remote, DEADLINE_MS, cluster, &check->losses);
    return check->losses.count == 0
               ? EXIT_DONE
               : refuse_unchecked(copy, "cannot record a loss that waits on this machine", "");
}

/* Waits until no member has an unrecorded data loss, and returns an exit status. Without removals,
 * a merely possible loss is ignored: it would list paths, and so could not stop the copy. */
static int wait_for_members(struct guard_check *check, const char *copy,
                            const struct removals *removals)
{
    enum pending_state tolerated = removals_are_empty(removals) ? PENDING_POSSIBLE : PENDING_NONE;
    uint64_t until_ms = store_io_now_ms(&check->io) + PENDING_WAIT_MS;
    char cause[PENDING_TEXT_SIZE];
    while (loss_pending_ask(check->client->remote, cause) > tolerated) {
        if (*remote_error(check->client->remote) != '\0' || store_io_now_ms(&check->io) >= until_ms)
            return refuse_unchecked(copy, cause, remote_error(check->client->remote));
        store_io_sleep(&check->io, PENDING_POLL_MS);
    }
    return EXIT_DONE;
}

int loss_guard_check(struct store_client *client, const char *copy)
{
    struct guard_check *check = check_begin(client);
    int status = check_record(check, copy, &no_removals);
    check_end(check);
    return status;
}

int loss_guard_check_removals(struct store_client *client, const char *copy,
                              const struct removals *removals)
{
    struct guard_check *check = check_begin(client);
    int status = deliver_spooled(check, copy);
    if (status == EXIT_DONE)
        status = wait_for_members(check, copy, removals);
    if (status == EXIT_DONE)
        status = check_record(check, copy, removals);
    check_end(check);
    return status;
}

static int read_acknowledged(struct guard_check *check, const char *copy)
{
    enum toystore_status status =
        loss_record_read_acknowledged(check->client->remote, DEADLINE_MS, &check->losses);
    return status == TOYSTORE_OK ? EXIT_DONE
                                 : refuse_unchecked(copy, "cannot read the record of losses",
                                                    toystore_status_meaning(status));
}

int loss_guard_last_acknowledged(struct store_client *client, const char *copy, uint64_t *ret_id)
{
    struct guard_check *check = check_begin(client);
    int status = read_acknowledged(check, copy);
    *ret_id = check->losses.count > 0 ? check->losses.items[check->losses.count - 1].id : 0;
    check_end(check);
    return status;
}

/* If the list no longer has the loss `id`, all of its losses count. */
int loss_guard_check_acknowledged(struct store_client *client, const char *copy, uint64_t id,
                                  const struct removals *removals, bool *ret_may_explain)
{
    struct guard_check *check = check_begin(client);
    int status = read_acknowledged(check, copy);
    *ret_may_explain = false;
    for (size_t i = check->losses.count; i-- > 0 && check->losses.items[i].id != id;)
        *ret_may_explain |= loss_may_explain(&check->losses.items[i], removals, probe_path,
                                             &check->io, &check->path);
    check_end(check);
    return status;
}

int loss_guard_check_outdated(struct store_client *client, const char *copy, uint64_t id,
                              bool *ret_is_outdated)
{
    struct guard_check *check = check_begin(client);
    int status = read_acknowledged(check, copy);
    *ret_is_outdated = false;
    for (size_t i = check->losses.count; i-- > 0 && check->losses.items[i].id != id;)
        *ret_is_outdated |= loss_is_unnamed(&check->losses.items[i]);
    check_end(check);
    return status;
}

enum toystore_status loss_guard_find(struct store_client *client, const struct removals *removals,
                                     unsigned long long *ret_number)
{
    struct guard_check *check = check_begin(client);
    enum toystore_status status = find_loss(check, removals);
    *ret_number = check->found != NULL ? check->found->number : 0;
    check_end(check);
    return status;
}
