/* toystore undelete: restores a deleted path from the last snapshot that has all of it.
 *
 * Every name is created exclusively: even if the first check is overtaken by another client,
 * nothing that exists is overwritten. */
#include "backup/revive.h"
#include "backup/scan.h"
#include "cli/snapshot_time.h"

#include "base/quote.h"

#include <stdio.h>
#include <stdlib.h>

/* A snapshot this many minutes older than another one may show the start of the same deletion. */
enum { DELETION_MINUTES = 5 };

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
                          "it; ls --at lists the old ones");
    else if (error == 0)
        report_path(path, "it is there: rename it first, or read the old version with get --at");
    else if (error != -ENOENT)
        report_path(path, reply.why);
    reply_clear(&reply);
    store_io_close(&io);
    return error == -ENOENT ? EXIT_DONE : error == 0 ? EXIT_NO : client_exit_of_errno(error);
}

/* ---- choosing the snapshot ---- */

/* Collects the names at and below `path` in the snapshot that the remote shows. A snapshot that has
 * just expired has none. Returns an exit status. */
static int read_names(struct cli *cli, const char *path, struct index *ret)
{
    struct store_io io;
    struct scan scan;
    store_io_open(&io, cli->client.remote);
    scan_tree(&scan, &io, NULL, path, VFS_LIST_NAMES, false);
    *ret = (struct index){0};
    for (size_t i = 0; i < scan.count && !store_io_failed(&io); i++)
        if (scan.entries[i].mark != SCAN_VANISHED && path_is_within(scan.entries[i].path, path))
            index_put(ret, scan.entries[i].path, scan.entries[i].stamp);
    /* An error must not pass for "not in this snapshot", which would select an older one. */
    int status = scan.errors > 0 && ret->stamps.count == 0 ? EXIT_NO_QUORUM : EXIT_DONE;
    if (store_io_failed(&io))
        status = io.state == STORE_IO_EXPIRED ? EXIT_DONE : store_io_explain(&io, path);
    scan_free(&scan);
    store_io_close(&io);
    return status;
}

static uint64_t us_of(const json_t *snapshot)
{
    return (uint64_t)json_integer_value(json_object_get(snapshot, "us"));
}

static bool is_proper_subset(const struct index *part, const struct index *whole)
{
    MAP_EACH(entry, &part->stamps)
    {
        const struct stamp *stamp = map_get(&whole->stamps, map_key(entry));
        if (stamp == NULL || !stamp_same_kind(stamp, entry->value))
            return false;
    }
    return part->stamps.count < whole->stamps.count;
}

/* Finds the newest snapshot in `report` that has all of `path`, and sets *ret to it, or to NULL if
 * none has the path. Returns an exit status. A large tree is not deleted at once, so the newest
 * snapshot may have only a part of it. That is assumed if, since the snapshot shortly before, names
 * have disappeared and none has appeared. */
static int find_last_complete(struct cli *cli, const json_t *report, const char *path,
                              const json_t **ret)
{
    const json_t *snapshots = json_object_get(report, "moments");
    uint64_t minute_us = (uint64_t)json_integer_value(json_object_get(report, "minute_us"));
    struct index best = {0};
    int status = EXIT_DONE;
    *ret = NULL;
    for (size_t i = json_array_size(snapshots); i-- > 0 && status == EXIT_DONE;) {
        const json_t *snapshot = json_array_get(snapshots, i);
        struct index names;
        if (*ret && us_of(snapshot) + DELETION_MINUTES * minute_us < us_of(*ret))
            break;
        remote_be_at(cli->client.remote, us_of(snapshot));
        status = read_names(cli, path, &names);
        if (!is_proper_subset(&best, &names)) {
            index_free(&names);
            if (*ret)
                break;
            continue;
        }
        index_free(&best);
        best = names;
        *ret = snapshot;
    }
    index_free(&best);
    return status;
}

/* The caller releases *ret_report, the list of snapshots, whatever the result. */
static int go_to_last_complete(struct cli *cli, const char *path, json_t **ret_report)
{
    const json_t *snapshot;
    const json_t *report = *ret_report = snapshots_fetch(&cli->client);
    if (report == NULL)
        return cli->client.exit_status;
    int status = find_last_complete(cli, report, path, &snapshot);
    if (status == EXIT_DONE && snapshot == NULL) {
        report_path(path, "not found in any snapshot; for backups, see toystore-backup(7)");
        status = EXIT_NO;
    } else if (status == EXIT_DONE && !snapshot_hold_and_switch(&cli->client, us_of(snapshot))) {
        status = cli->client.exit_status;
    } else if (status == EXIT_DONE) {
        fprintf(stderr, "toystore: %s comes back as of %s\n", quote_name(path),
                json_string_value(json_object_get(snapshot, "time")));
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
    json_t *report = NULL;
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
        status =
            revive_tree(cli->client.remote, chosen_us, path, json_object_get(report, "moments"));
        if (status == EXIT_NO_QUORUM)
            report_path(path, "if the data of this snapshot is lost, find an earlier one with "
                              "toystore history, and repeat the command with --at TIME");
    }
    json_decref(report);
    free(path);
    return status;
}
