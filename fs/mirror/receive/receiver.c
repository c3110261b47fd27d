/* The receiver's directory; see receiver.h. */
#include "mirror/receive/receiver.h"

#include "client/settings/admin_change_log.h"
#include "client/msgpack_readers.h"
#include "client/scan/file_prefetch.h"
#include "mirror/receive/apply_plan.h"
#include "mirror/receive/state_files.h"
#include "mirror/receive/rollback_plan.h"
#include "mirror/receive/stage_new_entries.h"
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
    if (receiver->base.client != NULL)
        return &receiver->base;
    trees_open_snapshot(&receiver->base, &receiver->run, receiver->cut.time_us, DAMAGE_HIDES);
    if (receiver->cut.name.cut != 0 &&
        trees_find_directory(&receiver->base, receiver->run.directory))
        scanned_tree_scan(&receiver->base, NULL);
    return &receiver->base;
}

void goal_free(struct goal *goal)
{
    plan_free(&goal->plan);
    scratch_rows_free(&goal->journal.staged);
}

/* Plans a rollback of the changes in `comparison` (NULL: none) to the last confirmed snapshot. */
static void goal_of_cut(struct receiver *receiver, const struct comparison *comparison,
                        struct goal *ret)
{
    struct scratch_buf bytes = {.scratch = spill_space()};
    *ret = (struct goal){.base = receiver_base(receiver),
                         .journal.cut = receiver->cut.name.cut,
                         .kept = &receiver->kept};
    const struct tree *tree = &ret->base->tree;
    if (comparison)
        repairs_encode(comparison, &bytes);
    else
        plan_encode_unchanged(tree, &bytes);
    if (!plan_decode(tree, bytes, &ret->plan))
        run_stop(EXIT_NO, cut_text(&receiver->cut), "this snapshot's tree is inconsistent");
}

/* Scans the live directory without its entry `skipped`, and returns true if that entry exists. A
 * missing directory counts as empty. */
static bool scan_live(struct receiver *receiver, const char *skipped, struct scanned_tree *ret)
{
    trees_open_live(ret, &receiver->run, VFS_QUOTAS_COUNT);
    return trees_find_directory(ret, receiver->run.directory) && scanned_tree_scan(ret, skipped);
}

static void inspection_end(struct inspection *inspection)
{
    comparison_free(&inspection->comparison);
    scanned_tree_close(&inspection->scanned);
}

[[noreturn]] static void stop_for_changes(const struct receiver *receiver,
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

/* Returns true if there are local changes, and prints them. Exits unless they may be discarded. */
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
    trees_open_snapshot(ret, &receiver->run, cut.time_us, DAMAGE_STOPS);
    if (trees_find_directory(ret, receiver->run.directory))
        scanned_tree_scan(ret, NULL);
    return cut;
}

/* Takes a snapshot, and confirms it if it equals the planned tree. Returns false if only times
 * differ, and exits at any other difference. */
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

/* Applies the plan to the scanned directory `live`, confirms its snapshot, and frees `live`. */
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

/* Scans the live directory, adds the staged files to goal->journal, and compares with the plan. */
static void inspect_staged(struct receiver *receiver, struct goal *goal, struct inspection *ret)
{
    const struct tree *tree = &ret->scanned.tree;
    struct journal *journal = &goal->journal;
    struct entry_list files = entry_list_new(spill_space());
    struct inspector inspector = {.scanned = &ret->scanned, .entries = &files};
    scan_live(receiver, NULL, &ret->scanned);
    uint32_t staging = tree_child(tree, TREE_TOP, staging_name(receiver->run.name.mirror).text);
    struct entry_map found = staging_locate(&goal->plan, tree, staging);
    for (uint32_t i = 1; i < goal->plan.tree.count; i++)
        if (entry_map_has(&found, i))
            entry_list_add(&files, entry_map_get(&found, i));
    journal->staged = journal_new_staged(spill_space());
    for (uint32_t i = 1; i < goal->plan.tree.count; i++) {
        if (!entry_map_has(&found, i))
            continue;
        struct opened file = inspector_next(&inspector);
        struct vfs_identity identity = tree_get(tree, file.entry).identity;
        scratch_rows_add(&journal->staged, &(struct staged){i, identity.file, identity.version,
                                                            ranges_fingerprint(file)});
    }
    inspector_end(&inspector);
    entry_list_free(&files);
    entry_map_free(&found);
    comparison_run(goal, &ret->scanned, COMPARISON_UNDER_WAY, &ret->comparison);
}

static void write_journal(const struct receiver *receiver, struct journal *journal,
                          const struct scratch_buf *plan)
{
    struct scratch_buf bytes = {.scratch = spill_space()};
    journal->mirror = receiver->run.name.mirror;
    journal->base_cut = receiver->cut.name.cut;
    journal_encode(journal, plan, &bytes);
    note_write_long(&receiver->run, NOTE_JOURNAL, &bytes);
}

void receiver_advance(struct receiver *receiver, struct goal *goal)
{
    struct inspection live;
    inspect_staged(receiver, goal, &live);
    if (live.comparison.change_count > 0)
        stop_for_changes(receiver, &live.comparison);
    write_journal(receiver, &goal->journal, &goal->plan.items.texts);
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
 * which restored files have new FILEIDs. Its journal only warns readers (mirror_overlay.h): if it
 * is killed, what it has done counts as local changes, and discarding them continues the work. */
static void roll_back(struct receiver *receiver)
{
    struct goal goal;
    struct stage stage;
    struct inspection live;
    write_journal(receiver, &(struct journal){0}, &(struct scratch_buf){.scratch = spill_space()});
    staging_remove(&receiver->run);
    staging_create(&receiver->run);
    plan_repairs(receiver, &goal);
    stage_open(&stage, goal.base, &goal.plan, 0);
    for (size_t i = 0; i < entry_list_count(&stage.needs.entries); i++) {
        struct stage_file file;
        uint32_t entry = entry_list_at(&stage.needs.entries, i);
        if (plan_items_get(&goal.plan.items, entry).basis == TREE_NONE) {
            stage_existing_file(&stage, entry);
            continue;
        }
        stage_file_begin(&file, &stage, i);
        stage_file_keep(&file, 0, file.size);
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
    struct vfs_identity now = tree_get(&live.scanned.tree, TREE_TOP).identity;
    struct vfs_identity then = tree_get(&goal.base->tree, TREE_TOP).identity;
    if (receiver->cut.name.cut != 0 && !has_staging && live.scanned.tree.count > 1 &&
        !op_equal(&now.file, &then.file))
        run_stop(EXIT_NO, receiver->run.directory,
                 "another directory has replaced the mirror, and it is not empty; move it away");
    if (live.scanned.top == NULL && receiver->cut.name.cut != 0 &&
        !receiver->run.options->discard_changes)
        run_stop(
            EXIT_NO, receiver->run.directory,
            "the directory was deleted or renamed on the receiver; to restore it, run toystore "
            "receive with --discard-changes");
    bool is_missing = live.scanned.top == NULL, changed = is_missing;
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

/* Reads the journal, and appends its plan to `plan` unless that is NULL. Returns false if there is
 * none that starts from the last snapshot. The caller frees ret->staged whatever the result. */
static bool read_journal(const struct receiver *receiver, struct journal *ret,
                         struct scratch_buf *plan)
{
    struct scratch_buf bytes;
    uint64_t plan_at;
    *ret = (struct journal){0};
    bool valid = note_read_long(&receiver->run, NOTE_JOURNAL, &bytes) &&
                 journal_decode(&bytes, ret, &plan_at) && ret->base_cut == receiver->cut.name.cut;
    if (valid && plan != NULL)
        scratch_buf_copy(plan, &bytes, plan_at);
    scratch_buf_free(&bytes);
    return valid;
}

uint32_t receiver_interrupted_cut(const struct receiver *receiver, uint32_t *ret_mirror)
{
    struct journal journal;
    bool valid = read_journal(receiver, &journal, NULL);
    scratch_rows_free(&journal.staged);
    *ret_mirror = valid ? journal.mirror : 0;
    return valid ? journal.cut : 0;
}

void receiver_recover(struct receiver *receiver, bool wanted)
{
    struct goal goal = {.base = receiver_base(receiver), .kept = &receiver->kept};
    struct inspection live;
    struct scratch_buf plan = {.scratch = spill_space()};
    bool valid = read_journal(receiver, &goal.journal, &plan) &&
                 plan_decode(&goal.base->tree, plan, &goal.plan);
    for (uint64_t i = 0; valid && i < goal.journal.staged.count; i++) {
        uint32_t entry = journal_staged_at(&goal.journal, i).entry;
        valid = entry < goal.plan.tree.count && plan_creates(&goal.plan, entry);
    }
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
}
