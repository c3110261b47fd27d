/* Error messages and exit statuses of commands; see client.h. */
#include "client/client.h"

#include "fs/core/store/json_report_decode.h"

#include <dirent.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static char last_complaint[400];

const char *client_last_complaint(void)
{
    return quote_text(last_complaint); /* it may end inside a character */
}

/* Lists the local root instead of calling lstat(), which would block on a stalled mount point. */
static bool local_root_lacks(struct slice name)
{
    DIR *root = opendir("/");
    bool lacks = root != NULL;
    for (const struct dirent *entry; lacks && (entry = readdir(root)) != NULL;)
        lacks = !slice_equal(name, slice_str(entry->d_name));
    if (root != NULL)
        closedir(root);
    return lacks;
}

const char *client_quote_key(const struct store_client *client, const char *key)
{
    if (!client->types_in_mount && key[0] != '\0')
        return quote_shell_operand(slice_str(key));
    /* With one slash, a key such as tmp/a would be a local path. */
    bool is_plain = local_root_lacks(slice_of(key, strcspn(key, "/")));
    char *text = base_format("%s%s", is_plain ? "/" : "//", key);
    const char *quoted = quote_shell(text);
    free(text);
    return quoted;
}

void client_say(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *message = base_vformat(format, args);
    va_end(args);
    fprintf(stderr, "toystore: %s\n", quote_text(message));
    free(message);
}

int client_complain(const char *what, const char *why)
{
    const char *name = what[0] ? quote_name(what) : "/";
    snprintf(last_complaint, sizeof last_complaint, "%s: %s", name, why);
    client_say("%s: %s", name, why);
    return EXIT_NO_QUORUM;
}

void report_path(const char *path, const char *cause)
{
    client_complain(*path ? path : ".", cause);
}

int client_complain_of_file(const char *file, int error)
{
    client_complain(strcmp(file, "-") == 0 ? "standard output" : file, strerror(-error));
    return EXIT_NO;
}

int client_exit_of(enum toystore_status status)
{
    switch (status) {
    case TOYSTORE_OK:
        return EXIT_DONE;
    case TOYSTORE_NOT_FOUND:
    case TOYSTORE_CONFLICT:
    case TOYSTORE_IS_DIRECTORY:
    case TOYSTORE_NOT_DIRECTORY:
        return EXIT_NO;
    case TOYSTORE_INVALID:
    case TOYSTORE_TOO_LARGE:
    case TOYSTORE_RESERVED:
        return EXIT_USAGE;
    case TOYSTORE_INDETERMINATE:
        return EXIT_INDETERMINATE;
    default:
        return EXIT_NO_QUORUM;
    }
}

int client_exit_of_errno(int error)
{
    switch (error) {
    case 0:
        return EXIT_DONE;
    case -ENOENT:
    case -EISDIR:
    case -ENOTDIR:
    case -EEXIST:
    case -ENOTEMPTY:
        return EXIT_NO;
    case -EINVAL:
    case -EFBIG:
    case -ENAMETOOLONG:
        return EXIT_USAGE;
    case -ETIMEDOUT: /* fs/core/store/submit.c: a put that may yet appear */
        return EXIT_INDETERMINATE;
    default:
        return EXIT_NO_QUORUM;
    }
}

void client_explain(const struct store_client *client, enum toystore_status status,
                    const char *message)
{
    if (status == TOYSTORE_OK)
        return;
    if (message == NULL || message[0] == '\0')
        message = status == TOYSTORE_NOT_FOUND ? "no such file or directory"
                                               : toystore_status_meaning(status);
    client_complain(client->subject, message);
}

int client_finish(struct store_client *client, bool alive)
{
    return alive ? client->exit_status
                 : client_complain(client->node, remote_error(client->remote));
}

/* A put whose connection broke may have happened. */
int client_finish_put(struct store_client *client, bool alive)
{
    if (!alive)
        client_complain(client->node, remote_error(client->remote));
    return alive ? client->exit_status : EXIT_INDETERMINATE;
}

void *client_fetch(const struct report_type *type, struct store_client *client, const char *what,
                   const char *argument)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool alive = remote_report(client->remote, what, slice_str(argument), &status, &text);
    void *report = alive && status == TOYSTORE_OK ? report_decode(type, slice_str(text)) : NULL;
    if (report == NULL) {
        fprintf(stderr, "toystore: cannot get the %s report from %s: %s\n", what, client->node,
                !alive                  ? remote_error(client->remote)
                : status == TOYSTORE_OK ? "it is malformed"
                : text[0] != '\0'       ? text
                                        : toystore_status_meaning(status));
        client->exit_status = EXIT_NO_QUORUM;
    } else if (type == &status_report_type) {
        /* The node may have joined its cluster since it has answered the Hello. */
        const struct status_report *node = report;
        if (node->protocol.is_known)
            remote_hear_protocol(client->remote, (unsigned)node->protocol.value);
    }
    free(text);
    return report;
}

bool client_cluster_id(struct store_client *client, char *ret, size_t size)
{
    struct status_report *report = CLIENT_FETCH(status_report, client, "status", "");
    snprintf(ret, size, "%s", report ? report->cluster : "");
    report_free(report);
    return report != NULL;
}

bool client_is_ready(struct store_client *client)
{
    struct status_report *report = CLIENT_FETCH(status_report, client, "status", "");
    bool ready = report != NULL && report->ready;
    if (report != NULL && !ready)
        client->exit_status = client_complain(client->command, "this node is not in a cluster yet");
    report_free(report);
    return ready;
}
