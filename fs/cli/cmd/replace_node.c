/* toystore replace: waits until the new node is in the ring, checks that it is another member with
 * a fitting role, and removes the old one. With --force, the removal comes first if the ring cannot
 * admit the new node otherwise. */
#include "base/stdout_errors.h"
#include "base/clock.h"
#include "cli/cli.h"
#include "client/health/health.h"
#include "client/wait_messages.h"
#include "cli/cmd/membership_change_priv.h"
#include "cli/watch.h"

#include <stdio.h>
#include <stdlib.h>

enum { POLL_MS = 250, JOIN_S = 60 };

static bool is_called(const char *name, const char *id, const char *word)
{
    return field_is(name, word) || field_is(id, word);
}

static bool listens_at(const struct member_info *member, const char *word)
{
    char address[MEMBER_ADDRESS_SIZE];
    return member->storing && (field_is(member->host, word) ||
                               strcmp(member_info_address(member, address), word) == 0);
}

/* Copies `word` to `ret`, or if it is the address of exactly one live member, that member's id. */
static void name_newcomer(struct remote *remote, const char *word, char *ret, size_t size)
{
    struct member_info_list *members = REMOTE_FETCH(member_info_list, remote, "members", "");
    size_t found = 0;
    snprintf(ret, size, "%s", word);
    if (members == NULL)
        return;
    FOR_ITEMS (member, *members)
        if (listens_at(member, word) && field_is(member->state, "alive"))
            snprintf(ret, size, "%s", found++ == 0 ? member->id : word);
    report_free(members);
}

/* Returns true if the member that `word` names is in the newest layout that the node knows. */
static bool in_ring(struct remote *remote, const char *word)
{
    char newcomer[300];
    name_newcomer(remote, word, newcomer, sizeof newcomer);
    struct ring_report *ring = REMOTE_FETCH(ring_report, remote, "ring", "");
    const struct layout_info *newest = ring_newest(ring);
    bool found = false;
    if (newest != NULL)
        FOR_ITEMS (member, newest->members)
            found = found || is_called(member->name, member->id, newcomer);
    report_free(ring);
    return found;
}

/* Refuses if NODE and NEW are the same member, which the node's plan of the removal shows. Before
 * NEW has joined there may be no plan, as for the only member of a cluster. */
static int may_replace(struct remote *remote, const char *member, const char *word, bool joined)
{
    char newcomer[300];
    name_newcomer(remote, word, newcomer, sizeof newcomer);
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char change[300], *text = NULL;
    struct plan_report *plan = NULL;
    int result = EXIT_DONE;
    snprintf(change, sizeof change, "remove %s", member);
    if (remote_report(remote, "plan", slice_str(change), &status, &text) && status == TOYSTORE_OK)
        plan = REPORT_DECODE(plan_report, slice_str(text));
    if (status == TOYSTORE_NOT_FOUND) {
        client_say("%s", text && text[0] ? text : "no such member");
        result = EXIT_NO;
    } else if (plan == NULL && joined) {
        client_say("cannot check that %s and %s are different members: %s", member, word,
                   text && text[0]           ? text
                   : remote_error(remote)[0] ? remote_error(remote)
                                             : toystore_status_meaning(status));
        result = change_exit_of(status);
    }
    for (size_t i = 0; plan != NULL && i < plan->members.count; i++) {
        const struct plan_member_info *one = &plan->members.items[i];
        /* A witness also loses its partitions, or has none, when it is on standby. */
        bool stays = field_or(one->stays, one->will_own != 0 || one->owns == 0);
        if (stays || !is_called(one->name, one->id, newcomer))
            continue;
        client_say("replace %s %s: both name the same member; use the ids from toystore "
                   "members",
                   member, word);
        result = EXIT_USAGE;
    }
    report_free(plan);
    free(text);
    return result;
}

/* Returns the one storage node in `members` that `word` names, among the running ones or the
 * others, or NULL. `members` may be NULL. */
static const struct member_info *find_node(const struct member_info_list *members, const char *word,
                                           bool is_up)
{
    const struct member_info *found = NULL;
    for (size_t i = 0; members != NULL && i < members->count; i++) {
        const struct member_info *member = &members->items[i];
        if (!member->storing || member_info_is_up(member) != is_up ||
            !(is_called(member->name, member->id, word) || listens_at(member, word)))
            continue;
        if (found != NULL)
            return NULL;
        found = member;
    }
    return found;
}

/* Refuses to replace a data node with a witness, which would take a copy from every large file.
 * Warns of the opposite change, which a forgotten `witness = yes` causes. */
static int check_roles(struct remote *remote, const char *node, const char *member,
                       const char *newcomer)
{
    struct member_info_list *members = REMOTE_FETCH(member_info_list, remote, "members", "");
    if (members == NULL)
        return change_cannot_check(remote, node, "the roles of the members");
    const struct member_info *old = find_node(members, member, false);
    if (old == NULL)
        old = find_node(members, member, true);
    const struct member_info *fresh = find_node(members, newcomer, true);
    bool was_witness = old != NULL && role_is_witness(old->role);
    bool loses_copy = fresh != NULL && role_is_witness(fresh->role) && !was_witness;
    if (was_witness && fresh != NULL && field_is(fresh->role, "data"))
        client_say("warning: the role changes: %s is a witness, but %s is a data node, and stores "
                   "large files",
                   quote_name(member), quote_name(newcomer));
    report_free(members);
    if (!loses_copy)
        return EXIT_DONE;
    client_say("%s is a witness, and cannot replace the data node %s; start a node without "
               "--witness, or use toystore remove",
               newcomer, member);
    return EXIT_NO;
}

/* Returns true if the newcomer runs, but too few members of the ring can vote to admit it, as when
 * one of two is dead, or one of three is dead and another cannot recover without it. */
static bool waits_for_removal(struct remote *remote, const char *member, const char *newcomer)
{
    struct member_info_list *members = REMOTE_FETCH(member_info_list, remote, "members", "");
    const struct member_info *waiting = find_node(members, newcomer, true);
    bool waits = waiting != NULL && remote_find_in_ring(remote, members) &&
                 !waiting->in_ring.value && find_node(members, member, false) != NULL &&
                 (verdict_ring_lacks_majority(members) || health_ask_for(remote, "recovery_waits"));
    report_free(members);
    return waits;
}

/* Prints why the newcomer is not in the ring. */
static void say_not_joined(struct remote *remote, const char *newcomer, bool needs_force)
{
    struct health health;
    struct member_info_list *members = REMOTE_FETCH(member_info_list, remote, "members", "");
    bool runs = find_node(members, newcomer, true) != NULL;
    report_free(members);
    health_ask(remote, &health);
    const struct warning_info *obstacle = health_obstacle(&health, OBSTACLE_ANY);
    if (needs_force || !runs)
        client_say("%s has not joined the ring; %s", quote_name(newcomer),
                   needs_force ? "nothing was changed"
                               : "start it with --seed and an empty data directory");
    else
        client_say("%s is running, but has not joined the ring: %s", quote_name(newcomer),
                   obstacle != NULL ? obstacle->line
                                    : "see toystore status, and the log of that node");
    health_free(&health);
}

/* The ring admits a running newcomer only after the rebalance that is in progress. Shows that one,
 * and returns for how many milliseconds it has not advanced; without either, the time counts on. */
static uint64_t follow_other_rebalance(struct remote *remote, const char *newcomer,
                                       struct watch *watch, struct stall *stall)
{
    struct health health;
    uint64_t mark = stall->mark;
    struct member_info_list *members = REMOTE_FETCH(member_info_list, remote, "members", "");
    health_ask(remote, &health);
    if (find_node(members, newcomer, true) != NULL && health.status && health.status->moving) {
        watch_show(watch, &health);
        mark = health.work_mark;
    }
    health_free(&health);
    report_free(members);
    return stall_ms(stall, mark);
}

/* Waits until the newcomer is in the ring. With --force, removes `member` meanwhile if only that
 * lets the newcomer in. */
static int wait_for(struct remote *remote, const char *node, const char *member,
                    const char *newcomer, const struct change_options *options, bool *ret_removed)
{
    uint64_t end = monotonic_ms() + (uint64_t)options->wait_s * 1000;
    struct watch watch = {.terminal = isatty(STDOUT_FILENO) != 0};
    struct stall stall = {0};
    uint64_t stalled_ms = 0;
    bool said = false, needs_force = false;
    int status = EXIT_DONE;
    *ret_removed = false;
    while (status == EXIT_DONE && !in_ring(remote, newcomer)) {
        if (*remote_error(remote) != '\0') {
            status = change_lost_node(node, remote);
            break;
        }
        if (options->wait ? monotonic_ms() >= end : stalled_ms >= JOIN_S * 1000ULL) {
            say_not_joined(remote, newcomer, needs_force);
            status = EXIT_NO;
            break;
        }
        if (!said)
            printf("waiting for %s to join\n", quote_name(newcomer));
        output_flush();
        said = true;
        waiting_for("%s to join the ring", newcomer);
        bool is_blocked =
            !*ret_removed && !needs_force && waits_for_removal(remote, member, newcomer);
        if (is_blocked && !options->force) {
            client_say("too few nodes of the ring are running to admit %s; start %s, or if "
                       "it is lost for good, repeat the command with --force",
                       newcomer, member);
            needs_force = true;
        } else if (is_blocked) {
            status = check_roles(remote, node, member, newcomer);
            if (status == EXIT_DONE)
                status = change_request(remote, node, "remove", member, options);
            *ret_removed = true;
        }
        stalled_ms = follow_other_rebalance(remote, newcomer, &watch, &stall);
        waiting_sleep(POLL_MS);
    }
    watch_end(&watch);
    return status;
}

int change_replace(struct remote *remote, const char *node, const char *member,
                   const char *newcomer, const struct change_options *options)
{
    bool is_removed = false;
    int status = may_replace(remote, member, newcomer, false);
    if (status == EXIT_DONE)
        status = wait_for(remote, node, member, newcomer, options, &is_removed);
    if (status == EXIT_DONE && is_removed)
        return change_finish_removal(remote, node, member, options);
    if (status == EXIT_DONE)
        status = may_replace(remote, member, newcomer, true); /* it may have the same name */
    if (status == EXIT_DONE)
        status = check_roles(remote, node, member, newcomer);
    return status == EXIT_DONE ? change_remove(remote, node, member, options) : status;
}
