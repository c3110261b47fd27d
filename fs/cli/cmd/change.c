/* change: leave, join, remove and config copies. Each asks a node for a change of the layout, logs
 * that, and follows the rebalance to its end. */
#include "cli/cmd/membership_change_priv.h"

#include "base/clock.h"
#include "base/hash.h"
#include "base/stdout_errors.h"
#include "cli/cli.h"
#include "client/settings/admin_change_log.h"
#include "client/health/health.h"
#include "client/wait_messages.h"
#include "cli/watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    POLL_MS = 250,
    WORK_POLLS = 10, /* a forced removal asks for the nodes' progress this rarely */
    COMMAND_SIZE = 400,
    FORCE_NO_WAIT_MS = 10000
};

int change_lost_node(const char *node, const struct remote *remote)
{
    client_say("%s: %s", node, remote_error(remote));
    return EXIT_NO_QUORUM;
}

/* What is left to do behind a change. */
static void say_troubles(struct remote *remote)
{
    struct health health;
    output_flush();
    health_ask(remote, &health);
    health_print_warnings(&health, WITHOUT_CONDITIONS);
    health_free(&health);
}

/* ---- leave and remove ---- */

int change_exit_of(enum toystore_status status)
{
    switch (status) {
    case TOYSTORE_NOT_FOUND:
    case TOYSTORE_CONFLICT:
        return EXIT_NO;
    case TOYSTORE_INVALID:
        return EXIT_USAGE;
    case TOYSTORE_INDETERMINATE:
    case TOYSTORE_TIMEOUT: /* of a change that was passed on to a storage node */
        return EXIT_INDETERMINATE;
    default:
        return EXIT_NO_QUORUM;
    }
}

/* A node answers a forced removal with BUSY until it knows that no chunk would be lost. The last
 * such answer stands if neither it nor the nodes' work has changed for a while. */
static bool send_change(struct remote *remote, const char *what, const char *member,
                        const struct change_options *options, struct watch *watch,
                        enum toystore_status *ret_status, char **ret_message)
{
    uint64_t end = monotonic_ms() + FORCE_NO_WAIT_MS;
    struct stall stall = {0};
    uint64_t work_mark = 0;
    unsigned limit_ms = WAITING_STALLED_MS;
    waiting_for("the cluster to accept the change");
    for (unsigned tries = 1;; tries++) {
        if (!remote_change(remote, what, member, options->force, options->accept_loss, ret_status,
                           ret_message))
            return false;
        if (*ret_status != TOYSTORE_BUSY || !options->force ||
            (options->no_wait && monotonic_ms() > end))
            return true;
        if (tries % WORK_POLLS == 0) {
            struct health health;
            health_ask(remote, &health);
            if (!options->no_wait)
                watch_show(watch, &health);
            work_mark = health.work_mark;
            limit_ms = health_obstacle(&health, OBSTACLE_FULL_STORE) != NULL ? WAITING_BLOCKED_MS
                                                                             : WAITING_STALLED_MS;
            health_free(&health);
        }
        if (stall_ms(&stall, work_mark + hash64(slice_str(*ret_message))) > limit_ms) {
            client_say("%s was not removed: no progress for %u s", member, limit_ms / 1000);
            return true;
        }
        waiting_for("proof that removing %s loses no data", member);
        waiting_because(*ret_message);
        free(*ret_message);
        *ret_message = NULL;
        waiting_sleep(POLL_MS);
    }
}

static int ask_unlogged(struct remote *remote, const char *node, const char *what,
                        const char *member, const struct change_options *options)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *message = NULL;
    int result = EXIT_DONE;
    struct watch watch = {.terminal = isatty(STDOUT_FILENO) != 0};
    bool is_alive = send_change(remote, what, member, options, &watch, &status, &message);
    watch_end(&watch);
    waiting_end();
    if (!is_alive) {
        client_say("%s: %s; the node may have accepted the change, and it is safe to repeat "
                "the command",
                node, remote_error(remote));
        return EXIT_INDETERMINATE;
    }
    if (status != TOYSTORE_OK)
        result = change_exit_of(status);
    bool of_member = member[0] && strcmp(what, "copies") != 0;
    if (message && message[0])
        client_say("%s: %s", quote_name(of_member ? member : node), message);
    else if (result != EXIT_DONE)
        client_say("%s: %s", node, toystore_status_meaning(status));
    free(message);
    return result;
}

static struct logged_change describe(struct remote *remote, const char *node, const char *what,
                                     const char *member, const struct change_options *options)
{
    if (strcmp(what, "copies") == 0)
        return change_describe("setting", "set copies to %s", member);
    if (strcmp(what, "remove") == 0)
        return change_describe("membership", "asked to remove %s%s%s", member,
                               options->force ? " with --force" : "",
                               options->accept_loss ? ", accepting loss" : "");
    struct member_info_list *members = REMOTE_FETCH(member_info_list, remote, "members", "");
    const char *name = members && members->count > 0 ? members->items[0].name : ""; /* itself */
    struct logged_change logged =
        change_describe("membership", "asked %s to %s the ring", name[0] ? name : node, what);
    report_free(members);
    return logged;
}

int change_request(struct remote *remote, const char *node, const char *what, const char *member,
                   const struct change_options *options)
{
    struct logged_change logged = describe(remote, node, what, member, options);
    change_log_begin(remote, &logged);
    return change_log_end(remote, &logged, ask_unlogged(remote, node, what, member, options));
}

/* The others must have heard that the node is empty, or they would wait for it if it were killed.
 * It is not empty while it keeps copies for a replica that is down. */
static bool has_left(const struct health *health)
{
    const struct status_report *status = health->status;
    bool is_empty = status->keys == 0 && status->hints == 0;
    return (field_is(status->place, "left") || field_is(status->place, "removed")) &&
           !(is_empty && health->verdict.is_awaited);
}

static bool has_joined(const struct health *health)
{
    return field_is(health->status->place, "in") && !health->verdict.moves;
}

static bool is_settled(const struct health *health)
{
    return !health->verdict.moves;
}

/* Returns true, after printing the cause, if the rebalance has made no progress for too long. */
static bool has_stalled(struct stall *stall, const struct health *health)
{
    const struct warning_info *obstacle = health_obstacle(health, OBSTACLE_ANY);
    unsigned limit_ms = obstacle != NULL ? WAITING_BLOCKED_MS : WAITING_STALLED_MS;
    if (stall_ms(stall, health->work_mark) <= limit_ms)
        return false;
    client_say("the change has made no progress for %u s: %s", limit_ms / 1000,
               obstacle != NULL                    ? obstacle->line
               : *health_condition(health) != '\0' ? health_condition(health)
                                                   : "see toystore status");
    return true;
}

/* Follows an accepted change until `done`. The change is durable, and continues if the command
 * loses the node or gives up; `again` is the command that follows it then. */
static int watch_until(struct remote *remote, const char *node, const char *again,
                       bool (*done)(const struct health *health))
{
    struct watch watch = {.terminal = isatty(STDOUT_FILENO) != 0};
    struct health health;
    int status = EXIT_DONE;
    struct stall stall = {0};
    waiting_for("the rebalance to finish");
    for (bool first = true;; first = false) {
        if (!first)
            waiting_sleep(POLL_MS);
        health_ask(remote, &health);
        watch_show(&watch, &health);
        if (health.status == NULL)
            status = change_lost_node(node, remote);
        else if (!done(&health) && has_stalled(&stall, &health))
            status = EXIT_NO;
        bool over = status != EXIT_DONE || done(&health);
        if (status != EXIT_DONE)
            client_say("the change was accepted and continues in the cluster; to follow it, "
                    "run %s",
                    again);
        if (over && status == EXIT_DONE && health.verdict.lacks_chunks && done != has_left) {
            health_print_warnings(&health, WITHOUT_CONDITIONS);
            fputs("toystore: the change is made, but some chunks could not be copied yet; see "
                  "toystore disks\n",
                  stderr);
            status = EXIT_NO;
        }
        health_free(&health);
        if (over)
            break;
    }
    waiting_end();
    watch_end(&watch);
    return status;
}

/* Who leaves gives away what it has, which needs the others. */
static void say_who_is_away(const struct status_report *status)
{
    FOR_ITEMS (name, status->absent)
        client_say("%s does not answer; the decommission may have to wait for it", *name);
}

/* Returns EXIT_DONE to go ahead. Without a terminal, the warning that was printed has to do. */
static int confirm(const char *question)
{
    char answer[16] = "";
    if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
        return EXIT_DONE;
    fprintf(stderr, "%s [y/N] ", quote_text(question));
    if (fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y'))
        return EXIT_DONE;
    fputs("toystore: nothing was changed\n", stderr);
    return EXIT_NO;
}

int change_cannot_check(const struct remote *remote, const char *node, const char *fact)
{
    const char *why = remote_error(remote);
    client_say("%s: cannot find out %s: %s; nothing was changed", node, fact,
            why[0] ? why : "the node is not in a cluster yet");
    return EXIT_NO_QUORUM;
}

/* The members of a layout, without one that is about to leave. */
struct remaining {
    size_t data_nodes, witnesses;
    bool is_leaver_on_standby;
};

static struct remaining count_remaining(const struct layout_info *layout, const char *leaver_id)
{
    struct remaining remaining = {0};
    FOR_ITEMS (member, layout->members) {
        if (field_is(member->id, leaver_id))
            remaining.is_leaver_on_standby = field_is(member->role, "standby");
        else if (role_is_witness(member->role))
            remaining.witnesses++;
        else
            remaining.data_nodes++;
    }
    return remaining;
}

/* Prints what a decommission costs. Returns false if it costs nothing, or will be refused. */
static bool warn_of_leave(const struct layout_info *layout, const char *id)
{
    struct remaining left = count_remaining(layout, id);
    size_t copies = layout->replicas;
    bool keeps_witness = left.witnesses > 0 && copies >= 3 && copies % 2 == 1;
    size_t places = left.data_nodes + keeps_witness;
    if (left.data_nodes == 0 || places >= copies || left.is_leaver_on_standby)
        return false;
    if (keeps_witness && left.data_nodes == 1)
        fputs(
            "toystore: this leaves one data node: large files will have only one copy, and writes "
            "will stop if it or the witness fails.",
            stderr);
    else
        fprintf(stderr,
                "toystore: this leaves %zu storage nodes for %zu copies: writes will stop if one "
                "more fails.",
                places, copies);
    fputs(" For maintenance, stop the node instead; it catches up when it returns.\n", stderr);
    return true;
}

/* Asks before a decommission that leaves too few nodes, because people mistake `leave` for a step
 * of maintenance. Returns EXIT_DONE to go ahead. */
static int confirm_leave(struct remote *remote, const char *node)
{
    struct status_report *status = REMOTE_FETCH(status_report, remote, "status", "");
    struct ring_report *ring = REMOTE_FETCH(ring_report, remote, "ring", "");
    bool known = status != NULL && ring != NULL;
    if (status != NULL)
        say_who_is_away(status);
    bool few = known && field_is(status->place, "in") && ring_newest(ring) != NULL &&
               warn_of_leave(ring_newest(ring), status->id);
    report_free(status);
    report_free(ring);
    if (!known)
        return change_cannot_check(remote, node, "how many storage nodes would remain");
    return few ? confirm("Decommission the node anyway?") : EXIT_DONE;
}

int change_leave(struct remote *remote, const char *node, const struct change_options *options)
{
    char again[COMMAND_SIZE];
    snprintf(again, sizeof again, "toystore --node %s leave", quote_shell(node));
    int status = confirm_leave(remote, node);
    if (status == EXIT_DONE)
        status = change_request(remote, node, "leave", "", options);
    if (status == EXIT_DONE && !options->no_wait)
        status = watch_until(remote, node, again, has_left);
    if (status != EXIT_DONE)
        return status;
    if (!options->no_wait)
        puts(WORDING("The node is decommissioned: its data is on other nodes, and you can stop it.",
                     "It has left: all that it had has another home, and it may be stopped."));
    printf(WORDING("To make it a storage node again: toystore --node %s join\n",
                   "To make it a storing member again: toystore --node %s join\n"),
           quote_shell(node));
    return EXIT_DONE;
}

int change_join(struct remote *remote, const char *node, const struct change_options *options)
{
    int status = change_request(remote, node, "join", "", options);
    if (status != EXIT_DONE || options->no_wait)
        return status;
    status = watch_until(remote, node, "toystore status --wait SECONDS", has_joined);
    if (status == EXIT_DONE)
        puts(WORDING("The node is a storage node again, and the rebalance is complete.",
                     "It is a storing member, and has taken its share."));
    return status;
}

int change_remove(struct remote *remote, const char *node, const char *member,
                  const struct change_options *options)
{
    int status = change_request(remote, node, "remove", member, options);
    return status == EXIT_DONE ? change_finish_removal(remote, node, member, options) : status;
}

int change_finish_removal(struct remote *remote, const char *node, const char *member,
                          const struct change_options *options)
{
    if (options->no_wait)
        return EXIT_DONE;
    int status = watch_until(remote, node, "toystore status --wait SECONDS", is_settled);
    if (status != EXIT_DONE)
        return status;
    printf(WORDING("%s is removed, and the rebalance is complete.\n",
                   "%s is removed, and nothing moves any more.\n"),
           quote_name(member));
    say_troubles(remote);
    return status;
}

/* ---- the number of copies ---- */

static size_t copies_wanted; /* by this command */

static bool has_copies(const struct health *health)
{
    return !health->verdict.moves && health->verdict.copies == copies_wanted;
}

/* Asks before going below three replicas. A current node refuses a change that would lose the
 * quorum by itself, but an older one does not. Returns EXIT_DONE to go ahead. */
static int confirm_copies(struct remote *remote, const char *node, size_t copies)
{
    struct health health;
    health_ask(remote, &health);
    size_t now = health.verdict.copies;
    char down[sizeof health.verdict.down];
    const struct verdict_report *verdict = health.verdict.report;
    bool has_witness = verdict && verdict->witnesses && verdict->witnesses->active > 0;
    memcpy(down, health.verdict.down, sizeof down);
    health_free(&health);
    if (copies == 0 || copies > 2)
        return EXIT_DONE;
    if (now == 0)
        return change_cannot_check(remote, node, "the present number of copies");
    if (copies >= now)
        return EXIT_DONE;
    if (down[0] != 0) {
        client_say("cannot change copies to %zu while %s is down: some keys would lose their "
                "quorum, and the change could not be undone; start or remove that member first",
                copies, down);
        return EXIT_NO;
    }
    client_say("%s%s",
            copies == 1 ? "with one copy, a failed disk loses its files for good"
                        : "with two copies, writes stop when a member fails",
            has_witness ? "; the witness goes on standby" : "");
    return confirm("Continue?");
}

int change_copies(struct remote *remote, const char *node, const char *copies,
                  const struct change_options *options)
{
    copies_wanted = strtoul(copies, NULL, 10);
    int status = confirm_copies(remote, node, copies_wanted);
    if (status == EXIT_DONE)
        status = change_request(remote, node, "copies", copies, options);
    if (status != EXIT_DONE || options->no_wait)
        return status;
    status = watch_until(remote, node, "toystore status --wait SECONDS", has_copies);
    if (status == EXIT_DONE)
        printf(
            WORDING("The cluster now keeps %zu cop%s of each key, at most one per storage node.\n",
                    "The cluster keeps %zu cop%s of everything, as far as it has members.\n"),
            copies_wanted, copies_wanted == 1 ? "y" : "ies");
    return status;
}
