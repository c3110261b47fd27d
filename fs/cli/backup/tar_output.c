/* The local file that a backup is written to; see tar_output.h. */
#include "cli/backup/tar_output.h"

#include "cli/backup/checksum.h"

#include "fs/core/store/acl.h"
#include "vfs/pax.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* ---- a signal that ends the program also removes the temporary file ---- */

static char *volatile unfinished;

static void remove_unfinished(int signal_number)
{
    if (unfinished)
        unlink(unfinished);
    signal(signal_number, SIG_DFL);
    raise(signal_number);
}

static void handle_signals(void)
{
    static const int signals[] = {SIGHUP, SIGINT, SIGTERM};
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++)
        if (signal(signals[i], remove_unfinished) == SIG_IGN) /* under nohup(1) */
            signal(signals[i], SIG_IGN);
    signal(SIGXFSZ, SIG_IGN); /* write(2) reports the file size limit instead */
}

/* ---- opening ---- */

/* Returns true if the path, such as /dev/stdout or /dev/fd/3, stands for a file that is already
 * open. Such a file must not be replaced. */
static bool names_descriptor(const char *file)
{
    return strncmp(file, "/dev/fd/", 8) == 0 || strncmp(file, "/dev/std", 8) == 0 ||
           strncmp(file, "/proc/", 6) == 0;
}

static void open_temporary(struct tar_output *output, const char *file)
{
    char *real = realpath(file, NULL); /* a symbolic link stays; its target is replaced */
    output->target = real ? real : base_string(slice_str(file));
    const char *slash = strrchr(output->target, '/');
    int directory = slash ? (int)(slash - output->target) + 1 : 0;
    if (asprintf(&output->temporary, "%.*sunfinished-backup.XXXXXX", directory, output->target) < 0)
        abort();
    handle_signals();
    output->fd = mkostemp(output->temporary, O_CLOEXEC);
    if (output->fd >= 0)
        unfinished = output->temporary;
}

int tar_output_open(struct tar_output *output, const char *file)
{
    struct stat st;
    *output = (struct tar_output){.fd = STDOUT_FILENO};
    if (strcmp(file, "-") == 0)
        return 0;
    if (*file == '\0')
        return output->error = -ENOENT;
    if (names_descriptor(file) || (stat(file, &st) == 0 && !S_ISREG(st.st_mode)))
        output->fd = open(file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    else
        open_temporary(output, file);
    return output->error = output->fd < 0 ? -errno : 0;
}

/* ---- writing ---- */

static_assert((int)TAR_OUTPUT_BLOCK == (int)CHECKSUM_BLOCK, "each written block is hashed as one");

static void write_block(struct tar_output *output)
{
    size_t done = 0;
    while (output->error == 0 && done < sizeof output->block) {
        ssize_t n = write(output->fd, output->block + done, sizeof output->block - done);
        if (n >= 0)
            done += (size_t)n;
        else if (errno != EINTR)
            output->error = -errno;
    }
    output->checksum +=
        checksum_of_block(output->blocks++, slice_of(output->block, sizeof output->block));
    output->buffered = 0;
}

static void append(struct tar_output *output, struct slice bytes)
{
    while (bytes.size > 0 && output->error == 0) {
        size_t n = min_size(bytes.size, sizeof output->block - output->buffered);
        memcpy(output->block + output->buffered, bytes.data, n);
        output->buffered += n;
        bytes = slice_of(bytes.data + n, bytes.size - n);
        if (output->buffered == sizeof output->block)
            write_block(output);
    }
}

int tar_output_write(struct tar_output *output, struct slice bytes)
{
    if (tar_output_position(output) == 0)
        append(output, buf_slice(&output->label));
    append(output, bytes);
    return output->error;
}

bool tar_output_is_piped(const struct tar_output *output)
{
    struct stat st;
    return fstat(output->fd, &st) != 0 || S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode) ||
           isatty(output->fd);
}

uint64_t tar_output_position(const struct tar_output *output)
{
    return output->blocks * sizeof output->block + output->buffered;
}

bool tar_output_can_truncate(const struct tar_output *output)
{
    return output->target != NULL;
}

void tar_output_truncate(struct tar_output *output, uint64_t position)
{
    assert(tar_output_can_truncate(output));
    uint64_t blocks = position / sizeof output->block;
    off_t offset = (off_t)(blocks * sizeof output->block);
    output->buffered = position % sizeof output->block;
    if (blocks == output->blocks || output->error < 0)
        return;
    /* Backwards, so that the block of `position` stays in the buffer. */
    while (output->blocks > blocks && output->error == 0) {
        ssize_t got = pread(output->fd, output->block, sizeof output->block,
                            (off_t)(--output->blocks * sizeof output->block));
        if (got != (ssize_t)sizeof output->block)
            output->error = got < 0 ? -errno : -EIO;
        output->checksum -=
            checksum_of_block(output->blocks, slice_of(output->block, sizeof output->block));
    }
    if (output->error == 0 &&
        (lseek(output->fd, offset, SEEK_SET) < 0 || ftruncate(output->fd, offset) != 0))
        output->error = -errno;
}

/* ---- ending ---- */

/* Gives the new archive the access ACL of the file that it replaces, in place of an inherited one.
 * Returns false on failure. */
static bool copy_acl(const struct tar_output *output)
{
    static char acl[XATTR_SIZE_MAX];
    ssize_t size = getxattr(output->target, ACL_ACCESS, acl, sizeof acl);
    if (size >= 0)
        return fsetxattr(output->fd, ACL_ACCESS, acl, (size_t)size, 0) == 0;
    if (errno != ENODATA)
        return errno == EOPNOTSUPP;
    return fremovexattr(output->fd, ACL_ACCESS) == 0 || errno == ENODATA;
}

/* Gives the new archive the owner, mode and ACL of the file that it replaces. Without one it stays
 * private, because it holds files that only their owners may read. */
static void inherit_permissions(const struct tar_output *output)
{
    struct stat st;
    if (stat(output->target, &st) != 0)
        return;
    bool same_users = fchown(output->fd, st.st_uid, st.st_gid) == 0 && copy_acl(output);
    if (fchmod(output->fd, st.st_mode & (same_users ? 0777 : 0700)) != 0)
        fprintf(stderr, "toystore: %s: cannot set its mode: %s\n", output->target, strerror(errno));
}

/* Calls fsync(), and returns 0 or a negative errno. A file that does not support it counts as
 * success: pipes, most devices and the directories of some file systems. */
static int sync_if_possible(int fd)
{
    return fsync(fd) == 0 || errno == EINVAL || errno == EOPNOTSUPP ? 0 : -errno;
}

int sync_directory_of(const char *file)
{
    char *directory = base_string(slice_str(file)), *slash = strrchr(directory, '/');
    if (slash)
        slash[slash == directory] = '\0';
    int fd = open(slash ? directory : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd >= 0 ? sync_if_possible(fd) : -errno;
    if (fd >= 0)
        close(fd);
    free(directory);
    if (error != -EACCES)
        return error;
    sync(); /* the only way to sync a directory that may be written but not read */
    return 0;
}

int tar_output_end(struct tar_output *output)
{
    static const uint8_t zeros[TAR_OUTPUT_BLOCK];
    output->is_empty = tar_output_position(output) == 0;
    char text[CHECKSUM_TEXT_SIZE];
    struct buf checksum = {0};
    checksum_text(output->checksum +
                      checksum_of_block(output->blocks, slice_of(output->block, output->buffered)),
                  text);
    pax_global_comment(&checksum, slice_str(text));
    append(output, slice_of(zeros, TAR_END_MARKER_SIZE));
    append(output, buf_slice(output->is_empty ? &output->label : &checksum));
    buf_free(&checksum);
    uint64_t size_min = output->is_empty ? 0 : TAR_OUTPUT_SIZE_MIN;
    while (output->error == 0 && (output->buffered > 0 || tar_output_position(output) < size_min))
        append(output, slice_of(zeros, sizeof output->block - output->buffered));
    if (output->error == 0 && output->target)
        inherit_permissions(output);
    if (output->error == 0)
        output->error = sync_if_possible(output->fd);
    return output->error;
}

int tar_output_publish(struct tar_output *output, const char *suffix)
{
    char *name;
    if (output->target == NULL && output->fd > STDOUT_FILENO) {
        /* A tape drive reports the errors of its last blocks only now. */
        output->error = close(output->fd) == 0 ? 0 : -errno;
        output->fd = -1;
    }
    if (output->target == NULL)
        return output->error;
    if (asprintf(&name, "%s%s", output->target, suffix) < 0)
        abort();
    output->error = rename(output->temporary, name) == 0 ? 0 : -errno;
    if (output->error == 0) {
        unfinished = NULL;
        output->error = sync_directory_of(name);
    }
    free(name);
    return output->error;
}

void tar_output_close(struct tar_output *output)
{
    if (unfinished)
        unlink(unfinished);
    unfinished = NULL;
    if (output->fd > STDOUT_FILENO)
        close(output->fd);
    buf_free(&output->label);
    free(output->target);
    free(output->temporary);
    *output = (struct tar_output){.fd = -1};
}
