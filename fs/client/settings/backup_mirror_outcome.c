/* backup_mirror_outcome: see backup_mirror_outcome.h. A successful run after a successful one only
 * reads the record. */
#include "client/settings/backup_mirror_outcome.h"

#include "client/settings/setting_update.h"
#include "verdict/backup_mirror_failures.h"
#include "wire/types.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { READ_DEADLINE_MS = 2000, PATIENCE_MS = 5000 };

struct job_end {
    enum { JOB_FAILED, JOB_SUCCEEDED, JOB_FORGOTTEN } outcome;
    struct job_failure failure; /* the job's entry; it has a reason only if the job has failed */
    json_t *failures;           /* the stored failures of all jobs; NULL if they cannot be read */
    bool is_malformed;
    struct toystore_op version;
};

static void end_on_read(void *arg, const struct toystore_result *result)
{
    struct job_end *end = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    end->version = exists ? result->versions[0].op : (struct toystore_op){0};
    if (exists)
        end->failures = job_failures_decode(slice_public(result->versions[0].value));
    end->is_malformed = exists && end->failures == NULL;
    if (end->failures == NULL &&
        (result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND))
        end->failures = json_object();
}

/* Updates the list of failed jobs with the outcome of a run. Returns true if it has changed. */
static bool apply_outcome(const struct job_end *end)
{
    if (end->outcome == JOB_SUCCEEDED)
        return json_object_del(end->failures, end->failure.job) == 0;
    if (end->outcome == JOB_FORGOTTEN)
        return job_failures_forget(end->failures, end->failure.job);
    job_failures_add(end->failures, &end->failure);
    return true;
}

/* The setting_edit_fn that updates the record of failed jobs. Replaces a malformed record. */
static bool edit_record(struct store_client *client, void *arg, struct toystore_op *ret_version,
                        struct buf *ret_value)
{
    struct job_end *end = arg;
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = client_key(KEY_JOB_FAILURES),
                                   .strict = 1,
                                   .deadline_ms = READ_DEADLINE_MS};
    end->failures = NULL;
    bool is_read = remote_call(client->remote, &get, end_on_read, end) && end->failures != NULL;
    client->exit_status = EXIT_DONE;
    if (!is_read && end->outcome == JOB_FORGOTTEN)
        client->exit_status = client_complain(
            "the record of failed jobs", "too few of its replicas answered; repeat the command");
    if (!is_read)
        return false;
    bool changes = apply_outcome(end) || end->is_malformed;
    char *text = changes ? json_dumps(end->failures, JSON_COMPACT) : NULL;
    json_decref(end->failures);
    if (text == NULL)
        return false;
    buf_append(ret_value, text, strlen(text));
    *ret_version = end->version;
    free(text);
    return true;
}

int job_record_forget(struct store_client *client, const char *job)
{
    struct job_end end = {.outcome = JOB_FORGOTTEN, .failure = {.job = job}};
    setting_update(client, KEY_JOB_FAILURES, edit_record, &end);
    return client->exit_status;
}

void job_record_end(const struct store_client *client, const char *job, const char *subject,
                    int exit_status)
{
    char host[65] = "", error[400];
    struct store_client own = *client;
    struct job_end end = {
        .outcome = exit_status == EXIT_DONE ? JOB_SUCCEEDED : JOB_FAILED,
        .failure = {.job = job, .subject = subject, .host = host, .time_s = time(NULL)}};
    if (*remote_error(client->remote) != '\0')
        return;
    own.remote = remote_open_within(client->node, PATIENCE_MS, error, sizeof error);
    if (own.remote == NULL)
        return;
    gethostname(host, sizeof host - 1);
    if (exit_status != EXIT_DONE)
        end.failure.reason =
            *client_last_complaint() ? client_last_complaint() : "its log has the cause";
    setting_update(&own, KEY_JOB_FAILURES, edit_record, &end);
    remote_close(own.remote);
}
