/* toystore backup; see backup.h. rescan_until_stable.h writes the archive, and
 * incremental_index_file.h has the order in which the archive and the index become durable. */
#include "backup/write/backup.h"

#include "client/access/parent_permissions.h"
#include "backup/format/incremental_chain.h"
#include "backup/write/incremental_index_file.h"
#include "backup/write/rescan_until_stable.h"
#include "client/settings/backup_mirror_outcome.h"
#include "client/losses/backup_mirror_loss_guard.h"
#include "client/settings/snapshots.h"
#include "client/spill_file.h"
#include "client/settings/snapshot_settings.h"
#include "client/overlay/mirror_overlay.h"

#include "base/name_quoting.h"
#include "fs/core/store/keys.h"
#include "fs/core/store/json_report_decode.h"
#include "rules/key.h"
#include "vfs/tar_pax_header.h"
#include "verdict/backup_mirror_failures.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

/* ---- the archive ---- */

struct backup_request {
    const char *command;   /* the command's name, for messages */
    const char *file;      /* the local archive to write; "-" is standard output */
    const char *directory; /* the directory in the store to back up */
    /* Index of the previous backup, or NULL; index->next places this archive in the chain. */
    struct index *index;
    bool is_live;
    /* Appended to the name of an archive from which unreadable files are missing. */
    const char *incomplete_suffix;
    /* Runs when a complete archive is synced, before it gets its name. Returns an exit status;
     * any but EXIT_DONE discards the archive. */
    int (*before_publish)(void *arg, const struct tar_output *output);
    void *arg;
};

/* Finds the directory, and gives `io` an overlay (client/overlay/mirror_overlay.h) unless that
 * fails. */
static int open_top(struct store_client *client, struct store_io *io, const char *directory,
                    struct reply *top)
{
    overlay_open_top(io, directory, client->at ? remote_at_us(client->remote) : 0, top);
    int error = store_io_wait(io, top);
    if (error == 0 && !S_ISDIR(top->attr.st_mode))
        error = -ENOTDIR;
    if (error < 0)
        report_path(*directory ? directory : "/",
                    error == -ENOENT || top->why == NULL ? strerror(-error) : top->why);
    return error == -EBUSY ? EXIT_NO : client_exit_of_errno(error);
}

/* Returns true unless the backup was read from a snapshot that has expired meanwhile; otherwise
 * records the failure in copier->io. Fetches the list of snapshots only if there is doubt: older
 * nodes cannot hold a snapshot and answer with other data once it has expired, and a listed file
 * that was missing is suspect with any node. A snapshot that is still listed was intact
 * throughout. */
static bool snapshot_was_kept(struct store_client *client, const struct copier *copier)
{
    struct store_io *io = copier->io;
    if (!remote_is_past(client->remote) ||
        (cluster_allows(client, PROTOCOL_SEALS) && copier->vanished == 0))
        return true;
    struct snapshots_report *report = snapshots_fetch(client);
    bool listed = false;
    for (size_t i = 0; report != NULL && i < report->moments.count; i++)
        listed |= report->moments.items[i].us == remote_at_us(client->remote);
    report_free(report);
    if (!listed)
        io->state = *remote_error(client->remote) ? STORE_IO_DISCONNECTED : STORE_IO_EXPIRED;
    return listed;
}

static int complain_of_output(const struct tar_output *output)
{
    if (output->error != TRUSTED_FOREIGN_FILE && output->error != TRUSTED_FOREIGN_LINK)
        return client_complain_of_file(output->file, output->error);
    report_path(output->file, trusted_strerror(output->error));
    return EXIT_NO;
}

/* Keeps the file that a backup without an index is about to replace, if a chain may need it: the
 * user may have forgotten --index. Returns 0 or a negative errno. */
static int keep_archive_of_chain(struct tar_output *output)
{
    char *kept;
    if (output->temporary == NULL || !chain_may_need(output->file))
        return 0;
    if (tar_output_move_aside(output, &kept) == 0)
        client_say("warning: %s: a chain of incremental backups may need the former archive, so it "
                   "is kept as %s; rename it back to continue that chain with --index, or else "
                   "delete it",
                   quote_name(output->file), quote_name(kept));
    free(kept);
    return output->error;
}

/* Ends the archive, gives it its final name, and returns an exit status. If files could not be
 * read, the name gets request->incomplete_suffix, so that an incomplete archive never replaces one
 * that may be complete. */
static int publish(struct copier *copier, const struct backup_request *request, bool *ret_written)
{
    struct tar_output *output = copier->output;
    bool complete = copier->failures == 0;
    if (tar_output_end(output) < 0)
        return complain_of_output(output);
    int status = complete && request->before_publish ? request->before_publish(request->arg, output)
                                                     : EXIT_DONE;
    if (status != EXIT_DONE)
        return status;
    if ((complete && request->index == NULL && keep_archive_of_chain(output) < 0) ||
        tar_output_publish(output, complete ? "" : request->incomplete_suffix) < 0)
        return complain_of_output(output);
    *ret_written = true;
    if (complete)
        return EXIT_DONE;
    fprintf(stderr, "toystore: %u files or directories could not be read", copier->failures);
    if (output->temporary && *request->incomplete_suffix)
        fprintf(stderr, "; the others are in %s%s", quote_name(request->file),
                request->incomplete_suffix);
    fputc('\n', stderr);
    return EXIT_NO;
}

/* Reads the search permissions of the directories above the backup's top. If that fails, the
 * archive is incomplete, and only root can reach its restore. */
static void read_barriers(struct copier *copier, struct label *label)
{
    struct reply call = {0};
    int error =
        parents_visit(copier->io, copier->directory, barriers_add, &label->barriers_above, &call);
    if (error == 0)
        error = access_inspect(copier->io, copier->directory, &call);
    if (error < 0) {
        fprintf(stderr, "toystore: %s: cannot read the permissions of its parents: %s\n",
                quote_name(copier->directory),
                call.why != NULL ? quote_text(call.why) : strerror(-error));
        label->barriers_above = (struct barriers){.count = 1};
        copier->failures++;
    }
    label->has_barriers = true;
    label->barriers_within = label->barriers_above;
    if (error == 0)
        barriers_add(&label->barriers_within, &call.attr,
                     access_acl_among(call.xattrs, call.count));
    reply_clear(&call);
}

/* Reads the quotas and classes, and gives the output its label. Snapshots do not have them, so they
 * are the current ones. If they cannot be read, the archive is incomplete. */
static void prepare_label(struct store_client *client, const struct backup_request *request,
                          struct copier *copier, const struct vfs_node *top,
                          struct settings *ret_settings)
{
    struct label label = {.whole_store = *request->directory == '\0', .has_checksum = true};
    uint8_t inherited[CLASS_SETTINGS] = {CLASS_INHERITED};
    uint64_t at_us = remote_at_us(client->remote);
    remote_be_at(client->remote, 0);
    label.has_settings = settings_read(client, ret_settings) &&
                         settings_inherited(client, ret_settings, request->directory, inherited);
    remote_be_at(client->remote, at_us);
    copier->failures += !label.has_settings;
    label.top = settings_of_node(ret_settings, top);
    for (size_t i = 0; i < CLASS_SETTINGS; i++)
        if (label.top.class[i] == CLASS_INHERITED)
            label.top.class[i] = inherited[i];
    if (!label.whole_store)
        read_barriers(copier, &label);
    if (request->index) {
        struct timespec now;
        clock_gettime(CLOCK_REALTIME, &now);
        label.link = request->index->next;
        label.written_us = (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
    }
    struct buf text = {0};
    label_encode(&text, &label);
    pax_global_comment(&copier->output->label, buf_slice(&text));
    buf_free(&text);
}

/* Counts a failure if the directory has left its path during a backup of the current files. It may
 * be in the trash, where its files were deleted before they were read. */
static void require_same_top(struct copier *copier, const struct vfs_node *top)
{
    struct reply now = {0};
    if (*copier->directory == '\0' || remote_is_past(copier->io->remote) ||
        !copier_can_continue(copier))
        return;
    overlay_stat_top(copier->io, &now);
    int error = store_io_wait(copier->io, &now);
    struct toystore_op before = vfs_node_identity(top).file;
    struct toystore_op after = error == 0 ? vfs_node_identity(now.node).file : before;
    if (error < 0 || !op_equal(&before, &after)) {
        report_path(copier->directory,
                    error == 0 || error == -ENOENT || error == -ENOTDIR
                        ? "was renamed or removed during the backup, so files may be missing"
                        : now.why);
        copier->failures++;
    }
    reply_clear(&now);
}

static int write_archive(struct store_client *client, const struct backup_request *request,
                         struct tar_output *output, bool *ret_written)
{
    struct store_io io;
    struct reply top = {0};
    struct settings settings = {0};
    struct lost_files lost;
    struct copier copier = {.settings = &settings,
                            .lost = &lost,
                            .io = &io,
                            .output = output,
                            .index = request->index,
                            .client = client,
                            .directory = request->directory,
                            .progress.verb = "written"};
    lost_files_read(client, &lost);
    store_io_open(&io, client->remote);
    int status = open_top(client, &io, request->directory, &top);
    if (status == EXIT_DONE) {
        overlay_announce(&io);
        prepare_label(client, request, &copier, top.node, &settings);
        passes_run(&copier, top.node);
        require_same_top(&copier, top.node);
    }
    settings_free(&settings);
    if (spill_has_failed())
        status = EXIT_NO;
    else if (copier.refusal != EXIT_DONE)
        status = copier.refusal;
    else if (output->error < 0)
        status = complain_of_output(output);
    else if (status == EXIT_DONE && (store_io_failed(&io) || !snapshot_was_kept(client, &copier)))
        status = store_io_explain(&io, request->command);
    else if (status == EXIT_DONE)
        status = publish(&copier, request, ret_written);
    path_map_free(&copier.lacking);
    lost_files_free(&lost);
    reply_clear(&top);
    store_io_close(&io);
    return status;
}

static int require_directory(struct store_client *client, const char *directory)
{
    struct store_io io;
    struct reply top = {0};
    store_io_open(&io, client->remote);
    int status = open_top(client, &io, directory, &top);
    reply_clear(&top);
    store_io_close(&io);
    return status;
}

/* Takes a snapshot and switches the remote to it, unless --live was given. If no snapshot can be
 * taken, the backup reads the current files. Returns an exit status. */
static int choose_source(struct store_client *client, const struct backup_request *request)
{
    /* Directory times must include the changes that ended before this command began. */
    struct timespec lag = {.tv_nsec = (long)directory_time_lag_ms * 1000000};
    char why[400];
    nanosleep(&lag, NULL);
    if (request->is_live || snapshot_take_and_switch(client, why, sizeof why))
        return EXIT_DONE;
    if (client->exit_status == EXIT_DONE && why[0] != '\0')
        fprintf(stderr, "toystore: cannot take a snapshot: %s; backing up the current files\n",
                quote_text(why));
    return client->exit_status;
}

/* Writes the archive, from a snapshot if possible, and returns an exit status. Checks the directory
 * and opens the output first, because taking a snapshot can be slow. */
static int backup_write(struct store_client *client, const struct backup_request *request,
                        bool *ret_written)
{
    struct tar_output output = {.fd = -1};
    *ret_written = false;
    int status = require_directory(client, request->directory);
    if (status == EXIT_DONE && tar_output_open(&output, request->file) < 0)
        status = complain_of_output(&output);
    if (status == EXIT_DONE && !remote_is_past(client->remote))
        status = choose_source(client, request);
    if (status == EXIT_DONE)
        status = write_archive(client, request, &output, ret_written);
    tar_output_close(&output);
    return status;
}

/* ---- the command ---- */

struct command {
    struct store_client *client;
    const struct backup_options *options;
    struct index_cluster cluster;
    struct index index;
    struct index_file index_file;
    uint64_t last_loss; /* id of the last acknowledged data loss, to store in the new index */
    time_t began;
    bool is_recorded; /* true if the outcome is recorded for `toystore status` */
    bool is_increment, is_piped;
};

/* Applies the guard against recorded losses to an incremental backup. A full backup deletes
 * nothing, and saves what a loss has left. */
static int check_losses(const struct command *command)
{
    return command->is_increment ? loss_guard_check(command->client, "backup") : EXIT_DONE;
}

/* An archive without members changes nothing, so the next one is also correct without it. */
static int prepare_index(void *arg, const struct tar_output *output)
{
    struct command *command = arg;
    struct chain_link *link = &command->index.next;
    int status = check_losses(command);
    if (status != EXIT_DONE || command->options->index == NULL)
        return status;
    command->is_piped = tar_output_is_piped(output);
    if (!output->is_empty)
        link->follows_count = 0;
    chain_link_allow(link, link->id);
    link->number++;
    link->id = 0;
    command->index.last_loss = command->last_loss;
    command->index.began_s = command->is_recorded && command->is_piped ? command->began : 0;
    return index_file_prepare(&command->index_file, &command->index) ? EXIT_DONE : EXIT_NO;
}

static bool advance_index(struct command *command)
{
    if (!command->is_piped)
        return index_file_commit(&command->index_file);
    fprintf(
        stderr,
        "toystore: the archive went into a pipe, so the next backup repeats its changes, unless "
        "you confirm that it is stored: toystore backup --confirm %s\n",
        quote_shell_operand(slice_str(command->options->index)));
    return true;
}

/* Returns a random id that is positive in JSON, and none of the FOLLOWS_ values. */
static uint64_t new_id(void)
{
    uint64_t id = 0;
    ssize_t size = getrandom(&id, sizeof id, 0);
    assert(size == sizeof id); /* the connection's session has needed it already */
    return max_u64(id >> 1, FOLLOWS_UNLABELLED + 1);
}

static int open_index(struct command *command, const char *directory)
{
    struct store_client *client = command->client;
    int status = index_cluster_read(client, &command->cluster);
    if (status == EXIT_DONE)
        status = index_file_open(&command->index_file, command->options->index, &command->cluster,
                                 directory, &command->index);
    if (status != EXIT_DONE)
        return spill_has_failed() ? EXIT_NO : status;
    struct chain_link *link = &command->index.next;
    link->chain = link->chain != 0 ? link->chain : new_id();
    link->id = new_id();
    command->is_increment = command->index.files.count + command->index.versions.count > 0;
    if (!index_file_is_named(&command->index_file, command->options->file))
        return chain_may_replace(link, command->options->file) ? EXIT_DONE : EXIT_NO;
    report_path(command->options->index, "the archive and its index must be different files");
    return EXIT_NO;
}

int backup_check_index(struct store_client *client, const char *index,
                       char ret_cluster[BACKUP_CLUSTER_SIZE])
{
    struct index_cluster cluster;
    static_assert((int)BACKUP_CLUSTER_SIZE == (int)INDEX_CLUSTER_SIZE, "both hold a cluster's id");
    remote_be_strict(client->remote);
    int status = index_cluster_read(client, &cluster);
    snprintf(ret_cluster, BACKUP_CLUSTER_SIZE, "%s", status == EXIT_DONE ? cluster.id : "");
    return status == EXIT_DONE ? index_file_check(index, &cluster) : status;
}

static void on_time_recorded(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

/* Stores the backup's start time in the cluster, for the metric
 * toystore_last_backup_timestamp_seconds. A failure only prints a warning. */
static void record_time(struct remote *remote, time_t began)
{
    char text[32];
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    snprintf(text, sizeof text, "%lld", (long long)began);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = client_key(KEY_BACKUP),
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = client_key(text)};
    remote_be_at(remote, 0);
    if (*remote_error(remote) || !remote_call(remote, &request, on_time_recorded, &status) ||
        status != TOYSTORE_OK)
        fprintf(stderr, "toystore: the backup is complete, but its time was not recorded: %s\n",
                toystore_status_meaning(status));
}

static int back_up(struct command *command, const char *directory)
{
    struct store_client *client = command->client;
    struct backup_request request = {.command = "backup",
                                     .file = command->options->file,
                                     .directory = directory,
                                     .index = command->options->index ? &command->index : NULL,
                                     .incomplete_suffix = ".incomplete",
                                     .is_live = command->options->is_live,
                                     .before_publish = prepare_index,
                                     .arg = command};
    command->began = time(NULL);
    bool written;
    int status = check_losses(command);
    if (status == EXIT_DONE && command->options->index)
        status = loss_guard_last_acknowledged(client, "backup", &command->last_loss);
    if (status == EXIT_DONE)
        status = backup_write(client, &request, &written);
    if (status == EXIT_DONE && command->options->index && !advance_index(command))
        status = EXIT_NO;
    return status;
}

static void on_time_read(void *arg, const struct toystore_result *result)
{
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    char *text = base_string(slice_public(result->versions[0].value));
    *(long long *)arg = strtoll(text, NULL, 10);
    free(text);
}

/* Records the success of a piped backup, unless another one has begun later and succeeded. The
 * index has advanced by now, so a failure only prints a warning. */
static void record_confirmed(struct store_client *client, const struct index *index)
{
    const struct toystore_request get = {.type = TOYSTORE_GET, .key = client_key(KEY_BACKUP)};
    char error[400] = "see toystore status", cluster[INDEX_CLUSTER_SIZE];
    long long last_s = 0;
    client->remote = client_connect_once(client, error, sizeof error);
    bool is_known = client->remote != NULL && client_cluster_id(client, cluster, sizeof cluster);
    if (!is_known || strcmp(cluster, index->cluster) != 0) {
        fprintf(stderr,
                "toystore: the backup is confirmed, but toystore status does not count it: %s\n",
                is_known ? "this node is in another cluster; give --node" : quote_text(error));
    } else if (!remote_call(client->remote, &get, on_time_read, &last_s) ||
               last_s <= index->began_s || last_s > time(NULL)) {
        record_time(client->remote, (time_t)index->began_s);
        job_record_end(client, JOB_BACKUP, "", EXIT_DONE);
    }
    if (client->remote != NULL)
        remote_close(client->remote);
    client->remote = NULL;
}

int backup_confirm(struct store_client *client, const char *name)
{
    struct index index;
    bool is_confirmed = index_file_confirm(name, &index);
    if (is_confirmed && index.began_s != 0)
        record_confirmed(client, &index);
    index_free(&index);
    return is_confirmed ? EXIT_DONE : EXIT_NO;
}

int backup_run(struct store_client *client, const struct backup_options *options)
{
    const char *directory = options->directory;
    struct command command = {.client = client, .options = options};
    command.is_recorded = *directory == '\0' && client->at == NULL;
    /* A fallback node that has never seen a file would report it as deleted. */
    remote_be_strict(client->remote);
    int status = options->index ? open_index(&command, directory) : EXIT_DONE;
    if (status == EXIT_DONE)
        status = back_up(&command, directory);
    index_file_close(&command.index_file);
    index_free(&command.index);
    bool awaits_confirmation = status == EXIT_DONE && command.is_piped;
    if (command.is_recorded && status == EXIT_DONE && !awaits_confirmation)
        record_time(client->remote, command.began);
    if (command.is_recorded && !awaits_confirmation)
        job_record_end(client, JOB_BACKUP, "", status);
    return status;
}
