/* backup: a tree as a tar stream, while the cluster works. Each file is as it was when it was
 * opened; names that come or go meanwhile may be missing.
 *
 * Enters from toystore.c; leaves to tree.h, and by pax.h and output.h to the archive. */
#include "cli/backup.h"

#include "cli/backup/acl_text.h"
#include "cli/cli.h"
#include "cli/output.h"
#include "cli/backup/index.h"
#include "cli/backup/walk.h"

#include "base/map.h"
#include "rules/key.h"
#include "store/keys.h"
#include "transfer/pax.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { PIECE = 1 << 20 };

struct backup {
    struct tree tree;
    struct output output;
    struct map linked; /* inode number -> the path that it was written with, owned */
    struct tree_progress progress;
    unsigned failures;
    bool incremental; /* what the last backup has seen, and this one */
    struct stamps before, now;
    const char *only; /* this name of the top; NULL: all */
};

/* ---- one entry ---- */

static void complain(struct backup *backup, const char *path, const char *why)
{
    fprintf(stderr, "toystore: %s: %s\n", path, why);
    backup->failures++;
}

/* -EPIPE: it is of no use to go on. */
static int write_out(struct backup *backup, struct slice bytes)
{
    return output_write(&backup->output, bytes) < 0 ? -EPIPE : 0;
}

/* Names, each closed by a NUL; then the value of each. */
static int add_xattrs(struct tree *tree, uint64_t node, struct buf *records)
{
    fs_listxattr(tree->fs, node, tree_keep, tree);
    int error = tree_wait(tree);
    if (error < 0 || tree->size == 0)
        return error;
    size_t size = tree->size;
    char *names = base_string(slice_of(tree->bytes, size));
    for (const char *name = names; error == 0 && name < names + size; name += strlen(name) + 1) {
        fs_getxattr(tree->fs, node, name, tree_keep, tree);
        error = tree_wait(tree);
        struct buf text = {0};
        if (error == 0)
            pax_xattr(records, name, slice_of(tree->bytes, tree->size));
        if (error == 0 && acl_to_text(name, slice_of(tree->bytes, tree->size), &text))
            pax_acl(records, acl_is_default(name), buf_slice(&text));
        buf_free(&text);
    }
    free(names);
    return error;
}

/* The next byte at or behind `offset` that is data, or in a hole; the end where there is none. */
static int seek(struct tree *tree, uint64_t handle, int whence, uint64_t end, uint64_t *offset)
{
    if (*offset >= end)
        return 0;
    fs_seek(tree->fs, handle, *offset, whence, tree_keep, tree);
    int error = tree_wait(tree);
    *offset = error == 0 ? tree->answer.offset : end;
    return error == -ENXIO ? 0 : error;
}

/* The last piece ends where the file does, if need be with no bytes. */
static int find_pieces(struct tree *tree, uint64_t handle, uint64_t end, struct pax_piece **ret,
                       size_t *ret_count)
{
    struct pax_piece *pieces = NULL;
    size_t count = 0, capacity = 0;
    uint64_t at = 0;
    int error = 0;
    do {
        if (count == capacity) {
            capacity = capacity ? 2 * capacity : 4;
            pieces = base_realloc(pieces, capacity * sizeof *pieces);
        }
        error = seek(tree, handle, SEEK_DATA, end, &at);
        pieces[count].offset = at;
        if (error == 0)
            error = seek(tree, handle, SEEK_HOLE, end, &at);
        pieces[count].size = at - pieces[count].offset;
        if (error == 0 && pieces[count].size == 0 && at < end)
            error = -EIO; /* data that is a hole */
        count++;
    } while (error == 0 && at < end);
    *ret = pieces;
    *ret_count = count;
    return error;
}

/* A header promises so many bytes: what cannot be read is filled with zeros, and told. What is to
 * come back has no such files. */
static int write_piece(struct backup *backup, const char *path, uint64_t handle,
                       struct pax_piece piece)
{
    static const uint8_t zeros[4096];
    struct tree *tree = &backup->tree;
    int error = 0;
    while (error == 0 && piece.size > 0) {
        fs_read(tree->fs, handle, piece.offset, (size_t)min_u64(PIECE, piece.size), tree_keep,
                tree);
        error = tree_wait(tree);
        if (error < 0 || tree->size == 0)
            break;
        error = write_out(backup, slice_of(tree->bytes, tree->size));
        piece.offset += tree->size;
        piece.size -= tree->size;
        backup->progress.done += tree->size;
        tree_progress(&backup->progress, false);
    }
    if (error == -EPIPE)
        return error;
    if (piece.size > 0 && backup->only)
        return error < 0 ? error : -EIO;
    if (piece.size > 0)
        complain(backup, path, error < 0 ? strerror(-error) : "became shorter while it was read");
    for (error = 0; error == 0 && piece.size > 0; piece.size -= min_u64(sizeof zeros, piece.size))
        error = write_out(backup, slice_of(zeros, (size_t)min_u64(sizeof zeros, piece.size)));
    return error;
}

static int write_header(struct backup *backup, const struct pax_entry *entry)
{
    struct buf header = {0};
    pax_begin(&header, entry);
    int error = write_out(backup, buf_slice(&header));
    buf_free(&header);
    return error;
}

static int write_content(struct backup *backup, uint64_t handle, struct pax_entry *entry)
{
    static const uint8_t zeros[PAX_BLOCK];
    uint64_t size = (uint64_t)entry->attr.st_size, written = 0;
    struct pax_piece *pieces;
    size_t count;
    int error = find_pieces(&backup->tree, handle, size, &pieces, &count);
    if (error == 0 && pieces[0].size < size) {
        entry->pieces = pieces;
        entry->piece_count = count;
    }
    if (error == 0)
        error = write_header(backup, entry);
    for (size_t i = 0; error == 0 && i < count; i++) {
        error = write_piece(backup, entry->path, handle, pieces[i]);
        written += pieces[i].size;
    }
    free(pieces);
    return error < 0 ? error : write_out(backup, slice_of(zeros, -written % PAX_BLOCK));
}

/* The size is that of what the handle shows. */
static int write_file(struct backup *backup, uint64_t node, struct pax_entry *entry)
{
    struct tree *tree = &backup->tree;
    fs_open(tree->fs, node, O_RDONLY, tree_caller, tree_keep, tree);
    int error = tree_wait(tree);
    if (error < 0)
        return error;
    uint64_t handle = tree->answer.handle;
    fs_getattr(tree->fs, node, handle, tree_keep, tree);
    error = tree_wait(tree);
    if (error == 0) {
        entry->attr = tree->answer.attr;
        error = write_content(backup, handle, entry);
    }
    fs_release(tree->fs, handle, tree_keep, tree);
    tree_wait(tree);
    return error;
}

static int write_link(struct backup *backup, uint64_t node, struct pax_entry *entry)
{
    struct tree *tree = &backup->tree;
    fs_readlink(tree->fs, node, tree_keep, tree);
    int error = tree_wait(tree);
    if (error < 0)
        return error;
    char *target = base_string(slice_of(tree->bytes, tree->size));
    entry->target = target;
    error = write_header(backup, entry);
    free(target);
    return error;
}

/* The second name of a file refers to the first. *attr becomes what was written. -EPIPE: it is of
 * no use to go on. */
static int write_entry(struct backup *backup, uint64_t node, struct stat *attr, const char *path)
{
    struct slice number = slice_of(&attr->st_ino, sizeof attr->st_ino);
    bool has_names = attr->st_nlink > 1 && !S_ISDIR(attr->st_mode);
    struct pax_entry entry = {.path = path, .attr = *attr};
    entry.target = has_names ? map_get(&backup->linked, number) : NULL;
    entry.linked = entry.target != NULL;
    if (S_ISSOCK(attr->st_mode)) {
        fprintf(stderr, "toystore: %s: is a socket, which no tar file can have\n", path);
        return 0;
    }
    int error = entry.linked ? 0 : add_xattrs(&backup->tree, node, &entry.records);
    if (error == 0 && !entry.linked && S_ISREG(attr->st_mode))
        error = write_file(backup, node, &entry);
    else if (error == 0 && !entry.linked && S_ISLNK(attr->st_mode))
        error = write_link(backup, node, &entry);
    else if (error == 0)
        error = write_header(backup, &entry);
    if (error == 0 && has_names && !entry.linked)
        map_put(&backup->linked, number, base_string(slice_str(path)));
    buf_free(&entry.records);
    backup->progress.files++;
    *attr = entry.attr;
    return error;
}

/* ---- what has changed ---- */

static bool is_unchanged(const struct backup *backup, const char *path, const struct stat *attr)
{
    const struct stamp *was = stamps_get(&backup->before, path);
    struct stamp is = stamp_of(attr);
    return was && stamp_equal(was, &is);
}

/* That it is there; what it is like is noted once it is written. */
static void note_name(struct backup *backup, const char *path, const struct stat *attr)
{
    if (backup->incremental)
        stamps_put(&backup->now, path, (struct stamp){.mode = attr->st_mode});
}

static void note_written(struct backup *backup, const char *path, const struct stat *attr)
{
    if (backup->incremental)
        stamps_put(&backup->now, path, stamp_of(attr));
}

/* Comes first, since other things may stand there now. */
static int write_gone(struct backup *backup)
{
    static const uint8_t zeros[PAX_BLOCK];
    struct buf gone = {0};
    stamps_gone(&backup->before, &backup->now, &gone);
    struct pax_entry entry = {.path = BACKUP_GONE,
                              .attr = {.st_mode = S_IFREG | 0600, .st_size = (off_t)gone.size}};
    int error = gone.size == 0 ? 0 : write_header(backup, &entry);
    if (error == 0 && gone.size > 0)
        error = write_out(backup, buf_slice(&gone));
    if (error == 0)
        error = write_out(backup, slice_of(zeros, -gone.size % PAX_BLOCK));
    buf_free(&gone);
    return error;
}

/* ---- all of them ---- */

static int write_below(struct backup *backup, uint64_t directory, const char *path, bool counts);

static int write_one(struct backup *backup, struct walk *walk, size_t at, const char *path,
                     bool counts)
{
    struct tree *tree = &backup->tree;
    uint64_t node;
    struct stat attr;
    int error = walk_look(walk, at, &node, &attr);
    if (error == -ENOENT) /* it went meanwhile */
        return 0;
    bool unchanged = error == 0 && backup->incremental && is_unchanged(backup, path, &attr);
    bool directory = error == 0 && S_ISDIR(attr.st_mode);
    if (error == 0 && counts) {
        backup->progress.all += S_ISREG(attr.st_mode) && !unchanged ? (uint64_t)attr.st_size : 0;
        note_name(backup, path, &attr);
    } else if (error == 0) {
        uint64_t end = output_end(&backup->output);
        error = unchanged ? 0 : write_entry(backup, node, &attr, path);
        if (error == 0)
            note_written(backup, path, &attr);
        else if (backup->only && error != -EPIPE)
            output_cut(&backup->output, end);
    }
    if (error == 0)
        tree->unanswered = 0;
    if (error == 0 && directory)
        error = write_below(backup, node, path, counts);
    if (node && !tree->lost)
        fs_forget(tree->fs, node, 1);
    if (error < 0 && error != -EPIPE && !counts)
        complain(backup, path, strerror(-error));
    return error == -EPIPE ? error : 0;
}

static int write_below(struct backup *backup, uint64_t directory, const char *path, bool counts)
{
    struct walk walk;
    int error = walk_begin(&walk, &backup->tree, directory);
    for (size_t i = 0; error == 0 && i < walk.count; i++) {
        char *below = NULL;
        if (asprintf(&below, "%s%s%s", path, *path ? "/" : "", walk.names[i]) < 0)
            below = NULL;
        error = below ? write_one(backup, &walk, i, below, counts) : -ENOMEM;
        free(below);
    }
    walk_end(&walk);
    return error;
}

/* An archive that lacks something does not replace one that may have it. */
static int finish(struct backup *backup, const char *file)
{
    static const char suffix[] = ".incomplete";
    bool named = backup->output.target != NULL, whole = backup->failures == 0;
    int error = output_finish(&backup->output, whole || backup->only ? "" : suffix);
    if (error < 0)
        return cli_complain_of_file(file, error);
    if (!whole && backup->only == NULL)
        fprintf(stderr, "toystore: %u files are not, or not wholly, in the backup%s%s%s\n",
                backup->failures, named ? ", which is " : "", named ? file : "",
                named ? suffix : "");
    return whole ? EXIT_DONE : EXIT_NO;
}

static int write_top(struct backup *backup, uint64_t top, bool counts)
{
    if (backup->only == NULL)
        return write_below(backup, top, "", counts);
    struct walk walk;
    walk_one(&walk, &backup->tree, top, backup->only);
    int error = write_one(backup, &walk, 0, backup->only, counts);
    walk_end(&walk);
    return error;
}

/* People see how far it is; an increment must know what is gone. */
static int write_tree(struct backup *backup, uint64_t top)
{
    int error = 0;
    if (backup->incremental || isatty(STDERR_FILENO))
        error = write_top(backup, top, true);
    if (error == 0 && backup->incremental)
        error = write_gone(backup);
    return error < 0 ? error : write_top(backup, top, false);
}

static int write_all(struct backup *backup, const char *file, const char *directory)
{
    uint64_t top;
    int error = tree_walk(&backup->tree, directory, &top);
    if (error == 0 && output_open(&backup->output, file) < 0)
        return cli_complain_of_file(file, backup->output.error);
    if (error == 0)
        error = write_tree(backup, top);
    tree_progress(&backup->progress, true);
    if (error == 0)
        return finish(backup, file);
    if (backup->output.error < 0)
        return cli_complain_of_file(file, backup->output.error);
    if (backup->tree.lost)
        return cli_complain("backup", tree_lost_why(&backup->tree));
    cli_complain(*directory ? directory : "/", strerror(-error));
    return cli_exit_of_errno(error);
}

/* ---- its time, for those who watch it ---- */

static void put_seen(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

/* The backup is good without it. */
static void tell_time(struct remote *remote, time_t began)
{
    char text[32];
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    snprintf(text, sizeof text, "%lld", (long long)began);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(slice_str(KEY_BACKUP)),
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_of(slice_str(text))};
    if (!remote_call(remote, &request, put_seen, &status) || status != TOYSTORE_OK)
        fprintf(stderr, "toystore: the cluster does not know of this backup: %s\n",
                toystore_status_meaning(status));
}

static void backup_free(struct backup *backup)
{
    output_discard(&backup->output); /* unless it is finished */
    MAP_EACH(entry, &backup->linked)
    free(entry->value);
    map_free(&backup->linked);
    tree_close(&backup->tree);
}

int backup_run(struct remote *remote, const char *file, const char *directory, const char *index)
{
    struct backup backup = {.output.fd = -1, .progress = {.word = "written"}};
    char error[200];
    backup.incremental = index != NULL;
    if (index && stamps_read(index, directory, &backup.before, error, sizeof error) < 0) {
        cli_complain(index, error);
        return EXIT_NO;
    }
    time_t began = time(NULL);
    tree_open(&backup.tree, remote);
    int status = write_all(&backup, file, directory);
    if (status == EXIT_DONE && index) {
        int result = stamps_write(index, directory, &backup.now);
        status = result < 0 ? cli_complain_of_file(index, result) : status;
    }
    if (status == EXIT_DONE && directory[0] == 0 && !remote_is_past(remote))
        tell_time(remote, began);
    stamps_free(&backup.before);
    stamps_free(&backup.now);
    backup_free(&backup);
    return status;
}

int backup_names(struct remote *remote, const char *directory, const char *name, struct stamps *ret)
{
    struct backup backup = {.only = name, .incremental = true};
    uint64_t top;
    tree_open(&backup.tree, remote);
    int error = tree_walk(&backup.tree, directory, &top);
    if (error == 0)
        error = write_top(&backup, top, true);
    *ret = backup.now;
    backup_free(&backup);
    return error == -ENOENT || error == -ENOTDIR ? 0 : error;
}

int backup_entry(struct remote *remote, const char *file, const char *directory, const char *name)
{
    struct backup backup = {.output.fd = -1, .progress = {.word = "written"}, .only = name};
    tree_open(&backup.tree, remote);
    int status = write_all(&backup, file, directory);
    backup_free(&backup);
    return status;
}
