/* A command's connection to one node, its messages on standard error, and its exit status. */
#ifndef TOYSTORE_FS_CLIENT_CLIENT_H
#define TOYSTORE_FS_CLIENT_CLIENT_H

#include "base/name_quoting.h"
#include "client/connection/remote.h"

enum {
    EXIT_DONE = 0,
    EXIT_NO = 1, /* not found, or a condition failed */
    EXIT_USAGE = 2,
    EXIT_NO_QUORUM = 3,
    EXIT_INDETERMINATE = 4
};

extern const char client_default_node[];

struct store_client {
    const char *node; /* address of the node to connect to, as HOST:PORT */
    struct remote *remote;
    int exit_status; /* exit status set by the last function that printed a failure */
    /* The command's name. Like the next two fields, it is only for error messages. */
    const char *command;
    const char *subject; /* named in error messages: the first operand, or else the command */
    const char *at;      /* the snapshot to read, as the user typed it; NULL: the current files */
    /* True if the output goes to a terminal and the working directory is in a mount. A command that
     * changes a file may then refuse a path without a leading "/" or "./" as ambiguous, and //NAME
     * always means the key NAME in the store. */
    bool types_in_mount;
};

/* Connects to client->node. If that is client_default_node and does not answer, tries this
 * machine's toystore service, and updates client->node. Returns NULL with the cause in `error`. */
struct remote *client_connect(struct store_client *client, char *error, size_t error_size);
/* Like client_connect(), but does not wait for a node that is starting. */
struct remote *client_connect_once(struct store_client *client, char *error, size_t error_size);
/* Returns true if this machine is set up as a storage node, even if that is down: its toystore
 * service is enabled, or has a data directory. */
bool client_machine_has_node(void);

static inline struct toystore_bytes client_key(const char *text)
{
    return (struct toystore_bytes){text, strlen(text)};
}

/* Returns `key` as an operand for a suggested command, spelled so that the command accepts it in
 * this working directory. The operand must follow all options. The result is a temporary string,
 * like that of quote_shell(). */
const char *client_quote_key(const struct store_client *client, const char *key);

/* Prints "toystore: " and the message to standard error, as one line whatever the arguments hold.
 * Pass names through quote_name() or quote_shell(). */
__attribute__((format(printf, 1, 2))) void client_say(const char *format, ...);
/* Prints "toystore: WHAT: WHY" like client_say(), and returns EXIT_NO_QUORUM. Quotes `what` itself.
 */
int client_complain(const char *what, const char *why);
/* Prints "toystore: PATH: CAUSE"; the empty path is shown as ".". */
void report_path(const char *path, const char *cause);
const char *client_last_complaint(void); /* the last error, as "WHAT: WHY"; or "" */
/* Prints the negative errno of a local file, or of standard output for "-". Returns EXIT_NO. */
int client_complain_of_file(const char *file, int error);
int client_exit_of(enum toystore_status status);
int client_exit_of_errno(int error); /* maps 0 or a negative errno to an exit status */
/* Prints the node's message about a failed call, or else the meaning of `status`. Silent for OK. */
void client_explain(const struct store_client *client, enum toystore_status status,
                    const char *message);
/* Returns the exit status after a request: client->exit_status, or if the connection is lost
 * (`alive` is false), EXIT_NO_QUORUM after printing the cause. */
int client_finish(struct store_client *client, bool alive);
/* Like client_finish(), for a put: a lost connection gives EXIT_INDETERMINATE. */
int client_finish_put(struct store_client *client, bool alive);
/* Returns false, after printing the cause, if the node is not known to be in a cluster. */
bool client_is_ready(struct store_client *client);
/* Writes the id of the node's cluster to `ret`. On failure, prints the cause, sets
 * client->exit_status and returns false. */
bool client_cluster_id(struct store_client *client, char *ret, size_t size);
/* Fetches and decodes the node's report `what`, like REMOTE_FETCH(). On failure, prints the cause
 * and sets client->exit_status. */
#define CLIENT_FETCH(T, client, what, argument)                                                    \
    ((struct T *)client_fetch(&T##_type, client, what, argument))
void *client_fetch(const struct report_type *type, struct store_client *client, const char *what,
                   const char *argument);

#endif
