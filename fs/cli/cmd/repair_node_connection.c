/* The repair's connection to one storage node: its requests, and its return after a restart. */
#include "cli/cmd/repair_priv.h"

#include "base/clock.h"
#include "cli/watch.h"
#include "client/health/repair_round_rpc.h"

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
static bool site_try(struct site *site, enum round_step step, char why[ERROR_SIZE])
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *told = NULL;
    enum round_action action = site->has_begun ? ROUND_ANEW : ROUND_JOIN;
    bool alive = step == ROUND_BEGIN ? round_call(site->remote, action, &status, &told)
                                     : remote_round(site->remote, step, &status, &told);
    site->has_begun = true;
    struct repair_report *progress =
        alive && status == TOYSTORE_OK ? REPORT_DECODE(repair_report, slice_str(told)) : NULL;
    if (progress != NULL) {
        report_free(site->progress);
        site->progress = progress;
    } else {
        snprintf(why, ERROR_SIZE, "%s",
                 !alive          ? remote_error(site->remote)
                 : told && *told ? told
                                 : toystore_status_meaning(status));
    }
    free(told);
    return progress != NULL;
}

void repair_site_ask(struct round *round, struct site *site, enum round_step step)
{
    char why[ERROR_SIZE];
    if (!site_try(site, step, why))
        site_lost(round, site, why);
}

void repair_site_begin(struct round *round, struct site *site)
{
    char error[ERROR_SIZE];
    site->remote = remote_open(site->address, error, sizeof error);
    if (site->remote == NULL) {
        fprintf(stderr, "toystore: %s: %s\n", site->address, error);
        site->done = true;
        round->unreached++;
        return;
    }
    struct status_report *report = REMOTE_FETCH(status_report, site->remote, "status", "");
    site->lost_before = report != NULL ? field_or(report->lost_files_found, 0) : 0;
    report_free(report);
    repair_site_ask(round, site, ROUND_BEGIN);
    if (site->progress == NULL)
        return;
    if (site->progress->continued_seconds.is_known)
        fprintf(stderr, "toystore: %s continues the interrupted repair that began %llu s ago\n",
                site->progress->name, field_or(site->progress->continued_seconds, 0));
    site->read_before = site->progress->read;
    site->corrupt_before = site->progress->damaged;
    site->repaired_before = site->progress->mended;
    site->swept_before = field_or(site->progress->chunks_swept, 0);
    site->passes_before = field_or(site->progress->fetch_passes, 0);
    site->missing_before = field_or(site->progress->chunks_missing, 0);
}

/* ---- a node that restarts ---- */

/* Returns true once the node has sent its progress on a new connection. */
static bool site_reconnect(struct site *site, const char *name)
{
    char why[ERROR_SIZE];
    uint64_t end_ms = monotonic_ms() + WAITING_BLOCKED_MS;
    waiting_for("%s to return and continue its repair", name);
    do {
        if (site->remote != NULL)
            remote_close(site->remote);
        site->remote = NULL;
        waiting_sleep(POLL_MS);
        site->remote = remote_open(site->address, why, sizeof why);
        if (site->remote != NULL && site_try(site, ROUND_POLL, why))
            return true;
    } while (monotonic_ms() < end_ms);
    return false;
}

/* A new process counts from 0. Moves the starting points, so that the totals include `last`. */
static void carry_counters(struct site *site, const struct repair_report *last)
{
    const struct repair_report *p = site->progress;
    site->passes_before = field_or(p->fetch_passes, 0);
    if (field_is(p->process, field_or(last->process, "")))
        return;
    site->lost_before = 0;
    site->read_before -= last->read;
    site->corrupt_before -= last->damaged;
    site->repaired_before -= last->mended;
    site->swept_before -= field_or(last->chunks_swept, 0);
}

/* Asks for the progress. If the connection has ended, waits for the node and continues its round;
 * but a restart may hide a loss, so not if the node had corrupt data left. A scrub that was running
 * and is not any more may have been forgotten, and begins again. */
void repair_site_poll(struct round *round, struct site *site)
{
    char why[ERROR_SIZE];
    if (site_try(site, ROUND_POLL, why))
        return;
    struct repair_report *last = site->progress;
    site->progress = NULL; /* so that site_try() does not free it */
    bool had_repaired_all = (int64_t)(last->damaged - site->corrupt_before) <=
                            (int64_t)(last->mended - site->repaired_before);
    if (*field_or(last->process, "") != '\0' && had_repaired_all &&
        site_reconnect(site, last->name)) {
        bool has_stopped = last->reading && !site->progress->reading;
        carry_counters(site, last);
        remote_reopen(round->remote); /* it may lead to the same node */
        repair_site_ask(round, site, has_stopped ? ROUND_BEGIN : ROUND_CONTINUE);
        for (size_t i = 0; i < round->count; i++) {
            round->sites[i].moved_s = 0;
            round->sites[i].stall = (struct stall){0};
            if (&round->sites[i] != site)
                round->sites[i].outage = REPLICA_AWAITED;
        }
        report_free(last);
    } else {
        site->progress = last;
        site_lost(round, site, why);
    }
}
