/* output: see output.h. */
#include "cli/output.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- a fatal signal removes the incomplete file ---- */

static char *volatile unfinished;

static void remove_unfinished(int signal_number)
{
    if (unfinished)
        unlink(unfinished);
    signal(signal_number, SIG_DFL);
    raise(signal_number);
}

static void watch_signals(void)
{
    static const int signals[] = {SIGHUP, SIGINT, SIGTERM};
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++)
        if (signal(signals[i], remove_unfinished) == SIG_IGN) /* nohup */
            signal(signals[i], SIG_IGN);
    signal(SIGXFSZ, SIG_IGN); /* the file size limit then makes write() fail */
}

/* ---- open ---- */

/* Returns true for the path of an open descriptor, whose file may have been renamed since. */
static bool is_descriptor(const char *file)
{
    return strncmp(file, "/dev/fd/", 8) == 0 || strncmp(file, "/dev/std", 8) == 0 ||
           strncmp(file, "/proc/", 6) == 0;
}

static int open_temporary(struct output *output, const char *file)
{
    char *real = realpath(file, NULL); /* for a symlink, replace its target */
    output->target = real ? real : base_string(slice_str(file));
    const char *slash = strrchr(output->target, '/');
    int directory = slash ? (int)(slash - output->target) + 1 : 0;
    if (asprintf(&output->written, "%.*sunfinished-backup.XXXXXX", directory, output->target) < 0)
        abort();
    watch_signals();
    output->fd = mkostemp(output->written, O_CLOEXEC);
    if (output->fd < 0)
        return -errno;
    unfinished = output->written;
    return 0;
}

int output_open(struct output *output, const char *file)
{
    struct stat st;
    int error = 0;
    *output = (struct output){.fd = STDOUT_FILENO};
    if (strcmp(file, "-") == 0)
        return 0;
    bool exists = stat(file, &st) == 0;
    if (exists && S_ISDIR(st.st_mode))
        error = -EISDIR;
    else if (is_descriptor(file) || (exists && !S_ISREG(st.st_mode)))
        output->fd = open(file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    else
        error = open_temporary(output, file);
    if (error == 0 && output->fd < 0)
        error = -errno;
    output->error = error;
    return error;
}

/* ---- write ---- */

static void write_block(struct output *output)
{
    size_t done = 0;
    while (output->error == 0 && done < sizeof output->block) {
        ssize_t n = write(output->fd, output->block + done, sizeof output->block - done);
        if (n >= 0)
            done += (size_t)n;
        else if (errno != EINTR)
            output->error = -errno;
    }
    output->blocks++;
    output->held = 0;
}

uint64_t output_end(const struct output *output)
{
    return output->blocks * sizeof output->block + output->held;
}

void output_cut(struct output *output, uint64_t end)
{
    uint64_t blocks = end / sizeof output->block;
    off_t at = (off_t)(blocks * sizeof output->block);
    bool held = blocks == output->blocks; /* the discarded bytes are only in the buffer */
    output->held = end % sizeof output->block;
    if (held || output->error < 0)
        return;
    ssize_t got = pread(output->fd, output->block, output->held, at);
    if (got != (ssize_t)output->held || lseek(output->fd, at, SEEK_SET) < 0 ||
        ftruncate(output->fd, at) != 0)
        output->error = got < 0 ? -errno : -EIO;
    output->blocks = blocks;
}

int output_write(struct output *output, struct slice bytes)
{
    while (bytes.size > 0 && output->error == 0) {
        size_t n = min_size(bytes.size, sizeof output->block - output->held);
        memcpy(output->block + output->held, bytes.data, n);
        output->held += n;
        bytes = slice_of(bytes.data + n, bytes.size - n);
        if (output->held == sizeof output->block)
            write_block(output);
    }
    return output->error;
}

/* ---- finish ---- */

/* Gives the new file the owner and mode of the one that it replaces, or the default mode. If the
 * owner cannot be kept, group and others get no access. */
static void copy_permissions(const struct output *output)
{
    struct stat st;
    mode_t mask = umask(0);
    umask(mask);
    mode_t mode = 0666 & ~mask;
    if (stat(output->target, &st) == 0) {
        mode =
            fchown(output->fd, st.st_uid, st.st_gid) == 0 ? st.st_mode & 0777 : st.st_mode & 0700;
    }
    if (fchmod(output->fd, mode) != 0)
        fprintf(stderr, "toystore: %s: %s\n", output->target, strerror(errno));
}

static void sync_directory(const char *file)
{
    char *directory = base_string(slice_str(file)), *slash = strrchr(directory, '/');
    if (slash)
        slash[slash == directory] = '\0';
    int fd = open(slash ? directory : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        fsync(fd);
        close(fd);
    }
    free(directory);
}

static int rename_written(struct output *output, const char *suffix)
{
    char *name;
    if (asprintf(&name, "%s%s", output->target, suffix) < 0)
        abort();
    int error = rename(output->written, name) == 0 ? 0 : -errno;
    if (error == 0) {
        unfinished = NULL;
        sync_directory(name);
    }
    free(name);
    return error;
}

int output_finish(struct output *output, const char *suffix)
{
    static const uint8_t zeros[OUTPUT_BLOCK];
    output_write(output, slice_of(zeros, 2 * 512)); /* the end of an archive */
    if (output->held > 0)
        output_write(output, slice_of(zeros, sizeof output->block - output->held));
    if (output->error == 0 && output->target)
        copy_permissions(output);
    if (output->error == 0 && fsync(output->fd) != 0 && (output->target || errno == EIO))
        output->error = -errno; /* pipes and most devices have nothing to sync */
    if (output->error == 0 && output->target)
        output->error = rename_written(output, suffix);
    int error = output->error;
    output_discard(output);
    return error;
}

/* Removes the temporary file, unless it has been renamed. */
void output_discard(struct output *output)
{
    if (unfinished)
        unlink(unfinished);
    unfinished = NULL;
    if (output->fd > STDOUT_FILENO)
        close(output->fd);
    free(output->target);
    free(output->written);
    output->target = output->written = NULL;
}
