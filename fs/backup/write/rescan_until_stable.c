/* Writes a directory tree into an archive; see rescan_until_stable.h. */
#include "backup/write/rescan_until_stable.h"

#include "backup/write/bucket_export.h"
#include "backup/write/change_detection.h"
#include "backup/format/format.h"
#include "backup/write/data_loss_guard.h"
#include "backup/write/lost_path_retention.h"
#include "client/walks/missed_file_check.h"
#include "client/spill_file.h"

/* A busy tree never settles. After CATCH_UPS_FIRST passes in vain it gets a census, and then
 * CATCH_UPS_LAST passes, or more while they are quick. */
enum { CATCH_UPS_FIRST = 2, CATCH_UPS_LAST = 2, CATCH_UP_MS = 2000 };

struct passes {
    struct copier *copier;
    struct vfs_node *top;
    struct index *index;
    struct tree_scan scan; /* the latest scan of the tree */
    uint64_t scanned_ms;   /* when the latest scan ended */
    struct path_sorter deleted;
    struct bucket_export buckets;
};

/* Lists the tree. A file that an earlier pass has found lost is not tried again. */
static void scan_pass(struct passes *passes, enum vfs_list_detail detail, bool is_first)
{
    struct copier *copier = passes->copier;
    struct row_table *rows = &passes->index->files;
    tree_scan_free(&passes->scan);
    tree_scan_run(&passes->scan, copier->io, passes->top, rows,
                  (struct tree_scan_options){.detail = detail,
                                             .lost = copier->lost,
                                             .settings = copier->settings,
                                             .is_first_pass = is_first});
    passes->scanned_ms = store_io_now_ms(copier->io);
    copier->failures += passes->scan.errors;
    if (lost_files_are_none(copier->lost))
        return;
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);)
        if (at.row->mark == ROW_LOST)
            copy_note_lost(copier, at.path, NULL);
}

static void first_pass(struct passes *passes)
{
    struct copier *copier = passes->copier;
    struct tree_scan *scan = &passes->scan;
    const struct index *index = passes->index;
    bool needs_attributes = index->files.count > 0 || progress_is_shown();
    struct new_losses losses;
    scan_pass(passes, needs_attributes ? VFS_LIST_BRIEF : VFS_LIST_NAMES, true);
    copier->refusal = increment_guard_check(copier->client, copier->directory, scan,
                                            index->last_loss, index->versions.count > 0, &losses);
    if (!copier_can_continue(copier))
        return;
    kept_paths_mark(copier, scan, losses.may_take_names);
    passes->buckets.may_be_lost = losses.may_take_versions;
    kept_paths_mark_set_back(copier, scan, losses.may_set_back);
    changes_select_deleted(scan, CHANGES_MISSING, &passes->deleted);
    changes_mark(scan);
    copy_paths(copier, BACKUP_GONE, &passes->deleted);
    bucket_export_removed(&passes->buckets, scan);
    copy_changed(copier, scan);
}

/* ---- catching up with the current files ---- */

/* Returns true if the last pass has found no change. */
static bool is_settled(struct passes *passes)
{
    struct row_cursor at = {.rows = passes->scan.rows};
    bool has_change = false;
    while (!has_change && row_cursor_next(&at))
        has_change = at.row->mark == ROW_CHANGED || at.row->mark == ROW_VANISHED;
    row_cursor_end(&at);
    return !has_change;
}

static void catch_up_pass(struct passes *passes)
{
    struct copier *copier = passes->copier;
    struct tree_scan *scan = &passes->scan;
    /* After this wait, directory times show every rename that overlapped the previous scan. */
    uint64_t since_ms = store_io_now_ms(copier->io) - passes->scanned_ms;
    if (since_ms < directory_time_lag_ms)
        store_io_sleep(copier->io, directory_time_lag_ms - (unsigned)since_ms);
    scan_pass(passes, VFS_LIST_NAMES, false);
    changes_select_deleted(scan, CHANGES_IN_THE_WAY, &passes->deleted);
    changes_mark(scan);
    copy_paths(copier, BACKUP_MOVED, &passes->deleted);
    copy_changed(copier, scan);
    if (copier_can_continue(copier))
        changes_select_renamed(scan, &passes->deleted);
    copy_paths(copier, BACKUP_MOVED, &passes->deleted);
}

/* Runs `count` passes, and more for `ms`. Returns true as soon as no further pass is of use. */
static bool settle(struct passes *passes, unsigned count, unsigned ms)
{
    struct copier *copier = passes->copier;
    uint64_t until_ms = store_io_now_ms(copier->io) + ms;
    for (unsigned done = 0; copier_can_continue(copier) && copier->failures == 0; done++) {
        if (done >= count && store_io_now_ms(copier->io) >= until_ms)
            return false;
        catch_up_pass(passes);
        if (is_settled(passes))
            break;
    }
    return true;
}

/* The versions of a bucket are archived only if the last scan has the bucket. */
static void note_archived(struct passes *passes, struct census *census)
{
    for (struct row_cursor at = {.rows = passes->scan.rows}; row_cursor_next(&at);) {
        const struct row *row = at.row;
        if (row->mark == ROW_LOST)
            census_note_copied(census, row->seen.inode);
        else if (row->is_known && row->stamp_state != ROW_STAMP_OUTDATED &&
                 (row_is_present(row) || !row->is_bucket))
            census_note_copied(census, row->known.inode);
    }
}

/* A pass that finds no change proves that the archive has every file. Without such a pass, a census
 * decides whether a file has escaped all passes by renames. */
static void catch_up(struct passes *passes)
{
    struct copier *copier = passes->copier;
    struct census census;
    if (settle(passes, CATCH_UPS_FIRST, 0))
        return;
    census_take(&census, copier->io, passes->top);
    if (!settle(passes, CATCH_UPS_LAST, CATCH_UP_MS)) {
        progress_end(&copier->progress);
        client_say("names were still changing after the last pass; only a backup from a snapshot "
                   "shows a single point in time");
        note_archived(passes, &census);
        copier->failures += census_report_missed(&census);
    }
    census_free(&census);
}

void passes_run(struct copier *copier, struct vfs_node *top)
{
    struct index empty = index_new(spill_space());
    struct passes passes = {
        .copier = copier, .top = top, .index = copier->index ? copier->index : &empty};
    path_sorter_init(&passes.deleted, spill_space(), PATHS_PARENTS_LAST);
    bucket_export_begin(&passes.buckets, copier, &passes.index->versions);
    first_pass(&passes);
    if (!remote_is_past(copier->io->remote))
        catch_up(&passes);
    bucket_export_finish(&passes.buckets, &passes.scan);
    if (copier_can_continue(copier))
        copy_lost_list(copier);
    progress_end(&copier->progress);
    tree_scan_free(&passes.scan);
    index_free(&empty);
}
