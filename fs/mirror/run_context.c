/* The beginning and the end of a run; see run_context.h. */
#include "mirror/run_context.h"

#include "base/clock.h"
#include "base/hash.h"
#include "base/text_file.h"
#include "client/settings/backup_mirror_outcome.h"
#include "client/settings/snapshot_settings.h"
#include "fs/core/store/json_report_decode.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

static struct {
    const struct store_client *client;
    const struct send_options *options;
    const uint32_t *mirror;
} recorded;

void run_record_end_of(const struct store_client *client, const struct send_options *options,
                       const uint32_t *mirror)
{
    recorded.client = client;
    recorded.options = options;
    recorded.mirror = mirror;
    run_at_exit(run_record_end);
}

/* Records the run's outcome in the cluster, under its machine and state file, because a first run
 * that fails keeps no id. */
void run_record_end(int status)
{
    const struct send_options *options = recorded.options;
    char host[65] = "", job[60], title[MIRROR_TITLE_SIZE];
    if (options == NULL)
        return;
    recorded.options = NULL;
    struct mirror_name name = mirror_name_of(options->directory);
    name.mirror = *recorded.mirror;
    mirror_name_title(&name, title);
    char *path = text_path(options->state_file);
    gethostname(host, sizeof host - 1);
    snprintf(job, sizeof job, "mirror-%016llx-%016llx", (unsigned long long)hash64(slice_str(host)),
             (unsigned long long)hash64(slice_str(path)));
    free(path);
    job_record_end(recorded.client, job, title, status);
}

void run_begin(struct run *run, struct store_client *client, const char *directory)
{
    *run =
        (struct run){.client = client, .directory = directory, .name = mirror_name_of(directory)};
    signal(SIGPIPE, SIG_IGN);
    run_watch_spill(client);
    /* A fallback node that has never seen a file would report it as deleted. */
    remote_be_strict(client->remote);
    struct status_report *report = CLIENT_FETCH(status_report, client, "status", "");
    if (report == NULL)
        run_exit(client->exit_status);
    if (!report->ready)
        run_stop(EXIT_NO_QUORUM, client->command, "this node is not in a cluster yet");
    snprintf(run->cluster, sizeof run->cluster, "%s", report->cluster);
    report_free(report);
    struct stored_settings *stored =
        cluster_must_allow(client, PROTOCOL_SEALS, client->command) ? settings_fetch(client) : NULL;
    if (stored == NULL)
        run_exit(client->exit_status);
    bool has_history = stored->settings.minute_us != 0;
    free(stored);
    if (!has_history)
        run_stop(EXIT_NO, client->command,
                 "a mirror needs snapshots, but history is off; run toystore config history on");
}

uint32_t run_random_id(void)
{
    uint32_t id = 0;
    while (id == 0)
        if (getrandom(&id, sizeof id, 0) != sizeof id)
            run_stop(EXIT_NO, "getrandom", "%s", strerror(errno));
    return id;
}

uint64_t run_now_ms(void)
{
    return clock_ns(CLOCK_BOOTTIME) / 1000000; /* the lock also expires while the machine sleeps */
}

void run_until(const struct run *run, const bool *done)
{
    if (!remote_run(run->client->remote, done))
        run_stop_disconnected(run->client);
}

void run_sleep(const struct run *run, unsigned ms)
{
    struct store_face face = remote_face(run->client->remote);
    bool over = false;
    face.after(face.arg, ms, remote_set_flag, &over);
    run_until(run, &over);
}
