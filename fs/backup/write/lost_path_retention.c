/* Keeps lost files in a chain of backups; see lost_path_retention.h. A row has `is_candidate` set
 * while its path may be lost. */
#include "backup/write/lost_path_retention.h"

#include "backup/write/path_table_join.h"
#include "client/settings/snapshots.h"
#include "fs/core/store/json_report_decode.h"

#include <stdlib.h>

static bool is_older(const struct stamp *now, const struct stamp *known)
{
    return !S_ISDIR(now->mode) && (now->ctime_ns < known->ctime_ns ||
                                   (now->inode == known->inode && now->mtime_ns < known->mtime_ns));
}

/* A loss sets a file back in the snapshots too. */
static bool snapshot_has(struct store_io *snapshot, const char *directory, const char *path,
                         const struct stamp *stamp)
{
    struct reply reply = {0};
    char *whole = path_join(directory, path);
    vfs_stat(snapshot->vfs, (struct vfs_path){.text = whole}, reply_store, &reply);
    bool has = store_io_wait(snapshot, &reply) == 0 && reply.attr.st_ino == stamp->inode;
    struct stamp found = stamp_of(&reply.attr, 0);
    has = has && !is_older(&found, stamp);
    reply_clear(&reply);
    free(whole);
    return has;
}

static void clear_by_snapshot(struct copier *copier, struct row_table *rows, uint64_t time_us)
{
    struct store_io snapshot;
    store_io_open_at(&snapshot, copier->io->remote, time_us);
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);)
        if (at.row->is_candidate && !store_io_failed(&snapshot))
            at.row->is_candidate =
                !snapshot_has(&snapshot, copier->directory, at.path, &at.row->known);
    store_io_close(&snapshot);
}

/* Clears the candidates whose known version a snapshot has. Every path of the index existed at its
 * latest ctime, so the snapshots around that time are the most likely to have them. A wrong clock
 * only makes the chain keep more. */
static void clear_by_snapshots(struct copier *copier, struct row_table *rows)
{
    struct remote *remote = copier->io->remote;
    uint64_t at_us = remote_at_us(remote);
    int64_t latest_us = 0;
    bool has_candidates = false;
    size_t next = 0;
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);) {
        if (at.row->is_known && at.row->known.ctime_ns / 1000 > latest_us)
            latest_us = at.row->known.ctime_ns / 1000;
        has_candidates = has_candidates || at.row->is_candidate;
    }
    if (!has_candidates)
        return;
    remote_be_at(remote, 0);
    struct snapshots_report *report = snapshots_fetch(copier->client); /* the oldest first */
    size_t count = report != NULL ? report->moments.count : 0;
    while (next < count && report->moments.items[next].us < (uint64_t)latest_us)
        next++;
    for (size_t i = next - (next > 0); i < min_size(next + 2, count); i++)
        clear_by_snapshot(copier, rows, report->moments.items[i].us);
    report_free(report);
    remote_be_at(remote, at_us);
}

/* ---- missing paths ---- */

static void keep_with_directories(void *arg, struct row_cursor *at)
{
    struct row *row;
    (void)arg;
    for (size_t steps = 0; (row = row_cursor_above(at, steps)) != NULL && row_is_missing(row);
         steps++)
        row->known.is_kept = true;
}

static void keep_unexplained(struct copier *copier, struct row_table *rows)
{
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);)
        at.row->is_candidate = row_is_missing(at.row) && !at.row->known.is_kept;
    clear_by_snapshots(copier, rows);
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);) {
        if (at.row->is_candidate)
            keep_with_directories(NULL, &at);
        at.row->is_candidate = false;
    }
}

static const struct stamp *missing_path(const struct row *row)
{
    return row_is_missing(row) ? &row->known : NULL;
}

static const struct stamp *missing_and_set_back(const struct row *row)
{
    return row->known.is_set_back ? missing_path(row) : NULL;
}

static const struct stamp *listed_file(const struct row *row)
{
    return row->mark != ROW_UNLISTED && S_ISREG(row->seen.mode) ? &row->seen : NULL;
}

static const struct stamp *listed_candidate(const struct row *row)
{
    return row->is_candidate ? &row->seen : NULL;
}

static void add_candidate(void *arg, struct row_cursor *at)
{
    (void)arg;
    at->row->is_candidate = true;
}

struct loss_test {
    const struct lost_files *lost;
    const struct tree_scan *scan;
};

static void add_candidate_if_lost(void *arg, struct row_cursor *at)
{
    const struct loss_test *test = arg;
    struct reply parent = {0};
    if (!at->row->is_candidate && !store_io_failed(test->scan->io))
        at->row->is_candidate =
            tree_scan_open(test->scan, row_cursor_above(at, 1), &parent) < 0 ||
            lost_files_have(test->lost, test->scan->io, parent.node, path_last_name(at->path));
    reply_clear(&parent);
}

/* If a file was renamed after it was set back, or before its data was lost, the chain has its good
 * copy only under the former name. */
static void keep_former_names(const struct copier *copier, const struct tree_scan *scan)
{
    struct loss_test test = {copier->lost, scan};
    if (scan->set_back_count == 0 && lost_files_are_none(copier->lost))
        return;
    row_table_join(scan->rows, &(struct row_join){.offers = missing_and_set_back,
                                                  .seeks = listed_file,
                                                  .on_match = add_candidate});
    if (!lost_files_are_none(copier->lost))
        row_table_join(scan->rows, &(struct row_join){.offers = missing_path,
                                                      .seeks = listed_file,
                                                      .on_match = add_candidate_if_lost,
                                                      .arg = &test});
    row_table_join(scan->rows, &(struct row_join){.offers = listed_candidate,
                                                  .seeks = missing_path,
                                                  .on_match = keep_with_directories});
}

void kept_paths_mark(struct copier *copier, struct tree_scan *scan, bool has_new_loss)
{
    if (scan->errors > 0 || scan->replaced_count == 0)
        return;
    if (has_new_loss)
        keep_unexplained(copier, scan->rows);
    keep_former_names(copier, scan);
    for (struct row_cursor at = {.rows = scan->rows}; row_cursor_next(&at);) {
        at.row->is_candidate = false;
        if (row_is_missing(at.row) && at.row->known.is_kept)
            copy_note_lost(copier, at.path,
                           "is missing and may be lost, so it is not recorded as deleted");
    }
}

/* ---- files that were set back ---- */

static bool has_same_content(const struct stamp *a, const struct stamp *b)
{
    return a->inode == b->inode && a->size == b->size && a->mtime_ns == b->mtime_ns;
}

static const struct stamp *known_path(const struct row *row)
{
    return row->is_known ? &row->known : NULL;
}

static const struct stamp *candidate_of_other_inode(const struct row *row)
{
    return row->seen.inode != row->known.inode ? listed_candidate(row) : NULL;
}

static void clear_candidate(void *arg, struct row_cursor *at)
{
    (void)arg;
    at->row->is_candidate = false;
}

static void find_older_files(struct copier *copier, struct row_table *rows)
{
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);) {
        struct row *row = at.row;
        row->is_candidate = row->mark == ROW_UNCHANGED && row->is_known &&
                            !S_ISDIR(row->known.mode) && is_older(&row->seen, &row->known);
    }
    /* A directory that is renamed brings its files to other paths with their old times. */
    row_table_join(rows, &(struct row_join){.offers = known_path,
                                            .seeks = candidate_of_other_inode,
                                            .compares_content = true,
                                            .on_match = clear_candidate});
    clear_by_snapshots(copier, rows);
}

void kept_paths_mark_set_back(struct copier *copier, struct tree_scan *scan, bool has_new_loss)
{
    if (has_new_loss)
        find_older_files(copier, scan->rows);
    else if (scan->set_back_count == 0)
        return;
    for (struct row_cursor at = {.rows = scan->rows}; row_cursor_next(&at);) {
        struct row *row = at.row;
        bool stays_set_back = row->mark == ROW_UNCHANGED && row->is_known &&
                              row->known.is_set_back && has_same_content(&row->known, &row->seen) &&
                              row->known.content_version == row->seen.content_version;
        if (!row->is_candidate && !stays_set_back)
            continue;
        row->is_candidate = false;
        row->known = row->seen;
        row->known.is_set_back = true;
        row->mark = ROW_LOST;
        copy_note_lost(copier, at.path,
                       "was set back by a loss, so the chain keeps its later version; restore "
                       "that, or touch the file to back it up as it is");
    }
}
