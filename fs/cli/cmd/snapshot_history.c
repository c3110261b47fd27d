/* snapshot_history: `toystore history` lists the snapshots, or the versions that they have of one
 * path. Piped output and JSON are released formats; a terminal also gets the time zone, the space
 * in use and the current version. */
#include "client/files/file_version.h"
#include "cli/snapshot_time.h"
#include "client/size_parser.h"
#include "client/settings/snapshot_settings.h"
#include "cli/cmd/undelete.h"
#include "cli/columns.h"
#include "cli/json_file_names.h"
#include "rules/content_version.h"
#include "fs/core/store/json_report_decode.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- the snapshots ---- */

static void print_space(const struct snapshots_report *report)
{
    char all[SIZE_TEXT_SIZE], own[SIZE_TEXT_SIZE];
    if (!report->bytes.is_known) /* this member stores nothing, or is older */
        return;
    printf("\nSnapshots keep about %s of deleted and replaced data, before replication.\n",
           size_format(report->bytes.value, all));
    FOR_ITEMS (named, report->named) {
        printf("Releasing %s would free about %s", quote_name_bytes(named->name),
               size_format(named->exclusive_bytes, own));
        if (named->bytes > named->exclusive_bytes)
            printf(", and %s more once other snapshots are gone",
                   size_format(named->bytes - named->exclusive_bytes, all));
        puts(".");
    }
}

static void print_snapshots(const struct snapshots_report *report, bool terminal)
{
    FOR_ITEMS (snapshot, report->moments) {
        printf("%s%s", snapshot->time, terminal ? " UTC" : "");
        FOR_ITEMS (name, snapshot->names)
            printf("  %s", columns_listed_name(*name));
        puts(field_or(snapshot->gaps, false) ? "  (has lost versions)" : "");
    }
    if (terminal)
        print_space(report);
}

/* ---- the versions of a path ---- */

/* An older mount does not advance the content version, so the stored data is compared too. A
 * rewrite or a compaction changes that data, but not the ctime. */
static bool same_contents(const struct file_version *a, const struct file_version *b)
{
    return content_version_of(&a->attributes) == content_version_of(&b->attributes) &&
           (a->kind == TOYSTORE_DIRECTORY || a->attributes.ctime_ns == b->attributes.ctime_ns ||
            memcmp(&a->fingerprint, &b->fingerprint, sizeof a->fingerprint) == 0);
}

static bool same_version(const struct file_version *a, const struct file_version *b)
{
    struct op_id file = op_from_public(a->attributes.file);
    struct op_id other = op_from_public(b->attributes.file);
    return a->state == b->state &&
           (a->state != VERSION_PRESENT ||
            (a->kind == b->kind && a->attributes.size == b->attributes.size &&
             a->attributes.mtime_ns == b->attributes.mtime_ns && op_id_equal(&file, &other) &&
             same_contents(a, b)));
}

static json_t *version_json(const struct snapshot_info *snapshot,
                            const struct file_version *version)
{
    const char *kind = version->state == VERSION_ABSENT      ? "nothing"
                       : version->state == VERSION_LOST      ? "lost"
                       : version->kind == TOYSTORE_DIRECTORY ? "directory"
                                                             : "file";
    return json_pack("{s:s, s:I, s:s, s:I}", "time", snapshot->time, "us", (json_int_t)snapshot->us,
                     "kind", kind, "size", (json_int_t)version->attributes.size);
}

static void print_piped_version(const char *time, const struct file_version *version)
{
    printf("%s  ", time);
    if (version->state == VERSION_ABSENT)
        puts("nothing");
    else if (version->state == VERSION_LOST)
        puts("was not kept");
    else if (version->kind == TOYSTORE_DIRECTORY)
        puts("a directory");
    else
        printf("%llu bytes\n", (unsigned long long)version->attributes.size);
}

/* Returns the words for a terminal, which may be in `text`. */
static const char *describe_version(const struct file_version *version, char text[SIZE_TEXT_SIZE])
{
    if (version->state == VERSION_ABSENT)
        return "deleted or moved";
    if (version->state == VERSION_LOST)
        return "was not kept";
    if (version->kind == TOYSTORE_DIRECTORY)
        return "a directory";
    return size_format(version->attributes.size, text);
}

/* Prints the line for the present, unless the last line has told of the deletion already. `last` is
 * that line's version, and `width` that of its time. The snapshots are listed in full even if the
 * present cannot be read, so that does not change the exit status. */
static void print_present(struct cli *cli, const struct file_version *last, int width)
{
    char text[SIZE_TEXT_SIZE];
    struct file_version now;
    fflush(stdout);
    if (!file_version_at(&cli->client, cli->argv[1], 0, &now) || now.state == VERSION_LOST)
        printf("%-*s  cannot be read\n", width, "now");
    else if (now.state == VERSION_PRESENT && now.kind != TOYSTORE_DIRECTORY)
        printf("%-*s  %s (%s)\n", width, "now", describe_version(&now, text),
               same_version(&now, last) ? "unchanged" : "in no snapshot yet");
    else if (now.state == VERSION_PRESENT || last->state != VERSION_ABSENT)
        printf("%-*s  %s\n", width, "now", describe_version(&now, text));
}

static int list_versions(struct cli *cli, struct snapshot_info_list snapshots)
{
    struct file_version before = {.state = VERSION_ABSENT}, version;
    json_t *versions = json_array();
    bool was_directory = false, is_for_person = !cli->json && isatty(STDOUT_FILENO);
    char text[SIZE_TEXT_SIZE];
    int width = 0;
    FOR_ITEMS (snapshot, snapshots) {
        if (!file_version_at(&cli->client, cli->argv[1], snapshot->us, &version)) {
            json_decref(versions);
            return cli->client.exit_status;
        }
        if (version.state == VERSION_EXPIRED || same_version(&version, &before))
            continue;
        if (is_for_person)
            printf("%s UTC  %s\n", snapshot->time, describe_version(&version, text));
        else if (!cli->json)
            print_piped_version(snapshot->time, &version);
        width = (int)(strlen(snapshot->time) + strlen(" UTC"));
        json_array_append_new(versions, version_json(snapshot, &version));
        was_directory |= version.state == VERSION_PRESENT && version.kind == TOYSTORE_DIRECTORY;
        before = version;
    }
    bool none = json_array_size(versions) == 0;
    if (is_for_person)
        print_present(cli, &before, width);
    if (cli->json)
        json_names_print(versions, 0);
    json_decref(versions);
    if (none)
        client_complain(cli->argv[1], "no snapshot has a file at this path");
    if (was_directory && !cli->json) {
        char *command = undelete_missing_command(cli, NULL);
        fflush(stdout);
        client_say("to list the snapshots with names that this directory now lacks: %s", command);
        free(command);
    }
    return none ? EXIT_NO : EXIT_DONE;
}

/* ---- the command ---- */

static bool acknowledge(struct store_client *client, struct stored_settings *stored, void *arg)
{
    bool warned = stored->settings.expired_early.count != 0;
    (void)arg;
    stored->settings.expired_early.count = 0;
    for (size_t i = 0; i < stored->settings.snapshot_count; i++) {
        struct snapshot *snapshot = &stored->settings.snapshots[i];
        if (snapshot->gaps != GAPS_FOUND)
            continue;
        snapshot->gaps = GAPS_ACKNOWLEDGED;
        warned = true;
    }
    if (!warned)
        fputs("toystore: there is no warning about expired snapshots\n", stderr);
    client->exit_status = EXIT_DONE;
    return warned;
}

int run_history(struct cli *cli)
{
    if ((cli->acknowledge && (cli->forget || cli->argc > 1)) || (cli->forget && cli->argc == 1)) {
        fputs("toystore: --forget needs a path, and --acknowledge takes none\n", stderr);
        return EXIT_USAGE;
    }
    if (cli->acknowledge) {
        struct logged_change logged =
            change_describe("snapshot", "acknowledged the warnings about snapshots");
        return settings_change_logged(&cli->client, &logged, acknowledge, NULL);
    }
    if (cli->forget && !cluster_version_is_known(&cli->client))
        return cli->client.exit_status;
    if (cli->forget && cluster_allows(&cli->client, PROTOCOL_SEALS)) /* also with history off */
        return run_forget(cli);
    struct snapshots_report *report = snapshots_fetch(&cli->client);
    if (report == NULL)
        return cli->client.exit_status;
    int status = EXIT_DONE;
    if (cli->forget)
        status = run_forget(cli);
    else if (cli->argc > 1)
        status = list_versions(cli, report->moments);
    else if (cli->json)
        json_names_print(
            json_object_get(report_source(report), FIELD_KEY(snapshots_report, moments)), 0);
    else
        print_snapshots(report, isatty(STDOUT_FILENO));
    if (cli->argc == 1 && report->moments.count == 0)
        snapshots_print_none();
    report_free(report);
    return status;
}
