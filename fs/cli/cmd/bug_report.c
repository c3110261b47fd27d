/* `toystore report` writes an archive for a bug report.
 *
 * The command is needed most when something hangs, so its own process uses no file or connection.
 * Each step runs in child processes, and has a deadline. What a child has not delivered by then is
 * listed as missing. */
#include "base/stdout_errors.h"
#include "base/utc_format.h"
#include "cli/columns.h"
#include "cli/json_file_names.h"
#include "cli/report/bundle.h"
#include "cli/report/bug_report_collectors.h"
#include "secret/secrets.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { LOCAL_MS = 4000, SEARCH_MS = 6000, COLLECT_MS = 20000, WRITE_MS = 17000 };
static_assert(3 * LOCAL_MS + SEARCH_MS + COLLECT_MS + WRITE_MS <= 55000, "it ends within a minute");

/* Adds a job for each local mount or process. */
static void add_for_each(struct jobs *jobs, const struct facts *facts, enum fact_kind kind,
                         const char *what, job_fn *run)
{
    char name[PATH_MAX];
    for (size_t i = 0; i < facts->count; i++) {
        const struct fact *fact = facts->items[i];
        if (fact->kind != kind)
            continue;
        if (kind == FACT_PROCESS)
            snprintf(name, sizeof name, "%s of %s[%s]", what, fact->value, fact->name);
        else
            snprintf(name, sizeof name, "%s of the mount at %s", what, quote_name(fact->name));
        jobs_add(jobs, name, run, fact);
    }
}

static void collect(const struct cli *cli, struct facts *facts)
{
    struct jobs jobs = {0};
    jobs_add(&jobs, "the versions of this machine", collect_system, NULL);
    jobs_add(&jobs, "the list of processes", collect_process_list, NULL);
    jobs_add(&jobs, "the list of mounts", collect_mount_list, NULL);
    jobs_add(&jobs, "the service's configuration", collect_service_settings, NULL);
    jobs_add(&jobs, "/etc/fstab", collect_fstab, NULL);
    jobs_add(&jobs, "a check against " SECRET_FILE, collect_secrets, SECRET_FILE);
    if (cli->secret_file != NULL)
        jobs_add(&jobs, "a check against --secret-file", collect_secrets, cli->secret_file);
    facts_collect(facts, &jobs, LOCAL_MS);

    add_for_each(&jobs, facts, FACT_PROCESS, "the state", collect_process_state);
    add_for_each(&jobs, facts, FACT_MOUNT, "the address", collect_mount);
    add_for_each(&jobs, facts, FACT_PROCESS, "the options", collect_process_settings);
    facts_collect(facts, &jobs, LOCAL_MS);

    jobs_add(&jobs, "the journal", collect_journal, NULL);
    jobs_add(&jobs, "the files of syslog", collect_syslog, NULL);
    add_for_each(&jobs, facts, FACT_PROCESS, "the log", collect_process_log);
    collect_cluster(cli, facts, &jobs, SEARCH_MS, COLLECT_MS);
    logs_note_missing(facts);
}

/* Runs bundle_check() or bundle_write() in a child, and prints its output. False on error. */
static bool run_on_file(const struct bundle *bundle, job_fn *run, unsigned timeout_ms)
{
    struct jobs jobs = {0};
    jobs_add(&jobs, bundle->path, run, bundle);
    jobs_run(&jobs, timeout_ms);
    const struct job *job = &jobs.items[0];
    bool is_done = job->status == EXIT_DONE;
    if (!is_done)
        client_say(
            "%s: cannot write the report: %s; name a new file on a local disk with free space",
            quote_name(bundle->path), job_failure(job));
    else if (job->output.size > 0)
        is_done = output_write(buf_slice(&job->output)) && output_flush();
    jobs_free(&jobs);
    return is_done;
}

static int print_outcome(const struct bundle *bundle, bool as_json)
{
    json_t *missing = json_array();
    for (size_t i = 0; i < bundle->facts.count; i++) {
        const struct fact *fact = bundle->facts.items[i];
        if (fact->kind != FACT_MISSING)
            continue;
        char *what = bundle_redact(bundle, fact->name), *why = bundle_redact(bundle, fact->value);
        client_say("missing: %s: %s", what, why);
        json_array_append_new(missing, json_sprintf("%s: %s", quote_text(what), quote_text(why)));
        free(what);
        free(why);
    }
    bool is_complete = json_array_size(missing) == 0;
    if (!is_complete)
        client_say("The report was written without these parts, and lists them.");
    client_say(BUNDLE_NOTICE);
    json_t *outcome = json_pack("{sbso}", "complete", is_complete, "missing", missing);
    json_names_set(outcome, "file", slice_str(bundle->path));
    if (as_json)
        json_names_print(outcome, 0);
    else if (strcmp(bundle->path, "-") != 0)
        puts(columns_listed_name(slice_str(bundle->path)));
    json_decref(outcome);
    return is_complete ? EXIT_DONE : EXIT_NO_QUORUM;
}

const char *bug_report_usage_problem(const struct cli *cli)
{
    bool is_piped = cli->argc > 1 && strcmp(cli->argv[1], "-") == 0;
    if (cli->argc > 1 && cli->argv[1][0] == '\0')
        return "FILE is empty";
    if (is_piped && cli->json)
        return "- and --json exclude each other";
    return is_piped && isatty(STDOUT_FILENO) ? "standard output is a terminal; name a FILE" : NULL;
}

int run_bug_report(struct cli *cli)
{
    char now[UTC_TEXT_SIZE], top[64], path[80];
    utc_text_compact((uint64_t)time(NULL) * 1000000, now);
    snprintf(top, sizeof top, "toystore-report-%s-%d", now, (int)getpid());
    snprintf(path, sizeof path, "%s.tar.gz", top);
    struct bundle bundle = {.path = cli->argc > 1 ? cli->argv[1] : path, .top = top};
    if (!run_on_file(&bundle, bundle_check, LOCAL_MS))
        return EXIT_NO;
    if (isatty(STDERR_FILENO))
        client_say("collecting the report; this takes up to a minute");
    collect(cli, &bundle.facts);
    bool is_written = run_on_file(&bundle, bundle_write, WRITE_MS);
    int status = is_written ? print_outcome(&bundle, cli->json) : EXIT_NO;
    facts_free(&bundle.facts);
    return status;
}
