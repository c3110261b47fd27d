/* cli: one run of toystore, for the files of its commands: what was asked for, and how the answer
 * becomes words on standard error and an exit status. */
#ifndef TOYSTORE_CLI_H
#define TOYSTORE_CLI_H

#include "cli/cmd/change.h"
#include "client/client.h"
#include "cli/cmd/secret.h"

enum { CLI_TEXTS_MAX = 256 };

struct cli {
    struct store_client client;
    const char *secret_file;
    bool without_secret; /* do not use the default secret file */
    struct secret_wanted secret;
    const char *index; /* of backups */
    bool json, strict, plan;
    bool details;     /* ls -l */
    const char *to;   /* diff --to: a second snapshot */
    bool release;     /* a snapshot */
    bool forget;      /* history: takes it out of all moments */
    bool acknowledge; /* history and losses --acknowledge */
    bool missing;     /* undelete --missing */
    bool no_follow;   /* put and get */
    bool recursive;   /* rm -r and cp -r */
    bool no_snapshot; /* rm -r */
    bool live;        /* backup --live */
    bool confirm;     /* backup and clock --confirm */
    bool finish;      /* upgrade --finish */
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
    bool open;            /* locks --open */
    bool physical;        /* du --physical */
    bool human;           /* du and ls -l -h */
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
    struct {
        const char *flag, *word; /* an operand such as "off" that follows a flag; NULL: none */
    } stray_switch;
    const char *typed_operand; /* argv[1] as the user has spelled it, or NULL */
};

/* The commands; the exit status. value.c: */
int run_put(struct cli *cli);
int run_get(struct cli *cli);
int run_rm(struct cli *cli);
/* recursive_copy_remove.c: */
int run_rm_tree(struct cli *cli);
int run_cp(struct cli *cli);
/* list.c: */
int run_ls(struct cli *cli);
/* backup.c: */
int run_backup(struct cli *cli);
/* restore.c: */
int run_restore(struct cli *cli);
/* check.c: */
int run_check(struct cli *cli);
/* With `retries`, repeats for a few seconds a check that a storage node does not answer. */
int check_after_repair(struct cli *cli, bool retries);
/* clock.c: */
int run_clock(struct cli *cli);
/* upgrade.c: */
int run_upgrade(struct cli *cli);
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
/* history_forget.c: `toystore history --forget PATH`. */
int run_forget(struct cli *cli);
/* locks.c: */
int run_locks(struct cli *cli);
/* bug_report.c: */
int run_bug_report(struct cli *cli);
const char *bug_report_usage_problem(const struct cli *cli); /* or NULL */
/* admin_log.c: */
int run_log(struct cli *cli);
const char *log_usage_problem(const struct cli *cli); /* or NULL */
/* top.c: */
int run_top(struct cli *cli);
const char *top_usage_problem(const struct cli *cli); /* or NULL */
/* data_losses.c: */
int run_losses(struct cli *cli);
const char *losses_usage_problem(const struct cli *cli); /* or NULL */
/* mirror.c: */
int run_mirror(struct cli *cli);
int run_receive(struct cli *cli);
const char *mirror_usage_problem(const struct cli *cli);  /* or NULL */
const char *receive_usage_problem(const struct cli *cli); /* or NULL */
/* quota.c: */
int run_quota(struct cli *cli);
/* storage_class.c: */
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
/* s3_access_key.c: */
int run_key(struct cli *cli);
const char *key_usage_problem(const struct cli *cli); /* or NULL */
/* help.c: */
int run_help(struct cli *cli);

#endif
