/* watch: see watch.h. */
#include "watch.h"

#include "base/clock.h"
#include "base/stdout_errors.h"
#include "base/name_quoting.h"
#include "client/wait_messages.h"
#include "cli/columns.h"
#include "cli/rebalance_progress_line.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>

enum {
    BAR_WIDTH = 40,
    NAME_WIDTH = 16,
    TEXT_MAX = 4096,
    /* In a log, the pause between lines is a share of the time so far, within these bounds. */
    PAUSE_MIN_S = 2,
    PAUSE_MAX_S = 60,
    PAUSE_SHARE = 30
};

static void add(char out[TEXT_MAX], const char *line)
{
    size_t used = strlen(out);
    snprintf(out + used, TEXT_MAX - used, "%s\n", quote_text(line));
}

/* A new replica copies all its partitions at once, and completes none until the end. The bar
 * therefore shows at least `least_percent`. */
static void add_bar(char out[TEXT_MAX], bool terminal, const char *name, unsigned long long done,
                    unsigned long long all, size_t least_percent)
{
    char line[256], bar[BAR_WIDTH + 1];
    size_t full = max_size(all > 0 ? (size_t)(done * BAR_WIDTH / all) : 0, least_percent * BAR_WIDTH / 100);
    for (size_t i = 0; i < BAR_WIDTH; i++)
        bar[i] = i < full ? '#' : '.';
    bar[BAR_WIDTH] = 0;
    name = quote_name(name);
    if (terminal)
        snprintf(line, sizeof line, "%s%*s [%s] %llu of %llu partitions", name,
                 (int)(NAME_WIDTH - min_size(columns_width(name), NAME_WIDTH)), "", bar, done, all);
    else
        snprintf(line, sizeof line, "%s has taken %llu of %llu partitions", name, done, all);
    add(out, line);
}

static void draw(char out[TEXT_MAX], bool terminal, const struct status_report *own,
                 const struct rebalance_info *rebalance)
{
    size_t percent = rebalance != NULL ? field_or(rebalance->percent_done, 0) : 0;
    char line[256 + VERDICT_WAIT_SIZE];
    FOR_ITEMS (item, own->leaving) {
        snprintf(line, sizeof line,
                 terminal ? "copying the data of %s (%s) to other nodes" : "%s (%s) is leaving",
                 item->name[0] ? item->name : "a removed member", item->id);
        add(out, line);
    }
    FOR_ITEMS (item, own->movements) {
        if (item->name[0] == 0) /* it was removed, and takes nothing */
            continue;
        bool is_absent = list_has_text(own->absent, item->name); /* which can stall a rebalance */
        add_bar(out, terminal, item->name, item->partitions_taken, item->partitions_owned,
                is_absent ? 0 : percent);
        if (!is_absent)
            continue;
        snprintf(line, sizeof line,
                 "%s does not answer; start it, or if it is lost, see toystore-trouble(7)",
                 item->name);
        add(out, line);
    }
    if (verdict_node_fetches_chunks(own)) {
        snprintf(line, sizeof line, "%s has %llu chunks to fetch%s", own->name,
                 field_or(own->storage.chunks_to_fetch, 0), verdict_fetch_wait(own));
        add(out, line);
    }
    if (own->keys_to_give != 0 || own->hints != 0) {
        snprintf(line, sizeof line,
                 terminal ? "%s has %llu keys to hand over and %llu hints to deliver%s"
                          : "%s has %llu keys to give up and %llu hints to deliver%s",
                 own->name, own->keys_to_give, own->hints, verdict_give_wait(own));
        add(out, line);
    }
}

/* Returns the rows that the lines of `text` take on the terminal, which wraps long ones. */
static unsigned count_rows(const char *text)
{
    struct winsize screen = {0};
    unsigned rows = 0;
    ioctl(STDOUT_FILENO, TIOCGWINSZ, &screen);
    for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
        char *line = base_string(slice_of(text, (size_t)(end - text)));
        size_t width = columns_width(line);
        rows += screen.ws_col > 0 && width > 0 ? (unsigned)((width - 1) / screen.ws_col) + 1 : 1;
        free(line);
    }
    return rows;
}

void watch_show(struct watch *watch, const struct health *health)
{
    char out[TEXT_MAX] = "", progress[REBALANCE_LINE_SIZE];
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (watch->said == NULL)
        watch->began_s = now.tv_sec;
    uint64_t pause_s = (uint64_t)(now.tv_sec - watch->began_s) / PAUSE_SHARE;
    pause_s = min_u64(max_u64(pause_s, PAUSE_MIN_S), PAUSE_MAX_S);
    if (!watch->terminal && watch->said && (uint64_t)(now.tv_sec - watch->said_at_s) < pause_s)
        return;
    const struct verdict_report *verdict = health->verdict.report;
    const struct rebalance_info *rebalance = verdict != NULL ? verdict->rebalance : NULL;
    if (health->status != NULL)
        draw(out, watch->terminal, health->status, rebalance);
    if (out[0] == 0 && health->verdict.moves && *health_condition(health) != '\0')
        add(out, health_condition(health)); /* the node that was asked takes no part in it */
    if (rebalance_line_format(rebalance, progress))
        add(out, progress);
    if (watch->said && strcmp(watch->said, out) == 0)
        return;
    if (watch->terminal && watch->lines > 0 && watch->notices == waiting_lines())
        printf("\033[%uA\033[J", watch->lines);
    fputs(out, stdout);
    output_flush();
    watch->notices = waiting_lines();
    watch->lines = count_rows(out);
    free(watch->said);
    watch->said = base_string(slice_str(out));
    watch->said_at_s = now.tv_sec;
}

void watch_end(struct watch *watch)
{
    free(watch->said);
    watch->said = NULL;
}
