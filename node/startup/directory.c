/* directory: opens a node's data directory.
 *
 * Enters from node/startup/node.c; leaves to the store.
 *
 * The file CLUSTER says in words what the directory is: format, cluster, store. It is written
 * first and completely, so a directory that has files but not this one is somebody else's.
 *
 * Every release checks that format before it opens the database. A directory starts in format 1,
 * which all releases read, and has the format of its cluster's active protocol version from then on
 * (format_of_protocol()). The release that speaks that version can therefore still open it. */
#include "startup/directory.h"

#include "base/base.h"
#include "base/name_quoting.h"
#include "startup/upgrade_hold_file.h"
#include "io/recovery/quarantine.h"
#include "io/recovery/reindex.h"
#include "io/recovery/salvage.h"
#include "io/store/rocks.h"
#include "io/store/stores.h"
#include "startup/unmounted.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { FIRST_FORMAT = 1, DIRECTORY_FORMAT = 5 };
enum { HOLDER_WAIT_MS = 10000, STOPPING_HOLDER_WAIT_MS = 300000, HOLDER_PAUSE_MS = 50 };

/* Like mkdir -p; the last directory is the node's alone. */
static int make_directory(const char *path, char *error, size_t error_size)
{
    char *part = base_string(slice_str(path));
    int status = 0;
    for (char *at = part + 1; status == 0 && *at != '\0'; at++) {
        if (*at != '/')
            continue;
        *at = '\0';
        if (mkdir(part, 0755) != 0 && errno != EEXIST)
            status = -errno;
        *at = '/';
    }
    if (status == 0 && mkdir(part, 0700) != 0 && errno != EEXIST)
        status = -errno;
    struct stat st;
    if (status == 0 && stat(part, &st) != 0)
        status = -errno;
    else if (status == 0 && !S_ISDIR(st.st_mode))
        status = -ENOTDIR;
    else if (status == 0 && (st.st_mode & 0077) != 0 && st.st_uid == geteuid())
        status = chmod(part, 0700) == 0 ? 0 : -errno; /* everybody's files are in it */
    if (status != 0)
        snprintf(error, error_size, "--data %s: %s", path, strerror(-status));
    free(part);
    return status;
}

/* ---- whose directory it is ---- */

#define LABEL_COMMAND "printf 'toystore %d\\ncluster %%s\\nstore %%s\\n' %s %s >%s/CLUSTER"
#define LABEL_ARGUMENTS(config, store)                                                             \
    FIRST_FORMAT, quote_shell((config)->cluster), quote_shell(store), quote_shell((config)->data)

struct label {
    unsigned format;
    int format_end; /* the offset behind its last digit */
    char cluster[128], store[64];
};

/* -ENOENT: there is none. */
static int read_label(const char *path, struct label *ret)
{
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return -errno;
    *ret = (struct label){0};
    int read = fscanf(file, "toystore %u%n cluster %127[^\n] store %63[^\n]", &ret->format,
                      &ret->format_end, ret->cluster, ret->store);
    bool whole = read == 3;
    for (const char *at = ret->store; whole && *at != '\0'; at++)
        whole = isgraph((unsigned char)*at); /* a message could not show the difference */
    if (!whole)
        ret->format = 0;
    fclose(file);
    return 0;
}

static bool is_there(const char *data, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", data, name);
    return access(path, F_OK) == 0;
}

static int check_label(const struct toystore_config *config, const char *store,
                       const struct label *label, char *error, size_t error_size)
{
    if (label->format == 0)
        snprintf(error, error_size,
                 "--data %s: its file CLUSTER is corrupt; to recreate it, run: " LABEL_COMMAND,
                 config->data, LABEL_ARGUMENTS(config, store));
    else if (label->format > DIRECTORY_FORMAT)
        snprintf(
            error, error_size,
            "--data %s: made by a newer toystore, in format %u; this one reads up to format %d."
            " Keep the directory, and install the newer version again",
            config->data, label->format, DIRECTORY_FORMAT);
    else if (strcmp(label->cluster, config->cluster) != 0)
        snprintf(error, error_size,
                 "--data %s belongs to the cluster \"%s\", not to \"%s\", according to its file "
                 "CLUSTER; use --cluster \"%s\", or if that file is corrupt, recreate "
                 "it: " LABEL_COMMAND,
                 config->data, label->cluster, config->cluster, label->cluster,
                 LABEL_ARGUMENTS(config, store));
    else if (strcmp(label->store, store) != 0)
        snprintf(error, error_size,
                 "--data %s was created with --store \"%s\", not \"%s\", according to its file "
                 "CLUSTER; if that file is corrupt, recreate it: " LABEL_COMMAND,
                 config->data, label->store, store, LABEL_ARGUMENTS(config, store));
    else
        return 0;
    return -EPROTO;
}

/* Hidden files, lost+found and a hold file do not count. */
static bool holds_files(const char *path)
{
    DIR *directory = opendir(path);
    bool any = false;
    if (directory == NULL)
        return false;
    for (struct dirent *item; !any && (item = readdir(directory)) != NULL;)
        any = item->d_name[0] != '.' && strcmp(item->d_name, "lost+found") != 0 &&
              strcmp(item->d_name, HOLD_FILE_NAME) != 0;
    closedir(directory);
    return any;
}

/* Complete or not at all: linked under its name once it is written. */
static int write_label(const struct toystore_config *config, const char *store, const char *path)
{
    char draft[PATH_MAX];
    snprintf(draft, sizeof draft, "%s/.cluster-%ld", config->data, (long)getpid());
    unlink(draft);
    FILE *file = fopen(draft, "wxe");
    if (file == NULL)
        return -errno;
    int status = 0;
    if (fprintf(file, "toystore %d\ncluster %s\nstore %s\n", FIRST_FORMAT, config->cluster,
                store) < 0 ||
        fflush(file) != 0 || fsync(fileno(file)) != 0)
        status = -errno;
    if (fclose(file) != 0 && status == 0)
        status = -errno;
    if (status == 0 && link(draft, path) != 0 && errno != EEXIST)
        status = -errno;
    unlink(draft);
    return status;
}

static int claim(const struct toystore_config *config, const char *store, char *error,
                 size_t error_size)
{
    char path[PATH_MAX];
    struct label label = {0};
    snprintf(path, sizeof path, "%s/CLUSTER", config->data);
    int status = read_label(path, &label);
    if (status == -ENOENT) {
        if (is_there(config->data, "FORMAT") || is_there(config->data, "db")) {
            snprintf(error, error_size,
                     "--data %s: the file CLUSTER is missing; to recreate it, run: " LABEL_COMMAND,
                     config->data, LABEL_ARGUMENTS(config, store));
            return -EPROTO;
        }
        if (holds_files(config->data)) {
            snprintf(
                error, error_size,
                "--data %s: the directory holds files that are not toystore's; use an empty one",
                config->data);
            return -ENOTEMPTY;
        }
        status = write_label(config, store, path);
        if (status == 0)
            status = read_label(path, &label);
    }
    if (status < 0) {
        snprintf(error, error_size, "%s: %s", path, strerror(-status));
        return status;
    }
    return check_label(config, store, &label, error, error_size);
}

/* These pairs are released, and must not change. */
static unsigned format_of_protocol(unsigned version)
{
    static const unsigned first_version[DIRECTORY_FORMAT + 1] = {
        [2] = 6, [3] = 7, [4] = 8, [5] = 9};
    unsigned format = DIRECTORY_FORMAT;
    while (version < first_version[format])
        format--;
    return format;
}

/* Overwrites one digit in place. That is atomic, and keeps the file's inode number, by which a node
 * tells its directory from a copy (add_place() in node.c). */
int directory_note_protocol(const char *data, unsigned version)
{
    _Static_assert(DIRECTORY_FORMAT <= 9, "the format is one digit");
    const unsigned format = format_of_protocol(version);
    const char digit = (char)('0' + format);
    char path[PATH_MAX];
    struct label label = {0};
    if (format == FIRST_FORMAT)
        return 0;
    snprintf(path, sizeof path, "%s/CLUSTER", data);
    int status = read_label(path, &label);
    if (status < 0 || label.format >= format)
        return status;
    if (label.format == 0)
        return -EUCLEAN;
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    if (pwrite(fd, &digit, 1, label.format_end - 1) < 0 || fdatasync(fd) < 0)
        status = -errno;
    close(fd);
    return status;
}

/* ---- a duplicate of a running node ---- */

#define DUPLICATE "DUPLICATE"
#define DUPLICATE_REMEDY                                                                           \
    "Nothing was deleted. To join as a new member, start with an empty --data. To use this copy, " \
    "stop the other node and run: rm %s/" DUPLICATE

/* Without the mark, a supervisor would start the duplicate again and again, and it would take over
 * when the other node next stops. If the mark cannot be written, the next start checks anew. */
void directory_note_duplicate(const char *data, char *reason, size_t reason_size)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" DUPLICATE, data);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0) {
        dprintf(fd, "%s\n", reason);
        fsync(fd);
        close(fd);
    }
    size_t used = strlen(reason);
    snprintf(reason + used, reason_size - used, ". " DUPLICATE_REMEDY, quote_shell(data));
}

static int refuse_duplicate(const char *data, char *error, size_t error_size)
{
    if (!is_there(data, DUPLICATE))
        return 0;
    snprintf(error, error_size,
             "--data %s: at its last start, this node already ran elsewhere, from another copy of "
             "this data directory. " DUPLICATE_REMEDY,
             data, quote_shell(data));
    return -ESTALE;
}

/* ---- the store in it ---- */

__attribute__((format(printf, 2, 3))) static void say(const struct driver_options *callbacks,
                                                      const char *format, ...)
{
    char line[600];
    va_list args;
    if (callbacks->log == NULL)
        return;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    callbacks->log(callbacks->arg, 1, line);
}

/* Returns a descriptor that holds the flock() `operation` on the file CLUSTER, or a negative errno. */
static int lock_label(const char *data, int operation)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/CLUSTER", data);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && flock(fd, operation) == 0)
        return fd;
    int error = -errno;
    if (fd >= 0)
        close(fd);
    return error;
}

/* The descriptor stays open, so the lock ends with the process. The second attempt is for a waiting
 * process that is testing the lock just now. */
void directory_note_stopping(const char *data)
{
    if (data != NULL && lock_label(data, LOCK_SH | LOCK_NB) == -EWOULDBLOCK) {
        nanosleep(&(struct timespec){.tv_nsec = HOLDER_PAUSE_MS * 1000000l / 2}, NULL);
        lock_label(data, LOCK_SH | LOCK_NB);
    }
}

static bool holder_is_stopping(const char *data)
{
    int fd = data != NULL ? lock_label(data, LOCK_EX | LOCK_NB) : -ENOENT;
    if (fd >= 0)
        close(fd);
    return fd == -EWOULDBLOCK;
}

/* After an unmount or a stop, the old process may still wait for transfers or for a quorum. */
static int open_when_free(const struct toystore_store_ops *ops, const char *data,
                          const struct driver_options *callbacks, char *reason, size_t reason_size,
                          struct toystore_store **ret_store)
{
    const struct timespec pause = {.tv_nsec = HOLDER_PAUSE_MS * 1000000l};
    unsigned limit_ms = HOLDER_WAIT_MS;
    for (unsigned waited_ms = 0;; waited_ms += HOLDER_PAUSE_MS) {
        int status = ops->open(data, reason, reason_size, ret_store);
        if (status == -EBUSY && waited_ms >= limit_ms && holder_is_stopping(data))
            limit_ms = STOPPING_HOLDER_WAIT_MS;
        if (status != -EBUSY || waited_ms >= limit_ms)
            return status;
        if (waited_ms == 0)
            say(callbacks, "%s: waiting for it to end", reason);
        nanosleep(&pause, NULL);
    }
}

static void log_progress(void *arg, const char *line)
{
    say(arg, "%s", line);
}

static int open_store(const struct toystore_store_ops *ops, const char *data,
                      const struct driver_options *callbacks, struct opened_store *ret, char *error,
                      size_t error_size)
{
    char reason[300] = "", aside[600], marker[PATH_MAX];
    struct driver_options for_progress = *callbacks;
    struct repair_progress progress = {.report = log_progress, .arg = &for_progress};
    int status = open_when_free(ops, data, callbacks, reason, sizeof reason, &ret->store);
    if (status == -EUCLEAN && ops->repair != NULL) {
        say(callbacks, "--data %s is corrupt (%s); salvaging the readable data", data, reason);
        status = ops == &store_rocksdb
                     ? rocksdb_repair_with_progress(data, &progress, reason, sizeof reason)
                     : ops->repair(data, reason, sizeof reason);
        if (status == 0)
            status = ops->open(data, reason, sizeof reason, &ret->store);
        ret->repaired = status == 0;
        if (status == 0 && quarantine_find(data, aside, sizeof aside))
            say(callbacks, "the old database is kept in %s", aside);
    }
    /* The process that repaired it may have ended before it had corrected the indexes, or could
     * tell the core. Each repair replaces the marker, and with it the checkpoint. */
    bool is_marked = data != NULL && is_there(data, ROCKS_REPAIRED);
    ret->repaired = ret->repaired || is_marked;
    ret->lossless = is_marked && is_there(data, ROCKS_LOSSLESS);
    if (status == 0 && ret->repaired) {
        reason[0] = '\0';
        snprintf(marker, sizeof marker, "%s/" ROCKS_REPAIRED, is_marked ? data : "");
        status = reindex(ret->store, is_marked ? marker : NULL, &progress);
        if (status < 0)
            ret->store->ops->close(ret->store);
    }
    if (status != 0)
        snprintf(error, error_size, "--data %s: %s", data ? data : "(none)",
                 reason[0] ? reason : strerror(-status));
    return status;
}

/* What the system says of a file names it, but not what to do. */
static void add_way_out(const char *data, char *error, size_t error_size)
{
    size_t used = strlen(error);
    char *end = error + used;
    if (strstr(error, strerror(EISDIR)) != NULL)
        snprintf(end, error_size - used, ": move it away, and start again");
    else if (strstr(error, strerror(ENOSPC)) != NULL)
        snprintf(end, error_size - used, ": free some space on this disk, and start again");
    else if (strstr(error, strerror(EACCES)) != NULL)
        snprintf(end, error_size - used,
                 ": the directory must belong to the user who runs the node: chown -R %u %s",
                 geteuid(), quote_shell(data));
}

static const struct toystore_store_ops *find_ops(const struct toystore_config *config)
{
    return config->store_ops != NULL ? config->store_ops : store_by_name(config->store);
}

int directory_open(const struct toystore_config *config, const struct driver_options *callbacks,
                   struct opened_store *ret, char *error, size_t error_size)
{
    const struct toystore_store_ops *ops = find_ops(config);
    *ret = (struct opened_store){0};
    if (ops == NULL) {
        snprintf(error, error_size, "--store %s: this build has no such store", config->store);
        return -EINVAL;
    }
    bool keeps = ops != &store_memory;
    if (config->data == NULL && config->store_ops == NULL && keeps) {
        if (config->seed_count > 0)
            return 0;
        snprintf(error, error_size,
                 "neither --seed nor --data: give a data directory to create a cluster, or a "
                 "seed to join one");
        return -EINVAL;
    }
    int status = 0;
    if (config->data != NULL && keeps) {
        status = unmounted_check(config->data, error, error_size);
        if (status == 0)
            status = make_directory(config->data, error, error_size);
        if (status == 0)
            status = claim(config, ops->name, error, error_size);
        if (status == 0)
            status = refuse_duplicate(config->data, error, error_size);
        if (status == 0)
            unmounted_note(config->data);
        ret->labelled = status == 0;
    }
    if (status == 0)
        status = open_store(ops, config->data, callbacks, ret, error, error_size);
    if (status < 0 && config->data != NULL)
        add_way_out(config->data, error, error_size);
    return status;
}
