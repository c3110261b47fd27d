/* history_forget: `toystore history --forget PATH` (protocol/snapshot-expiry.md#forgetting).
 *
 * Collects every file that a snapshot shows at the path, and enters the files in the history
 * settings. In a versioned bucket, it adds the data files of the key's deleted versions, and leaves
 * out the copies of versions that still exist (history_forget_s3_versions.h). The old versions of
 * these files then leave all snapshots, under whichever name. The command waits until every storage
 * node has erased them from its disk, and otherwise says what remains. */
#include "cli/cli.h"
#include "client/files/file_version.h"
#include "client/settings/snapshot_settings.h"
#include "client/wait_messages.h"
#include "cli/cmd/history_forget_clones.h"
#include "cli/cmd/history_forget_pending_chunks.h"
#include "cli/cmd/history_forget_renamed_dirs.h"
#include "cli/cmd/history_forget_mirror_staging.h"
#include "cli/cmd/history_forget_trash.h"
#include "cli/cmd/history_forget_s3_versions.h"
#include "fs/core/store/json_report_decode.h"

#include <stdio.h>
#include <stdlib.h>

#define SECOND_US 1000000ull
enum {
    RECLAIM_S = 10, /* a process deletes its garbage, or lists it, within this time */
    OPEN_S = 3600,  /* time allowed for a deleted file to be closed, which its chunks outlast */
    /* An erased file stays listed in the settings at least this long, and until the snapshots that
     * it concerns are gone. */
    ENTRY_KEPT_S = 86400,
    POLL_MS = 300,
    DELETION_POLLS = 100, /* a file's record is deleted up to 15 s after its last name */
    PURGES_MAX = 2,
    OBSTRUCTED_POLLS_MAX = 2000
};

struct forget {
    struct file_version now;
    uint64_t times_us[SNAPSHOTS_MAX + 1]; /* the times of the snapshots */
    size_t time_count;
    /* The files to erase; until_us is relative to the time when they are entered in the
     * settings. */
    struct forgotten list[SNAPSHOT_FORGOTTEN_MAX];
    size_t count;
    bool too_many, was_directory, was_link, has_old_version, history_is_off;
    bool stays;      /* true if one of the files still has contents, at this path or another */
    uint64_t serial; /* the settings' forget_serial for this erasure, once it is stored */
    /* One version of each deleted file that had a file record. */
    struct file_version deleted[2 * (SNAPSHOTS_MAX + 1)];
    size_t deleted_count;
    struct key_versions versions;
    struct staged_versions staged;
    struct moved_versions moved;
    struct trash_remains trash;
    struct hidden_clones clones;
    /* The snapshots that show another file at the path than the present does. */
    uint64_t replaced_us[SNAPSHOTS_MAX + 1];
    size_t replaced_count;
    /* The newest of `replaced_us` that still shows the old file after the erasure, or 0. */
    uint64_t survivor_us;
};

/* Waits until the chunks that were replaced or deleted before this call have left the processes
 * that did so, and the garbage lists. Returns the exit status; see garbage_await(). */
static int wait_for_chunks(struct cli *cli, const struct forget *forget, const char *outcome)
{
    struct erased_files files = {.path = cli->argv[1],
                                 .times_us = forget->times_us,
                                 .time_count = forget->time_count,
                                 .list = forget->list,
                                 .count = forget->count};
    waiting_for("mounts to delete the file's old chunks");
    waiting_sleep(RECLAIM_S * 1000);
    return garbage_await(&cli->client, &files, outcome);
}

static struct forgotten *find(struct forget *forget, const struct op_id *id)
{
    for (size_t i = 0; i < forget->count; i++)
        if (op_id_equal(&forget->list[i].id, id))
            return &forget->list[i];
    return NULL;
}

static void add(struct forget *forget, struct forgotten item)
{
    if (item.id.sequence == 0 || find(forget, &item.id) != NULL)
        return;
    forget->too_many = forget->too_many || forget->count == SNAPSHOT_FORGOTTEN_MAX;
    if (!forget->too_many)
        forget->list[forget->count++] = item;
}

/* Reads a file's current record. If the file has no name, waits until its record is deleted, so
 * that it is not taken for a file that lives on. Returns false after printing the cause. */
static bool read_settled_record(struct cli *cli, const struct op_id *file, struct file_version *ret)
{
    for (unsigned polls = 0; polls < DELETION_POLLS; polls++) {
        bool has_name = false;
        if (!file_record_at(&cli->client, file, 0, ret) ||
            (ret->state == VERSION_PRESENT && !file_has_name(&cli->client, file, &has_name)))
            return false;
        if (ret->state != VERSION_PRESENT || has_name)
            return true;
        waiting_for("a mount to finish deleting the file");
        waiting_sleep(POLL_MS);
    }
    client_complain(cli->argv[1], "the deletion of this file is unfinished, so nothing was erased; "
                                  "run toystore repair, and repeat this command");
    cli->client.exit_status = EXIT_NO;
    return false;
}

/* Adds a file that has a file record to the list of files to forget. Such a file may live on under
 * any name, and then stays in the snapshots that show its current version. In the item, UINT64_MAX
 * stands for the time when it is entered in the settings. Returns false if a read fails. */
static bool add_file_with_record(struct cli *cli, struct forget *forget,
                                 const struct stored_settings *stored,
                                 const struct file_version *old)
{
    const struct history_settings *settings = &stored->settings;
    const struct op_id id = op_from_public(old->attributes.file), *file = &id;
    struct file_version now, then;
    struct forgotten item = {id, OPEN_S * SECOND_US, UINT64_MAX};
    if (!read_settled_record(cli, file, &now))
        return false;
    if (now.state == VERSION_ABSENT) {
        forget->deleted[forget->deleted_count++] = *old;
    } else {
        forget->stays = true;
        item.until_us = 0;
    }
    for (size_t i = settings->snapshot_count; now.state == VERSION_PRESENT && i-- > 0;) {
        if (settings->snapshots[i].state != SNAPSHOT_SEALED)
            continue;
        if (!file_record_at(&cli->client, file, settings->snapshots[i].time_us, &then))
            return false;
        if (then.state == VERSION_PRESENT && op_id_equal(&then.record_op, &now.record_op))
            item.visible_from_us = settings->snapshots[i].at_us;
        else if (then.state != VERSION_EXPIRED)
            break;
    }
    struct forgotten *known = find(forget, file);
    if (known != NULL)
        *known = item;
    add(forget, item);
    return true;
}

static bool collect_at(struct cli *cli, struct forget *forget, const struct stored_settings *stored,
                       const char *path, uint64_t time_us)
{
    struct file_version then;
    bool shows_live;
    if (!file_version_at(&cli->client, path, time_us, &then) ||
        !key_versions_collect(cli, &forget->versions, path, time_us, &shows_live))
        return false;
    if (then.state != VERSION_PRESENT || shows_live)
        return true;
    if (then.kind == TOYSTORE_DIRECTORY) {
        forget->was_directory = true;
        return true;
    }
    forget->was_link = forget->was_link || then.kind == TOYSTORE_SYMLINK;
    struct op_id file = op_from_public(then.attributes.file);
    bool same_name =
        forget->now.state == VERSION_PRESENT && op_id_equal(&then.name_op, &forget->now.name_op);
    if (same_name && op_id_equal(&then.record_op, &forget->now.record_op))
        return true;
    forget->has_old_version = true;
    struct op_id current = op_from_public(forget->now.attributes.file);
    bool same_file = forget->now.state == VERSION_PRESENT && op_id_equal(&file, &current);
    if (!same_file && strcmp(path, cli->argv[1]) == 0)
        forget->replaced_us[forget->replaced_count++] = time_us;
    if (!same_file || then.attributes.mtime_ns != forget->now.attributes.mtime_ns)
        hidden_clones_add(&forget->clones, &then.attributes);
    const struct forgotten *known = find(forget, &file);
    if (then.record_op.sequence != 0 && (known == NULL || known->visible_from_us == 1) &&
        !add_file_with_record(cli, forget, stored, &then))
        return false;
    add(forget, (struct forgotten){.id = file, .visible_from_us = 1});
    /* Protocol version 4 matches versions, not files. So do the copies that it has made. */
    if (!same_name && !cluster_allows(&cli->client, PROTOCOL_SEALS))
        add(forget, (struct forgotten){.id = then.name_op});
    add(forget, (struct forgotten){.id = then.record_op});
    return true;
}

/* The entry for a version's identity erases nothing; see erased_object_version.h. */
static void add_deleted_versions(struct forget *forget)
{
    for (size_t i = 0; i < forget->versions.deleted_count; i++) {
        const struct deleted_version *version = &forget->versions.deleted[i];
        add(forget, (struct forgotten){op_from_public(version->data.attributes.file),
                                       OPEN_S * SECOND_US, UINT64_MAX});
        add(forget, (struct forgotten){.id = version->identity, .until_us = OPEN_S * SECOND_US});
        forget->has_old_version = true;
    }
}

/* A data file shares its chunks with the file that was uploaded. A snapshot keeps the chunks of
 * that file even without showing it, if it was taken during the upload, or just after the file was
 * replaced. An origin that exists, or that a snapshot shows, may belong to another key, and stays.
 */
static bool add_origin(struct cli *cli, struct forget *forget, const struct op_id *file)
{
    struct file_version found;
    if (find(forget, file) != NULL || forget->too_many)
        return true;
    for (size_t i = 0; i <= forget->time_count; i++) {
        uint64_t time_us = i == 0 ? 0 : forget->times_us[i - 1];
        if (!file_record_at(&cli->client, file, time_us, &found))
            return false;
        bool is_hidden = found.state == VERSION_PRESENT && found.is_upload && time_us != 0;
        if (found.state != VERSION_ABSENT && found.state != VERSION_EXPIRED && !is_hidden)
            return true;
    }
    add(forget, (struct forgotten){*file, OPEN_S * SECOND_US, UINT64_MAX});
    return true;
}

static void list_snapshots(struct forget *forget, const struct stored_settings *stored)
{
    const struct history_settings *settings = &stored->settings;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].state == SNAPSHOT_SEALED)
            forget->times_us[forget->time_count++] = settings->snapshots[i].time_us;
    /* The last minute may not be listed yet; a read of it waits for that. */
    forget->history_is_off = settings->minute_us == 0;
    if (settings->minute_us != 0)
        forget->times_us[forget->time_count++] =
            stored->wall_us / settings->minute_us * settings->minute_us;
}

static bool collect(struct cli *cli, struct forget *forget)
{
    struct stored_settings *stored = settings_fetch(&cli->client);
    bool known = stored != NULL && file_version_at(&cli->client, cli->argv[1], 0, &forget->now) &&
                 key_versions_read_live(cli, &forget->versions);
    if (known)
        list_snapshots(forget, stored);
    for (size_t i = 0; known && i < forget->time_count; i++)
        known = collect_at(cli, forget, stored, cli->argv[1], forget->times_us[i]);
    for (size_t i = 0; known && i < forget->time_count; i++) {
        char *path;
        known = key_versions_find_path(cli, &forget->versions, forget->times_us[i], &path);
        if (path != NULL && strcmp(path, cli->argv[1]) != 0)
            known = collect_at(cli, forget, stored, path, forget->times_us[i]);
        free(path);
    }
    add_deleted_versions(forget);
    forget->too_many = forget->too_many || forget->versions.origin_count > SNAPSHOT_FORGOTTEN_MAX;
    for (size_t i = 0; known && i < forget->versions.origin_count; i++)
        known = add_origin(cli, forget, &forget->versions.origins[i]);
    forget->stays = forget->stays || forget->now.state == VERSION_PRESENT || forget->now.renamed;
    free(stored);
    return known;
}

static bool enter(struct store_client *client, struct stored_settings *stored, void *arg)
{
    struct forget *forget = arg;
    struct history_settings *settings = &stored->settings;
    uint64_t oldest_us = stored->clock_us - min_u64(stored->clock_us, ENTRY_KEPT_S * SECOND_US);
    size_t kept = 0;
    if (settings->snapshot_count > 0)
        oldest_us = min_u64(oldest_us, settings->snapshots[0].at_us);
    for (size_t i = 0; i < settings->forgotten_count; i++)
        if (settings->forgotten[i].until_us >= oldest_us)
            settings->forgotten[kept++] = settings->forgotten[i];
    if (forget->too_many || kept + forget->count > SNAPSHOT_FORGOTTEN_MAX) {
        client_complain(client->subject, "the list of forgotten versions is full; `toystore config "
                                         "history off` erases all snapshots");
        client->exit_status = EXIT_NO;
        return false;
    }
    for (size_t i = 0; i < forget->count; i++) {
        struct forgotten item = forget->list[i];
        item.until_us += stored->clock_us;
        item.visible_from_us = min_u64(item.visible_from_us, item.until_us);
        settings->forgotten[kept++] = item;
    }
    settings->forgotten_count = kept;
    forget->serial = ++settings->forget_serial;
    return true;
}

/* ---- the disks ---- */

static bool is_working(const struct purge_info *node, uint64_t serial)
{
    return node->answered && node->purged_serial < serial && node->remains[0] == '\0';
}

/* Prints why old versions remain on the disk of each node that still has some. Returns true if all
 * nodes have erased them. */
static bool report_remains(const struct purge_info_list *nodes, uint64_t serial)
{
    if (nodes == NULL) {
        fputs("toystore: no snapshot shows the old versions any more, but the storage nodes cannot "
              "be asked whether they have erased them; see toystore status\n",
              stderr);
        return false;
    }
    bool clean = true;
    FOR_ITEMS (node, *nodes) {
        const char *why = !node->answered ? "it does not answer, and erases them when it is back"
                          : is_working(node, serial) ? "it is still compacting its database"
                                                     : node->remains;
        if (why[0] != '\0')
            client_say("old versions remain on the disk of %s: %s", node->name, why);
        clean = clean && why[0] == '\0';
    }
    return clean;
}

/* A compaction takes longer the more a node stores, so the wait has no limit while it can succeed.
 * It has one if a node is silent or has failed, because the others may be waiting for that node. */
static bool wait_for_disks(struct cli *cli, uint64_t serial)
{
    waiting_for("the storage nodes to erase the old versions");
    for (unsigned obstructed_polls = 0;;) {
        struct purge_info_list *nodes = settings_announce(&cli->client);
        size_t working = 0;
        bool is_obstructed = false;
        for (size_t i = 0; nodes != NULL && i < nodes->count; i++) {
            const struct purge_info *node = &nodes->items[i];
            is_obstructed = is_obstructed || !node->answered || node->remains[0] != '\0';
            if (is_working(node, serial) && working++ == 0)
                waiting_for("%s to compact its database", node->name);
        }
        obstructed_polls = is_obstructed ? obstructed_polls + 1 : 0;
        bool is_over = working == 0 || obstructed_polls == OBSTRUCTED_POLLS_MAX;
        bool clean = is_over && report_remains(nodes, serial);
        report_free(nodes);
        if (is_over)
            return clean;
        waiting_sleep(POLL_MS);
    }
}

/* Sets *ret_remain to whether a deleted file still has chunks, which no snapshot keeps any more. */
static bool chunks_remain(struct cli *cli, const struct forget *forget, bool *ret_remain)
{
    *ret_remain = false;
    for (size_t i = 0; i < forget->deleted_count && !*ret_remain; i++)
        if (!file_piece_exists(&cli->client, &forget->deleted[i], ret_remain))
            return false;
    for (size_t i = 0; i < forget->versions.deleted_count && !*ret_remain; i++)
        if (!file_piece_exists(&cli->client, &forget->versions.deleted[i].data, ret_remain))
            return false;
    return true;
}

static bool ask_purge_again(struct store_client *client, struct stored_settings *stored, void *arg)
{
    struct forget *forget = arg;
    (void)client;
    forget->serial = ++stored->settings.forget_serial;
    return true;
}

/* Waits until all storage nodes have erased the forgotten versions from their disks, and returns
 * the exit status. Requests another purge if chunks remain: they are deleted some time after their
 * file, so the first purge may come too early. */
static int erase(struct cli *cli, struct forget *forget)
{
    bool remain = false;
    for (unsigned purges = 1; wait_for_disks(cli, forget->serial); purges++) {
        if (!chunks_remain(cli, forget, &remain))
            return cli->client.exit_status;
        if (!remain)
            return EXIT_DONE;
        if (purges == PURGES_MAX) {
            fputs(
                "toystore: the deleted file's data remains on the disks, because a mount still "
                "has it open or has not finished deleting it; close it, and repeat this command\n",
                stderr);
            break;
        }
        int status = wait_for_chunks(cli, forget, "the deleted file's data remains on the disks");
        if (status == EXIT_DONE)
            status = settings_change(&cli->client, ask_purge_again, forget);
        if (status != EXIT_DONE)
            return status;
    }
    return EXIT_NO;
}

/* Prints what the command has left on purpose. Returns true if there is any such thing. */
static bool say_what_stays(const struct cli *cli, const struct forget *forget)
{
    if (forget->was_directory)
        client_complain(cli->argv[1], "this was a directory; forget its files one by one");
    return key_versions_report_remains(cli, &forget->versions) || forget->was_directory;
}

static int say_no_old_version(struct cli *cli, const struct forget *forget, bool compacted)
{
    char why[300];
    snprintf(
        why, sizeof why, "%s%s",
        forget->now.state == VERSION_PRESENT
            ? "no snapshot has an old version, and the current contents are not erased; delete "
              "or replace the file first"
            : "no snapshot has a file at this path",
        compacted ? " (the databases were compacted)" : "");
    client_complain(cli->argv[1], why);
    return EXIT_NO;
}

/* Call this after the erasure, which also removes the files that it knows from other paths. */
static void find_remains(struct cli *cli, struct forget *forget)
{
    forget->staged = staged_versions_find(cli->client.remote, cli->argv[1], forget->times_us,
                                          forget->time_count);
    forget->moved =
        moved_versions_find(&cli->client, cli->argv[1], forget->times_us, forget->time_count);
    hidden_clones_find(&forget->clones, cli->client.remote, cli->argv[1], forget->times_us,
                       forget->time_count);
}

/* Finds a snapshot that still shows a file which has left the path. Only old versions are erased,
 * so that file has another name now. Call this after the erasure. Returns false if a read fails. */
static bool find_survivor(struct cli *cli, struct forget *forget)
{
    for (size_t i = 0; i < forget->replaced_count; i++) {
        struct file_version then;
        if (!file_version_at(&cli->client, cli->argv[1], forget->replaced_us[i], &then))
            return false;
        if (then.state == VERSION_PRESENT)
            forget->survivor_us = max_u64(forget->survivor_us, forget->replaced_us[i]);
    }
    return true;
}

static void report_survivor(const struct forget *forget, const char *path)
{
    char time[SNAPSHOT_TEXT_SIZE];
    if (forget->survivor_us == 0)
        return;
    history_time_text(HISTORY_MINUTE_US, forget->survivor_us, time);
    client_say("%s: the snapshot of %s still has this file, because it exists under another name, "
               "as after a rename or with a hard link; find that name with toystore diff %s or "
               "find -inum, delete it, and repeat this command",
               quote_name(path), time, time);
}

static int forget_collected(struct cli *cli, struct forget *forget)
{
    bool sealed = cluster_allows(&cli->client, PROTOCOL_SEALS);
    bool has_deleted_versions = forget->versions.deleted_count > 0;
    if (forget->was_directory && !has_deleted_versions) {
        say_what_stays(cli, forget);
        return EXIT_NO;
    }
    /* A version that no snapshot has shown may still be in the logs of the databases. A path that
     * nothing is known of is more likely mistyped, and not worth a compaction. */
    bool known = forget->now.name_op.sequence != 0 || forget->history_is_off ||
                 forget->versions.has_versions;
    if (!forget->has_old_version && (!sealed || !known)) {
        find_remains(cli, forget);
        say_no_old_version(cli, forget, false);
        if (sealed)
            client_say("the databases were not compacted. If a file at this path has yet to be "
                       "erased, put an empty one there, remove it, and repeat this command; also "
                       "forget its paths before any rename");
        return EXIT_NO;
    }
    /* The wait does not depend on the snapshots, which may lack the file that was deleted last. */
    int status = wait_for_chunks(cli, forget, "nothing was erased");
    if (status != EXIT_DONE)
        return status;
    struct logged_change logged =
        change_describe("snapshot", "removed the old versions of %s from snapshots", cli->argv[1]);
    status = settings_change_logged(&cli->client, &logged, enter, forget);
    if (status != EXIT_DONE)
        return status;
    if (!sealed) {
        fputs(
            "toystore: the old versions leave the snapshots within half a minute. A member runs an "
            "older version of toystore, so they remain under earlier names of a small file, and "
            "in the logs of the databases\n",
            stderr);
        return EXIT_DONE;
    }
    status = erase(cli, forget);
    if (*remote_error(cli->client.remote) == '\0')
        find_remains(cli, forget);
    if (say_what_stays(cli, forget) && status == EXIT_DONE) {
        if (has_deleted_versions)
            client_say("only the deleted versions are erased from all snapshots and disks");
        return EXIT_NO;
    }
    if (status != EXIT_DONE)
        return status;
    if (!forget->has_old_version)
        return say_no_old_version(cli, forget, true);
    if (!find_survivor(cli, forget))
        return cli->client.exit_status;
    if (forget->survivor_us != 0 || trash_remains_may_exist(&forget->trash))
        return EXIT_NO;
    if (staged_versions_may_exist(&forget->staged) || moved_versions_may_exist(&forget->moved) ||
        hidden_clones_may_exist(&forget->clones)) {
        client_say("the old versions that the snapshots list at this path are erased");
        return EXIT_NO;
    }
    client_say("the old versions are erased from all snapshots and disks%s",
               forget->stays
                   ? "; if the file still exists under any name, its current contents stay"
                   : "");
    fputs("toystore: copies of the file, also those that share its data on disk (cp, undelete, S3 "
          "copies), still have that data; delete and forget each of them too, and forget its paths "
          "before any rename\n",
          stderr);
    /* Chunks are found through a file's id, which only a snapshot that lists the file reveals. */
    if (forget->time_count > 0)
        fputs("toystore: not searched: large files at this path that no snapshot lists. A snapshot "
              "that was taken as such a file was written or deleted keeps its chunks; see \"Erase "
              "a file everywhere\" in the operations guide\n",
              stderr);
    return EXIT_DONE;
}

int run_forget(struct cli *cli)
{
    struct forget *forget = base_alloc(sizeof *forget);
    forget->trash = trash_remains_await(&cli->client);
    waiting_for("the list of the file's old versions");
    int status = collect(cli, forget) ? forget_collected(cli, forget) : cli->client.exit_status;
    if (forget->was_link || forget->now.kind == TOYSTORE_SYMLINK)
        client_complain(cli->argv[1], "this is or was a symbolic link, and its target is not "
                                      "erased; forget the target by its own path");
    report_survivor(forget, cli->argv[1]);
    trash_remains_report(&forget->trash, cli->argv[1]);
    trash_remains_free(&forget->trash);
    hidden_clones_report(&forget->clones, cli->argv[1]);
    moved_versions_report(&forget->moved, cli->argv[1]);
    staged_versions_report(&forget->staged, cli->argv[1]);
    staged_versions_free(&forget->staged);
    key_versions_free(&forget->versions);
    free(forget);
    return status;
}
