/* Prints a repair's progress bar, and the totals of each node. */
#include "cli/cmd/repair_priv.h"

#include "base/quote.h"
#include "cli/watch.h"

#include <stdio.h>
#include <stdlib.h>

void repair_print_site(const struct site *site, bool json)
{
    const json_t *p = site->progress;
    long long read = field_number(p, "read") - site->read_before;
    long long found = field_number(p, "damaged") - site->corrupt_before;
    long long still = field_number(p, "damaged_now"), corrupt = found > still ? found : still;
    long long repaired = field_number(p, "mended") - site->repaired_before;
    long long left = field_number(p, "left"), compared = field_number(p, "partitions") - left;
    long long freed = field_number(p, "chunks_swept") - site->swept_before;
    char *name = json_dumps(json_object_get(p, "name"), JSON_ENCODE_ANY);
    if (json)
        printf("{\"name\": %s, \"compared\": %lld, \"left\": %lld, \"read\": %lld, "
               "\"damaged\": %lld, \"mended\": %lld, \"chunks_missing\": %lld, "
               "\"chunks_freed\": %lld, \"chunks_in_grace\": %lld}\n",
               name ? name : "\"\"", compared, left, read, corrupt, repaired,
               field_number(p, "chunks_missing"), freed, field_number(p, "chunks_in_grace"));
    else
        printf(WORDING("%s: %lld partitions compared, %lld waiting for unreachable replicas, %lld "
                       "values scrubbed, %lld corrupt, %lld repaired\n",
                       "%s: %lld partitions compared, %lld wait for owners that cannot be reached, "
                       "%lld copies read, %lld damaged, %lld mended\n"),
               field_text(p, "name"), compared, left, read, corrupt, repaired);
    free(name);
    fflush(stdout);
    if (!json && freed > 0)
        fprintf(stderr,
                "toystore: %s: deleted %lld unreferenced chunk%s; snapshots that were taken in the "
                "meantime keep the space until they expire\n",
                field_text(p, "name"), freed, freed == 1 ? "" : "s");
}

bool repair_print_sweep(const json_t *progress)
{
    const json_t *p = progress;
    long long waiting = field_number(p, "chunks_in_grace"),
              undecided = field_number(p, "chunks_undecided");
    bool is_done = strcmp(field_text(p, "sweep"), "done") == 0;
    if (!is_done && strcmp(field_text(p, "sweep"), "blocked") != 0 &&
        strcmp(field_text(p, "sweep"), "running") != 0)
        return true; /* before protocol version 6 */
    if (!is_done)
        fprintf(stderr,
                "toystore: %s: unreferenced chunks were not freed, because a storage node is down "
                "or data is being rebalanced; repeat the command after toystore status --wait\n",
                field_text(p, "name"));
    if (is_done && undecided > 0)
        fprintf(stderr,
                "toystore: %s: %lld chunks may be unreferenced, but a member does not answer or "
                "their file records (such as %s) cannot be read; see toystore members, and repeat "
                "the command\n",
                field_text(p, "name"), undecided, quote_name(field_text(p, "undecided_record")));
    if (is_done && waiting > 0)
        fprintf(stderr,
                "toystore: %s: %lld unreferenced chunks are kept for a mount that may still "
                "return, or that the nodes may have forgotten in a restart; that lasts up to %lld "
                "s, so repeat the command then\n",
                field_text(p, "name"), waiting, field_number(p, "grace_seconds"));
    return is_done && undecided == 0;
}

void repair_print_bar(const struct round *round)
{
    long long partitions = 0, left = 0, permille = 0, sites = 0;
    for (size_t i = 0; i < round->count; i++) {
        const json_t *p = round->sites[i].progress;
        if (p == NULL)
            continue;
        sites++;
        partitions += field_number(p, "partitions");
        left += field_number(p, "left");
        permille +=
            json_is_true(json_object_get(p, "reading")) ? field_number(p, "read_permille") : 1000;
    }
    enum { WIDTH = 30 };
    long long share = sites ? permille / sites : 1000;
    if (partitions > 0)
        share = (share + (partitions - left) * 1000 / partitions) / 2;
    char bar[WIDTH + 1] = {0};
    for (int i = 0; i < WIDTH; i++)
        bar[i] = i < share * WIDTH / 1000 ? '#' : '.';
    fprintf(stderr, "\r[%s] %lld of %lld partitions compared, %lld %% scrubbed   ", bar,
            partitions - left, partitions, sites ? permille / sites / 10 : 100);
}
