/* The receiver's directory; see replica.h. */
#include "cli/mirror/replica.h"

#include "cli/mirror/apply.h"
#include "cli/mirror/codec.h"
#include "cli/mirror/notes.h"
#include "cli/mirror/ranges.h"
#include "cli/mirror/repairs.h"
#include "cli/mirror/stage.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

/* A local file that came and went can change the times of a directory up to 0.5 s later. */
enum { APPLICATIONS_MAX = 4 };

/* The live directory, and its audit. */
struct inspection {
    struct tree_view view;
    struct audit audit;
};

struct tree_view *replica_base(struct replica *replica)
{
    if (replica->base.run != NULL)
        return &replica->base;
    view_open_snapshot(&replica->base, &replica->run, replica->cut.time_us, DAMAGE_HIDES);
    if (replica->cut.name.cut != 0 && view_find(&replica->base, replica->run.directory))
        view_scan(&replica->base, NULL);
    return &replica->base;
}

void goal_free(struct goal *goal)
{
    plan_free(&goal->plan);
    free(goal->journal.staged);
}

/* Makes a goal of the last confirmed cut. `audit` says what must be restored; NULL: nothing. */
static void goal_of_cut(struct replica *replica, const struct audit *audit, struct goal *ret)
{
    struct buf bytes = {0};
    *ret = (struct goal){.base = replica_base(replica), .journal.cut = replica->cut.name.cut};
    const struct tree *tree = &ret->base->tree;
    struct plan_item *unchanged = audit ? NULL : plan_items_unchanged(tree);
    if (audit)
        repairs_encode(audit, &bytes);
    else
        plan_encode(tree, tree, unchanged, &bytes);
    if (!plan_decode(tree, buf_slice(&bytes), &ret->plan))
        run_stop(EXIT_NO, cut_text(&replica->cut), "this snapshot's tree is inconsistent");
    buf_free(&bytes);
    free(unchanged);
}

/* Scans the live directory. Returns true if `skipped` is there; a missing directory is empty. */
static bool scan_live(struct replica *replica, const char *skipped, struct tree_view *ret)
{
    view_open_live(ret, &replica->run, VFS_QUOTAS_COUNT);
    return view_find(ret, replica->run.directory) && view_scan(ret, skipped);
}

static void inspection_end(struct inspection *inspection)
{
    audit_free(&inspection->audit);
    view_close(&inspection->view);
}

static _Noreturn void stop_for_changes(const struct replica *replica, const struct audit *audit)
{
    audit_print(audit);
    run_stop(
        EXIT_NO, replica->run.directory, "%s",
        replica->run.cli->mirror.discard_changes
            ? "the receiver's files were changed during the run; stop the writer, and try again"
            : "the receiver has local changes; save what you need of them, and run toystore "
              "receive with --discard-changes");
}

/* Stops at local changes, or announces that they are discarded. Returns true if there are any. */
static bool has_changes_to_discard(const struct replica *replica, const struct audit *audit)
{
    if (audit->change_count == 0)
        return false;
    if (!replica->run.cli->mirror.discard_changes)
        stop_for_changes(replica, audit);
    audit_print(audit);
    report_path(replica->run.directory, "discarding these local changes");
    return true;
}

/* ---- verify and confirm ---- */

static void encode_digest(uint32_t cut, const struct tree *tree, struct buf *out)
{
    wire_put_U64(out, cut);
    wire_put_U64(out, tree_version_digest(tree));
}

static void confirm(struct replica *replica, struct cut cut, const struct tree *tree)
{
    struct buf digest = {0};
    bool is_return = cut.name.cut == replica->cut.name.cut;
    cut_confirm(&replica->run, &cut, CUT_RECEIVED);
    replica->cut = cut;
    note_remove(&replica->run, NOTE_JOURNAL);
    if (is_return) /* it may lack lost files, so the next run must compare it with the sender's */
        return;
    encode_digest(cut.name.cut, tree, &digest);
    note_write(&replica->run, NOTE_DIGEST, buf_slice(&digest));
    buf_free(&digest);
}

static struct cut take_and_scan(struct replica *replica, uint32_t id, struct tree_view *ret)
{
    struct cut cut = cut_take(&replica->run, id, CUT_RECEIVING, NULL);
    view_open_snapshot(ret, &replica->run, cut.time_us, DAMAGE_STOPS);
    if (view_find(ret, replica->run.directory))
        view_scan(ret, NULL);
    return cut;
}

/* Takes a snapshot, and confirms it if it is the goal. Returns false if only times differ. */
static bool verify_and_confirm(struct replica *replica, const struct goal *goal)
{
    struct inspection taken;
    struct cut cut = take_and_scan(replica, goal->journal.cut, &taken.view);
    audit_run(goal, &taken.view, AUDIT_COMPLETE, &taken.audit);
    bool exact = taken.audit.change_count == 0 && !taken.audit.times_differ;
    if (exact)
        confirm(replica, cut, &taken.view.tree);
    else
        cuts_release(&replica->run, CUT_RECEIVING);
    if (taken.audit.change_count > 0)
        stop_for_changes(replica, &taken.audit);
    inspection_end(&taken);
    return exact;
}

bool replica_confirm_unchanged(struct replica *replica, uint32_t id)
{
    struct tree_view view;
    struct buf digest = {0};
    struct blob *known =
        replica->cut.name.state == CUT_RECEIVED ? note_read(&replica->run, NOTE_DIGEST) : NULL;
    if (known == NULL)
        return false;
    struct cut cut = take_and_scan(replica, id, &view);
    encode_digest(replica->cut.name.cut, &view.tree, &digest);
    bool unchanged = slice_equal(buf_slice(&digest), blob_slice(known));
    if (unchanged)
        confirm(replica, cut, &view.tree);
    else
        cuts_release(&replica->run, CUT_RECEIVING);
    if (unchanged)
        view_close(&replica->base);
    view_close(&view);
    buf_free(&digest);
    blob_unref(&known);
    return unchanged;
}

/* ---- apply ---- */

static void inspect_under_way(struct replica *replica, const struct goal *goal,
                              struct inspection *ret)
{
    staging_create(&replica->run);
    scan_live(replica, NULL, &ret->view);
    audit_run(goal, &ret->view, AUDIT_UNDER_WAY, &ret->audit);
}

/* Applies the goal to the inspected directory, confirms it, and ends the inspection. */
static void apply_and_confirm(struct replica *replica, const struct goal *goal,
                              struct inspection *live)
{
    for (unsigned count = 1;; count++) {
        apply_plan(&live->audit);
        inspection_end(live);
        if (goal->journal.cut == 0 || verify_and_confirm(replica, goal))
            break;
        if (count == APPLICATIONS_MAX)
            run_stop(EXIT_NO, replica->run.directory,
                     "a program on the receiver keeps creating or deleting files; stop it");
        inspect_under_way(replica, goal, live);
        if (live->audit.change_count > 0)
            stop_for_changes(replica, &live->audit);
    }
    view_close(&replica->base);
}

/* Scans the live directory, records the identities of the staged objects in the goal, and audits.
 */
static void inspect_staged(struct replica *replica, struct goal *goal, struct inspection *ret)
{
    const struct tree *tree = &ret->view.tree;
    struct journal *journal = &goal->journal;
    struct entry_list files = {0};
    struct inspector inspector = {.view = &ret->view, .entries = &files};
    scan_live(replica, NULL, &ret->view);
    uint32_t staging = tree_child(tree, TREE_TOP, staging_name(replica->run.name.mirror).text);
    uint32_t *found = staging_locate(&goal->plan, tree, staging);
    for (uint32_t i = 1; i < goal->plan.tree.count; i++)
        if (found[i] != TREE_NONE)
            entry_list_add(&files, found[i]);
    journal->staged = base_alloc((files.count + 1) * sizeof *journal->staged);
    for (uint32_t i = 1; i < goal->plan.tree.count; i++) {
        if (found[i] == TREE_NONE)
            continue;
        const struct vfs_identity *identity = &tree->entries[found[i]].identity;
        struct opened file = {&ret->view, found[i], inspector_next(&inspector)};
        journal->staged[journal->staged_count++] =
            (struct staged){i, identity->file, identity->version, ranges_fingerprint(file)};
    }
    inspector_end(&inspector);
    free(files.items);
    free(found);
    audit_run(goal, &ret->view, AUDIT_UNDER_WAY, &ret->audit);
}

static void write_journal(const struct replica *replica, struct journal *journal)
{
    struct buf bytes = {0};
    journal->mirror = replica->run.name.mirror;
    journal->base_cut = replica->cut.name.cut;
    journal_encode(journal, &bytes);
    note_write(&replica->run, NOTE_JOURNAL, buf_slice(&bytes));
    buf_free(&bytes);
}

void replica_advance(struct replica *replica, struct goal *goal)
{
    struct inspection live;
    inspect_staged(replica, goal, &live);
    if (live.audit.change_count > 0)
        stop_for_changes(replica, &live.audit);
    goal->journal.plan = blob_slice(goal->plan.encoded);
    write_journal(replica, &goal->journal);
    apply_and_confirm(replica, goal, &live);
}

/* ---- back to the last confirmed cut ---- */

static void plan_repairs(struct replica *replica, struct goal *ret)
{
    struct goal cut;
    struct inspection live;
    goal_of_cut(replica, NULL, &cut);
    scan_live(replica, staging_name(replica->run.name.mirror).text, &live.view);
    audit_run(&cut, &live.view, AUDIT_COMPLETE, &live.audit);
    goal_of_cut(replica, &live.audit, ret);
    inspection_end(&live);
    goal_free(&cut);
}

/* Restores the directory from its snapshot, and replaces that with a snapshot of the result, in
 * which restored files have new FILEIDs. Its journal only warns readers (overlay.h): if it is
 * killed, what it has done counts as local changes, and discarding them continues the work. */
static void roll_back(struct replica *replica)
{
    struct goal goal;
    struct stage stage;
    struct inspection live;
    write_journal(replica, &(struct journal){.plan = slice_str("")});
    staging_remove(&replica->run);
    staging_create(&replica->run);
    plan_repairs(replica, &goal);
    stage_open(&stage, goal.base, &goal.plan, 0);
    for (size_t i = 0; i < stage.needs.entries.count; i++) {
        struct stage_file file;
        if (goal.plan.items[stage.needs.entries.items[i]].basis == TREE_NONE) {
            stage_existing_file(&stage, stage.needs.entries.items[i]);
            continue;
        }
        stage_file_begin(&file, &stage, i);
        stage_file_keep(&file, 0, goal.plan.tree.entries[file.entry].attr.size);
        stage_file_end(&file);
    }
    stage_close(&stage);
    inspect_staged(replica, &goal, &live);
    apply_and_confirm(replica, &goal, &live);
    if (replica->cut.name.cut == 0) /* nothing was confirmed */
        note_remove(&replica->run, NOTE_JOURNAL);
    goal_free(&goal);
}

void replica_require_cut(struct replica *replica, bool exactly)
{
    struct goal goal;
    struct inspection live;
    goal_of_cut(replica, NULL, &goal);
    bool has_staging = scan_live(replica, staging_name(replica->run.name.mirror).text, &live.view);
    if (replica->cut.name.cut != 0 && !has_staging && live.view.tree.count > 1 &&
        !op_equal(&live.view.tree.entries[TREE_TOP].identity.file,
                  &goal.base->tree.entries[TREE_TOP].identity.file))
        run_stop(EXIT_NO, replica->run.directory,
                 "another directory has replaced the mirror, and it is not empty; move it away");
    if (live.view.tree.entries[TREE_TOP].node == NULL && replica->cut.name.cut != 0 &&
        !replica->run.cli->mirror.discard_changes)
        run_stop(
            EXIT_NO, replica->run.directory,
            "the directory was deleted or renamed on the receiver; to restore it, run toystore "
            "receive with --discard-changes");
    bool is_missing = live.view.tree.entries[TREE_TOP].node == NULL, changed = is_missing;
    if (!is_missing) {
        audit_run(&goal, &live.view, AUDIT_COMPLETE, &live.audit);
        changed = has_changes_to_discard(replica, &live.audit);
        exactly = exactly && (has_staging || live.audit.times_differ);
        audit_free(&live.audit);
    }
    view_close(&live.view);
    goal_free(&goal);
    /* A former source becomes the receiver only now that nothing of it is lost unasked. */
    if (replica->cut.name.cut != 0 && replica->cut.name.state != CUT_RECEIVED)
        cut_confirm(&replica->run, &replica->cut, CUT_RECEIVED);
    if (changed || exactly)
        roll_back(replica);
}

/* ---- after an interrupted application ---- */

/* Reads the journal. Returns its bytes, or NULL if there is none that begins at the replica's cut.
 */
static struct blob *read_journal(const struct replica *replica, struct journal *ret)
{
    struct blob *bytes = note_read(&replica->run, NOTE_JOURNAL);
    *ret = (struct journal){0};
    if (bytes &&
        !(journal_decode(blob_slice(bytes), ret) && ret->base_cut == replica->cut.name.cut))
        blob_unref(&bytes);
    return bytes;
}

uint32_t replica_interrupted_cut(const struct replica *replica, uint32_t *ret_mirror)
{
    struct journal journal;
    struct blob *bytes = read_journal(replica, &journal);
    uint32_t cut = bytes ? journal.cut : 0;
    *ret_mirror = bytes ? journal.mirror : 0;
    blob_unref(&bytes);
    free(journal.staged);
    return cut;
}

void replica_recover(struct replica *replica, bool wanted)
{
    struct goal goal = {.base = replica_base(replica)};
    struct inspection live;
    struct blob *bytes = read_journal(replica, &goal.journal);
    bool valid = bytes && plan_decode(&goal.base->tree, goal.journal.plan, &goal.plan);
    for (size_t i = 0; valid && i < goal.journal.staged_count; i++)
        valid = goal.journal.staged[i].entry < goal.plan.tree.count &&
                plan_creates(&goal.plan, goal.journal.staged[i].entry);
    if (!valid) { /* the snapshot has lost a file since, so the plan does not fit it any more */
        replica_require_cut(replica, true);
        note_remove(&replica->run, NOTE_JOURNAL);
    } else {
        inspect_under_way(replica, &goal, &live);
        if (!has_changes_to_discard(replica, &live.audit) && wanted) {
            apply_and_confirm(replica, &goal, &live);
        } else {
            inspection_end(&live);
            roll_back(replica);
        }
    }
    goal_free(&goal);
    blob_unref(&bytes);
}
