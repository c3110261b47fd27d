/* The command check, and the check with which repair ends. The node does the work; this file prints
 * its findings. */
#include "base/json.h"
#include "base/stdout_errors.h"
#include "cli/cli.h"
#include "client/health/consistency_check_rpc.h"
#include "client/health/deleted_file_cleanup.h"
#include "client/files/lookup.h"
#include "client/wait_messages.h"
#include "cli/cmd/check_versions.h"
#include "cli/cmd/lost_found.h"
#include "cli/cmd/repair.h"
#include "wire/values.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static const char *const kind_words[CHECK_KINDS] = {[CHECK_LOST] = "lost",
                                                    [CHECK_UNAVAILABLE] = "unavailable",
                                                    [CHECK_DEGRADED] = "degraded",
                                                    [CHECK_WRONG_LINKS] = "wrong_links",
                                                    [CHECK_UNREACHABLE_FILE] = "unreachable_file",
                                                    [CHECK_UNREACHABLE_DIRECTORY] =
                                                        "unreachable_directory"};

static int exit_status_of(const struct check_report *report)
{
    if (report->finding_count > 0)
        return EXIT_NO;
    return report->summary.problem.size > 0 ? EXIT_NO_QUORUM : EXIT_DONE;
}

/* ---- text ---- */

static void print_views(FILE *out, const struct check_finding *finding)
{
    struct cursor cursor = cursor_of(finding->snapshots.items);
    uint32_t count = finding->snapshots.count;
    struct slice name;
    if (count == 0)
        return;
    fprintf(out, " (%s snapshot%s ", finding->live ? "now and in" : "only in",
            count > 1 ? "s" : "");
    for (uint32_t i = 0; i < count && wire_get_BYTES(&cursor, &name); i++)
        fprintf(out, "%s%s", i > 0 ? ", " : "", quote_name_bytes(name));
    fputc(')', out);
}

static void print_finding(FILE *out, const char *lead, const struct check_finding *finding)
{
    fprintf(out, "%s%s: ", lead, quote_name_bytes(finding->path));
    if (finding->kind == CHECK_LOST)
        fputs("lost: no node has all of it", out);
    else if (finding->kind == CHECK_UNAVAILABLE)
        fputs("unreadable until an absent disk returns", out);
    else if (finding->kind == CHECK_DEGRADED)
        fprintf(out, "only %" PRIu64 " of %" PRIu64 " copies or shards", finding->have,
                finding->want);
    else if (finding_is_extra_name(finding))
        fputs("a second name of a directory: deleting a file in it deletes it under both names",
              out);
    else if (finding->kind == CHECK_WRONG_LINKS)
        fprintf(out, "wrong link count: its record lists %" PRIu64 " names, %" PRIu64 " were found",
                finding->want, finding->have);
    else
        fprintf(out, "unreachable %s: no path leads to it",
                finding->kind == CHECK_UNREACHABLE_FILE ? "file" : "directory");
    print_views(out, finding);
    fputc('\n', out);
}

static void print_count(FILE *out, const char *lead, const struct check_summary *summary,
                        uint64_t count, const char *what)
{
    if (count > 0)
        fprintf(out, "%s%s%" PRIu64 " %s\n", lead, summary->truncated ? "at least " : "", count,
                what);
}

static bool has_loss_in_snapshots(const struct check_report *report)
{
    for (size_t i = 0; i < report->finding_count; i++)
        if (report->findings[i].kind == CHECK_LOST && report->findings[i].snapshots.count > 0)
            return true;
    return false;
}

static void print_grace(FILE *out, const char *lead, const struct check_report *report)
{
    struct slice mount = report->grace.mount;
    bool is_one = report->grace.files == 1;
    if (report->grace.files == 0)
        return;
    fprintf(out, "%s%zu file%s without a name may belong to a mount that is paused or cut off",
            lead, report->grace.files, is_one ? "" : "s");
    if (mount.size > 0)
        fprintf(out, ", such as %s", quote_name_bytes(mount));
    fprintf(out,
            "; unless it returns, toystore repair puts %s into " LOST_FOUND " after about %" PRIu64
            " s\n",
            is_one ? "the file" : "the files", report->grace.seconds);
}

static void print_findings(FILE *out, const char *lead, const struct check_report *report)
{
    const struct check_summary *summary = &report->summary;
    for (size_t i = 0; i < report->finding_count; i++)
        print_finding(out, lead, &report->findings[i]);
    if (summary->truncated && report->finding_count > 0)
        fprintf(out, "%sthere are more findings; a check lists them once these are resolved\n",
                lead);
    print_count(out, lead, summary, summary->lost,
                "lost; restore them (toystore restore, toystore undelete), or delete them");
    if (has_loss_in_snapshots(report))
        fprintf(out,
                "%sa snapshot keeps its lost version until it expires; to clear the finding now, "
                "run toystore "
                "history --forget PATH, which removes all earlier versions of PATH\n",
                lead);
    print_count(out, lead, summary, summary->unavailable,
                "unreadable for now; reconnect the disks that toystore disks shows as absent");
    print_count(out, lead, summary, summary->degraded,
                "with too few copies or shards; see toystore status, and run toystore repair");
    print_count(out, lead, summary, summary->wrong_links,
                "with a wrong link count; toystore repair corrects that");
    print_count(out, lead, summary, summary->unreachable,
                "unreachable; toystore repair puts them into " LOST_FOUND);
    print_grace(out, lead, report);
}

static void print_problem(const struct check_summary *summary)
{
    if (summary->problem.size > 0)
        client_say("not everything was checked: %.*s", (int)summary->problem.size,
                   (const char *)summary->problem.data);
}

static void print_text(const struct check_report *report, size_t leftovers)
{
    const struct check_summary *summary = &report->summary;
    print_findings(stdout, "", report);
    if (summary->unreferenced_chunks > 0)
        printf("%s%" PRIu64 " unreferenced chunks take %.1f MiB; toystore repair frees them\n",
               summary->truncated ? "at least " : "", summary->unreferenced_chunks,
               (double)summary->unreferenced_bytes / (1 << 20));
    if (leftovers > 0)
        printf("%zu changes of object versions are unfinished; toystore repair frees their space\n",
               leftovers);
    if (summary->problem.size == 0)
        printf("checked %" PRIu64 " files, %" PRIu64 " directories, %" PRIu64 " chunks and %" PRIu64
               " snapshots: %s\n",
               summary->files, summary->directories, summary->chunks, summary->snapshots,
               report->finding_count > 0 ? "damage found" : "no damage");
}

/* ---- JSON ---- */

static void put_finding(struct json *json, const struct check_finding *finding)
{
    struct cursor cursor = cursor_of(finding->snapshots.items);
    struct slice *names = base_alloc((finding->snapshots.count + 1) * sizeof *names);
    size_t count = 0;
    json_open(json, NULL, '{');
    json_text(json, "kind", kind_words[finding->kind]);
    json_bytes(json, "path", finding->path);
    json_bool(json, "live", finding->live);
    while (count < finding->snapshots.count && wire_get_BYTES(&cursor, &names[count]))
        count++;
    json_names(json, "snapshots", names, count);
    free(names);
    if (finding->kind == CHECK_DEGRADED || finding->kind == CHECK_WRONG_LINKS) {
        json_u64(json, "found", finding->have);
        json_u64(json, "expected", finding->want);
    }
    json_close(json, '}');
}

static void print_json(const struct check_report *report, size_t leftovers)
{
    const struct check_summary *summary = &report->summary;
    struct buf out = {0};
    struct json json = {.out = &out};
    json_open(&json, NULL, '{');
    json_bool(&json, "complete", summary->problem.size == 0);
    if (summary->problem.size > 0)
        json_bytes(&json, "problem", summary->problem);
    if (summary->problem.size == 0 || report->finding_count > 0) {
        json_bool(&json, "truncated", summary->truncated);
        json_u64(&json, "files", summary->files);
        json_u64(&json, "directories", summary->directories);
        json_u64(&json, "chunks", summary->chunks);
        json_u64(&json, "stored_chunks", summary->stored_chunks);
        json_u64(&json, "snapshots", summary->snapshots);
        json_u64(&json, "lost", summary->lost);
        json_u64(&json, "unavailable", summary->unavailable);
        json_u64(&json, "degraded", summary->degraded);
        json_u64(&json, "wrong_links", summary->wrong_links);
        json_u64(&json, "unreachable", summary->unreachable);
        json_u64(&json, "files_in_grace", report->grace.files);
        json_u64(&json, "unreferenced_chunks", summary->unreferenced_chunks);
        json_u64(&json, "unreferenced_bytes", summary->unreferenced_bytes);
        json_u64(&json, "unfinished_versions", leftovers);
    }
    json_open(&json, "findings", '[');
    for (size_t i = 0; i < report->finding_count; i++) {
        put_finding(&json, &report->findings[i]);
        fwrite(buf_slice(&out).data, 1, out.size, stdout);
        out.size = 0;
    }
    json_close(&json, ']');
    json_close(&json, '}');
    fwrite(buf_slice(&out).data, 1, out.size, stdout);
    putchar('\n');
    buf_free(&out);
}

/* ---- commands ---- */

/* A check may replace cli->client.remote. `original` is the connection that the command was given.
 */
static void use_connection(struct cli *cli, const struct remote *original, struct remote *remote)
{
    if (remote == NULL || remote == cli->client.remote)
        return;
    if (cli->client.remote != original)
        remote_close(cli->client.remote);
    cli->client.remote = remote;
}

static void check_again(struct cli *cli, const struct remote *original, struct check_report *report)
{
    check_report_free(report);
    use_connection(cli, original, check_call(cli->client.remote, "", "", false, report));
}

int run_check(struct cli *cli)
{
    const char *path = cli->argc > 1 ? cli->argv[1] : "";
    struct lookup directory = {0};
    struct check_report report;
    if (path[0] != '\0' && !lookup_run(&cli->client, LOOKUP_DIRECTORY, path, &directory)) {
        int status = lookup_fail(&cli->client, path, &directory);
        lookup_free(&directory);
        return status;
    }
    struct remote *original = cli->client.remote;
    const char *prefix = directory.prefix != NULL ? directory.prefix : "";
    use_connection(cli, original, check_call(cli->client.remote, path, prefix, true, &report));
    lookup_free(&directory);
    size_t leftovers = check_versions(cli, path, VERSIONS_CHECK, &report).leftovers;
    use_connection(cli, original, original);
    if (cli->json)
        print_json(&report, leftovers);
    else
        print_text(&report, leftovers);
    output_flush();
    print_problem(&report.summary);
    int status = exit_status_of(&report);
    check_report_free(&report);
    return status;
}

/* The protocol has only a text for this cause; see check_fail_at_node(). */
static bool lacks_answer(const struct check_report *report)
{
    static const char words[] = " does not answer;";
    struct slice problem = report->summary.problem;
    return problem.size > 0 && memmem(problem.data, problem.size, words, strlen(words)) != NULL;
}

static time_t monotonic_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

/* A node that has just taken part in the repair is probably only suspected. */
static void retry_unanswered(struct cli *cli, const struct remote *original,
                             struct check_report *report)
{
    time_t end_s = monotonic_s() + REPAIR_RETURN_S;
    if (lacks_answer(report))
        fprintf(stderr, "toystore: a storage node does not answer; checking again for up to %d s\n",
                REPAIR_RETURN_S);
    while (lacks_answer(report) && monotonic_s() < end_s) {
        waiting_sleep(1000);
        check_again(cli, original, report);
    }
}

static uint64_t repairable_count(const struct check_report *report)
{
    return report->summary.unreachable + report->summary.wrong_links;
}

/* Repairs what `report` lists, and replaces it if anything has changed. Returns true if another
 * round is worthwhile: the list was incomplete, and the damage has become less. */
static bool repair_listed(struct cli *cli, const struct remote *original,
                          struct check_report *report)
{
    bool was_truncated = report->summary.truncated;
    uint64_t count = repairable_count(report);
    if (deleted_files_finish(cli->client.remote, report))
        check_again(cli, original, report);
    size_t relisted = check_versions(cli, "", VERSIONS_REPAIR, report).relisted;
    if (lost_found_repair(cli, report) + relisted == 0)
        return false;
    check_again(cli, original, report);
    if (was_truncated && repairable_count(report) > 0 && repairable_count(report) < count)
        return true;
    check_versions(cli, "", VERSIONS_CHECK, report);
    return false;
}

/* Standard output has the lines of the nodes, which scripts read, so this uses standard error. */
int check_after_repair(struct cli *cli, bool retries)
{
    struct remote *original = cli->client.remote;
    struct check_report report = {0};
    use_connection(cli, original, check_call(cli->client.remote, "", "", true, &report));
    if (retries)
        retry_unanswered(cli, original, &report);
    while (repair_listed(cli, original, &report))
        continue;
    if (retries && report.summary.problem.size == 0) /* see repair_run() for the other rounds */
        repair_close(cli->client.remote);
    use_connection(cli, original, original);
    print_findings(stderr, "toystore: ", &report);
    print_problem(&report.summary);
    int status = exit_status_of(&report);
    check_report_free(&report);
    return status;
}
