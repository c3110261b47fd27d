/* Prints a repair's progress bar, and the totals of each node. */
#include "cli/cmd/repair_priv.h"

#include "base/name_quoting.h"
#include "cli/watch.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

void repair_print_site(const struct site *site, bool json)
{
    const struct repair_report *p = site->progress;
    unsigned long long read = p->read - site->read_before;
    /* `damaged` is a sum over the node's disks, and can fall. */
    int64_t found = (int64_t)(p->damaged - site->corrupt_before);
    unsigned long long corrupt =
        max_u64(found > 0 ? (uint64_t)found : 0, field_or(p->damaged_now, 0));
    unsigned long long repaired = p->mended - site->repaired_before;
    unsigned long long left = p->left, compared = p->partitions - left;
    unsigned long long freed = field_or(p->chunks_swept, 0) - site->swept_before;
    char *name =
        json_dumps(json_object_get(report_source(site->progress), FIELD_KEY(repair_report, name)),
                   JSON_ENCODE_ANY);
    if (json)
        printf("{\"name\": %s, \"compared\": %llu, \"left\": %llu, \"read\": %llu, "
               "\"damaged\": %llu, \"mended\": %llu, \"chunks_missing\": %llu, "
               "\"chunks_freed\": %llu, \"chunks_in_grace\": %llu}\n",
               name ? name : "\"\"", compared, left, read, corrupt, repaired,
               field_or(p->chunks_missing, 0), freed, field_or(p->chunks_in_grace, 0));
    else
        printf(WORDING("%s: %llu partitions compared, %llu waiting for unreachable replicas, %llu "
                       "values scrubbed, %llu corrupt, %llu repaired\n",
                       "%s: %llu partitions compared, %llu wait for owners that cannot be reached, "
                       "%llu copies read, %llu damaged, %llu mended\n"),
               p->name, compared, left, read, corrupt, repaired);
    free(name);
    fflush(stdout);
    if (!json && freed > 0)
        fprintf(stderr,
                "toystore: %s: deleted %llu unreferenced chunk%s; snapshots that were taken in the "
                "meantime keep the space until they expire\n",
                p->name, freed, freed == 1 ? "" : "s");
}

bool repair_print_sweep(const struct repair_report *progress)
{
    unsigned long long waiting = field_or(progress->chunks_in_grace, 0),
                       undecided = field_or(progress->chunks_undecided, 0);
    bool is_done = field_is(progress->sweep, "done");
    if (!is_done && !field_is(progress->sweep, "blocked") && !field_is(progress->sweep, "running"))
        return true; /* before protocol version 6 */
    if (!is_done)
        fprintf(stderr,
                "toystore: %s: unreferenced chunks were not freed, because a storage node is down "
                "or data is being rebalanced; repeat the command after toystore status --wait\n",
                progress->name);
    if (is_done && undecided > 0)
        fprintf(stderr,
                "toystore: %s: %llu chunks may be unreferenced, but a member does not answer or "
                "their file records (such as %s) cannot be read; see toystore members, and repeat "
                "the command\n",
                progress->name, undecided, quote_name(field_or(progress->undecided_record, "")));
    if (is_done && waiting > 0)
        fprintf(stderr,
                "toystore: %s: %llu unreferenced chunks are kept for a mount that may still "
                "return, or that the nodes may have forgotten in a restart; that lasts up to %llu "
                "s, so repeat the command then\n",
                progress->name, waiting, field_or(progress->grace_seconds, 0));
    return is_done && undecided == 0;
}

void repair_print_bar(const struct round *round)
{
    unsigned long long partitions = 0, left = 0, permille = 0, sites = 0;
    for (size_t i = 0; i < round->count; i++) {
        const struct repair_report *p = round->sites[i].progress;
        if (p == NULL)
            continue;
        sites++;
        partitions += p->partitions;
        left += p->left;
        permille += p->reading ? p->read_permille : 1000;
    }
    enum { WIDTH = 30 };
    unsigned long long share = sites ? permille / sites : 1000;
    if (partitions > 0)
        share = (share + (partitions - left) * 1000 / partitions) / 2;
    char bar[WIDTH + 1] = {0};
    for (unsigned i = 0; i < WIDTH; i++)
        bar[i] = i < share * WIDTH / 1000 ? '#' : '.';
    fprintf(stderr, "\r[%s] %llu of %llu partitions compared, %llu %% scrubbed   ", bar,
            partitions - left, partitions, sites ? permille / sites / 10 : 100);
}
