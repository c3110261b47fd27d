/* GET /KEY?versions: lists the distinct contents that a path has now and in the snapshots, as JSON
 * or as a page.
 *
 * The path is inspected in the live files, and then in each snapshot from the newest to the oldest.
 * A version that is corrupt or was not kept gets a row with its error. Any other failure fails the
 * request, because a partial list would look complete. */
#include "base/name_quoting.h"
#include "http/html.h"
#include "fs/core/store/json_report_decode.h"
#include "fs/core/store/snapshot_requests.h"
#include "vfs/vfs_content_fingerprint.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

struct file_version {
    /* Time of the newest snapshot with this version; 0: it is the current version. */
    uint64_t snapshot_us;
    /* Why the version is unreadable; NULL: it is readable, and the members below are set. */
    char *error;
    struct hash128 fingerprint;
    uint64_t size;
    struct timespec mtime;
};

struct versions {
    struct snapshots_report *report;
    size_t unread; /* number of snapshots still to read; they are the first in the report's list */
    uint64_t snapshot_us; /* time of the snapshot being read; 0: the live files */
    struct file_version *found;
    size_t count;
};

void versions_free(struct versions *versions)
{
    if (versions == NULL)
        return;
    for (size_t i = 0; i < versions->count; i++)
        free(versions->found[i].error);
    free(versions->found);
    report_free(versions->report);
    free(versions);
}

/* ---- the response ---- */

static json_t *version_json(const struct file_version *version)
{
    json_t *snapshot = version->snapshot_us ? json_integer((json_int_t)version->snapshot_us) : NULL;
    if (version->error)
        return json_pack("{s:o*, s:s}", "snapshot", snapshot, "error", quote_text(version->error));
    return json_pack("{s:o*, s:I, s:I}", "snapshot", snapshot, "size", (json_int_t)version->size,
                     "mtime_ms",
                     (json_int_t)version->mtime.tv_sec * 1000 + version->mtime.tv_nsec / 1000000);
}

static void reply_json(struct exchange *exchange, const struct versions *versions)
{
    json_t *list = json_array();
    for (size_t i = 0; i < versions->count; i++)
        json_array_append_new(list, version_json(&versions->found[i]));
    json_t *body = json_pack("{s:b, s:o}", "history", versions->report->history, "versions", list);
    char *text = json_dumps(body, 0);
    reply_text(exchange, 200, "application/json", slice_str(text));
    free(text);
    json_decref(body);
}

static void add_row(struct buf *out, const char *name, const struct file_version *version)
{
    char query[80] = "";
    buf_append_text(out, "<tr>");
    if (version->snapshot_us == 0) {
        buf_append_text(out, "<td>Current");
    } else {
        html_add_time_cell(out, (time_t)(version->snapshot_us / 1000000));
        snprintf(query, sizeof query, "?snapshot=%llu", (unsigned long long)version->snapshot_us);
    }
    if (version->error) {
        buf_append_text(out, "<td colspan=\"3\" class=\"bad\">Unreadable: ");
        html_add_text(out, version->error);
    } else {
        html_add_time_cell(out, version->mtime.tv_sec);
        html_add_size_cell(out, version->size);
        buf_append_text(out, "<td class=\"actions\">");
        html_add_link(out, "./", name, query);
        buf_append_text(out, "\" download>Download</a>");
    }
    buf_append_text(out, "\n");
}

static const char *note_for(const struct versions *versions)
{
    bool exists = versions->count > 0 && versions->found[0].snapshot_us == 0;
    if (!versions->report->history)
        return "Snapshots are off, so no earlier versions are kept. To turn them on, run "
               "<code>toystore config history on</code>.";
    if (!exists)
        return "No file has this name now.";
    return versions->count == 1 ? "No snapshot has another version of this file."
                                : "Each version appears once, with the last snapshot that has it.";
}

static void reply_page(struct exchange *exchange, const struct versions *versions)
{
    const char *slash = strrchr(exchange->path, '/'), *name = slash ? slash + 1 : exchange->path;
    char *directory =
        base_string(slice_of(exchange->path, slash ? (size_t)(slash - exchange->path) : 0));
    struct slice template = http_versions_page.text;
    struct buf out = {0};
    html_add_until(&out, &template, "@title@");
    html_add_text(&out, exchange->path);
    html_add_until(&out, &template, "@path@");
    html_add_breadcrumbs(&out, directory);
    html_add_until(&out, &template, "@name@");
    html_add_text(&out, name);
    html_add_until(&out, &template, "@note@");
    buf_append_text(&out, note_for(versions));
    html_add_until(&out, &template, "@versions@\n");
    for (size_t i = 0; i < versions->count; i++)
        add_row(&out, name, &versions->found[i]);
    buf_append(&out, template.data, template.size);
    html_reply(exchange, &http_versions_page, buf_slice(&out));
    buf_free(&out);
    free(directory);
}

static void reply_versions(struct exchange *exchange, const struct versions *versions)
{
    if (versions->count == 0)
        reply_problem(exchange, 404, "no regular file has this name, now or in a snapshot");
    else if (html_is_wanted(exchange))
        reply_page(exchange, versions);
    else
        reply_json(exchange, versions);
}

/* ---- reading the snapshots ---- */

static void add_if_distinct(struct versions *versions, const struct vfs_result *file)
{
    struct file_version version = {.snapshot_us = versions->snapshot_us,
                                   .fingerprint = vfs_fingerprint(file),
                                   .size = (uint64_t)file->attr.st_size,
                                   .mtime = file->attr.st_mtim};
    for (size_t i = 0; i < versions->count; i++) {
        const struct file_version *newer = &versions->found[i];
        if (newer->error == NULL &&
            memcmp(&newer->fingerprint, &version.fingerprint, sizeof version.fingerprint) == 0)
            return;
    }
    versions->found[versions->count++] = version;
}

/* Notes what the path was in one snapshot. Returns false if that is unknown. */
static bool take_result(struct versions *versions, const struct vfs_result *result)
{
    if (result->error == 0 && S_ISREG(result->attr.st_mode))
        add_if_distinct(versions, result);
    if (result->error == -EIO && (result->status == TOYSTORE_IO || result->status == TOYSTORE_OK)) {
        versions->found[versions->count++] = (struct file_version){
            .snapshot_us = versions->snapshot_us, .error = base_string(slice_str(result->why))};
        return true;
    }
    return result->error == 0 || result->error == -ENOENT || result->error == -ENOTDIR ||
           result->status == TOYSTORE_EXPIRED;
}

static void versions_on_inspected(void *arg, const struct vfs_result *result);

static void inspect_path(struct exchange *exchange)
{
    vfs_inspect(exchange_call(exchange), (struct vfs_path){.text = exchange->path},
                versions_on_inspected, exchange);
}

static void versions_on_inspected(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    struct versions *versions = exchange->versions;
    if (!take_result(versions, result)) {
        reply_failure(exchange, result);
    } else if (versions->unread == 0) {
        reply_versions(exchange, versions);
    } else {
        versions->snapshot_us = versions->report->moments.items[--versions->unread].us;
        exchange_read_snapshot(exchange, versions->snapshot_us);
        inspect_path(exchange);
        return;
    }
    exchange_wake(exchange);
}

static void versions_on_snapshots_listed(void *arg, const struct toystore_result *result)
{
    struct exchange *exchange = arg;
    struct snapshots_report *report = NULL;
    exchange_submit_done(exchange);
    if (!exchange->gone && result->status == TOYSTORE_OK && result->version_count > 0)
        report = REPORT_DECODE(snapshots_report, slice_public(result->versions[0].value));
    if (report == NULL) {
        if (!exchange->gone)
            reply_problem(exchange, 503,
                          "the list of snapshots cannot be read: %s; see toystore status",
                          toystore_status_meaning(result->status));
        exchange_wake(exchange);
        return;
    }
    struct versions *versions = exchange->versions = base_alloc(sizeof *versions);
    versions->report = report;
    versions->unread = report->moments.count;
    versions->found = base_alloc((versions->unread + 1) * sizeof *versions->found);
    inspect_path(exchange);
}

void versions_serve(struct exchange *exchange)
{
    struct buf value = {0};
    struct toystore_request request =
        snapshot_request_of(&(struct snapshot_request){.action = SNAPSHOT_LIST}, &value);
    exchange_submit(exchange, &request, versions_on_snapshots_listed);
    buf_free(&value);
}
