/* Writes a directory tree into an archive; see passes.h. */
#include "backup/passes.h"

#include "base/quote.h"
#include "backup/bucket_export.h"
#include "backup/changes.h"
#include "backup/format.h"
#include "backup/increment_guard.h"
#include "backup/kept_paths.h"
#include "client/spill.h"

#include <stdlib.h>

/* A busy tree never settles. It gets at least PASSES_MIN passes, and more while they are quick. */
enum { PASSES_MIN = 3, CATCH_UP_MS = 4000 };

struct passes {
    struct copier *copier;
    struct vfs_node *top;
    struct index *index;
    struct tree_scan scan; /* the last one */
    uint64_t scanned_ms;   /* when it ended */
    struct path_sorter deleted;
    /* Inode number -> a path under which it was listed, but was gone when it was to be read. */
    struct sorter sightings;
    struct bucket_export buckets;
    char *unsettled; /* a path that changed in the last pass; NULL if none did */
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

static void note_outcome(struct passes *passes)
{
    free(passes->unsettled);
    passes->unsettled = NULL;
    for (struct row_cursor at = {.rows = passes->scan.rows}; row_cursor_next(&at);) {
        if (at.row->mark == ROW_CHANGED || at.row->mark == ROW_VANISHED) {
            free(passes->unsettled);
            passes->unsettled = base_string(slice_str(at.path));
        }
        if (at.row->mark == ROW_VANISHED)
            SORTER_ADD(&passes->sightings, BYTES_OF(at.row->seen.inode),
                       slice_of(at.path, strlen(at.path) + 1));
    }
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
    note_outcome(passes);
}

/* Reports, and counts as a failure, each file that was seen under several names but that no pass
 * could copy. Such a file is known to exist, so the backup is incomplete. */
static void report_never_copied(struct passes *passes)
{
    struct sorter *sightings = &passes->sightings;
    struct sorter_record record;
    for (struct row_cursor at = {.rows = passes->scan.rows}; row_cursor_next(&at);)
        if (at.row->is_known) /* a record without a path */
            sorter_add(sightings, BYTES_OF(at.row->known.inode), NULL, 0);
    sorter_seal(sightings);
    while (sorter_peek(sightings, &record)) {
        uint64_t inode;
        char *first = base_string(record.value);
        bool has_moved = false, is_copied = false;
        sorter_value_take(record.key, &inode, sizeof inode);
        for (; sorter_peek(sightings, &record) && slice_equal(record.key, BYTES_OF(inode));
             sorter_pop(sightings)) {
            is_copied = record.value.size == 0; /* such records were added last */
            has_moved =
                has_moved || (!is_copied && strcmp((const char *)record.value.data, first) != 0);
        }
        if (has_moved && !is_copied && !spill_has_failed()) {
            report_path(first, "was renamed each time that it was to be read; back up from a "
                               "snapshot (toystore config history on)");
            passes->copier->failures++;
        }
        free(first);
    }
}

static void catch_up(struct passes *passes)
{
    struct copier *copier = passes->copier;
    uint64_t until_ms = store_io_now_ms(copier->io) + CATCH_UP_MS;
    unsigned count = 1;
    note_outcome(passes);
    do {
        if (!copier_can_continue(copier) || copier->failures > 0)
            return;
        catch_up_pass(passes);
        count++;
    } while (passes->unsettled && (count < PASSES_MIN || store_io_now_ms(copier->io) < until_ms));
    if (passes->unsettled == NULL || !copier_can_continue(copier))
        return;
    report_never_copied(passes);
    progress_end(&copier->progress);
    fprintf(stderr,
            "toystore: names were still changing after %u passes, for example at %s; only a backup "
            "from a snapshot shows a single point in time\n",
            count, *passes->unsettled ? quote_name(passes->unsettled) : ".");
}

void passes_run(struct copier *copier, struct vfs_node *top)
{
    struct index empty = index_new(spill_space());
    struct passes passes = {
        .copier = copier, .top = top, .index = copier->index ? copier->index : &empty};
    path_sorter_init(&passes.deleted, spill_space(), PATHS_PARENTS_LAST);
    sorter_init(&passes.sightings, spill_space());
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
    sorter_clear(&passes.sightings);
    free(passes.unsettled);
}
