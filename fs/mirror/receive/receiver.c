/* The receiver's directory; see receiver.h. */
#include "mirror/receive/receiver.h"

#include "client/change_log.h"
#include "client/codec.h"
#include "mirror/ranges.h"
#include "mirror/receive/apply.h"
#include "mirror/receive/notes.h"
#include "mirror/receive/repairs.h"
#include "mirror/receive/stage.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

/* A local file that came and went can change the times of a directory up to 0.5 s later. */
enum { APPLICATIONS_MAX = 4 };

/* The live directory, and its comparison. */
struct inspection {
    struct scanned_tree scanned;
    struct comparison comparison;
};

struct scanned_tree *receiver_base(struct receiver *receiver)
{
    if (receiver->base.run != NULL)
        return &receiver->base;
    scanned_tree_open_snapshot(&receiver->base, &receiver->run, receiver->cut.time_us,
                               DAMAGE_HIDES);
    if (receiver->cut.name.cut != 0 && scanned_tree_find(&receiver->base, receiver->run.directory))
        scanned_tree_scan(&receiver->base, NULL);
    return &receiver->base;
}

void goal_free(struct goal *goal)
{
    plan_free(&goal->plan);
    free(goal->journal.staged);
}

/* Makes a goal of the last confirmed cut. `comparison` says what must be restored; NULL: nothing.
 */
static void goal_of_cut(struct receiver *receiver, const struct comparison *comparison,
                        struct goal *ret)
{
    struct buf bytes = {0};
    *ret = (struct goal){.base = receiver_base(receiver),
                         .journal.cut = receiver->cut.name.cut,
                         .kept = &receiver->kept};
    const struct tree *tree = &ret->base->tree;
    struct plan_item *unchanged = comparison ? NULL : plan_items_unchanged(tree);
    if (comparison)
        repairs_encode(comparison, &bytes);
    else
        plan_encode(tree, tree, unchanged, &bytes);
    if (!plan_decode(tree, buf_slice(&bytes), &ret->plan))
        run_stop(EXIT_NO, cut_text(&receiver->cut), "this snapshot's tree is inconsistent");
    buf_free(&bytes);
    free(unchanged);
}

/* Scans the live directory. Returns true if `skipped` is there; a missing directory is empty. */
static bool scan_live(struct receiver *receiver, const char *skipped, struct scanned_tree *ret)
{
    scanned_tree_open_live(ret, &receiver->run, VFS_QUOTAS_COUNT);
    return scanned_tree_find(ret, receiver->run.directory) && scanned_tree_scan(ret, skipped);
}

static void inspection_end(struct inspection *inspection)
{
    comparison_free(&inspection->comparison);
    scanned_tree_close(&inspection->scanned);
}

static _Noreturn void stop_for_changes(const struct receiver *receiver,
                                       const struct comparison *comparison)
{
    comparison_print(comparison);
    run_stop(
        EXIT_NO, receiver->run.directory, "%s",
        receiver->run.options->discard_changes
            ? "the receiver's files were changed during the run; stop the writer, and try again"
            : "the receiver has local changes; save what you need of them, and run toystore "
              "receive with --discard-changes");
}

/* Stops at local changes, or announces that they are discarded. Returns true if there are any. */
static bool has_changes_to_discard(const struct receiver *receiver,
                                   const struct comparison *comparison)
{
    if (comparison->change_count == 0)
        return false;
    if (!receiver->run.options->discard_changes)
        stop_for_changes(receiver, comparison);
    comparison_print(comparison);
    report_path(receiver->run.directory, "discarding these local changes");
    return true;
}

/* ---- verify and confirm ---- */

static void encode_digest(uint32_t cut, const struct tree *tree, struct buf *out)
{
    wire_put_U64(out, cut);
    wire_put_U64(out, tree_version_digest(tree));
}

static void confirm(struct receiver *receiver, struct cut cut, const struct tree *tree)
{
    struct buf digest = {0};
    bool is_return = cut.name.cut == receiver->cut.name.cut;
    cut_confirm(&receiver->run, &cut, CUT_RECEIVED);
    receiver->cut = cut;
    note_remove(&receiver->run, NOTE_JOURNAL);
    /* The next run must compare a cut with the sender's if it may lack lost files, or has buckets
     * that are still to be deleted. */
    if (is_return || receiver->kept.files.count > 0)
        return;
    encode_digest(cut.name.cut, tree, &digest);
    note_write(&receiver->run, NOTE_DIGEST, buf_slice(&digest));
    buf_free(&digest);
}

static struct cut take_and_scan(struct receiver *receiver, uint32_t id, struct scanned_tree *ret)
{
    struct cut cut = cut_take(&receiver->run, id, CUT_RECEIVING, NULL);
    scanned_tree_open_snapshot(ret, &receiver->run, cut.time_us, DAMAGE_STOPS);
    if (scanned_tree_find(ret, receiver->run.directory))
        scanned_tree_scan(ret, NULL);
    return cut;
}

/* Takes a snapshot, and confirms it if it is the goal. Returns false if only times differ. */
static bool verify_and_confirm(struct receiver *receiver, const struct goal *goal)
{
    struct inspection taken;
    struct cut cut = take_and_scan(receiver, goal->journal.cut, &taken.scanned);
    comparison_run(goal, &taken.scanned, COMPARISON_COMPLETE, &taken.comparison);
    bool exact = taken.comparison.change_count == 0 && !taken.comparison.times_differ;
    if (exact)
        confirm(receiver, cut, &taken.scanned.tree);
    else
        cuts_release(&receiver->run, CUT_RECEIVING);
    if (taken.comparison.change_count > 0)
        stop_for_changes(receiver, &taken.comparison);
    inspection_end(&taken);
    return exact;
}

bool receiver_confirm_unchanged(struct receiver *receiver, uint32_t id)
{
    struct scanned_tree scanned;
    struct buf digest = {0};
    struct blob *known =
        receiver->cut.name.state == CUT_RECEIVED ? note_read(&receiver->run, NOTE_DIGEST) : NULL;
    if (known == NULL)
        return false;
    struct cut cut = take_and_scan(receiver, id, &scanned);
    encode_digest(receiver->cut.name.cut, &scanned.tree, &digest);
    bool unchanged = slice_equal(buf_slice(&digest), blob_slice(known));
    if (unchanged)
        confirm(receiver, cut, &scanned.tree);
    else
        cuts_release(&receiver->run, CUT_RECEIVING);
    if (unchanged)
        scanned_tree_close(&receiver->base);
    scanned_tree_close(&scanned);
    buf_free(&digest);
    blob_unref(&known);
    return unchanged;
}

/* ---- apply ---- */

static void inspect_under_way(struct receiver *receiver, const struct goal *goal,
                              struct inspection *ret)
{
    staging_create(&receiver->run);
    scan_live(receiver, NULL, &ret->scanned);
    comparison_run(goal, &ret->scanned, COMPARISON_UNDER_WAY, &ret->comparison);
}

/* Applies the goal to the inspected directory, confirms it, and ends the inspection. */
static void apply_and_confirm(struct receiver *receiver, const struct goal *goal,
                              struct inspection *live)
{
    for (unsigned count = 1;; count++) {
        kept_buckets_update(&receiver->kept, &live->comparison);
        apply_plan(&live->comparison);
        inspection_end(live);
        if (count == 1)
            receive_buckets(&receiver->buckets, goal);
        if (goal->journal.cut == 0 || verify_and_confirm(receiver, goal))
            break;
        if (count == APPLICATIONS_MAX)
            run_stop(EXIT_NO, receiver->run.directory,
                     "a program on the receiver keeps creating or deleting files; stop it");
        inspect_under_way(receiver, goal, live);
        if (live->comparison.change_count > 0)
            stop_for_changes(receiver, &live->comparison);
    }
    scanned_tree_close(&receiver->base);
}

/* Scans the live directory, records the identities of the staged objects in the goal, and compares.
 */
static void inspect_staged(struct receiver *receiver, struct goal *goal, struct inspection *ret)
{
    const struct tree *tree = &ret->scanned.tree;
    struct journal *journal = &goal->journal;
    struct entry_list files = {0};
    struct inspector inspector = {.scanned = &ret->scanned, .entries = &files};
    scan_live(receiver, NULL, &ret->scanned);
    uint32_t staging = tree_child(tree, TREE_TOP, staging_name(receiver->run.name.mirror).text);
    uint32_t *found = staging_locate(&goal->plan, tree, staging);
    for (uint32_t i = 1; i < goal->plan.tree.count; i++)
        if (found[i] != TREE_NONE)
            entry_list_add(&files, found[i]);
    journal->staged = base_alloc((files.count + 1) * sizeof *journal->staged);
    for (uint32_t i = 1; i < goal->plan.tree.count; i++) {
        if (found[i] == TREE_NONE)
            continue;
        const struct vfs_identity *identity = &tree->entries[found[i]].identity;
        struct opened file = {&ret->scanned, found[i], inspector_next(&inspector)};
        journal->staged[journal->staged_count++] =
            (struct staged){i, identity->file, identity->version, ranges_fingerprint(file)};
    }
    inspector_end(&inspector);
    free(files.items);
    free(found);
    comparison_run(goal, &ret->scanned, COMPARISON_UNDER_WAY, &ret->comparison);
}

static void write_journal(const struct receiver *receiver, struct journal *journal)
{
    struct buf bytes = {0};
    journal->mirror = receiver->run.name.mirror;
    journal->base_cut = receiver->cut.name.cut;
    journal_encode(journal, &bytes);
    note_write(&receiver->run, NOTE_JOURNAL, buf_slice(&bytes));
    buf_free(&bytes);
}

void receiver_advance(struct receiver *receiver, struct goal *goal)
{
    struct inspection live;
    inspect_staged(receiver, goal, &live);
    if (live.comparison.change_count > 0)
        stop_for_changes(receiver, &live.comparison);
    goal->journal.plan = blob_slice(goal->plan.encoded);
    write_journal(receiver, &goal->journal);
    apply_and_confirm(receiver, goal, &live);
}

/* ---- back to the last confirmed cut ---- */

static void plan_repairs(struct receiver *receiver, struct goal *ret)
{
    struct goal cut;
    struct inspection live;
    goal_of_cut(receiver, NULL, &cut);
    scan_live(receiver, staging_name(receiver->run.name.mirror).text, &live.scanned);
    comparison_run(&cut, &live.scanned, COMPARISON_COMPLETE, &live.comparison);
    goal_of_cut(receiver, &live.comparison, ret);
    inspection_end(&live);
    goal_free(&cut);
}

/* Restores the directory from its snapshot, and replaces that with a snapshot of the result, in
 * which restored files have new FILEIDs. Its journal only warns readers (overlay.h): if it is
 * killed, what it has done counts as local changes, and discarding them continues the work. */
static void roll_back(struct receiver *receiver)
{
    struct goal goal;
    struct stage stage;
    struct inspection live;
    write_journal(receiver, &(struct journal){.plan = slice_str("")});
    staging_remove(&receiver->run);
    staging_create(&receiver->run);
    plan_repairs(receiver, &goal);
    stage_open(&stage, goal.base, &goal.plan, 0);
    for (size_t i = 0; i < stage.needs.entries.count; i++) {
        struct stage_file file;
        if (goal.plan.items[stage.needs.entries.items[i]].basis == TREE_NONE) {
            stage_existing_file(&stage, stage.needs.entries.items[i]);
            continue;
        }
        stage_file_begin(&file, &stage, i);
        stage_file_keep(&file, 0, goal.plan.tree.entries[file.entry].attr.size);
        vfs_set_origin(stage.writing, vfs_origin(file.basis));
        stage_file_end(&file);
    }
    stage_close(&stage);
    inspect_staged(receiver, &goal, &live);
    apply_and_confirm(receiver, &goal, &live);
    if (receiver->cut.name.cut == 0) /* nothing was confirmed */
        note_remove(&receiver->run, NOTE_JOURNAL);
    goal_free(&goal);
}

static void demote(struct receiver *receiver)
{
    struct run *run = &receiver->run;
    struct logged_change logged = change_describe("mirror", "demoted %s from source to receiver",
                                                  *run->directory ? run->directory : "/");
    change_log_begin(run->client->remote, &logged);
    cut_confirm(run, &receiver->cut, CUT_RECEIVED);
    change_log_end(run->client->remote, &logged, EXIT_DONE);
}

void receiver_require_cut(struct receiver *receiver, bool exactly)
{
    struct goal goal;
    struct inspection live;
    goal_of_cut(receiver, NULL, &goal);
    bool has_staging =
        scan_live(receiver, staging_name(receiver->run.name.mirror).text, &live.scanned);
    if (receiver->cut.name.cut != 0 && !has_staging && live.scanned.tree.count > 1 &&
        !op_equal(&live.scanned.tree.entries[TREE_TOP].identity.file,
                  &goal.base->tree.entries[TREE_TOP].identity.file))
        run_stop(EXIT_NO, receiver->run.directory,
                 "another directory has replaced the mirror, and it is not empty; move it away");
    if (live.scanned.tree.entries[TREE_TOP].node == NULL && receiver->cut.name.cut != 0 &&
        !receiver->run.options->discard_changes)
        run_stop(
            EXIT_NO, receiver->run.directory,
            "the directory was deleted or renamed on the receiver; to restore it, run toystore "
            "receive with --discard-changes");
    bool is_missing = live.scanned.tree.entries[TREE_TOP].node == NULL, changed = is_missing;
    if (!is_missing) {
        comparison_run(&goal, &live.scanned, COMPARISON_COMPLETE, &live.comparison);
        changed = has_changes_to_discard(receiver, &live.comparison);
        exactly = exactly && (has_staging || live.comparison.times_differ);
        comparison_free(&live.comparison);
    }
    scanned_tree_close(&live.scanned);
    goal_free(&goal);
    /* A former source becomes the receiver only now that nothing of it is lost unasked. */
    if (receiver->cut.name.cut != 0 && receiver->cut.name.state != CUT_RECEIVED)
        demote(receiver);
    if (changed || exactly)
        roll_back(receiver);
}

/* ---- after an interrupted application ---- */

/* Reads the journal. Returns its bytes, or NULL if there is none that begins at the last cut. */
static struct blob *read_journal(const struct receiver *receiver, struct journal *ret)
{
    struct blob *bytes = note_read(&receiver->run, NOTE_JOURNAL);
    *ret = (struct journal){0};
    if (bytes &&
        !(journal_decode(blob_slice(bytes), ret) && ret->base_cut == receiver->cut.name.cut))
        blob_unref(&bytes);
    return bytes;
}

uint32_t receiver_interrupted_cut(const struct receiver *receiver, uint32_t *ret_mirror)
{
    struct journal journal;
    struct blob *bytes = read_journal(receiver, &journal);
    uint32_t cut = bytes ? journal.cut : 0;
    *ret_mirror = bytes ? journal.mirror : 0;
    blob_unref(&bytes);
    free(journal.staged);
    return cut;
}

void receiver_recover(struct receiver *receiver, bool wanted)
{
    struct goal goal = {.base = receiver_base(receiver), .kept = &receiver->kept};
    struct inspection live;
    struct blob *bytes = read_journal(receiver, &goal.journal);
    bool valid = bytes && plan_decode(&goal.base->tree, goal.journal.plan, &goal.plan);
    for (size_t i = 0; valid && i < goal.journal.staged_count; i++)
        valid = goal.journal.staged[i].entry < goal.plan.tree.count &&
                plan_creates(&goal.plan, goal.journal.staged[i].entry);
    if (!valid) { /* the snapshot has lost a file since, so the plan does not fit it any more */
        receiver_require_cut(receiver, true);
        note_remove(&receiver->run, NOTE_JOURNAL);
    } else {
        inspect_under_way(receiver, &goal, &live);
        if (!has_changes_to_discard(receiver, &live.comparison) && wanted) {
            apply_and_confirm(receiver, &goal, &live);
        } else {
            inspection_end(&live);
            roll_back(receiver);
        }
    }
    goal_free(&goal);
    blob_unref(&bytes);
}
