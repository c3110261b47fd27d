/* The index on the local disk; see index_file.h. */
#include "cli/backup/index_file.h"

#include "cli/backup/tar_output.h"
#include "cli/backup/paths.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

static char *with_suffix(const char *name, const char *suffix)
{
    char *result;
    if (asprintf(&result, "%s%s", name, suffix) < 0)
        abort();
    return result;
}

static bool fail(const struct index_file *file, const char *action, int error)
{
    fprintf(stderr, "toystore: %s: cannot %s the index: %s\n", file->name, action, strerror(error));
    return false;
}

/* Opens INDEX.new and locks it against other backups, which also shows early that the index can be
 * written. Prints the cause and returns false on failure. A lock counts only while the file still
 * has its name: the previous holder renames or removes the file before unlocking. */
static bool lock_draft(struct index_file *file)
{
    struct stat opened, named;
    int fd = open(file->draft_name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return fail(file, "write", errno);
    bool busy = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    if (busy || fstat(fd, &opened) != 0 || stat(file->draft_name, &named) != 0 ||
        opened.st_ino != named.st_ino) {
        close(fd);
        report_path(file->name, "another backup is using this index; wait until it has ended");
        return false;
    }
    file->draft = fdopen(fd, "w");
    if (file->draft == NULL)
        abort();
    return true;
}

static bool publish_draft(struct index_file *file, const struct index *index, const char *name)
{
    int fd = fileno(file->draft);
    if (ftruncate(fd, 0) != 0)
        return fail(file, "write", errno);
    index_encode(file->draft, file->directory, index);
    if (fflush(file->draft) != 0 || ferror(file->draft) || fsync(fd) != 0 ||
        rename(file->draft_name, name) != 0)
        return fail(file, "write", errno);
    fclose(file->draft);
    file->draft = NULL;
    int error = sync_directory_of(name);
    return error == 0 || fail(file, "write", -error);
}

/* Reads the index file `name` into *ret, and checks that it is for the directory being backed up.
 * Returns 1 on success, 0 if the file does not exist, and -1, after printing the reason, if it is
 * unusable. */
static int read_index(const struct index_file *file, const char *name, struct index *ret)
{
    FILE *in = fopen(name, "re");
    if (in == NULL && errno == ENOENT)
        return 0;
    if (in == NULL) {
        fail(file, "read", errno);
        return -1;
    }
    char *directory;
    int result = -1;
    enum index_verdict verdict = index_decode(in, &directory, ret);
    /* Released versions stored the directory as it was typed, as in "docs/". */
    char *clean = directory ? path_clean(directory) : NULL;
    if (ferror(in))
        fail(file, "read", errno);
    else if (clean == NULL)
        report_path(name, "is not a backup index; give --index another file");
    else if (file->directory && strcmp(clean, file->directory) != 0)
        fprintf(stderr, "toystore: %s: is the index of backups of /%s\n", name, clean);
    else if (verdict != INDEX_VALID)
        report_path(name, "the index is corrupt; remove it to start over with a full backup");
    else
        result = 1;
    free(clean);
    free(directory);
    fclose(in);
    return result;
}

static struct index_file file_of(const char *name, const char *directory)
{
    return (struct index_file){.name = name,
                               .directory = directory,
                               .draft_name = with_suffix(name, ".new"),
                               .pending_name = with_suffix(name, ".pending")};
}

bool index_file_open(struct index_file *file, const char *name, const char *directory,
                     struct index *ret)
{
    *file = file_of(name, directory);
    *ret = (struct index){.next = {.number = 1, .follows = {FOLLOWS_NOTHING}, .follows_count = 1}};
    int found = lock_draft(file) ? read_index(file, name, ret) : -1;
    if (found < 0)
        return false;
    struct index pending = {0};
    int interrupted = read_index(file, file->pending_name, &pending);
    bool usable = interrupted == 0;
    if (interrupted > 0) {
        /* Stored at once, because this backup will overwrite INDEX.pending. */
        index_merge(ret, &pending);
        usable = publish_draft(file, ret, name) && lock_draft(file);
        if (usable)
            unlink(file->pending_name);
    }
    index_free(&pending);
    return usable;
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

bool index_file_prepare(struct index_file *file, const struct index *index)
{
    return publish_draft(file, index, file->pending_name);
}

bool index_file_commit(struct index_file *file)
{
    int error =
        rename(file->pending_name, file->name) == 0 ? sync_directory_of(file->name) : -errno;
    return error == 0 || fail(file, "advance", -error);
}

bool index_file_confirm(const char *name)
{
    struct index_file file = file_of(name, NULL);
    struct index pending = {0};
    int found = lock_draft(&file) ? read_index(&file, file.pending_name, &pending) : -1;
    if (found == 0)
        report_path(name, "no complete backup with this index waits for a confirmation");
    bool confirmed = found > 0 && index_file_commit(&file);
    index_free(&pending);
    index_file_close(&file);
    return confirmed;
}

void index_file_close(struct index_file *file)
{
    if (file->draft) {
        unlink(file->draft_name);
        fclose(file->draft);
    }
    free(file->draft_name);
    free(file->pending_name);
}
