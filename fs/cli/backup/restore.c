/* restore: a tar stream becomes files again, with all that it says of them. Directories get their
 * times last, since what is made in them changes these.
 *
 * Enters from toystore.c; leaves to tree.h, tar_xattr.h and libarchive. This takes names as the
 * bytes that they are, since the program has no locale. */
#include "cli/backup/tar_xattr.h"
#include "cli/backup.h"
#include "cli/cli.h"
#include "cli/backup/tree.h"

#include "base/buf.h"
#include "store/acl.h"

#include <archive.h>
#include <archive_entry.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct late {
    char *path;
    struct stat attr;
    unsigned set;
};

struct restore {
    struct tree tree;
    struct archive *archive;
    uint64_t top;
    struct late *directories; /* whose times are set at the end */
    size_t count, capacity;
    struct tree_progress progress;
    unsigned failures;
    bool cut; /* the archive ends without an end */
};

/* ---- where ---- */

/* The next name of a path, as strsep; NULL: there is none. */
static char *next_name(char **path)
{
    char *name;
    do
        name = strsep(path, "/");
    while (name && (*name == '\0' || strcmp(name, ".") == 0));
    return name;
}

/* The directory of a path, made where it is missing, and the last name. Nothing leads out of the
 * top. */
static int find_place(struct restore *restore, char *path, uint64_t *ret_parent, char **ret_name)
{
    struct tree *tree = &restore->tree;
    char *name = next_name(&path), *below;
    *ret_parent = restore->top;
    if (name == NULL)
        return -EEXIST; /* the top itself */
    while (strcmp(name, "..") != 0 && (below = next_name(&path)) != NULL) {
        int error = tree_lookup(tree, *ret_parent, name);
        if (error == -ENOENT) {
            fs_mkdir(tree->fs, *ret_parent, name, 0755, tree_caller, tree_keep, tree);
            error = tree_wait(tree);
        }
        if (error < 0)
            return error;
        *ret_parent = tree->answer.node;
        name = below;
    }
    *ret_name = name;
    return strcmp(name, "..") == 0 ? -EINVAL : 0;
}

/* ---- what ---- */

struct place {
    struct tree *tree;
    uint64_t node;
};

static int set_xattr(void *arg, const char *name, struct slice value)
{
    const struct place *place = arg;
    struct tree *tree = place->tree;
    fs_setxattr(tree->fs, place->node, name, value, 0, tree_keep, tree);
    return tree_wait(tree);
}

/* The access lists that it got from its directory, or had before. */
static int remove_acls(struct tree *tree, uint64_t node)
{
    fs_listxattr(tree->fs, node, tree_keep, tree);
    int error = tree_wait(tree);
    size_t size = tree->size;
    if (error < 0 || size == 0)
        return error;
    char *names = base_string(slice_of(tree->bytes, size));
    for (const char *name = names; error == 0 && name < names + size; name += strlen(name) + 1) {
        if (strcmp(name, ACL_ACCESS) != 0 && strcmp(name, ACL_DEFAULT) != 0)
            continue;
        fs_removexattr(tree->fs, node, name, tree_keep, tree);
        error = tree_wait(tree);
    }
    free(names);
    return error;
}

static unsigned times_of(struct archive_entry *entry)
{
    return FS_SET_MTIME | (archive_entry_atime_is_set(entry) ? (unsigned)FS_SET_ATIME : 0);
}

/* The mode comes before an access list, since this says more; the owner before capabilities, which
 * go when it changes. */
static int set_attributes(struct tree *tree, uint64_t node, struct archive_entry *entry)
{
    const struct stat *attr = archive_entry_stat(entry);
    struct place place = {tree, node};
    bool link = S_ISLNK(attr->st_mode);
    unsigned set = FS_SET_UID | FS_SET_GID | times_of(entry) | (link ? 0 : (unsigned)FS_SET_MODE);
    int error = link ? 0 : remove_acls(tree, node);
    if (error < 0)
        return error;
    fs_setattr(tree->fs, node, 0, attr, set, tree_caller, tree_keep, tree);
    error = tree_wait(tree);
    return error < 0 ? error : archived_xattrs(entry, set_xattr, &place);
}

/* -EPIPE: the archive is broken, or the connection. */
static int read_content(struct restore *restore, uint64_t handle, uint64_t *ret_end)
{
    struct tree *tree = &restore->tree;
    const void *data;
    size_t size;
    la_int64_t at;
    int status, error = 0;
    while (error == 0 &&
           (status = archive_read_data_block(restore->archive, &data, &size, &at)) != ARCHIVE_EOF) {
        if (status < ARCHIVE_WARN)
            return -EPIPE;
        if (size == 0)
            continue;
        fs_write(tree->fs, handle, (uint64_t)at, slice_of(data, size), 0, tree_caller, tree_keep,
                 tree);
        error = tree_wait(tree);
        *ret_end = (uint64_t)at + size;
        restore->progress.done = (uint64_t)archive_filter_bytes(restore->archive, -1);
        tree_progress(&restore->progress, false);
    }
    return error;
}

static int fill_file(struct restore *restore, uint64_t node, uint64_t handle,
                     const struct stat *attr)
{
    struct tree *tree = &restore->tree;
    uint64_t end = 0;
    int error = read_content(restore, handle, &end);
    if (error == 0 && end < (uint64_t)attr->st_size) { /* by a hole */
        fs_setattr(tree->fs, node, handle, attr, FS_SET_SIZE, tree_caller, tree_keep, tree);
        error = tree_wait(tree);
    }
    if (error == 0) {
        fs_flush(tree->fs, handle, tree_keep, tree);
        error = tree_wait(tree);
    }
    fs_release(tree->fs, handle, tree_keep, tree);
    int released = tree_wait(tree);
    return error < 0 ? error : released;
}

/* A part of a file would look like all of it: it does not stay. */
static int make_file(struct restore *restore, uint64_t parent, const char *name,
                     const struct stat *attr, uint64_t *ret_node)
{
    struct tree *tree = &restore->tree;
    fs_create(tree->fs, parent, name, 0600, O_WRONLY | O_TRUNC, tree_caller, tree_keep, tree);
    int error = tree_wait(tree);
    if (error < 0)
        return error;
    *ret_node = tree->answer.node;
    error = fill_file(restore, *ret_node, tree->answer.handle, attr);
    if (error < 0) {
        fs_unlink(tree->fs, parent, name, tree_keep, tree);
        tree_wait(tree);
    }
    return error;
}

static int make_link(struct restore *restore, uint64_t parent, const char *name, const char *first)
{
    struct tree *tree = &restore->tree;
    char *copy = base_string(slice_str(first)), *last;
    uint64_t above;
    int error = find_place(restore, copy, &above, &last);
    if (error == 0)
        error = tree_lookup(tree, above, last);
    if (error == 0) {
        fs_link(tree->fs, tree->answer.node, parent, name, tree_keep, tree);
        error = tree_wait(tree);
    }
    free(copy);
    return error;
}

static int make_other(struct tree *tree, uint64_t parent, const char *name,
                      struct archive_entry *entry, uint64_t *ret_node)
{
    const struct stat *attr = archive_entry_stat(entry);
    if (S_ISDIR(attr->st_mode))
        fs_mkdir(tree->fs, parent, name, attr->st_mode & 07777, tree_caller, tree_keep, tree);
    else if (S_ISLNK(attr->st_mode))
        fs_symlink(tree->fs, parent, name, archive_entry_symlink(entry), tree_caller, tree_keep,
                   tree);
    else
        fs_mknod(tree->fs, parent, name, attr->st_mode, attr->st_rdev, tree_caller, tree_keep,
                 tree);
    int error = tree_wait(tree);
    *ret_node = tree->answer.node;
    return error;
}

/* What stands there is replaced; a directory by a directory stays, with all that is in it. */
static int make_room(struct tree *tree, uint64_t parent, const char *name, bool directory,
                     uint64_t *ret_node)
{
    int error = directory ? tree_lookup(tree, parent, name) : 0;
    if (error == 0 && directory && S_ISDIR(tree->answer.attr.st_mode)) {
        *ret_node = tree->answer.node;
        return 0;
    }
    if (error == 0) {
        fs_unlink(tree->fs, parent, name, tree_keep, tree);
        error = tree_wait(tree);
    }
    return error == -ENOENT ? 0 : error;
}

static void set_later(struct restore *restore, struct archive_entry *entry)
{
    if (restore->count == restore->capacity) {
        restore->capacity = restore->capacity ? 2 * restore->capacity : 64;
        restore->directories =
            base_realloc(restore->directories, restore->capacity * sizeof *restore->directories);
    }
    restore->directories[restore->count++] =
        (struct late){base_string(slice_str(archive_entry_pathname(entry))),
                      *archive_entry_stat(entry), times_of(entry)};
}

static int restore_at(struct restore *restore, struct archive_entry *entry, uint64_t parent,
                      const char *name)
{
    struct tree *tree = &restore->tree;
    const struct stat *attr = archive_entry_stat(entry);
    const char *first = archive_entry_hardlink(entry);
    bool directory = first == NULL && S_ISDIR(attr->st_mode);
    uint64_t node = 0;
    int error = make_room(tree, parent, name, directory, &node);
    if (error == 0 && first)
        return make_link(restore, parent, name, first);
    if (error == 0 && node == 0)
        error = S_ISREG(attr->st_mode) ? make_file(restore, parent, name, attr, &node)
                                       : make_other(tree, parent, name, entry, &node);
    if (error == 0)
        error = set_attributes(tree, node, entry);
    if (error == 0 && directory)
        set_later(restore, entry);
    if (node && !tree->lost)
        fs_forget(tree->fs, node, 1);
    return error;
}

static int restore_entry(struct restore *restore, struct archive_entry *entry)
{
    char *copy = base_string(slice_str(archive_entry_pathname(entry))), *name = NULL;
    uint64_t parent;
    int error = find_place(restore, copy, &parent, &name);
    if (error == 0)
        error = restore_at(restore, entry, parent, name);
    else if (error == -EEXIST)
        error = 0; /* the top */
    free(copy);
    return error;
}

/* ---- what an increment says is gone ---- */

static int remove_path(struct restore *restore, char *path)
{
    struct tree *tree = &restore->tree;
    uint64_t parent = restore->top;
    char *name = next_name(&path), *below;
    int error = 0;
    while (error == 0 && name && (below = next_name(&path)) != NULL) {
        error = tree_lookup(tree, parent, name);
        parent = tree->answer.node;
        name = below;
    }
    if (error == 0 && name)
        error = tree_lookup(tree, parent, name);
    if (error == 0 && name && S_ISDIR(tree->answer.attr.st_mode))
        fs_rmdir(tree->fs, parent, name, tree_keep, tree);
    else if (error == 0 && name)
        fs_unlink(tree->fs, parent, name, tree_keep, tree);
    if (error == 0 && name)
        error = tree_wait(tree);
    return error == -ENOENT || error == -ENOTDIR ? 0 : error;
}

/* A directory in which somebody has put something since stays. */
static int remove_gone(struct restore *restore)
{
    struct buf names = {0};
    const void *data;
    size_t size;
    la_int64_t at;
    int status, error = 0;
    while ((status = archive_read_data_block(restore->archive, &data, &size, &at)) == ARCHIVE_OK)
        buf_append(&names, data, size);
    buf_append(&names, "", 1);
    for (size_t from = 0; from < names.size && status == ARCHIVE_EOF && error != -EPIPE;) {
        char *path = base_string(slice_str((const char *)buf_slice(&names).data + from)),
             *parts = base_string(slice_str(path));
        from += strlen(path) + 1;
        error = path[0] ? remove_path(restore, parts) : 0;
        if (error < 0 && error != -ENOTEMPTY && error != -EPIPE) {
            fprintf(stderr, "toystore: %s: was not removed: %s\n", path, strerror(-error));
            restore->failures++;
        }
        free(path);
        free(parts);
    }
    buf_free(&names);
    return status == ARCHIVE_EOF && error != -EPIPE ? 0 : -EPIPE;
}

/* ---- all of them ---- */

static void set_directories(struct restore *restore)
{
    struct tree *tree = &restore->tree;
    for (size_t i = restore->count; i-- > 0;) { /* the deepest first */
        struct late *late = &restore->directories[i];
        char *copy = base_string(slice_str(late->path)), *name;
        uint64_t parent;
        if (find_place(restore, copy, &parent, &name) == 0 &&
            tree_lookup(tree, parent, name) == 0) {
            fs_setattr(tree->fs, tree->answer.node, 0, &late->attr, late->set, tree_caller,
                       tree_keep, tree);
            tree_wait(tree);
        }
        free(copy);
        free(late->path);
    }
    free(restore->directories);
}

static int open_archive(struct restore *restore, int fd)
{
    struct stat st;
    archive_read_support_format_tar(restore->archive);
    archive_read_support_filter_all(restore->archive);
    archive_read_set_format_option(restore->archive, "tar", "hdrcharset", "BINARY");
    if (fstat(fd, &st) == 0)
        restore->progress.all = (uint64_t)st.st_size;
    return archive_read_open_fd(restore->archive, fd, 1 << 20);
}

/* libarchive takes the end of a file between two entries for the end of the archive: but this has
 * a block of zeros. */
static int next_entry(struct restore *restore, struct archive_entry **ret)
{
    la_int64_t before = archive_filter_bytes(restore->archive, 0);
    int status = archive_read_next_header(restore->archive, ret);
    restore->cut = status == ARCHIVE_EOF && archive_filter_bytes(restore->archive, 0) == before;
    return status;
}

/* 0, or -EPIPE: the archive is broken, or the connection. */
static int restore_entries(struct restore *restore, struct archive_entry *entry, int status)
{
    for (; status >= ARCHIVE_WARN && status != ARCHIVE_EOF; status = next_entry(restore, &entry)) {
        bool gone =
            restore->progress.files == 0 && strcmp(archive_entry_pathname(entry), BACKUP_GONE) == 0;
        int error = gone ? remove_gone(restore) : restore_entry(restore, entry);
        restore->progress.files++;
        if (error < 0) {
            fprintf(stderr, "toystore: %s: %s\n", archive_entry_pathname(entry),
                    error == -EPIPE ? "was not restored" : strerror(-error));
            restore->failures++;
        } else {
            restore->tree.unanswered = 0;
        }
        if (error == -EPIPE)
            return error;
        archive_read_data_skip(restore->archive);
    }
    return status == ARCHIVE_EOF ? 0 : -EPIPE;
}

static int broken(const struct restore *restore, const char *file)
{
    const char *why = archive_error_string(restore->archive);
    cli_complain(file, why ? why : "is no archive");
    return EXIT_NO;
}

/* Nothing is made before the archive has shown that it is one. */
static int restore_all(struct restore *restore, int fd, const char *file, const char *directory)
{
    struct archive_entry *entry = NULL;
    if (open_archive(restore, fd) != ARCHIVE_OK)
        return broken(restore, file);
    int status = next_entry(restore, &entry);
    if (status < ARCHIVE_WARN)
        return broken(restore, file);
    int error = tree_make(&restore->tree, directory, &restore->top);
    if (error < 0 && !restore->tree.lost) {
        cli_complain(directory, strerror(-error));
        return cli_exit_of_errno(error);
    }
    error = error < 0 ? error : restore_entries(restore, entry, status);
    set_directories(restore);
    tree_progress(&restore->progress, true);
    if (restore->tree.lost) {
        cli_complain("restore", tree_lost_why(&restore->tree));
        fprintf(stderr, "toystore: a part is restored; the same command again restores all\n");
        return EXIT_INDETERMINATE;
    }
    if (restore->failures > 0)
        fprintf(stderr, "toystore: %u files were not restored\n", restore->failures);
    if (error < 0)
        return broken(restore, file);
    if (restore->cut)
        cli_complain(file, "has no end: what stood behind the last file is missing");
    return restore->cut || restore->failures > 0 ? EXIT_NO : EXIT_DONE;
}

static int restore_file(struct remote *remote, const char *file, const char *directory)
{
    struct restore restore = {.archive = archive_read_new(), .progress = {.word = "restored"}};
    int fd = strcmp(file, "-") == 0 ? STDIN_FILENO : open(file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        int error = -errno;
        archive_read_free(restore.archive);
        return cli_complain_of_file(file, error);
    }
    tree_open(&restore.tree, remote);
    int status = restore_all(&restore, fd, file, directory);
    archive_read_free(restore.archive);
    tree_close(&restore.tree);
    close(fd);
    return status;
}

static int is_archive(const struct dirent *entry)
{
    size_t size = strlen(entry->d_name);
    return size > 4 && strcmp(entry->d_name + size - 4, ".tar") == 0;
}

/* A backup of all, and those of what has changed since, by their names. */
static int restore_set(struct remote *remote, const char *set, const char *directory)
{
    struct dirent **entries;
    int count = scandir(set, &entries, is_archive, alphasort), status = EXIT_DONE;
    if (count <= 0) {
        cli_complain(set, count < 0 ? strerror(errno) : "has no .tar files in it");
        return EXIT_NO;
    }
    for (int i = 0; i < count; i++) {
        char *file = NULL;
        if (status == EXIT_DONE && asprintf(&file, "%s/%s", set, entries[i]->d_name) > 0)
            status = restore_file(remote, file, directory);
        free(file);
        free(entries[i]);
    }
    free(entries);
    return status;
}

int restore_run(struct remote *remote, const char *file, const char *directory)
{
    struct stat st;
    bool set = strcmp(file, "-") != 0 && stat(file, &st) == 0 && S_ISDIR(st.st_mode);
    return set ? restore_set(remote, file, directory) : restore_file(remote, file, directory);
}
