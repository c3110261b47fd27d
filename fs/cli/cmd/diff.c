/* `toystore diff`: compares a directory in two snapshots.
 *
 * The present is read from an unnamed snapshot, because a walk over changing files would take a
 * renamed one for removed. The connection holds both snapshots, so the node releases them however
 * this process ends. A failed read stops the process (client/fatal_exit.h) before any line is
 * printed.
 */
#include "client/losses/backup_mirror_loss_guard.h"
#include "client/settings/snapshot_settings.h"
#include "cli/cli.h"
#include "cli/snapshot_time.h"
#include "cli/cmd/diff_list.h"

#include <stdio.h>
#include <stdlib.h>

static const char *directory_of(const struct cli *cli)
{
    return cli->argc > 2 ? cli->argv[2] : "";
}

/* Selects and holds the snapshot that `word` names, or a new one if it is NULL. Returns its time,
 * or 0 after printing the cause and setting cli->client.exit_status. */
static uint64_t hold_snapshot(struct cli *cli, const char *word)
{
    char why[400];
    if (word != NULL) {
        snapshot_switch_to(cli, word);
    } else if (!snapshot_take_and_switch(&cli->client, why, sizeof why) &&
               cli->client.exit_status == EXIT_DONE) {
        client_say("cannot take a snapshot of the present: %s; --to compares with an "
                   "existing snapshot",
                   why[0] != '\0' ? why : "history is off");
        cli->client.exit_status = EXIT_NO_QUORUM;
    }
    uint64_t time_us = remote_at_us(cli->client.remote);
    remote_be_at(cli->client.remote, 0);
    return time_us;
}

static void side_on_failure(struct scanned_tree *scanned, const char *path,
                            const struct reply *reply)
{
    const struct diff_side *side = container_of(scanned, struct diff_side, files);
    (void)path;
    (void)reply;
    client_complain(side->title,
                    "cannot be compared, because a part is unreadable; see toystore check");
}

/* Returns false if a symbolic link in the path cannot be followed. */
static bool side_read(struct diff_side *side, struct cli *cli, uint64_t time_us,
                      unsigned path_flags)
{
    struct stored_settings *stored = settings_fetch(&cli->client);
    if (stored == NULL)
        run_exit(cli->client.exit_status);
    const struct snapshot *snapshot = history_find_time(&stored->settings, time_us);
    side->is_complete = snapshot != NULL && snapshot->complete;
    free(stored);
    scanned_tree_open_snapshot(&side->files, &cli->client, directory_of(cli), time_us,
                               DAMAGE_STOPS_COMPARISON);
    int error = scanned_tree_find(&side->files, directory_of(cli), path_flags);
    side->exists = error == 0;
    side->files.on_failure = side_on_failure; /* not earlier: the path itself may be invalid */
    if (side->exists)
        scanned_tree_scan(&side->files, NULL);
    return error != -EXDEV && error != -ELOOP;
}

static bool side_is_link(const struct diff_side *side)
{
    return side->exists && S_ISLNK(tree_get(&side->files.tree, TREE_TOP).attr.mode);
}

/* Names each topmost directory from which the snapshot may omit files, and returns how many. */
static unsigned side_report_omissions(const struct diff_side *side)
{
    const struct tree *tree = &side->files.tree;
    unsigned count = 0;
    for (uint32_t i = 0; i < tree->count; i++) {
        if (!diff_side_may_omit(side, i) ||
            (i != TREE_TOP && diff_side_may_omit(side, tree_get(tree, i).parent)))
            continue;
        char *path = tree_path(tree, i, side->files.path);
        client_say("%s/: not all files were compared: this directory has had snapshots off, "
                   "and %s is an automatic snapshot; use a named one",
                   quote_name(path), quote_name(side->title));
        free(path);
        count++;
    }
    return count;
}

/* Returns the last loss that may explain one of the removals, or 0, and frees `removals`. */
static unsigned long long find_loss(struct cli *cli, struct removals *removals)
{
    unsigned long long number;
    enum toystore_status status = loss_guard_find(&cli->client, removals, &number);
    if (status != TOYSTORE_OK)
        run_stop(EXIT_NO_QUORUM, cli->argv[0],
                 "cannot read the record of losses: %s; see toystore status",
                 toystore_status_meaning(status));
    removals_free(removals);
    return number;
}

/* A lost name looks like a deletion (backup_mirror_loss_guard.h). Returns an exit status. */
static int account_for_losses(struct cli *cli, struct diff_list *list)
{
    struct removals removals = {.directory = directory_of(cli)};
    struct buf room = {0};
    uint64_t at = 0;
    for (const char *path; (path = scratch_buf_next_text(&list->removed, &at, &room)) != NULL;) {
        const char *below = path + strlen(removals.directory);
        removals_add(&removals, below + (*below == '/'), false);
    }
    unsigned long long number = find_loss(cli, &removals);
    buf_free(&room);
    if (number == 0)
        return EXIT_DONE;
    list->may_be_lost = true;
    fprintf(stderr,
            "toystore: loss %llu of this cluster names no files or may explain a removal, so "
            "either side may lack files that nobody removed; see toystore losses\n",
            number);
    return EXIT_NO;
}

/* Prints the differences of the sides, after those in `list`. Returns an exit status. */
static int compare_sides(struct cli *cli, struct diff_side *old, struct diff_side *new,
                         struct diff_list *list)
{
    diff_list_add(old, new, list);
    int status = account_for_losses(cli, list);
    if (cli->json)
        diff_print_json(list);
    else
        diff_print_text(list);
    unsigned omissions = side_report_omissions(old);
    omissions += side_report_omissions(new);
    return omissions > 0 ? EXIT_NO : status;
}

static void explain_missing(struct cli *cli, const struct diff_side *old,
                            const struct diff_side *new, const char *path)
{
    client_say("%s: no such file or directory in %s or in %s", quote_name(path),
               quote_name(old->title), quote_name(new->title));
    if (cli->to == NULL && snapshot_may_be_meant(cli, path))
        client_say("to compare two snapshots, run: toystore diff --to %s %s", quote_shell(path),
                   quote_shell_operand(slice_str(old->title)));
}

int run_diff(struct cli *cli)
{
    struct diff_side old = {.title = cli->argv[1]};
    struct diff_side new = {.title = cli->to != NULL ? cli->to : "the present"};
    remote_be_strict(cli->client.remote); /* a fallback node would report files as absent */
    if (!client_is_ready(&cli->client) ||
        !cluster_must_allow(&cli->client, PROTOCOL_SEALS, cli->argv[0]))
        return cli->client.exit_status;
    uint64_t old_us = hold_snapshot(cli, cli->argv[1]);
    uint64_t new_us = old_us != 0 ? hold_snapshot(cli, cli->to) : 0;
    if (new_us == 0)
        return cli->client.exit_status;

    struct diff_list list;
    run_watch_spill(&cli->client);
    diff_list_init(&list);
    bool is_followed = side_read(&old, cli, old_us, VFS_FOLLOW_PARENTS);
    is_followed = side_read(&new, cli, new_us, VFS_FOLLOW_PARENTS) && is_followed;
    bool is_link = side_is_link(&old) && side_is_link(&new);
    if (is_link) { /* compares the link itself, and then what it leads to */
        diff_list_add(&old, &new, &list);
        scanned_tree_close(&old.files);
        scanned_tree_close(&new.files);
        is_followed = side_read(&old, cli, old_us, VFS_FOLLOW);
        is_followed = side_read(&new, cli, new_us, VFS_FOLLOW) && is_followed;
        old.exists = old.exists && is_followed;
        new.exists = new.exists && is_followed;
    }
    int status = EXIT_NO;
    if (!is_followed)
        client_say(
            "%s: %sa symbolic link in this path is absolute, loops or leads out of the store",
            quote_name(directory_of(cli)), is_link ? "only the link is compared: " : "");
    if (is_link || (is_followed && (old.exists || new.exists)))
        status = compare_sides(cli, &old, &new, &list);
    else if (is_followed)
        explain_missing(cli, &old, &new, directory_of(cli));
    status = is_followed ? status : EXIT_NO;
    diff_list_free(&list);
    scanned_tree_close(&old.files);
    scanned_tree_close(&new.files);
    return status;
}
