/* cli: see cli.h. */
#include "cli/cli.h"
#include "transfer/transfer.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

int cli_complain(const char *what, const char *why)
{
    fprintf(stderr, "toystore: %s: %s\n", what, why);
    return EXIT_NO_QUORUM;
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
    case -ETIMEDOUT: /* fs/store/submit.c: a put that may yet appear */
        return EXIT_INDETERMINATE;
    default:
        return EXIT_NO_QUORUM;
    }
}

struct found {
    bool finished;
    int error;
    char *key;
};

static void key_found(void *arg, int error, struct slice key)
{
    struct found *found = arg;
    *found = (struct found){true, error, error == 0 ? base_string(key) : NULL};
}

int cli_look_for(struct cli *cli, const char *path, char **ret_key)
{
    struct store_face face = remote_face(cli->remote);
    struct found found = {0};
    transfer_find(&face, slice_str(path), key_found, &found);
    if (!found.finished && !remote_run(cli->remote, &found.finished))
        return -EPIPE;
    *ret_key = found.key;
    return found.error;
}

void cli_trim_path(char *path)
{
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/'; size--)
        path[size - 1] = '\0';
}

static bool is_path(const char *path)
{
    size_t size = strlen(path);
    return path[0] != '/' && strstr(path, "//") == NULL && (size == 0 || path[size - 1] != '/');
}

static bool find(struct cli *cli, const char *path, const char *no_directory, char **ret_key)
{
    if (!is_path(path)) {
        cli_explain(cli, TOYSTORE_INVALID,
                    "a key has no slash first, last or twice: it is the path below a mount point");
        cli->exit_status = EXIT_USAGE;
        return false;
    }
    int error = cli_look_for(cli, path, ret_key);
    if (error == -EPIPE)
        cli_finish(cli, false);
    else if (error == -ENOENT)
        cli_explain(cli, TOYSTORE_NOT_FOUND, NULL);
    else if (error == -ENOTDIR)
        cli_explain(cli, TOYSTORE_NOT_DIRECTORY, no_directory);
    else if (error == -EINVAL)
        cli_complain(cli->argv[1], "a key has no . and no ..: it is the path below a mount point");
    else if (error < 0)
        cli_complain(cli->argv[1], strerror(-error));
    cli->exit_status = cli_exit_of_errno(error);
    return error == 0;
}

bool cli_find(struct cli *cli, const char *path, char **ret_key)
{
    return find(cli, path, NULL, ret_key);
}

bool cli_find_entries(struct cli *cli, const char *path, char **ret_key)
{
    size_t size = strlen(path);
    char *inside = base_alloc(size + sizeof "/x");
    if (size == 0 || strcmp(path, "/") == 0) {
        *ret_key = inside;
        return true;
    }
    sprintf(inside, "%.*s/x", (int)(size - (path[size - 1] == '/')),
            path); /* shells complete to it */
    bool known = find(cli, inside, "it is no directory", ret_key);
    if (known)
        (*ret_key)[strlen(*ret_key) - 2] = 0;
    free(inside);
    return known;
}

void cli_explain(const struct cli *cli, enum toystore_status status, const char *message)
{
    const char *key = cli->argc > 1 ? cli->argv[1] : cli->argv[0];
    if (status == TOYSTORE_OK)
        return;
    fprintf(stderr, "toystore: %s: %s\n", key,
            message != NULL && message[0] ? message : toystore_status_meaning(status));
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

bool cli_is_ready(const struct cli *cli)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    if (!remote_report(cli->remote, "status", slice_str(""), &status, &text))
        return true; /* the connection broke, as the command will find */
    json_t *report = status == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    bool ready = !json_is_false(json_object_get(report, "ready"));
    json_decref(report);
    free(text);
    if (!ready)
        cli_complain(cli->argv[0], "this node is not in a cluster yet");
    return ready;
}
