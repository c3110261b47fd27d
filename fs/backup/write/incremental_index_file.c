/* The index on the local disk; see incremental_index_file.h. */
#include "backup/write/incremental_index_file.h"

#include "base/name_quoting.h"
#include "client/spill_file.h"
#include "tree/paths.h"
#include "client/client.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define PENDING ".pending"

static char *with_suffix(const char *name, const char *suffix)
{
    return base_format("%s%s", name, suffix);
}

static bool fail(const struct index_file *file, const char *action, int error)
{
    fprintf(stderr, "toystore: %s: cannot %s the index: %s\n", quote_name(file->name), action,
            trusted_strerror(-error));
    return false;
}

/* Locks INDEX.new, which is open as `fd`. A lock counts only while the file still has its name: the
 * previous holder renames or removes the file before unlocking. */
static bool lock(const struct index_file *file, int fd)
{
    struct stat opened, named;
    bool busy = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    if (!busy && fstat(fd, &opened) == 0 &&
        fstatat(file->path.directory, file->draft_name, &named, AT_SYMLINK_NOFOLLOW) == 0 &&
        opened.st_ino == named.st_ino)
        return true;
    report_path(file->name, "another backup is using this index; wait until it has ended");
    return false;
}

static bool fail_at_draft(const struct index_file *file, int error)
{
    fprintf(stderr, "toystore: %s.new: is in the way of the next index: %s; remove it\n",
            quote_name(file->name),
            error == ELOOP || error == ENXIO ? "it is not a regular file" : strerror(error));
    return false;
}

/* Removes the INDEX.new of a killed backup. It is not used again, because it may just as well be a
 * file or hard link that another user has put there. */
static bool remove_stale_draft(const struct index_file *file)
{
    int directory = file->path.directory;
    int fd = openat(directory, file->draft_name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT || errno == EROFS || errno == EACCES || fail_at_draft(file, errno);
    bool removed = lock(file, fd) &&
                   (unlinkat(directory, file->draft_name, 0) == 0 || fail_at_draft(file, errno));
    close(fd);
    return removed;
}

/* Creates INDEX.new and locks it against other backups, which also shows early that the index can
 * be written. Prints the cause and returns false on failure. */
static bool lock_draft(struct index_file *file)
{
    if (!remove_stale_draft(file))
        return false;
    int fd = openat(file->path.directory, file->draft_name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                    0600);
    if (fd < 0 && errno == EEXIST) {
        fprintf(stderr,
                "toystore: %s: another backup is using this index; if none runs, remove %s.new\n",
                quote_name(file->name), quote_name(file->name));
        return false;
    }
    if (fd < 0)
        return fail(file, "write", errno);
    if (!lock(file, fd)) {
        close(fd);
        return false;
    }
    file->draft = fdopen(fd, "w");
    if (file->draft == NULL)
        abort();
    return true;
}

/* Writes `index` to INDEX.new, and durably renames that to `name` in the same directory. */
static bool publish_draft(struct index_file *file, struct index *index, const char *name)
{
    int directory = file->path.directory;
    index_encode(file->draft, file->cluster->format, file->directory, index);
    if (spill_has_failed())
        return false;
    if (fflush(file->draft) != 0 || ferror(file->draft) || fsync(fileno(file->draft)) != 0 ||
        renameat(directory, file->draft_name, directory, name) != 0)
        return fail(file, "write", errno);
    fclose(file->draft);
    file->draft = NULL;
    int error = sync_directory_at(directory, ".");
    return error == 0 || fail(file, "write", -error);
}

/* Opens the index file `name`, and returns its descriptor or a negative errno. A forged index would
 * keep files out of the backup. The owner of the directory gains nothing by that, since it can
 * remove any file there, and may own root's files on an NFS server. */
static int open_trusted(const char *name)
{
    struct trusted_entry path;
    struct stat attr;
    int fd = -1, error = trusted_resolve(name, TRUSTED_FOLLOW_LAST, &path);
    if (error == 0) {
        fd = openat(path.directory, path.name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0 || fstat(fd, &attr) != 0)
            error = -errno;
        else if (attr.st_uid != 0 && attr.st_uid != path.directory_attr.st_uid &&
                 trusted_may_be_planted(&path, &attr))
            error = TRUSTED_FOREIGN_FILE;
    }
    if (error < 0 && fd >= 0)
        close(fd);
    trusted_entry_close(&path);
    return error < 0 ? error : fd;
}

/* Reads the index file with this `suffix` into *ret, and checks that it is for the directory and
 * the cluster being backed up. Returns an exit status; a file that does not exist only clears
 * *ret_exists. */
static int read_index(const struct index_file *file, const char *suffix, struct index *ret,
                      bool *ret_exists)
{
    char *name = with_suffix(file->name, suffix);
    int fd = open_trusted(name);
    *ret_exists = fd != -ENOENT;
    if (fd < 0) {
        if (*ret_exists)
            fail(&(struct index_file){.name = name}, "read", -fd);
        free(name);
        return *ret_exists ? EXIT_NO : EXIT_DONE;
    }
    FILE *in = fdopen(fd, "r");
    if (in == NULL)
        abort();
    char *directory;
    int status = EXIT_NO;
    enum index_verdict verdict =
        index_decode(in, file->cluster ? spill_space() : NULL, &directory, ret);
    /* Released versions stored the directory as it was typed, as in "docs/". */
    char *clean = directory ? path_clean(directory) : NULL;
    if (ferror(in))
        fail(file, "read", errno);
    else if (clean == NULL)
        report_path(name, "is not a backup index; give --index another file");
    else if (file->directory && strcmp(clean, file->directory) != 0)
        fprintf(stderr, "toystore: %s: is the index of backups of /%s\n", quote_name(name),
                quote_name(clean));
    else if (verdict != INDEX_VALID)
        report_path(name, "the index is corrupt; remove it to start over with a full backup");
    else if (spill_has_failed())
        status = EXIT_NO_QUORUM; /* as for any index that cannot be checked */
    else
        status = file->cluster ? index_cluster_check(file->cluster, name, clean, ret) : EXIT_DONE;
    free(clean);
    free(directory);
    free(name);
    fclose(in);
    return status;
}

/* Finds the directory of file->name, and locks the index. */
static bool begin(struct index_file *file)
{
    int error = trusted_resolve(file->name, TRUSTED_KEEP_LAST, &file->path);
    if (error < 0)
        return fail(file, "write", -error);
    file->draft_name = with_suffix(file->path.name, ".new");
    file->pending_name = with_suffix(file->path.name, PENDING);
    return lock_draft(file);
}

/* Warns that the last backup is unconfirmed, as when a script renames a copy of the index. */
static void warn_of_unconfirmed(const struct index_file *file)
{
    fprintf(stderr,
            "toystore: warning: %s: the last backup with this index was never confirmed, or was "
            "interrupted, so this one repeats its changes. Renaming a copy of the index does not "
            "advance it; after each backup into a pipe, run: toystore backup --confirm %s\n",
            quote_name(file->name), quote_shell_operand(slice_str(file->name)));
}

int index_file_open(struct index_file *file, const char *name, const struct index_cluster *cluster,
                    const char *directory, struct index *ret)
{
    struct index pending = {0};
    bool exists = false, is_unconfirmed = false;
    *file = (struct index_file){.name = name, .directory = directory, .cluster = cluster};
    *ret = index_new(spill_space());
    int status = begin(file) ? read_index(file, "", ret, &exists) : EXIT_NO;
    if (status == EXIT_DONE)
        status = read_index(file, PENDING, &pending, &is_unconfirmed);
    memcpy(ret->cluster, cluster->id, sizeof ret->cluster);
    if (status == EXIT_DONE && is_unconfirmed) {
        warn_of_unconfirmed(file);
        /* Stored at once, because this backup will overwrite INDEX.pending. */
        index_merge(ret, &pending);
        status =
            publish_draft(file, ret, file->path.name) && lock_draft(file) ? EXIT_DONE : EXIT_NO;
        if (status == EXIT_DONE)
            unlinkat(file->path.directory, file->pending_name, 0);
    }
    index_free(&pending);
    return status;
}

int index_file_check(const char *name, const struct index_cluster *cluster)
{
    struct index_file file = {.name = name, .cluster = cluster};
    struct index index = {0}, pending = {0};
    bool exists = false;
    int status = read_index(&file, "", &index, &exists);
    index_free(&index);
    if (status == EXIT_DONE)
        status = read_index(&file, PENDING, &pending, &exists);
    index_free(&pending);
    return status;
}

bool index_file_is_named(const struct index_file *file, const char *name)
{
    struct stat mine, theirs;
    char *draft_name = with_suffix(name, ".new");
    bool same = stat(draft_name, &theirs) == 0 && fstat(fileno(file->draft), &mine) == 0 &&
                mine.st_dev == theirs.st_dev && mine.st_ino == theirs.st_ino;
    free(draft_name);
    return same;
}

bool index_file_prepare(struct index_file *file, struct index *index)
{
    return publish_draft(file, index, file->pending_name);
}

bool index_file_commit(struct index_file *file)
{
    const struct trusted_entry *path = &file->path;
    int error = renameat(path->directory, file->pending_name, path->directory, path->name) == 0
                    ? sync_directory_at(path->directory, ".")
                    : -errno;
    return error == 0 || fail(file, "advance", -error);
}

bool index_file_confirm(const char *name, struct index *ret)
{
    struct index_file file = {.name = name};
    *ret = (struct index){0};
    bool exists = false;
    bool usable = begin(&file) && read_index(&file, PENDING, ret, &exists) == EXIT_DONE;
    if (usable && !exists)
        report_path(name, "no complete backup with this index waits for a confirmation");
    bool confirmed = usable && exists && index_file_commit(&file);
    index_file_close(&file);
    return confirmed;
}

void index_file_close(struct index_file *file)
{
    if (file->draft) {
        unlinkat(file->path.directory, file->draft_name, 0);
        fclose(file->draft);
    }
    trusted_entry_close(&file->path);
    free(file->draft_name);
    free(file->pending_name);
}
