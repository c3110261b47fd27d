/* toystore undelete: restores a deleted path from the last snapshot that has all of it. With
 * --missing, it restores the names that a directory lacks, or lists the snapshots that have any.
 *
 * Every name is created exclusively: even if the first check is overtaken by another client,
 * nothing that exists is overwritten. */
#include "cli/cmd/undelete.h"

#include "cli/json_file_names.h"
#include "cli/snapshot_time.h"
#include "client/interrupt.h"
#include "fs/core/store/json_report_decode.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#define NOT_IN_ANY_SNAPSHOT "not found in any snapshot; for backups, see toystore-backup(7)"

/* The user's spelling of the path also selects the cluster, and is unambiguous in the working
 * directory. A path below .toystore/at would select a snapshot too, so its key takes its place. */
char *undelete_missing_command(const struct cli *cli, const char *time)
{
    const char *typed = cli->typed_operand;
    bool is_usable = *typed != '\0' && *typed != '-' && strstr(typed, ".toystore") == NULL;
    return base_format("toystore undelete --missing %s%s%s",
                       is_usable ? quote_shell(typed)
                                 : client_quote_key(&cli->client, cli->argv[1]),
                       time != NULL ? " --at " : "", time != NULL ? quote_shell(time) : "");
}

/* ---- the list of --missing ---- */

static void print_missing(const struct cli *cli, const struct missing_names *missing, json_t *all)
{
    const struct snapshot_info *snapshot = missing->snapshot;
    char *command = undelete_missing_command(cli, snapshot->time);
    const char *bound = missing->is_incomplete ? "at least " : "";
    json_t *item = json_pack(
        "{s:s, s:I, s:I, s:I, s:I, s:b}", "time", snapshot->time, "us", (json_int_t)snapshot->us,
        "disappeared", (json_int_t)missing->disappeared, "files", (json_int_t)missing->files,
        "directories", (json_int_t)missing->directories, "complete", !missing->is_incomplete);
    json_names_set(item, "command", slice_str(command));
    json_array_append_new(all, item);
    if (!cli->json) {
        printf("%s", snapshot->time);
        FOR_ITEMS (name, snapshot->names)
            printf(" (%s)", quote_name_bytes(*name));
        printf(": %s%" PRIu64 " name%s disappeared after it; it has %s%" PRIu64
               " file%s and %" PRIu64 " director%s missing now\n    %s\n",
               bound, missing->disappeared, missing->disappeared == 1 ? "" : "s", bound,
               missing->files, missing->files == 1 ? "" : "s", missing->directories,
               missing->directories == 1 ? "y" : "ies", command);
    }
    free(command);
}

/* Returns EXIT_DONE if `path` exists now. Otherwise prints that no snapshot has it either. */
static int require_present(struct cli *cli, const char *path)
{
    struct store_io io;
    struct reply reply = {0};
    store_io_open(&io, cli->client.remote);
    vfs_stat(io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    int error = store_io_wait(&io, &reply);
    if (error < 0)
        report_path(path, error == -ENOENT ? NOT_IN_ANY_SNAPSHOT : reply.why);
    reply_clear(&reply);
    store_io_close(&io);
    return client_exit_of_errno(error);
}

static int list_missing(struct cli *cli, const char *path)
{
    struct snapshots_report *report = snapshots_fetch(&cli->client);
    if (report == NULL)
        return cli->client.exit_status;
    size_t count = report->moments.count;
    struct missing_names *missing = base_alloc((count + 1) * sizeof *missing);
    int status = undelete_count_missing(&cli->client, report, path, missing);
    bool is_incomplete = false;
    json_t *all = json_array();
    for (size_t i = 0; status == EXIT_DONE && i < count; i++) {
        is_incomplete |= missing[i].is_incomplete;
        if (missing[i].disappeared > 0 || missing[i].is_incomplete)
            print_missing(cli, &missing[i], all);
    }
    if (status == EXIT_DONE && cli->json)
        json_names_print(all, 0);
    if (status == EXIT_DONE && json_array_size(all) == 0 &&
        (status = require_present(cli, path)) == EXIT_DONE)
        report_path(*path != '\0' ? path : "/", "no snapshot has a name that is missing now");
    json_decref(all);
    free(missing);
    report_free(report);
    return status == EXIT_DONE && is_incomplete ? EXIT_NO : status;
}

/* ---- restoring ---- */

/* Checks that `path` does not exist now. Returns EXIT_DONE only if a quorum confirms that;
 * otherwise prints why undelete cannot continue, and returns the exit status. */
static int require_absent(struct cli *cli, const char *path, const char *time)
{
    char *command = undelete_missing_command(cli, time);
    struct store_io io;
    struct reply reply = {0};
    store_io_open(&io, cli->client.remote);
    vfs_stat(io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    int error = store_io_wait(&io, &reply);
    if (error == 0 && S_ISDIR(reply.attr.st_mode))
        client_say("%s: it is there; to %s: %s", quote_name(*path != '\0' ? path : "/"),
                   time != NULL ? "restore the names that it lacks"
                                : "list the snapshots with names that it lacks",
                   command);
    else if (error == 0)
        report_path(path, "it is there: rename it first, or read the old version with get --at");
    else if (error != -ENOENT)
        report_path(path, reply.why);
    reply_clear(&reply);
    store_io_close(&io);
    free(command);
    return error == -ENOENT ? EXIT_DONE : error == 0 ? EXIT_NO : client_exit_of_errno(error);
}

static void explain_choice(const struct cli *cli, const char *path,
                           const struct undelete_choice *choice)
{
    char *command = undelete_missing_command(cli, NULL);
    fprintf(stderr, "toystore: %s comes back as of %s\n", quote_name(path), choice->snapshot->time);
    if (choice->newest != choice->snapshot)
        client_say("%s: the snapshot of %s has only a part of the files, but may have newer "
                   "versions of them; see toystore diff",
                   quote_name(path), choice->newest->time);
    bool has_two = choice->oldest_fuller != choice->newest_fuller;
    if (choice->oldest_fuller != NULL)
        client_say("%s: an earlier snapshot has files that this one lacks; to add them afterwards: "
                   "%s --at %s%s%s",
                   quote_name(path), command, choice->oldest_fuller->time,
                   has_two ? " or --at " : "", has_two ? choice->newest_fuller->time : "");
    if (choice->unchecked != NULL)
        client_say("%s: cannot check whether the snapshot of %s has further files, because a read "
                   "failed; see toystore status, then run %s",
                   quote_name(path), choice->unchecked->time, command);
    else if (choice->oldest_fuller == NULL && choice->may_be_partial)
        client_say("%s: if names were deleted earlier, list the snapshots that have them with %s",
                   quote_name(path), command);
    free(command);
}

/* Holds the newest snapshot that has all of the path, and enters it in `undeletion`. */
static int choose_snapshot(struct cli *cli, const struct snapshots_report *report,
                           struct undeletion *undeletion)
{
    const char *path = undeletion->path;
    struct undelete_choice choice;
    int status = undelete_choose_snapshot(&cli->client, report, path, &choice);
    const struct snapshot_info *snapshot = choice.snapshot;
    if (status == EXIT_DONE && snapshot == NULL) {
        report_path(path, NOT_IN_ANY_SNAPSHOT);
        status = EXIT_NO;
    } else if (status == EXIT_DONE && !snapshot_hold_and_switch(&cli->client, snapshot->us)) {
        status = cli->client.exit_status;
    } else if (status == EXIT_DONE) {
        explain_choice(cli, path, &choice);
        remote_be_at(cli->client.remote, 0);
        undeletion->at_us = snapshot->us;
        undeletion->time = snapshot->time;
        undeletion->snapshots = &report->moments;
    }
    return status;
}

/* `at_us` is the snapshot of --at, which is held already, or 0. */
static int restore(struct cli *cli, const char *path, uint64_t at_us)
{
    struct undeletion undeletion = {.path = path,
                                    .at_us = at_us,
                                    .time = cli->client.at,
                                    .expects_names = cli->missing,
                                    .restore_bucket = undelete_bucket};
    int status = cli->missing ? EXIT_DONE : require_absent(cli, path, cli->client.at);
    if (status != EXIT_DONE)
        return status;
    struct snapshots_report *report = snapshots_fetch(&cli->client);
    if (report == NULL)
        return cli->client.exit_status;
    FOR_ITEMS (snapshot, report->moments) /* an age would select another snapshot later */
        if (snapshot->us == at_us)
            undeletion.time = snapshot->time;
    if (at_us == 0)
        status = choose_snapshot(cli, report, &undeletion);
    if (status == EXIT_DONE) {
        char *repair = undelete_missing_command(cli, undeletion.time);
        undeletion.repair = repair;
        status = undelete_tree(&cli->client, &undeletion);
        if (status == EXIT_NO_QUORUM)
            report_path(path, "if the data of this snapshot is lost, find an earlier one with "
                              "toystore history, and repeat the command with --at TIME");
        free(repair);
    }
    report_free(report);
    return status;
}

int run_undelete(struct cli *cli)
{
    char *path = path_clean(cli->argv[1]);
    if (path == NULL) {
        report_path(cli->argv[1], "a path in the store cannot contain \"..\"");
        return EXIT_USAGE;
    }
    uint64_t at_us = remote_at_us(cli->client.remote);
    remote_be_strict(cli->client.remote);
    remote_be_at(cli->client.remote, 0);
    int status = cli->missing && at_us == 0 ? list_missing(cli, path) : restore(cli, path, at_us);
    free(path);
    interrupt_deliver();
    return status;
}
