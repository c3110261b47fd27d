/* toystore undelete: restores a deleted path from the last snapshot that has all of it.
 *
 * Every name is created exclusively: even if the first check is overtaken by another client,
 * nothing that exists is overwritten. */
#include "buckets/public.h"
#include "cli/snapshot_time.h"
#include "client/store_io.h"
#include "client/trees/undelete.h"
#include "fs/core/store/report_decode.h"

#include <stdio.h>
#include <stdlib.h>

/* Checks that `path` does not exist now. Returns EXIT_DONE only if a quorum confirms that;
 * otherwise prints why undelete cannot continue, and returns the exit status. */
static int require_absent(struct cli *cli, const char *path)
{
    struct store_io io;
    struct reply reply = {0};
    store_io_open(&io, cli->client.remote);
    vfs_stat(io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    int error = store_io_wait(&io, &reply);
    if (error == 0 && S_ISDIR(reply.attr.st_mode))
        report_path(path, "it is there: rename this directory first, or undelete single files in "
                          "it; ls --at TIME lists the old ones");
    else if (error == 0)
        report_path(path, "it is there: rename it first, or read the old version with get --at");
    else if (error != -ENOENT)
        report_path(path, reply.why);
    reply_clear(&reply);
    store_io_close(&io);
    return error == -ENOENT ? EXIT_DONE : error == 0 ? EXIT_NO : client_exit_of_errno(error);
}

static void explain_choice(const char *path, const struct undelete_choice *choice)
{
    fprintf(stderr, "toystore: %s comes back as of %s\n", quote_name(path), choice->snapshot->time);
    if (choice->newest != choice->snapshot)
        client_say("%s: the snapshot of %s has only a part of the files, but may have newer "
                   "versions of them; see toystore diff",
                   quote_name(path), choice->newest->time);
    bool has_two = choice->oldest_fuller != choice->newest_fuller;
    if (choice->oldest_fuller != NULL)
        client_say("%s: an earlier snapshot has files that this one lacks; if you need them, "
                   "rename the restored tree, and repeat the command with --at %s%s%s",
                   quote_name(path), choice->oldest_fuller->time, has_two ? " or --at " : "",
                   has_two ? choice->newest_fuller->time : "");
    if (choice->unchecked != NULL)
        client_say("%s: cannot check whether the snapshot of %s has further files, because a read "
                   "failed; see toystore status, then compare with toystore diff",
                   quote_name(path), choice->unchecked->time);
}

/* Switches to the newest snapshot that has all of `path`. The caller always frees *ret_report. */
static int go_to_last_complete(struct cli *cli, const char *path,
                               struct snapshots_report **ret_report)
{
    struct undelete_choice choice;
    const struct snapshots_report *report = *ret_report = snapshots_fetch(&cli->client);
    if (report == NULL)
        return cli->client.exit_status;
    int status = undelete_choose_snapshot(&cli->client, report, path, &choice);
    const struct snapshot_info *snapshot = choice.snapshot;
    if (status == EXIT_DONE && snapshot == NULL) {
        report_path(path, "not found in any snapshot; for backups, see toystore-backup(7)");
        status = EXIT_NO;
    } else if (status == EXIT_DONE && !snapshot_hold_and_switch(&cli->client, snapshot->us)) {
        status = cli->client.exit_status;
    } else if (status == EXIT_DONE) {
        explain_choice(path, &choice);
    }
    return status;
}

int run_undelete(struct cli *cli)
{
    char *path = path_clean(cli->argv[1]);
    if (path == NULL) {
        report_path(cli->argv[1], "a path in the store cannot contain \"..\"");
        return EXIT_USAGE;
    }
    struct snapshots_report *report = NULL;
    remote_be_strict(cli->client.remote);
    uint64_t chosen_us = remote_at_us(cli->client.remote); /* by --at, and held already */
    remote_be_at(cli->client.remote, 0);
    int status = require_absent(cli, path);
    if (status == EXIT_DONE && chosen_us != 0)
        remote_be_at(cli->client.remote, chosen_us);
    else if (status == EXIT_DONE)
        status = go_to_last_complete(cli, path, &report);
    chosen_us = remote_at_us(cli->client.remote);
    remote_be_at(cli->client.remote, 0);
    if (status == EXIT_DONE) {
        struct undeletion undeletion = {
            .path = path, .at_us = chosen_us, .snapshots = report ? &report->moments : NULL};
        status = undelete_tree(&cli->client, &undeletion);
        char *top = base_string(slice_of(path, strcspn(path, "/")));
        if (undeletion.has_made_top)
            bucket_announce_if_public(&cli->client, top);
        free(top);
        if (status == EXIT_NO_QUORUM)
            report_path(path, "if the data of this snapshot is lost, find an earlier one with "
                              "toystore history, and repeat the command with --at TIME");
    }
    report_free(report);
    free(path);
    return status;
}
