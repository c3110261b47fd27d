/* Collects the options of this machine's nodes and mounts from configuration files, command lines
 * and /etc/fstab. Only known options are copied, and no comments. The programs' own parser would
 * stop at the first mistake, which may be the subject of the report.
 *
 * The options also give the addresses at which a member may answer, and the secrets to remove. */
#include "base/text_file.h"
#include "cli/syscall_timeout.h"
#include "cli/parse/redact.h"
#include "cli/report/bug_report_collectors.h"
#include "secret/secrets.h"

#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { VALUE_SIZE = 320 };

/* The options needed to contact a node or mount. If one is repeated, its first value counts. */
struct member_options {
    const char *pid; /* the process whose root and working directory resolve the paths; or NULL */
    char config[PATH_MAX], secret_file[PATH_MAX];
    char host[VALUE_SIZE], rpc_port[VALUE_SIZE], seeds[TOYSTORE_SEEDS_MAX][VALUE_SIZE];
    size_t seed_count;
};

static void send_secret(const char *text)
{
    if (strlen(text) < SECRET_SIZE_MIN)
        return;
    char *password = secret_password(text);
    fact_send(FACT_SECRET, text, "");
    if (password != NULL)
        fact_send(FACT_SECRET, password, "");
    free(password);
}

/* Submits each line of the secret file `arg` for redaction, even if malformed or commented out. */
int collect_secrets(const void *arg)
{
    char error[200], *text = NULL, *line;
    text_read(arg, &text, error, sizeof error);
    for (char *rest = text; (line = text_line(&rest)) != NULL;)
        send_secret(text_value(line + strspn(line, "#")));
    free(text);
    return EXIT_DONE;
}

static void take_path(const struct member_options *options, const char *path, char ret[PATH_MAX])
{
    if (ret[0] == '\0' && options->pid == NULL)
        snprintf(ret, PATH_MAX, "%s", path);
    else if (ret[0] == '\0')
        snprintf(ret, PATH_MAX, "/proc/%s/%s%s", options->pid, *path == '/' ? "root" : "cwd/",
                 path);
}

/* Prints one option, whose `value` may be NULL. A short unknown word is kept: it is a flag of
 * mount(8), or a typing error. */
static void take_option(struct member_options *options, const char *name, const char *value)
{
    bool is_known = redact_classify_option(name) != OPTION_IS_UNKNOWN;
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyz_-2346");
    fputs(is_known || (name[size] == '\0' && size < REDACT_MATCH_MIN) ? name : REDACTED, stdout);
    if (value != NULL)
        printf(" = %s", is_known ? quote_text(value) : REDACTED);
    putchar('\n');
    if (value == NULL)
        return;
    if (strcmp(name, "config") == 0) {
        take_path(options, value, options->config);
    } else if (strcmp(name, "secret-file") == 0) {
        take_path(options, value, options->secret_file);
        if (value[0] != '/') /* it may be the secret itself */
            send_secret(value);
    } else if (strcmp(name, "host") == 0 && options->host[0] == '\0') {
        snprintf(options->host, VALUE_SIZE, "%s", value);
    } else if (strcmp(name, "rpc-port") == 0 && options->rpc_port[0] == '\0') {
        snprintf(options->rpc_port, VALUE_SIZE, "%s", value);
    } else if (strcmp(name, "seed") == 0 && options->seed_count < TOYSTORE_SEEDS_MAX) {
        snprintf(options->seeds[options->seed_count++], VALUE_SIZE, "%s", value);
    }
}

static void take_mount_options(struct member_options *options, char *list)
{
    for (char *value; (value = strsep(&list, ",")) != NULL;) {
        const char *name = strsep(&value, "=");
        take_option(options, name, value);
    }
}

static void take_source(struct member_options *options, char *list)
{
    for (const char *seed; (seed = strsep(&list, ",")) != NULL;)
        if (strcmp(seed, "none") != 0)
            take_option(options, "seed", seed);
}

static void take_config(struct member_options *options)
{
    char error[200], *text = NULL, *value;
    if (text_read(options->config, &text, error, sizeof error) < 0)
        fact_send(FACT_MISSING, options->config, error);
    else
        printf("# %s, without comments\n", quote_name(options->config));
    for (char *rest = text; (value = text_line(&rest)) != NULL;) {
        const char *name = text_value(text_trim_invisible(strsep(&value, "=")));
        if (name[0] != '\0' && value != NULL)
            take_option(options, name, text_trim_invisible(text_value(value)));
        else if (name[0] != '\0')
            puts(REDACTED);
    }
    free(text);
}

/* Reports the address of a member and its secret file. Uses `port` unless `host` includes one. */
static void send_contact(enum fact_kind kind, const char *host, const char *port,
                         const struct member_options *options)
{
    char address[2 * VALUE_SIZE + 4];
    const char *colon = strrchr(host, ':');
    if (colon != NULL && (colon == strchr(host, ':') || colon[-1] == ']'))
        snprintf(address, sizeof address, "%s", host);
    else
        snprintf(address, sizeof address, colon && host[0] != '[' ? "[%s]:%s" : "%s:%s", host,
                 port);
    fact_send(kind, address, options->secret_file);
}

static void finish(struct member_options *options)
{
    if (options->config[0] != '\0')
        take_config(options);
    collect_secrets(options->secret_file);
    if (options->host[0] != '\0' || options->rpc_port[0] != '\0' || options->secret_file[0] != '\0')
        send_contact(FACT_CONTACT, options->host[0] ? options->host : "127.0.0.1",
                     options->rpc_port[0] ? options->rpc_port : "3001", options);
    for (size_t i = 0; i < options->seed_count; i++) /* the gossip port serves RPC too */
        send_contact(FACT_SEED, options->seeds[i], "7946", options);
}

int collect_service_settings(const void *arg)
{
    struct member_options options = {.config = "/etc/toystore/toystored.conf"};
    (void)arg;
    if (access(options.config, F_OK) == 0 || errno != ENOENT)
        finish(&options);
    part_send("machine/toystored.conf");
    return EXIT_DONE;
}

int collect_fstab(const void *arg)
{
    FILE *fstab = setmntent("/etc/fstab", "re");
    (void)arg;
    if (fstab == NULL)
        return errno == ENOENT ? EXIT_DONE : job_fail(strerror(errno));
    for (const struct mntent *line; (line = getmntent(fstab)) != NULL;) {
        struct member_options options = {0};
        if (strcmp(line->mnt_type, "toystore") != 0 && strcmp(line->mnt_type, "fuse.toystore") != 0)
            continue;
        printf("# mount point %s\n", quote_name(line->mnt_dir));
        take_source(&options, line->mnt_fsname);
        take_mount_options(&options, line->mnt_opts);
        finish(&options);
    }
    endmntent(fstab);
    part_send("machine/fstab.txt");
    return EXIT_DONE;
}

static char *next_argument(char **at, const char *end)
{
    char *word = *at;
    if (word >= end)
        return NULL;
    *at += strlen(word) + 1;
    return word;
}

/* Parses and prints the command line of a running process. A mount splits its source and its -o
 * list in place, so their commas and equals signs may have become NULs. */
static void take_arguments(struct member_options *options, char *at, const char *end)
{
    char *operand = NULL;
    bool is_in_list = false;
    next_argument(&at, end);
    for (char *word; (word = next_argument(&at, end)) != NULL;) {
        bool is_long = strncmp(word, "--", 2) == 0, begins_list = strncmp(word, "-o", 2) == 0;
        is_in_list = begins_list || (is_in_list && word[0] != '-' && word[0] != '/');
        word += is_long || begins_list ? 2 : 0;
        if (word[0] == '\0')
            continue;
        if ((is_long || is_in_list) && redact_classify_option(word) == OPTION_HAS_VALUE) {
            take_option(options, word, next_argument(&at, end));
        } else if (strcmp(word, "-t") == 0 || strcmp(word, "-N") == 0) { /* of mount(8) */
            next_argument(&at, end);
        } else if (is_long || is_in_list || word[0] == '-') {
            take_mount_options(options, word);
        } else {
            take_source(options, operand);
            operand = word;
        }
    }
    if (operand != NULL)
        printf("# mount point %s\n", quote_name(operand));
}

int collect_process_settings(const void *arg)
{
    const struct fact *process = arg;
    struct member_options options = {.pid = process->name};
    struct buf words = {0};
    char path[64];
    snprintf(path, sizeof path, "/proc/%s/cmdline", process->name);
    int error = local_read_file(path, &words);
    buf_append(&words, "", 1);
    take_arguments(&options, (char *)words.blob->data, (char *)words.blob->data + words.size - 1);
    finish(&options);
    part_send("machine/%s-%s/options.txt", process->value, process->name);
    buf_free(&words);
    return error < 0 && error != -ENOENT ? job_fail(strerror(-error)) : EXIT_DONE;
}
