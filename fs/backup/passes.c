/* Writes a directory tree into an archive; see passes.h. */
#include "backup/passes.h"

#include "base/quote.h"
#include "backup/bucket_export.h"
#include "backup/changes.h"
#include "backup/format.h"
#include "backup/increment_guard.h"
#include "backup/kept_paths.h"
#include "backup/omissions.h"

#include <stdlib.h>

/* A busy tree never settles. It gets at least PASSES_MIN passes, and more while they are quick. */
enum { PASSES_MIN = 3, CATCH_UP_MS = 4000 };

/* A file that was listed, but was gone when it was to be read. */
struct sighting {
    bool moved; /* it was listed under two paths, so it was renamed rather than deleted */
    char path[];
};

struct passes {
    struct copier *copier;
    struct vfs_node *top;
    struct map sightings; /* inode number -> struct sighting */
    uint64_t scanned_ms;  /* when the last scan ended */
    struct bucket_export buckets;
    char *unsettled; /* a path that changed in the last pass; NULL if none did */
};

static bool can_continue(const struct copier *copier)
{
    return !store_io_failed(copier->io) && copier->output->error == 0 &&
           copier->refusal == EXIT_DONE;
}

static void note_sighting(struct passes *passes, const struct scan_entry *entry)
{
    struct slice inode = slice_of(&entry->stamp.inode, sizeof entry->stamp.inode);
    struct sighting *sighting = map_get(&passes->sightings, inode);
    if (sighting) {
        sighting->moved |= strcmp(sighting->path, entry->path) != 0;
        return;
    }
    size_t size = strlen(entry->path) + 1;
    sighting = base_alloc(sizeof *sighting + size);
    memcpy(sighting->path, entry->path, size);
    map_put(&passes->sightings, inode, sighting);
}

static void finish_pass(struct passes *passes, struct scan *scan)
{
    const char *changed = NULL;
    for (size_t i = 0; i < scan->count; i++) {
        if (scan->entries[i].mark != SCAN_UNCHANGED && scan->entries[i].mark != SCAN_LOST)
            changed = scan->entries[i].path;
        if (scan->entries[i].mark == SCAN_VANISHED)
            note_sighting(passes, &scan->entries[i]);
    }
    free(passes->unsettled);
    passes->unsettled = changed ? base_string(slice_str(changed)) : NULL;
    passes->copier->failures += scan->errors;
    bucket_export_note(&passes->buckets, scan);
    scan_free(scan);
}

/* Counts omitted files as errors: the archive must neither replace a complete one, nor record the
 * files as deleted in an incremental backup. */
static void report_omissions(const struct copier *copier, struct scan *scan)
{
    struct remote *remote = copier->io->remote;
    if (!remote_is_past(remote) || store_io_failed(copier->io))
        return;
    scan->errors += omissions_report(remote, remote_at_us(remote), scan, "");
}

/* Lists the tree. A file that an earlier pass has found lost is not tried again. */
static void scan_pass(struct passes *passes, struct scan *scan, enum vfs_list_detail detail,
                      bool is_first)
{
    struct copier *copier = passes->copier;
    scan_tree_with_losses(scan, copier->io, passes->top, copier->lost, detail, is_first);
    passes->scanned_ms = store_io_now_ms(copier->io);
    for (size_t i = 0; i < scan->count && !lost_files_are_none(copier->lost); i++) {
        struct scan_entry *entry = &scan->entries[i];
        if (entry->mark == SCAN_LOST)
            copy_note_lost(copier, entry->path, NULL);
        else if (S_ISREG(entry->stamp.mode) && map_get(&copier->lacking, slice_str(entry->path)))
            entry->mark = SCAN_LOST;
    }
}

static void first_pass(struct passes *passes, struct index *index)
{
    struct copier *copier = passes->copier;
    struct scan scan;
    struct buf deleted = {0};
    bool needs_attributes = index->stamps.count > 0 || progress_is_shown();
    struct new_losses losses;
    scan_pass(passes, &scan, needs_attributes ? VFS_LIST_BRIEF : VFS_LIST_NAMES, true);
    report_omissions(copier, &scan);
    copier->refusal = increment_guard_check(copier->client, copier->directory, &scan, index,
                                            passes->buckets.before.stamps.count > 0, &losses);
    if (copier->refusal != EXIT_DONE) {
        copier->failures++; /* so that no version is listed as removed */
        scan_free(&scan);
        return;
    }
    if (index->stamps.count > 0 && scan.errors == 0)
        kept_paths_mark(copier, &scan, index, losses.may_take_names);
    passes->buckets.may_be_lost = losses.may_take_versions;
    settings_stamp(copier->settings, &scan, true);
    kept_paths_mark_set_back(copier, &scan, index, losses.may_set_back);
    changes_select_deleted(&scan, index, CHANGES_MISSING, &deleted);
    changes_mark(&scan, index);
    copy_list(copier, BACKUP_GONE, &deleted);
    bucket_export_removed(&passes->buckets, &scan);
    copy_changed(copier, &scan);
    finish_pass(passes, &scan);
}

static void catch_up_pass(struct passes *passes, struct index *index)
{
    struct copier *copier = passes->copier;
    struct scan scan;
    struct buf deleted = {0};
    /* After this wait, directory times show every rename that overlapped the previous scan. */
    uint64_t since_ms = store_io_now_ms(copier->io) - passes->scanned_ms;
    if (since_ms < directory_time_lag_ms)
        store_io_sleep(copier->io, directory_time_lag_ms - (unsigned)since_ms);
    scan_pass(passes, &scan, VFS_LIST_NAMES, false);
    settings_stamp(copier->settings, &scan, false);
    changes_select_deleted(&scan, index, CHANGES_IN_THE_WAY, &deleted);
    changes_mark(&scan, index);
    copy_list(copier, BACKUP_MOVED, &deleted);
    copy_changed(copier, &scan);
    if (can_continue(copier))
        changes_select_renamed(&scan, index, &deleted);
    copy_list(copier, BACKUP_MOVED, &deleted);
    finish_pass(passes, &scan);
}

/* Reports, and counts as a failure, each file that was seen under several names but that no pass
 * could copy. Such a file is known to exist, so the backup is incomplete. */
static void report_never_copied(struct passes *passes, const struct index *index)
{
    MAP_EACH(known, &index->stamps)
    {
        const struct stamp *stamp = known->value;
        free(map_remove(&passes->sightings, slice_of(&stamp->inode, sizeof stamp->inode)));
    }
    MAP_EACH(entry, &passes->sightings)
    {
        const struct sighting *sighting = entry->value;
        if (!sighting->moved)
            continue;
        report_path(sighting->path, "was renamed each time that it was to be read; back up from a "
                                    "snapshot (toystore config history on)");
        passes->copier->failures++;
    }
}

static void catch_up(struct passes *passes, struct index *index)
{
    struct copier *copier = passes->copier;
    uint64_t until_ms = store_io_now_ms(copier->io) + CATCH_UP_MS;
    unsigned count = 1;
    do {
        if (!can_continue(copier) || copier->failures > 0)
            return;
        catch_up_pass(passes, index);
        count++;
    } while (passes->unsettled && (count < PASSES_MIN || store_io_now_ms(copier->io) < until_ms));
    if (passes->unsettled == NULL || !can_continue(copier))
        return;
    report_never_copied(passes, index);
    progress_end(&copier->progress);
    fprintf(stderr,
            "toystore: names were still changing after %u passes, for example at %s; only a backup "
            "from a snapshot shows a single point in time\n",
            count, *passes->unsettled ? quote_name(passes->unsettled) : ".");
}

void passes_run(struct copier *copier, struct vfs_node *top)
{
    struct passes passes = {.copier = copier, .top = top};
    struct index empty = {0}, *given = copier->index, *index = given ? given : &empty;
    bool live = !remote_is_past(copier->io->remote);
    if (live)
        copier->index = index;
    bucket_export_begin(&passes.buckets, copier, index);
    first_pass(&passes, index);
    if (live)
        catch_up(&passes, index);
    bucket_export_finish(&passes.buckets, given);
    if (can_continue(copier))
        copy_lost_list(copier);
    progress_end(&copier->progress);
    copier->index = given;
    index_free(&empty);
    map_free_with_values(&passes.sightings);
    free(passes.unsettled);
}
