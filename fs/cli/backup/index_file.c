/* The index on the local disk; see index_file.h. */
#include "cli/backup/index_file.h"

#include "cli/backup/tar_output.h"
#include "cli/backup/paths.h"
#include "cli/cli.h"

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
    index_encode(file->draft, file->cluster->format, file->directory, index);
    if (fflush(file->draft) != 0 || ferror(file->draft) || fsync(fd) != 0 ||
        rename(file->draft_name, name) != 0)
        return fail(file, "write", errno);
    fclose(file->draft);
    file->draft = NULL;
    int error = sync_directory_of(name);
    return error == 0 || fail(file, "write", -error);
}

/* Reads the index file `name` into *ret, and checks that it is for the directory and the cluster
 * being backed up. Returns an exit status; a file that does not exist only clears *ret_exists. */
static int read_index(const struct index_file *file, const char *name, struct index *ret,
                      bool *ret_exists)
{
    FILE *in = fopen(name, "re");
    *ret_exists = in != NULL || errno != ENOENT;
    if (!*ret_exists)
        return EXIT_DONE;
    if (in == NULL) {
        fail(file, "read", errno);
        return EXIT_NO;
    }
    char *directory;
    int status = EXIT_NO;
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
        status = file->cluster ? index_cluster_check(file->cluster, name, clean, ret) : EXIT_DONE;
    free(clean);
    free(directory);
    fclose(in);
    return status;
}

static struct index_file file_of(const char *name, const struct index_cluster *cluster,
                                 const char *directory)
{
    return (struct index_file){.name = name,
                               .directory = directory,
                               .cluster = cluster,
                               .draft_name = with_suffix(name, ".new"),
                               .pending_name = with_suffix(name, ".pending")};
}

int index_file_open(struct index_file *file, const char *name, const struct index_cluster *cluster,
                    const char *directory, struct index *ret)
{
    struct index pending = {0};
    bool exists = false, is_interrupted = false;
    *file = file_of(name, cluster, directory);
    *ret = (struct index){.next = {.number = 1, .follows = {FOLLOWS_NOTHING}, .follows_count = 1}};
    int status = lock_draft(file) ? read_index(file, name, ret, &exists) : EXIT_NO;
    if (status == EXIT_DONE)
        status = read_index(file, file->pending_name, &pending, &is_interrupted);
    memcpy(ret->cluster, cluster->id, sizeof ret->cluster);
    if (status == EXIT_DONE && is_interrupted) {
        /* Stored at once, because this backup will overwrite INDEX.pending. */
        index_merge(ret, &pending);
        status = publish_draft(file, ret, name) && lock_draft(file) ? EXIT_DONE : EXIT_NO;
        if (status == EXIT_DONE)
            unlink(file->pending_name);
    }
    index_free(&pending);
    return status;
}

int index_file_check(const char *name, const struct index_cluster *cluster)
{
    struct index_file file = file_of(name, cluster, NULL);
    struct index index = {0}, pending = {0};
    bool exists = false;
    int status = read_index(&file, name, &index, &exists);
    index_free(&index);
    if (status == EXIT_DONE)
        status = read_index(&file, file.pending_name, &pending, &exists);
    index_free(&pending);
    index_file_close(&file);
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
    struct index_file file = file_of(name, NULL, NULL);
    struct index pending = {0};
    bool exists = false;
    bool usable =
        lock_draft(&file) && read_index(&file, file.pending_name, &pending, &exists) == EXIT_DONE;
    if (usable && !exists)
        report_path(name, "no complete backup with this index waits for a confirmation");
    bool confirmed = usable && exists && index_file_commit(&file);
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
