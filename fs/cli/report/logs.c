/* Collects the recent logs of this machine's nodes and mounts: from the journal, from the files of
 * syslog, and from a file that is the standard error of a running process. "Recent" is a size and
 * not a time, because the clock may be what is wrong. */
#include "cli/parse/redact.h"
#include "cli/report/bug_report_collectors.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SYSTEM_LOGS "logs/system/"

enum { READ_BYTES = 64 << 20, KEPT_BYTES = 4 << 20, JOURNAL_MS = 15000, EXIT_NOT_INSTALLED = 127 };

/* Returns the whole lines among the last `size` bytes. */
static struct slice last_lines(struct slice text, size_t size)
{
    if (text.size <= size)
        return text;
    const uint8_t *end = text.data + text.size, *newline = memchr(end - size, '\n', size);
    return newline != NULL ? slice_of(newline + 1, (size_t)(end - newline - 1)) : slice_str("");
}

static void print_log(struct slice text, enum log_format format)
{
    struct buf own = {0};
    redact_log(text, format, &own);
    struct slice kept = last_lines(buf_slice(&own), KEPT_BYTES);
    if (kept.size > 0)
        fwrite(kept.data, 1, kept.size, stdout);
    buf_free(&own);
}

/* Prints the redacted end of a log file. Returns 0 or a negative errno. */
static int print_file(const char *path, enum log_format format)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return -errno;
    off_t end = lseek(fd, 0, SEEK_END);
    size_t size = end > 0 ? (size_t)min_u64((uint64_t)end, READ_BYTES + 1) : 0;
    char *text = base_alloc(size + 1);
    ssize_t got = end < 0 ? -1 : pread(fd, text, size, end - (off_t)size);
    int error = got < 0 ? -errno : 0;
    if (got > 0)
        print_log(last_lines(slice_of(text, (size_t)got), READ_BYTES), format);
    free(text);
    close(fd);
    return error;
}

static int run_journalctl(const void *arg)
{
    (void)arg;
    setenv("SYSTEMD_COLORS", "0", 1);
    execlp("journalctl", "journalctl", "--no-pager", "--output=short-iso-precise", "--lines=20000",
           "SYSLOG_IDENTIFIER=toystored", "SYSLOG_IDENTIFIER=mount.toystore", "+",
           "UNIT=toystored.service", (char *)NULL);
    return access("/run/systemd/journal", F_OK) != 0 ? EXIT_NOT_INSTALLED
                                                     : job_fail("cannot run journalctl");
}

int collect_journal(const void *arg)
{
    struct jobs jobs = {0};
    int status = EXIT_DONE;
    jobs_add(&jobs, "journalctl", run_journalctl, arg);
    jobs_run(&jobs, JOURNAL_MS);
    const struct job *job = &jobs.items[0];
    char *errors = base_string(buf_slice(&job->errors));
    print_log(buf_slice(&job->output), LOG_OF_JOURNAL);
    part_send(SYSTEM_LOGS "journal");
    if (strstr(errors, "not seeing messages") != NULL) /* journalctl then still succeeds */
        status = job_fail("this user cannot read all of it; run the command as root");
    else if (job->status != EXIT_DONE && job->status != EXIT_NOT_INSTALLED)
        status = job_fail(job_failure(job));
    free(errors);
    jobs_free(&jobs);
    return status;
}

int collect_syslog(const void *arg)
{
    static const char *const names[] = {"syslog",   "messages",   "daemon.log",
                                        "syslog.1", "messages.1", "daemon.log.1"};
    (void)arg;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        char path[64];
        snprintf(path, sizeof path, "/var/log/%s", names[i]);
        int error = print_file(path, LOG_OF_SYSTEM);
        part_send(SYSTEM_LOGS "%s", names[i]);
        if (error < 0 && error != -ENOENT)
            fact_send(FACT_MISSING, path, strerror(-error));
    }
    return EXIT_DONE;
}

int collect_process_log(const void *arg)
{
    const struct fact *process = arg;
    struct stat attr, null;
    char path[64];
    snprintf(path, sizeof path, "/proc/%s/fd/2", process->name);
    if (stat(path, &attr) != 0)
        return errno == ENOENT ? EXIT_DONE : job_fail(strerror(errno));
    bool is_null =
        S_ISCHR(attr.st_mode) && stat("/dev/null", &null) == 0 && attr.st_rdev == null.st_rdev;
    if (S_ISSOCK(attr.st_mode) || (is_null && strcmp(process->value, "mount.toystore") == 0)) {
        fact_send(FACT_SYSLOG, process->name, process->value);
        return EXIT_DONE;
    }
    if (is_null)
        return job_fail("it goes to /dev/null");
    if (!S_ISREG(attr.st_mode))
        return job_fail("it goes to a terminal or a pipe, as in a container; attach it yourself");
    int error = print_file(path, LOG_OF_PROCESS);
    part_send("logs/%s-%s", process->value, process->name);
    return error < 0 ? job_fail(strerror(-error)) : EXIT_DONE;
}

static bool has_log(const struct facts *facts, const char *directory, const char *program)
{
    for (size_t i = 0; i < facts->count; i++) {
        const struct fact *fact = facts->items[i];
        if (fact->kind == FACT_PART && strncmp(fact->name, directory, strlen(directory)) == 0 &&
            strstr(fact->value, program) != NULL)
            return true;
    }
    return false;
}

void logs_note_missing(struct facts *facts)
{
    bool has_process = false;
    for (size_t i = 0; i < facts->count; i++) {
        const struct fact *fact = facts->items[i];
        char name[64];
        has_process = has_process || fact->kind == FACT_PROCESS;
        if (fact->kind != FACT_SYSLOG || has_log(facts, SYSTEM_LOGS, fact->value))
            continue;
        snprintf(name, sizeof name, "the log of %s[%s]", fact->value, fact->name);
        facts_add(facts, FACT_MISSING, name, "neither the journal nor /var/log has a line of it");
    }
    if (!has_process && !has_log(facts, "logs/", ""))
        facts_add(facts, FACT_MISSING, "logs",
                  "no node or mount runs here, and none has logged to the journal or to /var/log; "
                  "attach a log file yourself");
}
