/* The local file that a backup is written to; see tar_output.h. */
#include "backup/format/tar_output.h"

#include "base/name_quoting.h"
#include "backup/format/checksum.h"

#include "fs/core/store/acl.h"
#include "vfs/tar_pax_header.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* ---- a signal that ends the program also removes the temporary file ---- */

static const struct tar_output *volatile unfinished;

static void remove_unfinished(int signal_number)
{
    if (unfinished)
        unlinkat(unfinished->path.directory, unfinished->temporary, 0);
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

static int open_temporary(struct tar_output *output)
{
    uint64_t random;
    if (getrandom(&random, sizeof random, 0) < 0)
        return -errno;
    output->temporary = base_format("unfinished-backup.%016" PRIx64, random);
    handle_signals();
    output->fd = openat(output->path.directory, output->temporary,
                        O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (output->fd < 0)
        return -errno;
    unfinished = output;
    return 0;
}

/* Opens the FIFO or device whose attributes are `seen`. Refuses one that another user may have put
 * there, because its owner would receive all files of the store. */
static int open_special(struct tar_output *output, const struct stat *seen)
{
    const struct trusted_entry *path = &output->path;
    struct stat opened;
    if (S_ISDIR(seen->st_mode))
        return -EISDIR;
    if (seen->st_uid != 0 && trusted_may_be_planted(path, seen))
        return TRUSTED_FOREIGN_FILE;
    output->fd = openat(path->directory, path->name, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (output->fd < 0 || fstat(output->fd, &opened) != 0)
        return -errno;
    bool is_same = opened.st_dev == seen->st_dev && opened.st_ino == seen->st_ino &&
                   opened.st_uid == seen->st_uid;
    return is_same ? 0 : TRUSTED_FOREIGN_FILE;
}

/* Opens the output, following a symbolic link. An open descriptor, such as /dev/stdout, is written
 * directly instead of being replaced. */
int tar_output_open(struct tar_output *output, const char *file)
{
    const struct trusted_entry *path = &output->path;
    struct stat st;
    *output = (struct tar_output){.fd = STDOUT_FILENO, .file = file};
    if (strcmp(file, "-") == 0)
        return 0;
    output->fd = -1;
    output->error = trusted_resolve(file, TRUSTED_FOLLOW_LAST, &output->path);
    if (output->error < 0)
        return output->error;
    if (path->is_descriptor) {
        output->fd = openat(path->directory, path->name, O_WRONLY | O_TRUNC | O_CLOEXEC);
        return output->error = output->fd < 0 ? -errno : 0;
    }
    bool is_special =
        fstatat(path->directory, path->name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISREG(st.st_mode);
    return output->error = is_special ? open_special(output, &st) : open_temporary(output);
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
    output->sent_bytes += done;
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
    return output->temporary != NULL;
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
static bool copy_acl(const struct tar_output *output, int replaced)
{
    static char acl[XATTR_SIZE_MAX];
    ssize_t size = fgetxattr(replaced, ACL_ACCESS, acl, sizeof acl);
    if (size >= 0)
        return fsetxattr(output->fd, ACL_ACCESS, acl, (size_t)size, 0) == 0;
    if (errno != ENODATA)
        return errno == EOPNOTSUPP;
    return fremovexattr(output->fd, ACL_ACCESS) == 0 || errno == ENODATA;
}

/* Gives the new archive the owner, mode and ACL of the file that it replaces. Without one it stays
 * private, because it holds files that only their owners may read. For the same reason, it takes
 * nothing from a file that another user may have put there. */
static void inherit_permissions(const struct tar_output *output)
{
    const struct trusted_entry *path = &output->path;
    struct stat old, own;
    if (fstatat(path->directory, path->name, &old, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(old.st_mode) || fstat(output->fd, &own) != 0)
        return;
    if (trusted_may_be_planted(path, &old)) {
        if (old.st_uid != own.st_uid || (old.st_mode & ~own.st_mode & 077) != 0)
            fprintf(stderr,
                    "toystore: %s: does not keep its owner and mode, because another user can "
                    "write to its directory; set them again if you want to share the archive\n",
                    quote_name(output->file));
        return;
    }
    int replaced = openat(path->directory, path->name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    bool same_users = fchown(output->fd, old.st_uid, old.st_gid) == 0 && replaced >= 0 &&
                      copy_acl(output, replaced);
    if (fchmod(output->fd, old.st_mode & (same_users ? 0777 : 0700)) != 0)
        fprintf(stderr, "toystore: %s: cannot set its mode: %s\n", quote_name(output->file),
                strerror(errno));
    if (replaced >= 0)
        close(replaced);
}

/* Returns how many bytes the reader has consumed: those written, less those still in the pipe. */
static uint64_t bytes_taken(const struct tar_output *output)
{
    struct stat st;
    int unread = 0;
    if (fstat(output->fd, &st) != 0 ||
        (S_ISFIFO(st.st_mode) && ioctl(output->fd, FIONREAD, &unread) != 0))
        return 0;
    return output->sent_bytes - min_u64(output->sent_bytes, (uint64_t)unread);
}

/* Writes the end marker, `comment` and the padding. Tar programs exit at the marker, some after its
 * first block, so the rest may find the pipe closed. One write(2) for all would not prevent that,
 * because it is not atomic if the pipe is full. */
static void write_trailer(struct tar_output *output, struct slice comment)
{
    static const uint8_t zeros[TAR_OUTPUT_BLOCK];
    uint64_t needed_bytes = tar_output_position(output) + PAX_BLOCK;
    uint64_t size_min = output->is_empty ? 0 : TAR_OUTPUT_SIZE_MIN;
    sighandler_t on_sigpipe = signal(SIGPIPE, SIG_IGN);
    append(output, slice_of(zeros, TAR_END_MARKER_SIZE));
    append(output, comment);
    while (output->error == 0 && (output->buffered > 0 || tar_output_position(output) < size_min))
        append(output, slice_of(zeros, sizeof output->block - output->buffered));
    signal(SIGPIPE, on_sigpipe);
    bool has_left = output->error == -EPIPE || output->error == -ECONNRESET;
    if (has_left && bytes_taken(output) >= needed_bytes)
        output->error = 0;
    else if (output->error == -EPIPE)
        raise(SIGPIPE); /* as for any earlier byte */
}

int tar_output_end(struct tar_output *output)
{
    output->is_empty = tar_output_position(output) == 0;
    char text[CHECKSUM_TEXT_SIZE];
    struct buf checksum = {0};
    checksum_text(output->checksum +
                      checksum_of_block(output->blocks, slice_of(output->block, output->buffered)),
                  text);
    pax_global_comment(&checksum, slice_str(text));
    write_trailer(output, buf_slice(output->is_empty ? &output->label : &checksum));
    buf_free(&checksum);
    if (output->error == 0 && output->temporary)
        inherit_permissions(output);
    if (output->error == 0)
        output->error = sync_if_possible(output->fd);
    return output->error;
}

int tar_output_move_aside(struct tar_output *output, char **ret_name)
{
    const struct trusted_entry *path = &output->path;
    struct stat st;
    char *name = base_format("%s.replaced", path->name);
    for (unsigned n = 2; fstatat(path->directory, name, &st, AT_SYMLINK_NOFOLLOW) == 0; n++) {
        free(name);
        name = base_format("%s.replaced.%u", path->name, n);
    }
    bool is_moved =
        errno == ENOENT && renameat(path->directory, path->name, path->directory, name) == 0;
    output->error = is_moved ? 0 : -errno;
    *ret_name = name;
    return output->error;
}

int tar_output_publish(struct tar_output *output, const char *suffix)
{
    if (output->temporary == NULL && output->fd > STDOUT_FILENO) {
        /* A tape drive reports the errors of its last blocks only now. */
        output->error = close(output->fd) == 0 ? 0 : -errno;
        output->fd = -1;
    }
    if (output->temporary == NULL)
        return output->error;
    char *name = base_format("%s%s", output->path.name, suffix);
    int directory = output->path.directory;
    output->error = renameat(directory, output->temporary, directory, name) == 0 ? 0 : -errno;
    if (output->error == 0) {
        unfinished = NULL;
        output->error = sync_directory_at(directory, ".");
    }
    free(name);
    return output->error;
}

void tar_output_close(struct tar_output *output)
{
    if (unfinished)
        unlinkat(output->path.directory, output->temporary, 0);
    unfinished = NULL;
    if (output->fd > STDOUT_FILENO)
        close(output->fd);
    buf_free(&output->label);
    trusted_entry_close(&output->path);
    free(output->temporary);
    *output = (struct tar_output){.fd = -1};
}
