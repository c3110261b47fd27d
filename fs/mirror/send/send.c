/* toystore mirror: the sender. sender_receiver_messages.h has the order of the messages.
 *
 * Invariant: the source has a snapshot of the receiver's cut. It holds the last cut that it knows
 * to be confirmed, and the one that it is sending, and the receiver has one of these two. After a
 * kill, the receiver reports which. A cut is one mirrored state of the source (mirror_snapshots.h).
 */
#include "client/access/parent_permissions.h"
#include "client/losses/backup_mirror_loss_guard.h"
#include "client/settings/mirror_sources.h"
#include "mirror/mirror_snapshots.h"
#include "mirror/overwrite_option.h"
#include "mirror/send/send_buckets.h"
#include "mirror/send/send_files.h"
#include "mirror/send/data_loss_guard.h"
#include "mirror/send/lost_file_retention.h"
#include "mirror/send/state_file.h"
#include "mirror/send/root_permissions.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

struct sender {
    struct run run;
    const struct send_options *options;
    struct state_file file;
    struct link *link;
    struct source source; /* identity of the source when the run began */
    /* Our snapshot of the state that the receiver has; name.cut is 0 if there is none. */
    struct cut base;
    struct scanned_tree old; /* the tree of the snapshot `base`; opened on demand */
    struct top_access top;   /* restricted permissions of the root of the snapshot being sent */
    /* Whether the receiver supports S3 buckets, and the messages PATHS and SURPLUS. */
    bool receiver_knows_buckets, receiver_asks;
    bool has_lost_files;   /* true if the snapshot being sent has lost files */
    const char *shortfall; /* message about data that a confirmed snapshot lacks, or NULL */
};

/* ---- the source directory ---- */

/* Makes the mirrored directory the top of `scanned`. Returns its id, or 0 if it is missing. */
static uint64_t find_directory(struct scanned_tree *scanned)
{
    if (!trees_find_directory(scanned, scanned->directory))
        return 0;
    struct vfs_identity identity = tree_get(&scanned->tree, TREE_TOP).identity;
    return source_directory_id(&identity.file);
}

/* Opens the source's snapshot `cut` (name.cut 0: none) for a scan. Directories that other mirrors
 * write to are read from the snapshots that cut_take() has kept with it. */
static void open_cut(struct scanned_tree *scanned, const struct run *run, const struct cut *cut,
                     enum scanned_tree_damage damage)
{
    struct received_cuts parts = {0};
    trees_open_snapshot(scanned, run, cut->time_us, damage);
    if (cut->name.cut != 0)
        cut_fetch_parts(run, cut, &parts);
    if (parts.count > 0 || damage == DAMAGE_RELEASES)
        trees_overlay(scanned, &parts);
}

static void identify_source(struct sender *sender)
{
    struct scanned_tree live;
    trees_open_live(&live, &sender->run, VFS_QUOTAS_COUNT);
    trees_overlay(&live, NULL);
    snprintf(sender->source.cluster, sizeof sender->source.cluster, "%s", sender->run.cluster);
    sender->source.directory = find_directory(&live);
    scanned_tree_close(&live);
    if (sender->source.directory == 0)
        run_stop(EXIT_NO, sender->run.directory, "no such directory; the mirror is left as it is");
}

/* Exits if the mirrored directory is not the one in the mirror's last snapshot. After that one was
 * deleted or moved, any write below its path makes a new one, which is nearly empty. */
static void require_same_directory(const struct sender *sender, const struct cuts *cuts)
{
    struct scanned_tree then;
    struct cut cut = cuts_find(cuts, sender->file.state.mirror, CUT_SENT);
    if (cut.name.cut == 0)
        cut = cuts_find(cuts, sender->file.state.mirror, CUT_SENDING);
    if (cut.name.cut == 0)
        return;
    open_cut(&then, &sender->run, &cut, DAMAGE_STOPS);
    if (find_directory(&then) != sender->source.directory)
        run_stop(EXIT_NO, sender->run.directory,
                 "another directory has replaced the mirrored one; the mirror is left as it is. "
                 "To overwrite it with the new one, run toystore snapshot --release %s, and then "
                 "confirm the next run",
                 cut_text(&cut));
    scanned_tree_close(&then);
}

/* ---- the beginning ---- */

static void make_hello(const struct sender *sender, const struct cuts *cuts, struct hello *ret)
{
    *ret = (struct hello){.mirror = sender->file.state.mirror,
                          .source = sender->source,
                          .knows_buckets = true,
                          .narrows_top = true,
                          .overwrite = sender->options->overwrite};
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

/* Chooses a new mirror id if the state file is from another source's unfinished first run. An older
 * receiver would delete the files of that run as soon as it has read the HELLO. */
static void forget_foreign_first_run(struct sender *sender, const struct cuts *cuts)
{
    struct state *state = &sender->file.state;
    if (state->cut != 0)
        return;
    if (state->digest != source_digest(&sender->source) &&
        cuts_find(cuts, state->mirror, CUT_SENDING).name.cut == 0 &&
        cuts_find(cuts, state->mirror, CUT_SENT).name.cut == 0 &&
        cuts_find(cuts, state->mirror, CUT_RECEIVED).name.cut == 0)
        state->mirror = run_random_id();
    state->digest = source_digest(&sender->source);
}

/* Exits unless a receiver without a common snapshot may be overwritten: it has sent WAIVE, or the
 * user has given --overwrite. An older receiver would accept anything. */
static void require_waiver(const struct sender *sender, uint32_t their_cut, bool waived)
{
    const struct run *run = &sender->run;
    uint32_t code = overwrite_code(&sender->source, their_cut);
    if (!waived && sender->options->overwrite != code)
        overwrite_refuse(run, "the source has no cut in common with the mirror", code,
                         "toystore mirror, before the --");
    report_path(run->directory,
                "the source does not have the receiver's cut, so all files are sent again");
}

/* Starts the receiver, and learns which mirror and snapshot it has. Returns the snapshot that an
 * interrupted run has left to be sent; its name.cut is 0 if there is none. */
static struct cut connect_to_receiver(struct sender *sender)
{
    struct run *run = &sender->run;
    struct cuts cuts;
    struct hello hello;
    struct buf bytes = {0};
    cuts_fetch(run, &cuts);
    forget_foreign_first_run(sender, &cuts);
    run->name.mirror = sender->file.state.mirror;
    make_hello(sender, &cuts, &hello);
    require_same_directory(sender, &cuts);
    sender->link = link_open_as_sender(run, sender->options->command, sender->options->rate);
    link_send(sender->link, hello_encode(&hello, &bytes));
    buf_free(&bytes);
    struct message accept = link_receive(sender->link);
    sender->receiver_knows_buckets = accept.type == MESSAGE_CAPABLE;
    sender->receiver_asks = sender->receiver_knows_buckets && accept.a == 1;
    if (sender->receiver_knows_buckets)
        accept = link_receive(sender->link);
    bool waived = accept.type == MESSAGE_WAIVE;
    if (waived)
        accept = link_receive(sender->link);
    uint32_t mirror = (uint32_t)accept.a;
    if (accept.type != MESSAGE_ACCEPT || mirror == 0 || accept.a >> 32 > MIRROR_EPOCH_MAX ||
        accept.b > UINT32_MAX || !hello_may_continue(&hello, mirror))
        link_stop_malformed(sender->link);
    run->name.mirror = sender->file.state.mirror = mirror;
    run->name.epoch = (uint32_t)(accept.a >> 32);
    state_file_save(&sender->file);

    cuts_fetch(run, &cuts); /* the previous run may have ended just now */
    if (mirror != hello.mirror)
        require_same_directory(sender, &cuts);
    struct cut pending = cuts_find(&cuts, run->name.mirror, CUT_SENDING);
    struct cut sent = cuts_find(&cuts, run->name.mirror, CUT_SENT);
    if (pending.name.cut != 0 && pending.name.cut == accept.b) {
        cut_confirm(run, &pending, CUT_SENT);
        sent = pending;
        pending = (struct cut){0};
    }
    if (sent.name.cut == accept.b)
        sender->base = sent;
    else if (accept.b != 0)
        require_waiver(sender, (uint32_t)accept.b, waived);
    return pending;
}

/* ---- one cut ---- */

static void open_base(struct sender *sender)
{
    if (sender->old.client != NULL)
        return;
    open_cut(&sender->old, &sender->run, &sender->base, DAMAGE_HIDES);
    if (sender->base.name.cut != 0 && trees_find_directory(&sender->old, sender->run.directory))
        scanned_tree_scan(&sender->old, NULL);
}

static bool is_unchanged(struct sender *sender, uint64_t digest)
{
    const struct state *state = &sender->file.state;
    if (sender->base.name.cut == 0)
        return false;
    if (state->cut == sender->base.name.cut)
        return state->digest == digest;
    open_base(sender);
    if (tree_version_digest(&sender->old.tree) != digest)
        return false;
    /* Without the state file, it is unknown whether the sender of the base has narrowed its top. */
    struct top_access top;
    top_access_narrow(&sender->old, &top);
    buf_free(&top.xattrs);
    return !top.is_narrowed;
}

/* Returns true if the last run is known to have sent restricted permissions for the root, which
 * releases before 0.3.0 never did. `digest` is the new snapshot's top_access_digest(). */
static bool base_was_narrowed(struct sender *sender, uint64_t digest)
{
    const struct state *state = &sender->file.state;
    if (sender->base.name.cut == 0 || state->cut != sender->base.name.cut)
        return false;
    if (state->digest == digest)
        return true;
    open_base(sender);
    return state->digest != tree_version_digest(&sender->old.tree);
}

static void send_changes(struct sender *sender, const struct sent_buckets *buckets,
                         uint64_t their_digest)
{
    struct scanned_tree *new = buckets->cut;
    struct plan listing = {0};
    struct diff diff;
    struct entry_map kept = entry_map_new(spill_space());
    struct scratch_buf bytes = {.scratch = spill_space()};
    open_base(sender);
    const struct tree *theirs = &sender->old.tree;
    if (their_digest != tree_shape_digest(theirs)) {
        link_send(sender->link, (struct message){.type = MESSAGE_LIST});
        link_expect(sender->link, MESSAGE_LISTING);
        if (!plan_decode_listing(link_take_bytes(sender->link), &listing))
            link_stop_malformed(sender->link);
        theirs = &listing.tree;
    }
    send_guard_require(theirs, &sender->old.tree, new);
    sender->has_lost_files =
        send_kept_apply(theirs, &sender->old, sender->base.name.cut != 0, new, &kept);
    if (sender->receiver_knows_buckets)
        sent_buckets_require_numbers(buckets);
    diff_compute(&sender->old, new, theirs, &kept, &diff);
    entry_map_free(&kept);
    if (sender->top.is_narrowed) {
        struct plan_item top = plan_items_get(&diff.items, TREE_TOP);
        top.xattrs = plan_items_add_text(&diff.items, buf_slice(&sender->top.xattrs));
        plan_items_set(&diff.items, TREE_TOP, top);
    }
    plan_encode(theirs, &new->tree, &diff.items, &bytes);
    plan_free(&listing);
    link_send_long(sender->link, MESSAGE_PLAN, &bytes);
    send_files(sender->link, &sender->old, new, &diff);
    diff_free(&diff);
}

/* Sends the snapshot `new`, from BEGIN to CONFIRM. `digest` does not cover S3 object versions, so a
 * snapshot with buckets never counts as unchanged. */
static void transfer_cut(struct sender *sender, struct scanned_tree *new, uint32_t cut,
                         uint64_t digest)
{
    struct link *link = sender->link;
    struct sent_buckets buckets = {
        .link = link, .cut = new, .receiver_asks = sender->receiver_asks};
    sent_buckets_list(&buckets);
    bool sends_buckets = buckets.list.size > 0 && sender->receiver_knows_buckets;
    bool unchanged = !sends_buckets && new->corrupt.count == 0 && is_unchanged(sender, digest);
    link_send(link, (struct message){MESSAGE_BEGIN, cut, unchanged, {0}});
    if (sender->receiver_knows_buckets)
        sent_buckets_announce(&buckets);
    struct message answer = link_receive(link);
    if (answer.type == MESSAGE_BASE) {
        send_changes(sender, &buckets, answer.a);
        answer = link_receive(link);
    } else if (!unchanged && !sends_buckets) {
        link_stop_malformed(link);
    }
    while (answer.type == MESSAGE_HOLDINGS) {
        open_base(sender);
        answer =
            sent_buckets_serve(&buckets, sender->base.name.cut != 0 ? &sender->old : NULL, answer);
    }
    if (answer.type != MESSAGE_CONFIRM || answer.a != cut)
        link_stop_malformed(link);
    if (buckets.list.size > 0 && !sends_buckets)
        sender->shortfall =
            "the receiver or a member of its cluster runs an older version, which takes no "
            "settings or versions of S3 buckets; upgrade it";
    else if (buckets.has_withheld)
        sender->shortfall = "not all object versions: the receiver runs an older version, which "
                            "would delete those that this cluster has lost; upgrade it";
    else if (answer.b > 0)
        sender->shortfall =
            "the receiver has refused to delete or weaken locked versions; find out who "
            "has changed them here";
    else if (buckets.unreadable > 0)
        sender->shortfall = "some versions cannot be read; restore or delete them, or acknowledge "
                            "their loss (toystore losses)";
    sent_buckets_free(&buckets);
}

static void send_cut(struct sender *sender, struct cut cut)
{
    struct scanned_tree new;
    struct lost_files lost;
    lost_files_read(sender->run.client, &lost);
    open_cut(&new, &sender->run, &cut, DAMAGE_RELEASES);
    new.lost = &lost;
    sender->has_lost_files = false;
    if (find_directory(&new) != sender->source.directory) {
        cuts_release(&sender->run, CUT_SENDING);
        run_stop(
            EXIT_NO, sender->run.directory,
            "the directory was removed or replaced during the run; the mirror is left as it is");
    }
    scanned_tree_scan(&new, NULL);
    int status = loss_guard_check(sender->run.client, "mirror");
    if (status == EXIT_NO) /* or the next run would send this cut, which may lack files */
        cuts_release(&sender->run, CUT_SENDING);
    if (status != EXIT_DONE)
        run_exit(status);
    top_access_narrow(&new, &sender->top);
    uint64_t digest = top_access_digest(&new.tree, &sender->top);
    if (sender->top.is_narrowed && !base_was_narrowed(sender, digest))
        parents_announce_narrowed(sender->run.directory);
    transfer_cut(sender, &new, cut.name.cut, digest);
    scanned_tree_close(&new);
    lost_files_free(&lost);
    buf_free(&sender->top.xattrs);
    scanned_tree_close(&sender->old);
    cut_confirm(&sender->run, &cut, CUT_SENT);
    sender->base = cut;
    sender->file.state.cut = cut.name.cut;
    /* The next run tries lost files again, and names them, even if nothing has changed. */
    sender->file.state.digest = sender->has_lost_files ? ~digest : digest;
    state_file_save(&sender->file);
}

static struct cut take_cut(const struct run *run)
{
    struct scanned_tree live;
    struct received_cuts parts;
    trees_open_live(&live, run, VFS_QUOTAS_COUNT);
    trees_overlay(&live, NULL);
    overlay_list_cuts(&live.io, &parts);
    struct cut cut = cut_take(run, run_random_id(), CUT_SENDING, &parts);
    scanned_tree_close(&live);
    return cut;
}

void mirror_send(struct store_client *client, const struct send_options *options)
{
    struct sender sender = {.options = options};
    /* Directory times must include the changes that ended before this command began. */
    uint64_t settled_ms = run_now_ms() + directory_time_lag_ms;
    run_record_end_of(client, options, &sender.file.state.mirror);
    state_file_open(&sender.file, options->state_file, options->directory);
    run_begin(&sender.run, client, options->directory);
    int status = loss_guard_check(client, "mirror");
    if (status != EXIT_DONE)
        run_exit(status);
    identify_source(&sender);
    struct cut pending = connect_to_receiver(&sender);
    mirror_source_record(client, sender.run.directory);
    if (pending.name.cut != 0) /* it lacks what was written since, so another cut follows */
        send_cut(&sender, pending);
    run_sleep(&sender.run, (unsigned)(settled_ms - min_u64(settled_ms, run_now_ms())));
    send_cut(&sender, take_cut(&sender.run));
    link_send(sender.link, (struct message){.type = MESSAGE_BYE});
    link_close(sender.link);
    if (sender.shortfall)
        run_stop(EXIT_NO, sender.run.directory, "all files are mirrored, but %s", sender.shortfall);
    run_record_end(EXIT_DONE);
    state_file_close(&sender.file);
}
