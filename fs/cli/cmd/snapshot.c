/* snapshot: `toystore snapshot`, and the snapshots that other commands take or hold while they run.
 *
 * The node takes an instant snapshot. If it falls back to the next full minute, or the cluster
 * still has protocol version 4, the command says so and waits until that minute is listed. */
#include "cli/snapshot_time.h"
#include "client/snapshot_settings.h"
#include "client/waiting.h"
#include "fs/core/store/snapshot.h"

#include "rules/delegation.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum {
    TAKE_TIMEOUT_MS = 120000,
    POLL_MS = 250,
    LATE_US = 10000000,     /* a minute is normally sealed 5 s after it */
    OVERDUE_US = 120000000, /* the minute has passed, and has not been sealed for this long */
    POLLS_MAX = 4 * 600     /* should the clock stand still */
};

struct taken {
    enum toystore_status status;
    uint64_t at_us;
    char why[600]; /* why it failed, or why it is delayed */
};

static void take_on_result(void *arg, const struct toystore_result *result)
{
    struct taken *taken = arg;
    struct snapshot_reply reply;
    taken->status = result->status;
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        snapshot_reply_decode(slice_public(result->versions[0].value), &reply)) {
        taken->at_us = reply.at_us;
        snprintf(taken->why, sizeof taken->why, "%.*s", (int)min_size(reply.delayed.size, 256),
                 (const char *)reply.delayed.data);
        return;
    }
    if (result->status == TOYSTORE_OK)
        taken->status = TOYSTORE_INVALID;
    snprintf(taken->why, sizeof taken->why, "%s",
             result->message[0] ? result->message : toystore_status_meaning(taken->status));
}

/* Asks the node to take a snapshot with this name, and stores the outcome in *ret. An empty name
 * takes an unnamed snapshot that is held while the command runs. Returns false if the connection is
 * lost. */
static bool take_at_node(struct cli *cli, const char *name, struct taken *ret)
{
    struct buf value = {0};
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str(name)}, &value);
    remote_be_patient(cli->remote, TAKE_TIMEOUT_MS);
    waiting_for("the storage nodes to take the snapshot, and to make recent writes durable");
    bool alive = remote_call(cli->remote, &request, take_on_result, ret);
    waiting_end();
    remote_be_patient(cli->remote, 0);
    buf_free(&value);
    return alive;
}

/* Polls the history settings until the snapshot is listed as sealed, and then returns true with its
 * time. Returns false, with the reason in taken->why, if it is released or overdue or the settings
 * cannot be read. Only the last case has been printed. */
static bool wait_until_listed(struct cli *cli, struct taken *taken, uint64_t *ret_time_us,
                              char ret_text[SNAPSHOT_TEXT_SIZE])
{
    for (unsigned polls = 0;; polls++) {
        struct stored_settings *stored = settings_fetch(cli);
        const struct snapshot *found =
            stored != NULL ? history_find_at(&stored->settings, taken->at_us) : NULL;
        bool listed = found != NULL && found->state == SNAPSHOT_SEALED;
        bool overdue =
            found != NULL && (stored->clock_us > taken->at_us + OVERDUE_US || polls == POLLS_MAX);
        if (found != NULL) {
            *ret_time_us = found->time_us;
            history_time_text(stored->settings.minute_us, found->time_us, ret_text);
        }
        if (found != NULL && polls == 0 && taken->why[0] != '\0')
            cli_say("%s, so the snapshot is taken at the next full minute; waiting for "
                    "%s UTC%s",
                    taken->why, ret_text,
                    history_is_named(&stored->settings, taken->at_us)
                        ? " (an interrupt does not cancel it; --release does)"
                        : "");
        snprintf(
            taken->why, sizeof taken->why, "%s",
            stored == NULL  ? "the history settings cannot be read"
            : found == NULL ? "the snapshot was released before it was complete"
            : stored->delay[0] != '\0'
                ? stored->delay
                : "the snapshot was not listed in time, and this node does not know the cause; "
                  "see toystore status");
        bool is_late = found != NULL && stored->clock_us > taken->at_us + LATE_US;
        free(stored);
        if (listed || found == NULL || overdue) {
            waiting_end();
            return listed;
        }
        if (is_late) /* until then, the line above has explained the wait */
            waiting_for("enough storage nodes to seal the snapshot of %s UTC, and to make it "
                        "durable; see toystore status",
                        ret_text);
        waiting_sleep(POLL_MS);
    }
}

/* ---- for other commands ---- */

bool snapshot_take_and_switch(struct cli *cli, char *why, size_t why_size)
{
    struct taken taken = {.status = TOYSTORE_UNAVAILABLE};
    struct stored_settings *stored = settings_fetch(cli);
    bool on =
        stored != NULL && stored->settings.minute_us != 0 && cluster_allows(cli, PROTOCOL_PAST);
    char text[SNAPSHOT_TEXT_SIZE];
    uint64_t time_us = 0;
    snprintf(why, why_size, "%s", stored == NULL ? "the history settings cannot be read" : "");
    free(stored);
    if (on && !cluster_allows(cli, PROTOCOL_SEALS))
        snprintf(why, why_size, "a member runs an older version of toystore");
    else if (on && !take_at_node(cli, "", &taken))
        snprintf(why, why_size, "%s", remote_error(cli->remote));
    else if (on && (taken.status != TOYSTORE_OK || !wait_until_listed(cli, &taken, &time_us, text)))
        snprintf(why, why_size, "%s", taken.why);
    else if (on)
        remote_be_at(cli->remote, time_us);
    /* The caller decides whether it can do without a snapshot, but not without a mount's files. */
    cli->exit_status = taken.status == STATUS_UNPUBLISHED ? EXIT_NO : EXIT_DONE;
    if (cli->exit_status != EXIT_DONE)
        cli_say("cannot take a snapshot: %s", why);
    return remote_is_past(cli->remote);
}

static void hold_on_result(void *arg, const struct toystore_result *result)
{
    struct taken *held = arg;
    held->status = result->status;
    snprintf(held->why, sizeof held->why, "%s",
             result->message[0] ? result->message : toystore_status_meaning(result->status));
}

bool snapshot_hold_and_switch(struct cli *cli, uint64_t time_us)
{
    struct taken held = {.status = TOYSTORE_OK};
    struct buf value = {0};
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){.action = SNAPSHOT_HOLD, .time_us = time_us}, &value);
    bool alive = !cluster_allows(cli, PROTOCOL_SEALS) ||
                 remote_call(cli->remote, &request, hold_on_result, &held);
    buf_free(&value);
    if (!alive) {
        cli->exit_status = cli_finish(cli, false);
        return false;
    }
    if (held.status == TOYSTORE_EXPIRED) {
        fputs("toystore: the snapshot has just expired; toystore history lists the others\n",
              stderr);
        cli->exit_status = EXIT_NO;
        return false;
    }
    if (held.status != TOYSTORE_OK) /* reads are checked in any case */
        cli_say("cannot hold the snapshot, so it may expire while it is read: %s", held.why);
    remote_be_at(cli->remote, time_us);
    return true;
}

/* ---- the command ---- */

static bool refuse(struct cli *cli, const char *why)
{
    cli_complain(cli->argv[1], why);
    cli->exit_status = EXIT_NO;
    return false;
}

static bool release_name(struct cli *cli, struct stored_settings *stored, void *arg)
{
    (void)arg;
    return history_release(&stored->settings, cli->argv[1]) == HISTORY_DONE ||
           refuse(cli, "no snapshot has this name; toystore history lists them");
}

/* Edits the settings to add a named snapshot at the next full minute. This is the method of
 * protocol version 4, where no node takes part: all of them keep every full minute for a while. */
static bool name_next_minute(struct cli *cli, struct stored_settings *stored, void *arg)
{
    struct taken *taken = arg;
    struct snapshot_owner owner = {.name = cli->argv[1]};
    enum history_refusal refusal = history_check_add(&stored->settings, &owner);
    if (refusal != HISTORY_DONE)
        return refuse(cli, history_refusal_text(refusal));
    struct snapshot minute = history_next_minute(&stored->settings, stored->clock_us);
    taken->at_us = minute.at_us;
    snprintf(taken->why, sizeof taken->why, "a member runs an older version of toystore");
    refusal = history_add(&stored->settings, &owner, minute);
    return refusal == HISTORY_DONE || refuse(cli, history_refusal_text(refusal));
}

/* Edits the settings to remove the name of the requested snapshot, which did not complete in time.
 * A snapshot that came about later would not be the one that the user asked for. */
static bool withdraw_name(struct cli *cli, struct stored_settings *stored, void *arg)
{
    const struct taken *taken = arg;
    const struct snapshot_name *name = history_find_name(&stored->settings, cli->argv[1]);
    return name != NULL && name->at_us == taken->at_us &&
           history_release(&stored->settings, cli->argv[1]) == HISTORY_DONE;
}

static int request_snapshot(struct cli *cli, struct taken *taken)
{
    if (!cluster_must_allow(cli, PROTOCOL_PAST, "cannot take a snapshot"))
        return cli->exit_status;
    if (!cluster_allows(cli, PROTOCOL_SEALS))
        return settings_change(cli, name_next_minute, taken);
    if (!take_at_node(cli, cli->argv[1], taken))
        return cli_finish_put(cli, false);
    if (taken->status != TOYSTORE_OK)
        cli_complain(cli->argv[1], taken->why);
    return taken->status == STATUS_UNPUBLISHED ? EXIT_NO : cli_exit_of(taken->status);
}

/* Takes the snapshot that cli->argv[1] names, and returns the exit status. */
static int take_named(struct cli *cli, uint64_t *ret_time_us, char ret_text[SNAPSHOT_TEXT_SIZE])
{
    struct taken taken = {.status = TOYSTORE_UNAVAILABLE};
    int status = request_snapshot(cli, &taken);
    if (status != EXIT_DONE || wait_until_listed(cli, &taken, ret_time_us, ret_text))
        return status;
    cli_complain(cli->argv[1], taken.why);
    settings_change(cli, withdraw_name, &taken);
    return EXIT_NO_QUORUM;
}

int snapshot_take_named(const struct cli *cli, char *name, uint64_t *ret_time_us)
{
    char *argv[] = {cli->argv[0], name}, text[SNAPSHOT_TEXT_SIZE];
    struct cli taker = *cli;
    taker.argc = ARRAY_COUNT(argv);
    taker.argv = argv;
    return take_named(&taker, ret_time_us, text);
}

const char *snapshot_usage_problem(const struct cli *cli)
{
    static const char lists[] =
        "this word is no snapshot name; toystore history lists the snapshots";
    static const char releases[] =
        "this word is no snapshot name; toystore snapshot --release NAME removes a snapshot";
    static const char creates[] =
        "this word is no snapshot name; toystore snapshot NAME creates a snapshot";
    /* Subcommands of other tools. As names, they would keep deleted data for ever, unnoticed. */
    static const char *const verbs[][2] = {
        {"list", lists},       {"ls", lists},        {"show", lists},   {"status", lists},
        {"info", lists},       {"rm", releases},     {"del", releases}, {"delete", releases},
        {"destroy", releases}, {"remove", releases}, {"add", creates},  {"create", creates},
        {"help", creates}};
    for (size_t i = 0; i < ARRAY_COUNT(verbs) && !cli->release; i++)
        if (strcasecmp(cli->argv[1], verbs[i][0]) == 0)
            return verbs[i][1];
    return NULL;
}

int run_snapshot(struct cli *cli)
{
    char text[SNAPSHOT_TEXT_SIZE];
    uint64_t time_us;
    struct logged_change logged = change_describe("snapshot", "%s the snapshot %s",
                                                  cli->release ? "released" : "took", cli->argv[1]);
    if (cli->release)
        return settings_change_logged(cli, &logged, release_name, NULL);
    if (!history_name_is_valid(slice_str(cli->argv[1]))) {
        fputs("toystore: invalid name: " HISTORY_NAME_RULE "\n", stderr);
        return EXIT_USAGE;
    }
    change_log_begin(cli->remote, &logged);
    int status = change_log_end(cli->remote, &logged, take_named(cli, &time_us, text));
    if (status == EXIT_DONE)
        printf("%s%s\n", text, isatty(STDOUT_FILENO) ? " UTC" : "");
    return status;
}
