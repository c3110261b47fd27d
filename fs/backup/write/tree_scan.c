/* Merges a walk with the index; see tree_scan.h. */
#include "backup/write/tree_scan.h"

#include "client/settings/snapshot_omissions.h"
#include "client/overlay/mirror_overlay.h"
#include "client/spill_file.h"
#include "client/walks/blocking_tree_walk.h"
#include "fs/core/store/fs_priv.h"
#include "vfs/bucket_settings.h"
#include "vfs/vfs_handle.h"
#include "vfs/vfs_snapshot_exclusion.h"

/* The header of a directory's handle in scan->handles. The bytes of the handle follow. */
struct handle_header {
    struct vfs *vfs;
    size_t size;
};

struct scanner {
    struct tree_scan *scan;
    struct tree_scan_options options;
    struct walk walk;
    struct row_cursor old; /* cursor in the old table, at the first row not yet merged */
    struct buf handle;
    enum { SNAPSHOT_UNCHECKED, SNAPSHOT_COMPLETE, SNAPSHOT_AUTOMATIC } snapshot;
};

static void fail(struct scanner *scanner, const char *path, const char *why)
{
    scanner->scan->errors++;
    if (!store_io_failed(scanner->scan->io) && !spill_has_failed())
        report_path(path, why);
}

/* ---- the new table ---- */

static void append(struct tree_scan *scan, const char *path, const struct row *row)
{
    bool stays = row_is_present(row) && stamp_same_kind(&row->known, &row->seen) &&
                 (!S_ISDIR(row->seen.mode) || row->known.inode == row->seen.inode);
    scan->known_count += row->is_known;
    scan->replaced_count += row->is_known && !stays;
    scan->set_back_count += row->is_known && row->known.is_set_back;
    scan->bucket_count += row->is_bucket;
    row_table_append(scan->rows, path, row);
}

/* Returns the old table's current row with only its index entry, and frees the earlier rows. */
static struct row take_old_row(struct scanner *scanner)
{
    const struct row *old = scanner->old.row;
    struct row row = {0};
    if (old->is_known)
        row = (struct row){.known = old->known, .is_known = true, .stamp_state = old->stamp_state};
    row_cursor_discard_passed(&scanner->old);
    return row;
}

/* Copies to the new table the indexed rows before `path` (NULL: all) that the walk did not find. */
static void pass_unlisted(struct scanner *scanner, const char *path)
{
    struct row_cursor *old = &scanner->old;
    for (; old->row != NULL && (path == NULL || path_compare(old->path, path) < 0);
         row_cursor_next(old)) {
        bool was_bucket = old->row->is_bucket;
        struct row row = take_old_row(scanner);
        row.is_bucket = was_bucket;
        if (row.is_known)
            append(scanner->scan, old->path, &row);
    }
}

/* Returns a new row for the entry of `step`, with its scanned and any indexed attributes. */
static struct row begin_row(struct scanner *scanner, const struct walk_step *step)
{
    const struct vfs_entry *entry = step->entry;
    const struct lost_files *lost = scanner->options.lost;
    struct row row = {0};
    bool was_lost = false;
    pass_unlisted(scanner, step->path);
    if (scanner->old.row != NULL && strcmp(scanner->old.path, step->path) == 0) {
        was_lost = scanner->old.row->mark == ROW_LOST && lost && !lost_files_are_none(lost);
        row = take_old_row(scanner);
        row_cursor_next(&scanner->old);
    }
    row.seen = stamp_of(&entry->attr, step->depth > 0 ? entry->identity.content_version : 0);
    row.mark = was_lost && S_ISREG(row.seen.mode) ? ROW_LOST : ROW_UNCHANGED;
    return row;
}

/* ---- directories ---- */

/* Prints each topmost directory from which an automatic snapshot may omit files. These count as
 * errors: the archive must neither replace a complete one, nor record the files as deleted. A
 * mirror's receiver is read from a named snapshot, which has all files. */
static void report_omissions(struct scanner *scanner, const struct walk_step *step)
{
    const struct store_io *io = scanner->scan->io;
    const struct vfs_node *node = step->entry->node;
    if (!remote_is_past(io->remote) || overlay_part_of(io, node) != 0 ||
        !vfs_may_have_transient_files(node))
        return;
    *step->data = scanner; /* the directories in it are not topmost */
    if (scanner->snapshot == SNAPSHOT_UNCHECKED)
        scanner->snapshot = snapshot_is_complete(io->remote, remote_at_us(io->remote))
                                ? SNAPSHOT_COMPLETE
                                : SNAPSHOT_AUTOMATIC;
    if (step->parent_data == NULL && scanner->snapshot == SNAPSHOT_AUTOMATIC) {
        omissions_print(step->path);
        scanner->scan->errors++;
    }
}

static uint64_t keep_handle(struct scanner *scanner, const struct vfs_node *directory)
{
    struct scratch_array *handles = &scanner->scan->handles;
    uint64_t offset = handles->size;
    scanner->handle.size = 0;
    vfs_handle_of(directory, &scanner->handle);
    struct handle_header header = {vfs_of(directory), scanner->handle.size};
    scratch_append(spill_space(), handles, &header, sizeof header);
    scratch_append(spill_space(), handles, buf_slice(&scanner->handle).data, header.size);
    return offset;
}

static void enter_directory(struct scanner *scanner, const struct walk_step *step, struct row *row)
{
    const struct tree_scan_options *options = &scanner->options;
    const struct vfs_node *node = step->entry->node;
    struct directory_settings own = {0};
    row->is_directory = true;
    row->is_bucket = bucket_is_marked(node);
    row->handle = keep_handle(scanner, node);
    if (step->depth == 0)
        scanner->scan->top_is_stored = !op_none(&step->entry->identity.version);
    else if (options->settings != NULL)
        own = settings_of_node(options->settings, node);
    if (!directory_settings_are_empty(&own)) {
        row->seen.links = 1; /* otherwise 0 for a directory */
        row->mark = options->is_first_pass ? ROW_CHANGED : ROW_UNCHANGED;
    }
    if (options->is_first_pass)
        report_omissions(scanner, step);
}

static void leave_directory(struct scanner *scanner, const struct walk_step *step)
{
    const struct reply *failure = step->failure;
    if (failure == NULL || failure->error == -ENOENT) /* a removed directory is empty */
        return;
    fail(scanner, step->path, failure->why);
    if (step->depth == 0 && failure->status != TOYSTORE_IO &&
        (failure->error == -EIO || failure->error == -ETIMEDOUT))
        store_io_give_up(scanner->scan->io); /* nothing at all can be read */
}

/* ---- the walk ---- */

static bool is_lost(const struct scanner *scanner, const struct walk_step *step)
{
    const struct lost_files *lost = scanner->options.lost;
    struct store_io *io = scanner->scan->io;
    if (lost == NULL || step->depth == 0)
        return false;
    if (step->failure != NULL)
        return lost_files_have_name(lost, io, step->parent, step->entry->name, step->failure);
    return lost_files_list_record(lost, &step->entry->identity.file) &&
           lost_files_have(lost, io, step->parent, step->entry->name);
}

static void add_entry(struct scanner *scanner, const struct walk_step *step)
{
    bool lost = is_lost(scanner, step);
    if (!lost && step->failure != NULL && (step->failure->error != -ENOENT || step->depth == 0)) {
        fail(scanner, step->path, step->failure->why);
        return;
    }
    if (!lost && S_ISSOCK(step->entry->attr.st_mode)) {
        if (scanner->options.is_first_pass)
            report_path(step->path, "socket skipped: the tar format cannot hold it");
        return;
    }
    struct row row = begin_row(scanner, step);
    if (lost || step->failure != NULL)
        row.mark = lost ? ROW_LOST : ROW_VANISHED;
    if (step->event == WALK_ENTER && lost)
        walker_skip(scanner->walk.walker);
    else if (step->event == WALK_ENTER)
        enter_directory(scanner, step, &row);
    append(scanner->scan, step->path, &row);
}

void tree_scan_run(struct tree_scan *scan, struct store_io *io, struct vfs_node *top,
                   struct row_table *rows, struct tree_scan_options options)
{
    struct row_table old = *rows;
    struct scanner scanner = {.scan = scan, .options = options, .old.rows = &old};
    const struct walk_step *step;
    *rows = (struct row_table){.scratch = spill_space()};
    *scan = (struct tree_scan){.io = io, .rows = rows, .detail = options.detail};
    row_cursor_next(&scanner.old);
    walk_begin(&scanner.walk, io, (struct vfs_path){.at = top},
               (struct walk_options){.detail = options.detail, .sort_space = spill_space()});
    while (!spill_has_failed() && (step = walk_next(&scanner.walk)) != NULL) {
        if (step->event == WALK_LEAVE)
            leave_directory(&scanner, step);
        else
            add_entry(&scanner, step);
    }
    walk_end(&scanner.walk);
    pass_unlisted(&scanner, NULL);
    scan->errors += scan->errors == 0 && (store_io_failed(io) || spill_has_failed());
    buf_free(&scanner.handle);
    row_table_free(&old);
}

int tree_scan_open(const struct tree_scan *scan, const struct row *row, struct reply *reply)
{
    struct handle_header header;
    struct buf handle = {0};
    assert(row->is_directory);
    scratch_read(spill_space(), &scan->handles, row->handle, &header, sizeof header);
    scratch_read_buf(spill_space(), &scan->handles, row->handle + sizeof header, header.size,
                     &handle);
    if (spill_has_failed())
        reply_store(reply, &(struct vfs_result){.error = -ECANCELED, .why = "not read"});
    else
        vfs_stat_handle(header.vfs, buf_slice(&handle), reply_store, reply);
    buf_free(&handle);
    return store_io_wait(scan->io, reply);
}

void tree_scan_free(struct tree_scan *scan)
{
    scratch_array_free(spill_space(), &scan->handles);
    *scan = (struct tree_scan){0};
}
