/* toystore receive: reads the sender's messages (sender_receiver_messages.h), and takes the steps
 * in receiver.h. */
#include "base/stdout_errors.h"
#include "client/settings/admin_change_log.h"
#include "client/settings/snapshot_settings.h"
#include "mirror/peer_connection.h"
#include "mirror/receive/sender_admission.h"
#include "mirror/receive/lost_file_check.h"
#include "mirror/receive/state_files.h"
#include "mirror/receive/public_buckets.h"
#include "mirror/receive/receiver_lock.h"
#include "mirror/receive/stage_new_entries.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

/* ---- one cut ---- */

/* Stages the ranges of one file. Returns false if the link breaks first. */
static bool receive_file(struct link *link, struct stage_file *file)
{
    struct message message;
    while (link_try_receive(link, &message)) {
        if (message.type == MESSAGE_FILE_END && message.a == file->entry) {
            vfs_set_origin(file->stage->writing, message.b);
            return true;
        }
        bool valid = message.type == MESSAGE_DATA ? stage_file_write(file, message.a, message.bytes)
                                                  : message.type == MESSAGE_KEEP &&
                                                        stage_file_keep(file, message.a, message.b);
        if (!valid)
            link_stop_malformed(link);
    }
    return false;
}

static void receive_files(struct link *link, const struct goal *goal)
{
    struct stage stage;
    struct scratch_buf bytes = {.scratch = spill_space()};
    stage_open(&stage, goal->base, &goal->plan, goal->journal.cut);
    needs_encode(&stage.needs, &bytes);
    link_send_long(link, MESSAGE_NEEDS, &bytes);
    link_catch_signals(true);
    for (size_t i = 0; i < entry_list_count(&stage.needs.entries); i++) {
        struct stage_file file;
        stage_file_begin(&file, &stage, i);
        if (!receive_file(link, &file)) {
            stage_file_suspend(&file);
            stage_close(&stage);
            link_catch_signals(false);
            link_stop(link);
        }
        stage_file_end(&file);
    }
    stage_close(&stage);
    link_catch_signals(false);
}

static void refuse_name(const struct run *run, const struct plan *plan, const char *name)
{
    if (tree_child(&plan->tree, TREE_TOP, name) != TREE_NONE)
        run_stop(EXIT_NO, run->directory,
                 "the source has an entry named %s, which is reserved here; rename it",
                 quote_name(name));
}

/* Copies the tree `base`, with a false mtime for the `lost` files. A sender of any version then
 * takes them for other files, and sends them whole. The entries keep their numbers, so the sender's
 * plan fits the real tree. */
static void disguise_lost(const struct tree *base, const struct entry_list *lost, struct tree *ret)
{
    size_t next = 0;
    tree_init(ret, spill_space());
    for (uint32_t i = 1; i < base->count; i++) {
        struct tree_entry entry = tree_get(base, i);
        if (next < entry_list_count(lost) && entry_list_at(lost, next) == i) {
            entry.attr.mtime_ns ^= INT64_MAX;
            next++;
        }
        if (entry.primary != i)
            entry.attr = tree_get(ret, entry.primary).attr;
        tree_add(ret, entry.parent, slice_str(tree_name_of(base, i).text), &entry);
        tree_set_primary(ret, i, entry.primary);
    }
    assert(next == entry_list_count(lost));
}

/* Sends the digest of the tree `base`, and on request its listing. Returns the next message. */
static struct message describe_base(struct link *link, const struct tree *base,
                                    const struct entry_list *lost)
{
    struct tree disguised = {0};
    if (entry_list_count(lost) > 0) {
        disguise_lost(base, lost, &disguised);
        base = &disguised;
    }
    link_send(link, (struct message){.type = MESSAGE_BASE, .a = tree_shape_digest(base)});
    struct message message = link_receive(link);
    if (message.type == MESSAGE_LIST) {
        struct scratch_buf bytes = {.scratch = spill_space()};
        plan_encode_listing(base, &bytes);
        link_send_long(link, MESSAGE_LISTING, &bytes);
        message = link_receive(link);
    }
    tree_free(&disguised);
    return message;
}

static void receive_plan(struct link *link, struct goal *goal, const struct entry_list *lost)
{
    const struct run *run = run_of(goal->base);
    const struct tree *base = &goal->base->tree;
    struct message message = describe_base(link, base, lost);
    if (message.type != MESSAGE_PLAN || !plan_decode(base, link_take_bytes(link), &goal->plan) ||
        !plan_items_get(&goal->plan.items, TREE_TOP).described)
        link_stop_malformed(link);
    for (size_t i = 0; i < entry_list_count(lost); i++)
        if (entry_map_has(&goal->plan.successors, entry_list_at(lost, i)))
            link_stop_malformed(link);
    refuse_name(run, &goal->plan, staging_name(run->name.mirror).text);
    if (*run->directory == '\0')
        refuse_name(run, &goal->plan, NAMES_RESERVED);
}

static void receive_cut(struct receiver *receiver, struct link *link, struct message begin,
                        struct suspects *suspects)
{
    if (begin.b == 0 || suspects->scope != SUSPECT_NOTHING ||
        !receiver_confirm_unchanged(receiver, (uint32_t)begin.a)) {
        struct entry_list lost;
        receiver_require_cut(receiver, false);
        struct goal goal = {.base = receiver_base(receiver),
                            .journal.cut = (uint32_t)begin.a,
                            .kept = &receiver->kept};
        lost_find(goal.base, suspects, &lost);
        if (suspects->scope != SUSPECT_NOTHING)
            receive_buckets_suspect_loss(&receiver->buckets, &receiver->run);
        if (entry_list_count(&lost) ==
            0) /* so that an interrupted run does not read the files again */
            suspects_settle(&receiver->run, suspects);
        receive_plan(link, &goal, &lost);
        receive_buckets_expect(&receiver->buckets, &goal);
        receive_files(link, &goal);
        public_buckets_announce(&goal);
        receiver_advance(receiver, &goal);
        suspects_settle(&receiver->run, suspects);
        entry_list_free(&lost);
        goal_free(&goal);
    }
}

/* Receives and confirms snapshots until the sender's BYE. `postponed` is the id of an interrupted
 * one whose bucket import needs the sender, or 0. */
static void serve_cuts(struct receiver *receiver, struct link *link, bool takes_buckets,
                       uint32_t postponed, struct suspects *suspects)
{
    struct cut_buckets *buckets = &receiver->buckets;
    for (struct message begin; (begin = link_receive(link)).type != MESSAGE_BYE; postponed = 0) {
        *buckets = (struct cut_buckets){.link = link, .cut = (uint32_t)begin.a};
        if (begin.type != MESSAGE_BEGIN || begin.a == 0 || begin.a > UINT32_MAX)
            link_stop_malformed(link);
        if (takes_buckets)
            receive_buckets_list(buckets);
        if (postponed != 0)
            receiver_recover(receiver, postponed == begin.a);
        if (postponed == 0 || receiver->cut.name.cut != postponed)
            receive_cut(receiver, link, begin, suspects);
        uint64_t refusals = buckets->refusals + receiver->kept.new_count;
        link_send(link, (struct message){MESSAGE_CONFIRM, begin.a, refusals, {0}});
        bucket_list_free(&buckets->list);
    }
}

/* ---- the two forms of the command ---- */

static void serve_sender(struct receiver *receiver)
{
    struct run *run = &receiver->run;
    struct hello hello;
    struct suspects suspects;
    uint32_t mirror;
    struct link *link = link_open_as_receiver(run);
    if (!hello_decode(link_expect(link, MESSAGE_HELLO), &hello))
        link_stop_malformed(link);
    run->lock = receiver_lock_acquire(run, RECEIVER_LOCK_YIELDS);
    kept_buckets_load(&receiver->kept, run);
    admit_sender(receiver, &hello);
    bool takes_buckets =
        hello.knows_buckets && cluster_allows(run->client, PROTOCOL_BUCKET_SETTINGS);
    suspects_fetch(run, &suspects);
    if (suspects.scope != SUSPECT_NOTHING)
        lost_remove_names(receiver_base(receiver));
    uint32_t interrupted = receiver_interrupted_cut(receiver, &mirror);
    if (mirror != run->name.mirror)
        interrupted = 0;
    bool is_wanted = interrupted != 0 && hello_offers(&hello, mirror, interrupted);
    bool postpones =
        is_wanted && takes_buckets && receive_buckets_progress(run, interrupted) != BUCKETS_NONE;
    if (interrupted != 0 && !postpones)
        receiver_recover(receiver, is_wanted);
    if (takes_buckets)
        link_send(link, (struct message){.type = MESSAGE_CAPABLE, .a = 1});
    bool is_common = hello_offers(&hello, run->name.mirror, receiver->cut.name.cut);
    if (hello.source.directory != 0 && !is_common)
        link_send(link, (struct message){.type = MESSAGE_WAIVE});
    uint64_t accepted = (uint64_t)run->name.epoch << 32 | run->name.mirror;
    link_send(link, (struct message){MESSAGE_ACCEPT, accepted, receiver->cut.name.cut, {0}});
    serve_cuts(receiver, link, takes_buckets, postpones ? interrupted : 0, &suspects);
    buf_free(&suspects.paths);
    link_close(link);
}

/* Rolls back the interrupted update to snapshot `cut` before a failover. If object versions have
 * begun to arrive, completes it instead, because locked versions cannot be deleted, and sets `time`
 * to the time of that snapshot. */
static void end_interrupted_cut(struct receiver *receiver, uint32_t cut,
                                char time[SNAPSHOT_TEXT_SIZE])
{
    receiver_recover(receiver, receive_buckets_progress(&receiver->run, cut) == BUCKETS_BEGUN);
    if (receiver->cut.name.cut != cut)
        return;
    history_time_text(HISTORY_MINUTE_US, receiver->cut.time_us, time);
    report_path(
        receiver->run.directory,
        "the last run was interrupted while it sent versions of S3 objects; all of its files are "
        "here, but some of its versions and locks may be missing");
}

/* Fails over: rolls the directory back to its last confirmed snapshot, and makes it the source. */
static void promote(struct receiver *receiver)
{
    struct run *run = &receiver->run;
    struct cuts cuts;
    struct suspects suspects;
    struct entry_list lost;
    uint32_t mirror;
    /* The receiver of a dead site would keep the lock for minutes. */
    run->lock = receiver_lock_acquire(run, RECEIVER_LOCK_PREEMPTS);
    kept_buckets_load(&receiver->kept, run);
    run_sleep(run, directory_time_lag_ms); /* for the times of local changes that have just ended */
    cuts_fetch(run, &cuts);
    receiver->cut = cuts_find(&cuts, 0, CUT_RECEIVED);
    if (receiver->cut.name.cut == 0 && cuts_find(&cuts, 0, CUT_SENT).name.cut != 0) {
        report_path(run->directory, "the directory is a source already, and is left as it is");
        return;
    }
    if (receiver->cut.name.cut == 0)
        run_stop(EXIT_NO, run->directory,
                 "no mirror has confirmed a cut in this directory; toystore history lists the "
                 "snapshots of all mirrors");
    char time[SNAPSHOT_TEXT_SIZE];
    history_time_text(HISTORY_MINUTE_US, receiver->cut.time_us, time);
    run->name.mirror = receiver->cut.name.mirror;
    run->name.epoch = receiver->cut.name.epoch;
    suspects_fetch(run, &suspects);
    lost_remove_names(receiver_base(receiver));
    uint32_t interrupted = receiver_interrupted_cut(receiver, &mirror);
    if (interrupted != 0 && mirror == run->name.mirror)
        end_interrupted_cut(receiver, interrupted, time);
    else
        receiver_require_cut(receiver, true);
    note_remove(run, NOTE_JOURNAL); /* of a run that was killed just after its confirmation */
    lost_guard_former_source(receiver_base(receiver), &suspects);
    run->name.epoch += run->name.epoch < MIRROR_EPOCH_MAX;
    struct logged_change logged = change_describe("mirror", "promoted %s with the cut of %s",
                                                  *run->directory ? run->directory : "/", time);
    change_log_begin(run->client->remote, &logged);
    cut_confirm(run, &receiver->cut, CUT_SENT);
    change_log_end(run->client->remote, &logged, EXIT_DONE);
    printf("%s is now the source, with the cut that was confirmed at %s UTC\n",
           *run->directory ? quote_name(run->directory) : "/", time);
    output_flush(); /* the search can take long, and the failover does not wait for it */
    if (suspects.scope == SUSPECT_NOTHING)
        return;
    lost_find(receiver_base(receiver), &suspects, &lost);
    entry_list_free(&lost);
    buf_free(&suspects.paths);
}

void mirror_receive(struct store_client *client, const struct receive_options *options)
{
    struct receiver receiver = {0};
    run_begin(&receiver.run, client, options->directory);
    receiver.run.options = options;
    if (options->promote)
        promote(&receiver);
    else
        serve_sender(&receiver);
    if (options->promote)
        buckets_promote(&receiver.run);
    scanned_tree_close(&receiver.base);
    map_free(&receiver.kept.files);
    receiver_lock_release(receiver.run.lock);
}
