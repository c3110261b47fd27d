/* Copies entries from the store into an archive; see files_to_archive.h. */
#include "backup/write/files_to_archive.h"

#include "backup/format/acl_text.h"
#include "backup/write/copy_queue.h"
#include "backup/format/format.h"
#include "backup/format/etag_comment.h"
#include "client/connection/cluster_version.h"
#include "client/overlay/mirror_overlay.h"
#include "client/spill_file.h"

#include "vfs/tar_pax_header.h"
#include "vfs/vfs_content_fingerprint.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>
#include <unistd.h>

enum { READ_SIZE = 1 << 20, ATTEMPTS_MAX = 3 };
enum { ERROR_LOST = -ENOTRECOVERABLE }; /* a chunk is, and that is acknowledged */

struct pass {
    struct copier *copier;
    struct store_io *io;
    struct tree_scan *scan;
    /* Inode number and overlay_part_of() -> stamp and path of the member that hard links refer
     * to. */
    struct scratch_map links;
    uint8_t *buffer;
    char *vanished;    /* path of the last directory that vanished during the copy, or NULL */
    struct reply call; /* the last call, which has the cause of an error */
    bool was_open;     /* true if the current attempt has opened its file */
};

bool copier_can_continue(const struct copier *copier)
{
    return !store_io_failed(copier->io) && copier->output->error == 0 &&
           copier->refusal == EXIT_DONE && !spill_has_failed();
}

static int wait_for_call(struct pass *pass)
{
    return store_io_wait(pass->io, &pass->call);
}

static struct reply *next_call(struct pass *pass)
{
    reply_clear(&pass->call);
    return &pass->call;
}

static void write_zeros(struct tar_output *output, uint64_t count)
{
    static const uint8_t zeros[TAR_OUTPUT_BLOCK];
    for (; count > 0 && output->error == 0; count -= min_u64(count, sizeof zeros))
        tar_output_write(output, slice_of(zeros, (size_t)min_u64(count, sizeof zeros)));
}

static void write_header(struct tar_output *output, const struct pax_entry *member)
{
    struct buf header = {0};
    pax_begin(&header, member);
    tar_output_write(output, buf_slice(&header));
    buf_free(&header);
}

void copy_notice(struct copier *copier)
{
    struct pax_entry member = {.path = BACKUP_NOTICE, .attr.st_mode = S_IFREG | 0600};
    struct buf comment = {0};
    directory_settings_encode_unreadable(&comment);
    pax_comment(&member.records, buf_slice(&comment));
    write_header(copier->output, &member);
    buf_free(&member.records);
    buf_free(&comment);
}

static void write_private_header(struct tar_output *output, const char *name, uint64_t size)
{
    write_header(output,
                 &(struct pax_entry){.path = name,
                                     .attr = {.st_mode = S_IFREG | 0600, .st_size = (off_t)size}});
}

void copy_contents_as(struct copier *copier, const char *name, struct buf *contents)
{
    if (contents->size > 0 && !spill_has_failed()) {
        write_private_header(copier->output, name, contents->size);
        tar_output_write(copier->output, buf_slice(contents));
        write_zeros(copier->output, -contents->size % PAX_BLOCK);
    }
    buf_free(contents);
    *contents = (struct buf){0};
}

/* Archives a list of paths. If the temporary file fails meanwhile, the archive ends inside the
 * list, so no restore uses it. */
void copy_paths(struct copier *copier, const char *name, struct path_sorter *list)
{
    if (list->list_size > 0 && !spill_has_failed()) {
        write_private_header(copier->output, name, list->list_size);
        while (path_sorter_next(list))
            tar_output_write(copier->output, slice_of(list->path, strlen(list->path) + 1));
        write_zeros(copier->output, spill_has_failed() ? 0 : -list->list_size % PAX_BLOCK);
    }
    path_sorter_clear(list);
}

void copy_note_lost(struct copier *copier, const char *path, const char *why)
{
    if (path_map_has(&copier->lacking, path) || spill_has_failed())
        return;
    path_map_add(&copier->lacking, path);
    report_path(path,
                why != NULL ? why : "left out, because it is lost (the loss is acknowledged)");
}

void copy_lost_list(struct copier *copier)
{
    bool is_known = cluster_allows(copier->client, PROTOCOL_LOST_LIST);
    struct path_sorter list;
    path_map_sort(&copier->lacking, PATHS_PARENTS_FIRST, &list);
    copy_paths(copier, is_known ? BACKUP_LOST : BACKUP_NOTICE, &list);
}

/* ---- the contents of a regular file ---- */

/* Advances *offset to the next data or hole, or to `end` if there is none. */
static int seek(struct pass *pass, struct vfs_file *file, int whence, uint64_t end,
                uint64_t *offset)
{
    if (*offset >= end)
        return 0;
    vfs_seek(file, *offset, whence, reply_store, next_call(pass));
    int error = wait_for_call(pass);
    *offset = error == 0 ? min_u64(pass->call.size, end) : end;
    return error == -ENXIO ? 0 : error;
}

/* Appends a `struct pax_piece` for each range of data. The last one ends where the file does, and
 * is empty if the file ends with a hole. The others are extended to whole blocks, because GNU tar
 * expects each piece to start in a new block of the archive, and other readers do not. */
static int find_pieces(struct pass *pass, struct vfs_file *file, uint64_t end, struct buf *pieces)
{
    uint64_t at = 0;
    int error;
    do {
        error = seek(pass, file, SEEK_DATA, end, &at);
        struct pax_piece piece = {.offset = at};
        if (error == 0)
            error = seek(pass, file, SEEK_HOLE, end, &at);
        uint64_t blocks = (at - piece.offset + PAX_BLOCK - 1) / PAX_BLOCK;
        at = min_u64(piece.offset + blocks * PAX_BLOCK, end);
        piece.size = at - piece.offset;
        if (error == 0 && piece.size == 0 && at < end)
            error = -ESTALE; /* data that is also a hole: these were two versions */
        buf_append(pieces, &piece, sizeof piece);
    } while (error == 0 && at < end);
    return error;
}

static int copy_piece(struct pass *pass, struct vfs_file *file, struct pax_piece piece)
{
    struct copier *copier = pass->copier;
    while (piece.size > 0 && copier->output->error == 0) {
        size_t size = (size_t)min_u64(READ_SIZE, piece.size);
        vfs_read(file, piece.offset, pass->buffer, size, reply_store, next_call(pass));
        int error = wait_for_call(pass);
        if (error < 0 || pass->call.size != size)
            return error < 0 ? error : -ESTALE;
        tar_output_write(copier->output, slice_of(pass->buffer, size));
        piece.offset += size;
        piece.size -= size;
        copier->progress.done_bytes += size;
        progress_update(&copier->progress);
    }
    return 0;
}

static int copy_contents(struct pass *pass, struct vfs_file *file, struct pax_entry *member)
{
    struct tar_output *output = pass->copier->output;
    uint64_t size = (uint64_t)member->attr.st_size, stored = 0;
    struct buf found = {0};
    int error = find_pieces(pass, file, size, &found);
    struct pax_piece *pieces = base_copy(buf_slice(&found).data, found.size);
    size_t count = found.size / sizeof *pieces;
    buf_free(&found);
    if (error == 0) {
        member->pieces = pieces[0].size < size ? pieces : NULL;
        member->piece_count = count;
        write_header(output, member);
        uint64_t start = tar_output_position(output);
        for (size_t i = 0; i < count; i++) {
            stored += pieces[i].size;
            error = error < 0 ? error : copy_piece(pass, file, pieces[i]);
        }
        /* The header has promised this many bytes, unless the caller can take it back. */
        if (error == 0 || (!tar_output_can_truncate(output) && !store_io_failed(pass->io)))
            write_zeros(output, start + stored + -stored % PAX_BLOCK - tar_output_position(output));
    }
    member->pieces = NULL;
    free(pieces);
    return error;
}

int copy_open_file(struct copier *copier, const char *name, struct vfs_file *file, uint64_t size,
                   struct reply *cause)
{
    struct pass pass = {
        .copier = copier, .io = copier->io, .buffer = base_alloc(min_u64(size + 1, READ_SIZE))};
    struct pax_entry member = {.path = name,
                               .attr = {.st_mode = S_IFREG | 0600, .st_size = (off_t)size}};
    uint64_t start = tar_output_position(copier->output);
    int error = copy_contents(&pass, file, &member);
    if (error < 0 && tar_output_can_truncate(copier->output))
        tar_output_truncate(copier->output, start);
    reply_clear(cause);
    *cause = pass.call;
    free(pass.buffer);
    return error;
}

/* ---- one member ---- */

static int add_xattrs(struct pass *pass, struct vfs_path file, struct buf *records)
{
    vfs_xattrs(vfs_of(file.at), file, reply_store, next_call(pass));
    int error = wait_for_call(pass);
    for (size_t i = 0; error == 0 && i < pass->call.count; i++) {
        const struct vfs_xattr *xattr = &pass->call.xattrs[i];
        struct buf text = {0};
        pax_xattr(records, xattr->name, xattr->value);
        if (acl_to_text(xattr->name, xattr->value, &text))
            pax_acl(records, acl_is_default(xattr->name), buf_slice(&text));
        buf_free(&text);
    }
    return error;
}

static char *member_name(const char *path)
{
    if (*path == '\0')
        return base_string(slice_str("./"));
    return path_join(path_is_within(path, BACKUP_RESERVED) ? "." : "", path);
}

static int copy_member(struct pass *pass, const char *path, struct vfs_node *node,
                       const struct stat *attr)
{
    struct vfs *vfs = vfs_of(node);
    struct vfs_path self = {.at = node};
    char *name = member_name(path);
    struct pax_entry member = {.path = name, .attr = *attr};
    int error = add_xattrs(pass, self, &member.records);
    if (S_ISDIR(attr->st_mode) && *path) /* those of the top directory are in the label */
        settings_record(pass->copier->settings, node, &member.records);
    if (error == 0 && S_ISREG(attr->st_mode)) {
        vfs_open(vfs, self, reply_store, next_call(pass));
        if ((error = wait_for_call(pass)) == 0) {
            struct vfs_file *file = pass->call.file;
            pass->was_open = true;
            member.attr = pass->call.attr;
            origin_record(vfs_origin(file), &member.records);
            /* First, because a pipe cannot take a partial copy back. */
            error = lost_files_have_data(pass->copier->lost, pass->io, file)
                        ? ERROR_LOST
                        : copy_contents(pass, file, &member);
            if (pass->io->state != STORE_IO_DISCONNECTED)
                vfs_close(file);
        }
    } else if (error == 0) {
        if (S_ISLNK(attr->st_mode)) {
            vfs_readlink(vfs, self, reply_store, next_call(pass));
            error = wait_for_call(pass);
            member.target = pass->call.text ? pass->call.text : "";
        }
        if (error == 0)
            write_header(pass->copier->output, &member);
    }
    buf_free(&member.records);
    free(name);
    return error;
}

static void write_hard_link(struct pass *pass, struct copy_entry *entry, struct slice first)
{
    char *first_path =
        base_string(sorter_value_take(first, &entry->row.seen, sizeof(struct stamp)));
    char *name = member_name(entry->path), *target = member_name(first_path);
    write_header(pass->copier->output,
                 &(struct pax_entry){
                     .path = name, .target = target, .linked = true, .attr = entry->found.attr});
    free(target);
    free(name);
    free(first_path);
}

/* Makes one attempt to archive a file that is not a directory. Writes only a hard link member if
 * this pass has already copied the file under another name. Returns 0 or a negative errno. */
static int copy_file_once(struct pass *pass, struct copy_entry *entry)
{
    const struct reply *found = &entry->found;
    uint64_t inode[] = {found->attr.st_ino, overlay_part_of(pass->io, found->node)};
    bool has_links = found->attr.st_nlink > 1;
    struct slice first;
    if (has_links && scratch_map_get(&pass->links, BYTES_OF(inode), &first)) {
        write_hard_link(pass, entry, first);
        return 0;
    }
    struct stamp stamp = stamp_of(&found->attr, vfs_node_identity(found->node).content_version);
    int error = copy_member(pass, entry->path, found->node, &found->attr);
    if (error == 0)
        entry->row.seen = stamp;
    if (error == 0 && has_links) {
        struct buf link = {0};
        buf_append(&link, &stamp, sizeof stamp);
        buf_append(&link, entry->path, strlen(entry->path));
        scratch_map_put(&pass->links, BYTES_OF(inode), buf_slice(&link));
        buf_free(&link);
    }
    return error;
}

static void copy_failed(struct pass *pass, const char *path, const char *why)
{
    pass->copier->failures++;
    if (!store_io_failed(pass->io))
        report_path(path, why);
}

/* Returns true if the copy of `entry` has failed because of acknowledged data loss. A file that
 * could be opened has not lost its metadata. */
static bool is_lost(struct pass *pass, const struct copy_entry *entry, int error,
                    const struct reply *cause)
{
    return error == ERROR_LOST ||
           (!pass->was_open && lost_files_have_name(pass->copier->lost, pass->io, entry->parent,
                                                    path_last_name(entry->path), cause));
}

static bool is_torn(struct pass *pass, const struct reply *found)
{
    if (found->error < 0)
        return false;
    struct toystore_op file = vfs_node_identity(found->node).file;
    return lost_files_have_torn(pass->copier->lost, pass->io, &file);
}

/* Copies a file that is not a directory into the archive, with up to ATTEMPTS_MAX attempts if it
 * changes meanwhile. Returns true if the file was copied; otherwise marks it as vanished or lost,
 * or reports the failure. */
static bool copy_file(struct pass *pass, struct copy_entry *entry)
{
    struct reply *found = &entry->found;
    struct tar_output *output = pass->copier->output;
    uint64_t start = tar_output_position(output);
    for (unsigned attempt = 1;; attempt++) {
        bool partial_copy_stays = tar_output_position(output) != start;
        pass->was_open = false;
        int error = store_io_wait(pass->io, found);
        if (error == -ENOENT ||
            (error == 0 && (S_ISDIR(found->attr.st_mode) || S_ISSOCK(found->attr.st_mode)))) {
            entry->row.mark = ROW_VANISHED;
            if (partial_copy_stays)
                copy_failed(pass, entry->path,
                            "removed while it was being read; the archive has "
                            "an incomplete copy");
            return false;
        }
        const struct reply *cause = error < 0 ? found : &pass->call;
        if (error == 0 && (error = copy_file_once(pass, entry)) == 0) {
            if (partial_copy_stays)
                report_path(entry->path, "changed while it was being read, and was read again; "
                                         "its last copy in the archive is the complete one");
            return true;
        }
        if (tar_output_can_truncate(output))
            tar_output_truncate(output, start);
        if (tar_output_position(output) == start && is_lost(pass, entry, error, cause)) {
            entry->row.mark = ROW_LOST;
            copy_note_lost(pass->copier, entry->path,
                           is_torn(pass, found)
                               ? "left out, because a power cut has torn it before "
                                 "any fsync"
                               : NULL);
            return false;
        }
        bool changed = error == -ESTALE || error == -ENOENT;
        if (!changed || attempt == ATTEMPTS_MAX || store_io_failed(pass->io)) {
            bool live = !remote_is_past(pass->io->remote);
            copy_failed(pass, entry->path,
                        changed && live ? "changed each time that it was read; back up from a "
                                          "snapshot (toystore config history on)"
                        : cause->why    ? cause->why
                                        : strerror(-error));
            return false;
        }
        copy_entry_look_up(entry);
    }
}

/* Writes the archive member of the directory itself, without its entries. Returns true if the
 * member was written or is not needed; otherwise marks it as vanished or reports the failure. */
static bool copy_directory(struct pass *pass, struct copy_entry *entry)
{
    const struct reply *found = &entry->found;
    int error = found->error;
    if (error == 0 && (*entry->path != '\0' || pass->scan->top_is_stored))
        error = copy_member(pass, entry->path, found->node, &found->attr);
    if (error == -ENOENT ||
        (found->error == 0 && error == -ESTALE && !remote_is_past(pass->io->remote))) {
        entry->row.mark = ROW_VANISHED;
        free(pass->vanished);
        pass->vanished = base_string(slice_str(entry->path));
    } else if (error < 0) {
        copy_failed(pass, entry->path, found->error < 0 ? found->why : pass->call.why);
    }
    return error == 0;
}

/* ---- all of them ---- */

static void copy_one(struct pass *pass, struct copy_entry *entry)
{
    struct copier *copier = pass->copier;
    struct row *row = &entry->row;
    struct progress *progress = &copier->progress;
    uint64_t expected_bytes = row->seen.size, earlier_bytes = progress->done_bytes;
    if (pass->vanished != NULL && path_is_within(entry->path, pass->vanished)) {
        row->mark = ROW_VANISHED;
    } else if (row->is_directory ? copy_directory(pass, entry) : copy_file(pass, entry)) {
        row->known = row->seen;
        row->is_known = true;
        row->stamp_state = ROW_STAMP_COPIED;
        store_io_note_progress(pass->io);
        progress->files += !row->is_directory;
    }
    /* Holes and further hard links take no bytes, and the file may have changed since the scan. */
    progress_skip(progress, expected_bytes);
    progress->total_bytes += progress->done_bytes - earlier_bytes;
    progress_update(progress);
    /* Later scans have only names, and would not notice the change if the file came back. */
    if (row->mark == ROW_VANISHED && !row->is_directory && row->stamp_state != ROW_STAMP_COPIED)
        row->stamp_state = ROW_STAMP_OUTDATED;
    copier->vanished += row->mark == ROW_VANISHED;
    row_table_store(pass->scan->rows, entry->position, row);
}

void copy_changed(struct copier *copier, struct tree_scan *scan)
{
    struct pass pass = {.copier = copier,
                        .io = copier->io,
                        .scan = scan,
                        .links.scratch = spill_space(),
                        .buffer = base_alloc(READ_SIZE)};
    struct copy_queue queue = {.scan = scan, .cursor.rows = scan->rows};
    struct copy_entry *entry;
    if (progress_is_shown())
        for (struct row_cursor at = {.rows = scan->rows}; row_cursor_next(&at);)
            copier->progress.total_bytes += at.row->mark == ROW_CHANGED ? at.row->seen.size : 0;
    while (copier_can_continue(copier) && (entry = copy_queue_next(&queue)) != NULL)
        if (copier_can_continue(copier))
            copy_one(&pass, entry);
    copier->vanished += queue.vanished;
    copy_queue_end(&queue);
    reply_clear(&pass.call);
    scratch_map_free(&pass.links);
    free(pass.vanished);
    free(pass.buffer);
}
