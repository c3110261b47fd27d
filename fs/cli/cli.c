/* cli: see cli.h. */
#include "cli/cli.h"
#include "client/lookup.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static char last_complaint[400];

const char *cli_last_complaint(void)
{
    return quote_text(last_complaint); /* it may end inside a character */
}

void cli_say(const char *format, ...)
{
    char *message = NULL;
    va_list args;
    va_start(args, format);
    int size = vasprintf(&message, format, args);
    va_end(args);
    if (size < 0)
        base_out_of_memory(strlen(format));
    fprintf(stderr, "toystore: %s\n", quote_text(message));
    free(message);
}

int cli_complain(const char *what, const char *why)
{
    const char *name = what[0] ? quote_name(what) : "/";
    snprintf(last_complaint, sizeof last_complaint, "%s: %s", name, why);
    cli_say("%s: %s", name, why);
    return EXIT_NO_QUORUM;
}

void report_path(const char *path, const char *cause)
{
    cli_complain(*path ? path : ".", cause);
}

int cli_complain_of_file(const char *file, int error)
{
    cli_complain(strcmp(file, "-") == 0 ? "standard output" : file, strerror(-error));
    return EXIT_NO;
}

int cli_exit_of(enum toystore_status status)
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

int cli_exit_of_errno(int error)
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

void cli_explain(const struct cli *cli, enum toystore_status status, const char *message)
{
    const char *key = cli->argc > 1 ? cli->argv[1] : cli->argv[0];
    if (status == TOYSTORE_OK)
        return;
    if (message == NULL || message[0] == '\0')
        message = status == TOYSTORE_NOT_FOUND ? "no such file or directory"
                                               : toystore_status_meaning(status);
    cli_complain(key, message);
}

int cli_finish(struct cli *cli, bool alive)
{
    return alive ? cli->exit_status : cli_complain(cli->node, remote_error(cli->remote));
}

/* A put whose connection broke may have happened. */
int cli_finish_put(struct cli *cli, bool alive)
{
    if (!alive)
        cli_complain(cli->node, remote_error(cli->remote));
    return alive ? cli->exit_status : EXIT_INDETERMINATE;
}

json_t *cli_report(struct cli *cli, const char *what, const char *argument)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool alive = remote_report(cli->remote, what, slice_str(argument), &status, &text);
    json_t *report = alive && status == TOYSTORE_OK ? json_loads(text, 0, NULL) : NULL;
    if (report == NULL) {
        fprintf(stderr, "toystore: cannot get the %s report from %s: %s\n", what, cli->node,
                !alive                  ? remote_error(cli->remote)
                : status == TOYSTORE_OK ? "it is malformed"
                : text[0] != '\0'       ? text
                                        : toystore_status_meaning(status));
        cli->exit_status = EXIT_NO_QUORUM;
    } else if (strcmp(what, "status") == 0) {
        /* The node may have joined its cluster since it has answered the Hello. */
        json_int_t version = json_integer_value(json_object_get(report, "protocol"));
        remote_hear_protocol(cli->remote, (unsigned)version);
    }
    free(text);
    return report;
}

bool cli_cluster_id(struct cli *cli, char *ret, size_t size)
{
    json_t *report = cli_report(cli, "status", "");
    const char *id = json_string_value(json_object_get(report, "cluster"));
    snprintf(ret, size, "%s", id ? id : "");
    json_decref(report);
    return report != NULL;
}

bool cli_is_ready(struct cli *cli)
{
    json_t *report = cli_report(cli, "status", "");
    bool ready = json_is_true(json_object_get(report, "ready"));
    if (report != NULL && !ready)
        cli->exit_status = cli_complain(cli->argv[0], "this node is not in a cluster yet");
    json_decref(report);
    return ready;
}
