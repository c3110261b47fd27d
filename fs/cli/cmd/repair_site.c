/* The repair's connection to one storage node: its requests, and its return after a restart. */
#include "cli/cmd/repair_priv.h"

#include "cli/watch.h"

#include <stdio.h>
#include <stdlib.h>

static void site_lost(struct round *round, struct site *site, const char *why)
{
    fprintf(stderr,
            "toystore: %s: %s; its repair is incomplete, so see toystore status and repeat the "
            "command\n",
            site->address, why);
    site->done = true;
    round->unreached++;
    if (site->remote != NULL)
        remote_close(site->remote);
    site->remote = NULL;
}

/* Updates site->progress. Returns false, with the cause in `why`, if the node has sent none. */
static bool site_try(struct site *site, enum round_step step, char why[ADDRESS_SIZE])
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *told = NULL;
    bool alive = remote_round(site->remote, step, &status, &told);
    json_t *progress = alive && status == TOYSTORE_OK ? json_loads(told, 0, NULL) : NULL;
    if (progress != NULL) {
        json_decref(site->progress);
        site->progress = progress;
    } else {
        snprintf(why, ADDRESS_SIZE, "%s",
                 !alive          ? remote_error(site->remote)
                 : told && *told ? told
                                 : toystore_status_meaning(status));
    }
    free(told);
    return progress != NULL;
}

void repair_site_ask(struct round *round, struct site *site, enum round_step step)
{
    char why[ADDRESS_SIZE];
    if (!site_try(site, step, why))
        site_lost(round, site, why);
}

json_t *repair_site_status(const struct site *site)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    bool alive = remote_report(site->remote, "status", slice_str(""), &status, &body);
    json_t *report = alive && status == TOYSTORE_OK ? json_loads(body, 0, NULL) : NULL;
    free(body);
    return report;
}

void repair_site_begin(struct round *round, struct site *site)
{
    char error[ADDRESS_SIZE];
    site->remote = remote_open(site->address, error, sizeof error);
    if (site->remote == NULL) {
        fprintf(stderr, "toystore: %s: %s\n", site->address, error);
        site->done = true;
        round->unreached++;
        return;
    }
    json_t *report = repair_site_status(site);
    site->lost_before = field_number(report, "lost_files_found");
    json_decref(report);
    repair_site_ask(round, site, ROUND_BEGIN);
    site->read_before = field_number(site->progress, "read");
    site->corrupt_before = field_number(site->progress, "damaged");
    site->repaired_before = field_number(site->progress, "mended");
    site->swept_before = field_number(site->progress, "chunks_swept");
    site->passes_before = field_number(site->progress, "fetch_passes");
    site->missing_before = field_number(site->progress, "chunks_missing");
}

/* ---- a node that restarts ---- */

/* Returns true once the node has sent its progress on a new connection. */
static bool site_reconnect(struct site *site)
{
    char why[ADDRESS_SIZE];
    uint64_t end_ms = watch_now_ms() + WAITING_BLOCKED_MS;
    waiting_for("%s to return and continue its repair", field_text(site->progress, "name"));
    do {
        if (site->remote != NULL)
            remote_close(site->remote);
        site->remote = NULL;
        waiting_sleep(POLL_MS);
        site->remote = remote_open(site->address, why, sizeof why);
        if (site->remote != NULL && site_try(site, ROUND_POLL, why))
            return true;
    } while (watch_now_ms() < end_ms);
    return false;
}

/* A new process counts from 0. Moves the starting points, so that the totals include `last`. */
static void carry_counters(struct site *site, const json_t *last)
{
    const json_t *p = site->progress;
    site->passes_before = field_number(p, "fetch_passes");
    if (field_is(p, "process", field_text(last, "process")))
        return;
    site->lost_before = 0;
    site->read_before -= field_number(last, "read");
    site->corrupt_before -= field_number(last, "damaged");
    site->repaired_before -= field_number(last, "mended");
    site->swept_before -= field_number(last, "chunks_swept");
}

/* Asks for the progress. If the connection has ended, waits for the node and continues its round;
 * but a restart may hide a loss, so not if the node had corrupt data left. A scrub that was running
 * and is not any more may have been forgotten, and begins again. */
void repair_site_poll(struct round *round, struct site *site)
{
    char why[ADDRESS_SIZE];
    if (site_try(site, ROUND_POLL, why))
        return;
    json_t *last = json_incref(site->progress);
    bool had_repaired_all = field_number(last, "damaged") - site->corrupt_before <=
                            field_number(last, "mended") - site->repaired_before;
    if (*field_text(last, "process") != '\0' && had_repaired_all && site_reconnect(site)) {
        bool has_stopped =
            field_is_true(last, "reading") && !field_is_true(site->progress, "reading");
        carry_counters(site, last);
        remote_reopen(round->remote); /* it may lead to the same node */
        repair_site_ask(round, site, has_stopped ? ROUND_BEGIN : ROUND_CONTINUE);
        for (size_t i = 0; i < round->count; i++) {
            round->sites[i].moved_s = 0;
            round->sites[i].stall = (struct stall){0};
            if (&round->sites[i] != site)
                round->sites[i].outage = REPLICA_AWAITED;
        }
    } else {
        site_lost(round, site, why);
    }
    json_decref(last);
}
