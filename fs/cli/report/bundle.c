/* The archive of a bug report; see bundle.h. */
#include "cli/report/bundle.h"

#include "cli/parse/redact.h"
#include "client/client.h"
#include "system/release.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

char *bundle_redact(const struct bundle *bundle, const char *text)
{
    struct slice *secrets = NULL;
    struct buf out = {0};
    size_t count = 0;
    for (size_t i = 0; i < bundle->facts.count; i++) {
        if (bundle->facts.items[i]->kind != FACT_SECRET)
            continue;
        secrets = base_realloc(secrets, (count + 1) * sizeof *secrets);
        secrets[count++] = slice_str(bundle->facts.items[i]->name);
    }
    redact_secrets(slice_str(text), secrets, count, &out);
    char *result = base_string(buf_slice(&out));
    buf_free(&out);
    free(secrets);
    return result;
}

/* ---- the archive ---- */

static bool add_entry(struct archive *archive, const struct bundle *bundle, const char *name,
                      const char *text)
{
    char path[PATH_MAX], *safe_name = bundle_redact(bundle, name);
    char *safe_text = bundle_redact(bundle, text);
    size_t size = strlen(safe_text);
    struct archive_entry *entry = archive_entry_new();
    snprintf(path, sizeof path, "%s/%s", bundle->top, safe_name);
    archive_entry_set_pathname(entry, path);
    archive_entry_set_mode(entry, S_IFREG | 0600);
    archive_entry_set_mtime(entry, time(NULL), 0);
    archive_entry_set_size(entry, (la_int64_t)size);
    bool is_added = archive_write_header(archive, entry) == ARCHIVE_OK &&
                    archive_write_data(archive, safe_text, size) == (la_ssize_t)size;
    archive_entry_free(entry);
    free(safe_name);
    free(safe_text);
    return is_added;
}

static bool add_readme(struct archive *archive, const struct bundle *bundle)
{
    char *text = NULL;
    size_t size = 0, missing = 0;
    FILE *out = open_memstream(&text, &size);
    if (out == NULL)
        return false;
    fprintf(out, "A bug report of toystore %s; see \"report\" in toystore(1).\n%s\n\n",
            release_version, BUNDLE_NOTICE);
    for (size_t i = 0; i < bundle->facts.count; i++) {
        const struct fact *fact = bundle->facts.items[i];
        if (fact->kind != FACT_MISSING)
            continue;
        fprintf(out, "missing: %s: %s\n", quote_text(fact->name), quote_text(fact->value));
        missing++;
    }
    if (missing == 0)
        fputs("The report is complete.\n", out);
    bool is_added = fclose(out) == 0 && add_entry(archive, bundle, "README", text);
    free(text);
    return is_added;
}

/* Writes the bug report to `fd` as a tar.gz. Returns 0 or a negative errno. */
static int write_archive(const struct bundle *bundle, int fd)
{
    struct archive *archive = archive_write_new();
    bool is_good = archive_write_set_format_pax_restricted(archive) == ARCHIVE_OK &&
                   archive_write_add_filter_gzip(archive) == ARCHIVE_OK &&
                   archive_write_set_options(archive, "gzip:compression-level=3") == ARCHIVE_OK &&
                   archive_write_set_bytes_in_last_block(archive, 1) == ARCHIVE_OK &&
                   archive_write_open_fd(archive, fd) == ARCHIVE_OK && add_readme(archive, bundle);
    for (size_t i = 0; is_good && i < bundle->facts.count; i++) {
        const struct fact *fact = bundle->facts.items[i];
        is_good = fact->kind != FACT_PART || add_entry(archive, bundle, fact->name, fact->value);
    }
    is_good = is_good && archive_write_close(archive) == ARCHIVE_OK;
    int error = archive_errno(archive) > 0 ? -archive_errno(archive) : is_good ? 0 : -EIO;
    archive_write_free(archive);
    return error;
}

/* ---- the file ---- */

struct draft {
    int fd;
    char path[PATH_MAX + 32]; /* name of the temporary file; "" if it has none */
};

static int draft_open(const char *path, struct draft *ret)
{
    char directory[PATH_MAX];
    struct stat attr;
    const char *slash = strrchr(path, '/');
    *ret = (struct draft){.fd = -1};
    if (lstat(path, &attr) == 0)
        return S_ISDIR(attr.st_mode) ? -EISDIR : -EEXIST;
    if (errno != ENOENT)
        return -errno;
    snprintf(directory, sizeof directory, "%.*s.", slash ? (int)(slash + 1 - path) : 0, path);
    umask(0077);
    if (access("/proc/self/fd", F_OK) == 0)
        ret->fd = open(directory, O_TMPFILE | O_WRONLY, 0600);
    if (ret->fd < 0) {
        snprintf(ret->path, sizeof ret->path, "%s/.toystore-report-XXXXXX", directory);
        ret->fd = mkstemp(ret->path);
    }
    return ret->fd >= 0 ? 0 : -errno;
}

static int draft_publish(const struct draft *draft, const char *path)
{
    char unnamed[64];
    snprintf(unnamed, sizeof unnamed, "/proc/self/fd/%d", draft->fd);
    const char *from = draft->path[0] != '\0' ? draft->path : unnamed;
    if (fsync(draft->fd) != 0)
        return -errno;
    if (linkat(AT_FDCWD, from, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0)
        return 0;
    if (errno == EEXIST || from == unnamed)
        return -errno;
    /* FAT has no hard links, and NFS has no such rename. */
    return syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, path, RENAME_NOREPLACE) == 0 ? 0
                                                                                         : -errno;
}

/* Closes and unlinks the report's temporary file. Prints `error`, and returns an exit status. */
static int draft_end(struct draft *draft, int error)
{
    if (draft->fd >= 0)
        close(draft->fd);
    if (draft->fd >= 0 && draft->path[0] != '\0')
        unlink(draft->path);
    return error < 0 ? job_fail(strerror(-error)) : EXIT_DONE;
}

int bundle_check(const void *arg)
{
    const struct bundle *bundle = arg;
    struct draft draft;
    if (strcmp(bundle->path, "-") == 0)
        return EXIT_DONE;
    return draft_end(&draft, draft_open(bundle->path, &draft));
}

int bundle_write(const void *arg)
{
    const struct bundle *bundle = arg;
    struct draft draft = {.fd = -1};
    if (strcmp(bundle->path, "-") == 0)
        return draft_end(&draft, write_archive(bundle, STDOUT_FILENO));
    signal(SIGXFSZ, SIG_IGN);
    int error = draft_open(bundle->path, &draft);
    if (error == 0)
        error = write_archive(bundle, draft.fd);
    if (error == 0)
        error = draft_publish(&draft, bundle->path);
    return draft_end(&draft, error);
}
