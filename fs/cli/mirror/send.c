/* toystore mirror: the sender. stream.h has the order of the messages.
 *
 * Invariant: the source has a snapshot of the receiver's cut. It holds the last cut that it knows
 * to be confirmed, and the one that it is sending, and the receiver has one of these two. So the
 * receiver's word settles whatever a kill has left open. */
#include "cli/backup/passes.h"
#include "cli/mirror/cuts.h"
#include "cli/mirror/send_files.h"
#include "cli/mirror/state_file.h"
#include "cli/parse/size.h"
#include "store/keys.h"

#include <unistd.h>

enum { RATE_MIN = 1024 };

struct sender {
    struct run run;
    struct state_file file;
    struct link *link;
    struct cut base;      /* the receiver's cut; name.cut is 0 if the source does not have it */
    struct cut sent;      /* the source's last confirmed cut */
    struct tree_view old; /* of `base`; opened when it is needed */
};

/* Sets *ret to the limit in bytes per second, or to 0. Returns the message for a wrong value. */
static const char *read_rate(const struct cli *cli, uint64_t *ret)
{
    *ret = 0;
    if (cli->mirror.bwlimit && (size_parse(cli->mirror.bwlimit, ret) || (*ret && *ret < RATE_MIN)))
        return "--bwlimit takes bytes per second, such as 500K or 10M: at least 1K, or 0 for no "
               "limit";
    return NULL;
}

const char *mirror_usage_problem(const struct cli *cli)
{
    uint64_t rate;
    if (cli->mirror.state == NULL || *cli->mirror.state == '\0')
        return "--state FILE is required";
    /* getopt_long() leaves "--" before the operands. Without it, the command's options are ours. */
    if (strcmp(cli->argv[-1], "--") != 0)
        return "put -- before COMMAND";
    for (int i = 2; i < cli->argc; i++)
        if (strstr(cli->argv[i], "--promote") != NULL)
            return "--promote is for toystore receive without a sender; did you mean --demote?";
    return read_rate(cli, &rate);
}

/* ---- the source directory ---- */

static _Noreturn void stop_for_missing(const struct run *run)
{
    run_stop(EXIT_NO, run->directory, "no such directory; the mirror is left as it is");
}

/* Checks that `now` shows the directory that was mirrored so far. If that one was deleted or moved,
 * any write below its path makes a new one, whose mirror would be nearly empty. */
static void require_same_directory(const struct sender *sender, struct tree_view *now)
{
    struct tree_view then;
    bool exists = view_find(now, sender->run.directory), same = true;
    if (exists && sender->sent.name.cut != 0) {
        view_open_snapshot(&then, &sender->run, sender->sent.time_us, DAMAGE_STOPS);
        same = view_find(&then, sender->run.directory) &&
               op_equal(&then.tree.entries[TREE_TOP].identity.file,
                        &now->tree.entries[TREE_TOP].identity.file);
        view_close(&then);
    }
    if (now->damage == DAMAGE_RELEASES && !(exists && same))
        cuts_release(&sender->run, CUT_SENDING);
    if (!exists)
        stop_for_missing(&sender->run);
    if (!same)
        run_stop(EXIT_NO, sender->run.directory,
                 "another directory has replaced the mirrored one; the mirror is left as it is. "
                 "To overwrite it with the new one, run toystore snapshot --release %s",
                 cut_text(&sender->sent));
}

/* ---- the beginning ---- */

static void make_hello(const struct sender *sender, const struct cuts *cuts, struct hello *ret)
{
    *ret = (struct hello){.mirror = sender->file.state.mirror};
    snprintf(ret->cluster, sizeof ret->cluster, "%s", sender->run.cluster);
    snprintf(ret->directory, sizeof ret->directory, "%s", sender->run.directory);
    for (size_t i = 0; i < cuts->count; i++) {
        const struct mirror_name *name = &cuts->items[i].name;
        if (name->state == CUT_RECEIVED && name->mirror == ret->mirror)
            run_stop(EXIT_NO, sender->run.directory,
                     "this directory is the receiver of this mirror, so it cannot send; see "
                     "FAILOVER in toystore-mirror(7)");
        if (name->state != CUT_SENDING && name->state != CUT_SENT)
            continue;
        ret->offers[ret->offer_count].mirror = name->mirror;
        ret->offers[ret->offer_count].cut = name->cut;
        ret->offers[ret->offer_count].epoch = name->epoch;
        ret->offers[ret->offer_count++].confirmed = name->state == CUT_SENT;
    }
}

/* Starts the receiver, and learns which mirror and which cut it has. Returns the cut that an
 * interrupted run has left to be sent; its name.cut is 0 if there is none. */
static struct cut connect_to_receiver(struct sender *sender)
{
    struct run *run = &sender->run;
    struct cuts cuts;
    struct hello hello;
    struct buf bytes = {0};
    uint64_t rate;
    read_rate(run->cli, &rate);
    cuts_fetch(run, &cuts);
    make_hello(sender, &cuts, &hello);
    hello_encode(&hello, &bytes);
    sender->link = link_open_as_sender(run, run->cli->argv + 2, rate);
    link_send(sender->link, (struct message){.type = MESSAGE_HELLO, .bytes = buf_slice(&bytes)});
    buf_free(&bytes);
    struct message accept = link_expect(sender->link, MESSAGE_ACCEPT);
    uint32_t mirror = (uint32_t)accept.a;
    if (mirror == 0 || accept.a >> 32 > MIRROR_EPOCH_MAX || !hello_may_continue(&hello, mirror))
        link_stop_malformed(sender->link);
    run->name.mirror = sender->file.state.mirror = mirror;
    run->name.epoch = (uint32_t)(accept.a >> 32);
    state_file_save(&sender->file);

    cuts_fetch(run, &cuts); /* the previous run may have ended just now */
    struct cut pending = cuts_find(&cuts, run->name.mirror, CUT_SENDING);
    sender->sent = cuts_find(&cuts, run->name.mirror, CUT_SENT);
    if (pending.name.cut != 0 && pending.name.cut == accept.b) {
        cut_confirm(run, &pending, CUT_SENT);
        sender->sent = pending;
        pending = (struct cut){0};
    }
    if (sender->sent.name.cut == accept.b)
        sender->base = sender->sent;
    else if (accept.b != 0)
        report_path(run->directory,
                    "the snapshot of the receiver's cut is gone, so all files are sent again");
    return pending;
}

/* ---- one cut ---- */

static void open_base(struct sender *sender)
{
    if (sender->old.run != NULL)
        return;
    view_open_snapshot(&sender->old, &sender->run, sender->base.time_us, DAMAGE_HIDES);
    if (sender->base.name.cut != 0 && view_find(&sender->old, sender->run.directory))
        view_scan(&sender->old, NULL);
}

static bool is_unchanged(struct sender *sender, uint64_t digest)
{
    const struct state *state = &sender->file.state;
    if (sender->base.name.cut == 0)
        return false;
    if (state->cut == sender->base.name.cut)
        return state->digest == digest;
    open_base(sender);
    return tree_version_digest(&sender->old.tree) == digest;
}

static void send_changes(struct sender *sender, struct tree_view *new, uint64_t their_digest)
{
    struct plan listing = {0};
    struct diff diff;
    struct buf bytes = {0};
    open_base(sender);
    const struct tree *theirs = &sender->old.tree;
    if (their_digest != tree_shape_digest(theirs)) {
        link_send(sender->link, (struct message){.type = MESSAGE_LIST});
        if (!plan_decode_listing(link_expect(sender->link, MESSAGE_LISTING).bytes, &listing))
            link_stop_malformed(sender->link);
        theirs = &listing.tree;
    }
    diff_compute(&sender->old, new, theirs, &diff);
    plan_encode(theirs, &new->tree, diff.items, &bytes);
    plan_free(&listing);
    link_send(sender->link, (struct message){.type = MESSAGE_PLAN, .bytes = buf_slice(&bytes)});
    buf_free(&bytes);
    send_files(sender->link, &sender->old, new, &diff);
    diff_free(&diff);
}

static void send_cut(struct sender *sender, struct cut cut)
{
    struct tree_view new;
    view_open_snapshot(&new, &sender->run, cut.time_us, DAMAGE_RELEASES);
    require_same_directory(sender, &new);
    view_scan(&new, NULL);
    uint64_t digest = tree_version_digest(&new.tree);
    bool unchanged = is_unchanged(sender, digest);
    link_send(sender->link, (struct message){MESSAGE_BEGIN, cut.name.cut, unchanged, {0}});
    struct message answer = link_receive(sender->link);
    if (answer.type == MESSAGE_BASE) {
        send_changes(sender, &new, answer.a);
        answer = link_receive(sender->link);
    } else if (!unchanged) {
        link_stop_malformed(sender->link);
    }
    if (answer.type != MESSAGE_CONFIRM || answer.a != cut.name.cut)
        link_stop_malformed(sender->link);
    view_close(&new);
    view_close(&sender->old);
    cut_confirm(&sender->run, &cut, CUT_SENT);
    sender->base = sender->sent = cut;
    sender->file.state.cut = cut.name.cut;
    sender->file.state.digest = digest;
    state_file_save(&sender->file);
}

int run_mirror(struct cli *cli)
{
    struct sender sender = {0};
    struct tree_view live;
    /* Directory times must include the changes that ended before this command began. */
    uint64_t settled_ms = run_now_ms() + directory_time_lag_ms;
    state_file_open(&sender.file, cli->mirror.state, cli->argv[1]);
    run_begin(&sender.run, cli);
    view_open_live(&live, &sender.run, VFS_QUOTAS_COUNT);
    require_same_directory(&sender, &live);
    view_close(&live);
    struct cut pending = connect_to_receiver(&sender);
    if (pending.name.cut != 0) /* it lacks what was written since, so another cut follows */
        send_cut(&sender, pending);
    run_sleep(&sender.run, (unsigned)(settled_ms - min_u64(settled_ms, run_now_ms())));
    send_cut(&sender, cut_take(&sender.run, run_random_id(), CUT_SENDING));
    link_send(sender.link, (struct message){.type = MESSAGE_BYE});
    link_close(sender.link);
    close(sender.file.fd);
    return EXIT_DONE;
}
