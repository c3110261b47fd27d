/* cli: one run of toystore, for the files of its commands: what was asked for, and how the answer
 * becomes words on standard error and an exit status. */
#ifndef TOYSTORE_CLI_H
#define TOYSTORE_CLI_H

#include "base/quote.h"
#include "cli/cmd/change.h"
#include "client/remote.h"
#include "cli/cmd/secret.h"

struct json_t; /* jansson.h conflicts with base/json.h */

enum {
    EXIT_DONE = 0,
    EXIT_NO = 1, /* not found, or a condition failed */
    EXIT_USAGE = 2,
    EXIT_NO_QUORUM = 3,
    EXIT_INDETERMINATE = 4
};

enum { CLI_TEXTS_MAX = 256 };

extern const char cli_node[]; /* where none is given */

struct cli {
    const char *node;
    const char *secret_file;
    bool without_secret; /* do not use the default secret file */
    struct secret_wanted secret;
    const char *index; /* of backups */
    bool json, strict, plan;
    bool details;     /* ls -l */
    const char *at;   /* a moment of the past */
    const char *to;   /* diff --to: a second snapshot */
    bool release;     /* a snapshot */
    bool forget;      /* history: takes it out of all moments */
    bool acknowledge; /* history and losses --acknowledge */
    bool no_follow;   /* put and get */
    bool live;        /* backup --live */
    bool confirm;     /* backup and clock --confirm */
    bool lifecycle;   /* restore and receive --lifecycle */
    bool check, settings; /* restore */
    const char *only; /* restore --only: a name in the archive, not a key */
    bool import;      /* key add --import */
    struct {
        bool append_only, bypass_governance;
        const char *except;
    } key;
    /* Every value of a text option, in order. The option's own member has only the last one. */
    struct {
        int option; /* enum cli_option_id */
        const char *value;
    } texts[CLI_TEXTS_MAX];
    size_t text_count;
    const char *compress; /* class --compress */
    const char *snapshots; /* class --snapshots */
    bool rewrite;         /* class --rewrite */
    bool physical;        /* du --physical */
    struct {
        const char *last, *since;
    } log;
    struct {
        const char *state, *bwlimit;           /* mirror */
        bool discard_changes, promote, demote; /* receive */
        const char *overwrite;                 /* both */
    } mirror;
    bool help, version;
    struct change_options change;
    int argc; /* the command and its operands; a path is a normalized key, "" for the root */
    char **argv;
    struct remote *remote;
    int exit_status;
};

/* To the node, or where none is given to that of this machine's service: `node` says which. NULL:
 * `error` says why. */
struct remote *cli_connect(struct cli *cli, char *error, size_t error_size);
/* Like cli_connect(), but does not wait for a node that is starting. */
struct remote *cli_connect_once(struct cli *cli, char *error, size_t error_size);
/* Returns true if this machine's service is enabled or has a data directory, even if it is down. */
bool cli_machine_has_node(void);

static inline struct toystore_bytes cli_key(const char *text)
{
    return (struct toystore_bytes){text, strlen(text)};
}

/* Prints "toystore: " and the message to standard error, as one line whatever the arguments hold.
 * Pass names through quote_name() or quote_shell(). */
__attribute__((format(printf, 1, 2))) void cli_say(const char *format, ...);
/* Prints "toystore: WHAT: WHY" like cli_say(), and returns EXIT_NO_QUORUM. Quotes `what` itself. */
int cli_complain(const char *what, const char *why);
/* Prints "toystore: PATH: CAUSE"; the empty path is shown as ".". */
void report_path(const char *path, const char *cause);
const char *cli_last_complaint(void); /* "WHAT: WHY", or "" */
/* The same of a file of this machine, standard output for instance; `error` is a negative errno.
 * EXIT_NO: it is not the cluster's fault. */
int cli_complain_of_file(const char *file, int error);
int cli_exit_of(enum toystore_status status);
int cli_exit_of_errno(int error); /* as struct store_face has them: 0 or negative */
/* Nothing for OK; the node's message, or what the status means. */
void cli_explain(const struct cli *cli, enum toystore_status status, const char *message);
/* The exit status of a call: `alive` is false when the connection broke. A put whose connection
 * broke may have happened. */
int cli_finish(struct cli *cli, bool alive);
int cli_finish_put(struct cli *cli, bool alive);
/* Returns false, after printing the cause, if the node is not known to be in a cluster. */
bool cli_is_ready(struct cli *cli);
/* Writes the id of the node's cluster to `ret`. Returns false like cli_report(). */
bool cli_cluster_id(struct cli *cli, char *ret, size_t size);
/* One of the node's reports. Returns NULL after printing the cause and setting cli->exit_status. */
struct json_t *cli_report(struct cli *cli, const char *what, const char *argument);

/* The commands; the exit status. value.c: */
int run_put(struct cli *cli);
int run_get(struct cli *cli);
int run_rm(struct cli *cli);
/* list.c: */
int run_ls(struct cli *cli);
/* check.c: */
int run_check(struct cli *cli);
/* With `retries`, repeats for a few seconds a check that a storage node does not answer. */
int check_after_repair(struct cli *cli, bool retries);
/* clock.c: */
int run_clock(struct cli *cli);
/* config.c: */
int run_config(struct cli *cli);
/* diff.c: */
int run_diff(struct cli *cli);
/* disks.c: */
int run_disks(struct cli *cli);
/* du.c: */
int run_du(struct cli *cli);
/* du_physical.c: */
int du_physical(struct cli *cli, const char *directory);
/* log.c: */
int run_log(struct cli *cli);
const char *log_usage_problem(const struct cli *cli); /* or NULL */
/* top.c: */
int run_top(struct cli *cli);
const char *top_usage_problem(const struct cli *cli); /* or NULL */
/* losses.c: */
int run_losses(struct cli *cli);
const char *losses_usage_problem(const struct cli *cli); /* or NULL */
/* quota.c: */
int run_quota(struct cli *cli);
/* class.c: */
int run_class(struct cli *cli);
const char *class_usage_problem(const struct cli *cli); /* or NULL */
/* cluster.c: */
int run_report(struct cli *cli); /* the report named like the command */
int run_ring(struct cli *cli);
int run_repair(struct cli *cli);
int run_leave(struct cli *cli);
int run_join(struct cli *cli);
int run_resume(struct cli *cli);
int run_remove(struct cli *cli);
int run_replace(struct cli *cli);
/* status.c: */
int run_status(struct cli *cli);
/* secret.c: */
int run_secret(struct cli *cli);
/* key.c: */
int run_key(struct cli *cli);
const char *key_usage_problem(const struct cli *cli); /* or NULL */
/* help.c: */
int run_help(struct cli *cli);

#endif
