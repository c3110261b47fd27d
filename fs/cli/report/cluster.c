/* Collects the cluster's settings and the reports of its members. All addresses that this machine
 * knows are tried at once, and the first in their order that answers selects the cluster. Each
 * member is then asked directly, so its reports need neither a quorum nor another member. */
#include "base/map.h"
#include "cli/command.h"
#include "cli/report/bug_report_collectors.h"
#include "client/health/member_list.h"
#include "secret/credentials.h"
#include "fs/core/store/json_report_decode.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

enum { NAME_SIZE = 700 };

struct contact {
    const char *node;
    /* Path of the cluster secret; "" for this machine's default, if it is readable. */
    const char *secret_file;
};

/* The output of ask_contact(). */
struct contact_answer {
    char cluster[sizeof((struct roster *)0)->cluster];
    struct roster_member members[];
};

struct task {
    const struct contact *contact;
    const struct roster_member *member;
    const char *command;
};

/* These only read, and print nothing secret. */
static const char *const cluster_commands[] = {"status",  "config", "quota", "class",
                                               "history", "losses", "log",   "upgrade"};

/* ---- in a child process ---- */

/* Loads the contact's secret for all later connections. Returns false after printing the cause. */
static bool use_contact(const struct contact *contact)
{
    const char *file = contact->secret_file;
    struct secrets secrets;
    struct guard *guard = NULL;
    char error[400];
    if (strcmp(file, CONTACT_WITHOUT_SECRET) == 0 || (!*file && access(SECRET_FILE, R_OK) != 0))
        return true;
    if (secrets_read(*file ? file : SECRET_FILE, &secrets, error, sizeof error) == 0)
        guard = guard_new(&secrets, "toystore", error, sizeof error);
    if (guard == NULL)
        client_say("%s", error);
    remote_guard(guard);
    return guard != NULL;
}

static bool connect_to(const struct contact *contact, struct store_client *ret)
{
    char error[400];
    *ret = (struct store_client){.node = contact->node};
    if (!use_contact(contact))
        return false;
    ret->remote = client_connect_once(ret, error, sizeof error);
    if (ret->remote == NULL)
        client_say("%s", error);
    return ret->remote != NULL;
}

static int ask_contact(const void *arg)
{
    struct store_client client;
    struct roster roster;
    if (!connect_to(arg, &client) || !roster_read(&client, &roster))
        return EXIT_NO_QUORUM;
    fwrite(roster.cluster, sizeof roster.cluster, 1, stdout);
    for (size_t i = 0; i < roster.count; i++)
        fwrite(&roster.members[i], sizeof *roster.members, 1, stdout);
    return EXIT_DONE;
}

static int collect_command(const void *arg)
{
    const struct task *task = arg;
    char name[NAME_SIZE], *argv[] = {name, NULL};
    struct cli cli = {.json = true, .argc = 1, .argv = argv};
    snprintf(name, sizeof name, "%s", task->command);
    if (!connect_to(task->contact, &cli.client))
        return EXIT_NO_QUORUM;
    cli.client.command = cli.client.subject = name;
    const struct command *command = command_find(name);
    int status = command->run(&cli);
    part_send("cluster/%s.json", name);
    bool is_verdict = command->run == run_status || command->run == run_losses;
    return is_verdict && status == EXIT_NO ? EXIT_DONE : status;
}

/* Takes ownership of the report. Returns false if that is NULL. */
static bool send_report(const struct roster_member *member, const char *what, void *report)
{
    if (report == NULL)
        return false;
    json_dumpf(report_source(report), stdout, JSON_INDENT(1));
    putchar('\n');
    char *name = base_string(slice_str(member->name));
    for (char *at = name; *at != '\0'; at++)
        if (!isalnum((unsigned char)*at) && *at != '-' && (*at != '.' || at == name))
            *at = '_';
    part_send("members/%s.%s/%s.json", name, member->id, what);
    free(name);
    report_free(report);
    return true;
}

static int collect_member(const void *arg)
{
    /* A list of the members from each client would grow with the square of their number. */
    static const struct {
        const char *what;
        const struct report_type *type;
    } reports[] = {{"metrics", &metrics_report_type},
                   {"load", &load_report_type},
                   {"members", &member_info_list_type},
                   {"ring", &ring_report_type},
                   {"disks", &disks_report_type}};
    enum { CLIENT_REPORTS = 2 };
    const struct task *task = arg;
    const struct roster_member *member = task->member;
    struct store_client client;
    if (!use_contact(task->contact) || !roster_connect(member, &client) ||
        !send_report(member, "status", roster_status(member, &client)))
        return EXIT_NO_QUORUM;
    for (size_t i = 0; i < (member->is_storing ? ARRAY_COUNT(reports) : CLIENT_REPORTS); i++)
        send_report(member, reports[i].what,
                    client_fetch(reports[i].type, &client, reports[i].what, ""));
    return client.exit_status;
}

/* ---- in the command ---- */

/* Adds a job for each contact, and returns their arguments, which the caller frees. */
static struct contact *add_contacts(const struct cli *cli, const struct facts *facts,
                                    struct jobs *jobs)
{
    static const enum fact_kind kinds[] = {FACT_CONTACT, FACT_SEED};
    struct contact *contacts = base_alloc((facts->count + 1) * sizeof *contacts);
    size_t count = 0;
    contacts[count++] = (struct contact){cli->client.node, ""};
    for (size_t k = 0; k < ARRAY_COUNT(kinds) && cli->client.node == client_default_node; k++)
        for (size_t i = 0; i < facts->count; i++)
            if (facts->items[i]->kind == kinds[k])
                contacts[count++] = (struct contact){facts->items[i]->name, facts->items[i]->value};
    for (size_t i = 0; i < count; i++) {
        if (cli->secret_file != NULL)
            contacts[i].secret_file = cli->secret_file;
        jobs_add(jobs, contacts[i].node, ask_contact, &contacts[i]);
    }
    return contacts;
}

static const struct contact_answer *answer_of(const struct job *job)
{
    bool has_answer = job->status == EXIT_DONE && job->output.size >= sizeof(struct contact_answer);
    return has_answer ? (const void *)buf_slice(&job->output).data : NULL;
}

/* Prefers a contact that is in a cluster. Returns NULL if none has answered. */
static const struct job *choose_contact(const struct jobs *asked)
{
    const struct job *chosen = NULL;
    for (size_t i = 0; i < asked->count; i++) {
        const struct contact_answer *answer = answer_of(&asked->items[i]);
        if (answer != NULL && answer->cluster[0] != '\0')
            return &asked->items[i];
        if (answer != NULL && chosen == NULL)
            chosen = &asked->items[i];
    }
    return chosen;
}

static void add_task(struct jobs *jobs, struct map *tasks, const char *name, job_fn *run,
                     struct task task)
{
    struct slice key = slice_str(task.member != NULL ? task.member->id : task.command);
    if (map_get(tasks, key) != NULL)
        return;
    map_put(tasks, key, base_copy(&task, sizeof task));
    jobs_add(jobs, name, run, map_get(tasks, key));
}

/* Members that seem alive come first, so that the others cannot use up the time. */
static void add_members(struct jobs *jobs, struct map *tasks, const struct job *asked)
{
    const struct contact_answer *answer = answer_of(asked);
    size_t count = (asked->output.size - sizeof *answer) / sizeof *answer->members;
    char name[NAME_SIZE];
    for (enum toystore_member_state state = TOYSTORE_ALIVE; state <= TOYSTORE_LEFT; state++) {
        for (size_t i = 0; i < count; i++) {
            const struct roster_member *member = &answer->members[i];
            if (member->state != state || member->is_former)
                continue;
            snprintf(name, sizeof name, "reports of the member %s", quote_name(member->name));
            add_task(jobs, tasks, name, collect_member, (struct task){asked->arg, member, NULL});
        }
    }
}

void collect_cluster(const struct cli *cli, struct facts *facts, struct jobs *others,
                     unsigned search_ms, unsigned collect_ms)
{
    struct jobs asked = {0};
    struct map tasks = {0};
    char name[NAME_SIZE];
    struct contact *contacts = add_contacts(cli, facts, &asked);
    jobs_run(&asked, search_ms);
    const struct job *chosen = choose_contact(&asked);
    if (chosen == NULL)
        facts_add(facts, FACT_MISSING, "the cluster's settings and the reports of all members",
                  "no member answers; you can name another one with --node");
    for (size_t i = 0; chosen != NULL && i < ARRAY_COUNT(cluster_commands); i++) {
        snprintf(name, sizeof name, "the full output of toystore %s", cluster_commands[i]);
        add_task(others, &tasks, name, collect_command,
                 (struct task){chosen->arg, NULL, cluster_commands[i]});
    }
    for (size_t i = 0; i < asked.count; i++) {
        const struct job *job = &asked.items[i];
        const struct contact_answer *answer = answer_of(job);
        snprintf(name, sizeof name, "reports from %s", quote_name(job->name));
        if (chosen == NULL)
            facts_add(facts, FACT_MISSING, name, job_failure(job));
        else if (answer && *answer->cluster &&
                 strcmp(answer->cluster, answer_of(chosen)->cluster) != 0)
            facts_add(facts, FACT_MISSING, name,
                      "it is in another cluster; select one with --node");
        else if (answer != NULL)
            add_members(others, &tasks, job);
    }
    facts_collect(facts, others, collect_ms);
    map_free_with_values(&tasks);
    jobs_free(&asked);
    free(contacts);
}
