/* watch: see watch.h. */
#include "watch.h"

#include "base/output.h"
#include "base/quote.h"
#include "client/waiting.h"
#include "cli/columns.h"
#include "cli/rebalance_line.h"
#include "verdict/fields.h"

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

uint64_t watch_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void add(char out[TEXT_MAX], const char *line)
{
    size_t used = strlen(out);
    snprintf(out + used, TEXT_MAX - used, "%s\n", quote_text(line));
}

/* A new replica copies all its partitions at once, and completes none until the end. The bar
 * therefore shows at least `least_percent`. */
static void add_bar(char out[TEXT_MAX], bool terminal, const char *name, long long done,
                    long long all, size_t least_percent)
{
    char line[256], bar[BAR_WIDTH + 1];
    size_t full = max_size(all > 0 ? (size_t)(done * BAR_WIDTH / all) : 0, least_percent * BAR_WIDTH / 100);
    for (size_t i = 0; i < BAR_WIDTH; i++)
        bar[i] = i < full ? '#' : '.';
    bar[BAR_WIDTH] = 0;
    name = quote_name(name);
    if (terminal)
        snprintf(line, sizeof line, "%s%*s [%s] %lld of %lld partitions", name,
                 (int)(NAME_WIDTH - min_size(columns_width(name), NAME_WIDTH)), "", bar, done, all);
    else
        snprintf(line, sizeof line, "%s has taken %lld of %lld partitions", name, done, all);
    add(out, line);
}

/* Adds a line if the node that is to receive partitions is down, which can stall a rebalance. */
static void add_absence(char out[TEXT_MAX], const json_t *own, const char *name)
{
    const json_t *absent = json_object_get(own, "absent");
    char line[256];
    for (size_t i = 0; i < json_array_size(absent); i++) {
        const char *other = json_string_value(json_array_get(absent, i));
        if (other == NULL || strcmp(other, name) != 0)
            continue;
        snprintf(line, sizeof line,
                 "%s does not answer; start it, or if it is lost, see toystore-trouble(7)", name);
        add(out, line);
        return;
    }
}

static void draw(char out[TEXT_MAX], bool terminal, const struct health *health)
{
    const json_t *own = health->status, *absent = json_object_get(own, "absent");
    size_t percent = field_count(json_object_get(health->verdict.json, "rebalance"), "percent_done");
    size_t index;
    json_t *item;
    char line[256 + VERDICT_WAIT_SIZE], wait[VERDICT_WAIT_SIZE];
    json_array_foreach(json_object_get(own, "leaving"), index, item)
    {
        const char *name = field_text(item, "name"); /* none of one that was removed for good */
        snprintf(line, sizeof line,
                 terminal ? "copying the data of %s (%s) to other nodes" : "%s (%s) is leaving",
                 name[0] ? name : "a removed member", field_text(item, "id"));
        add(out, line);
    }
    json_array_foreach(json_object_get(own, "movements"), index, item)
    {
        if (field_text(item, "name")[0] == 0) /* it was removed, and takes nothing */
            continue;
        add_bar(out, terminal, field_text(item, "name"), field_number(item, "partitions_taken"),
                field_number(item, "partitions_owned"),
                list_has_text(absent, field_text(item, "name")) ? 0 : percent);
        add_absence(out, own, field_text(item, "name"));
    }
    if (verdict_node_fetches_chunks(own)) {
        snprintf(line, sizeof line, "%s has %lld chunks to fetch%s", field_text(own, "name"),
                 field_number(own, "chunks_to_fetch"),
                 verdict_node_wait(own, "chunks_to_fetch", wait));
        add(out, line);
    }
    if (field_number(own, "keys_to_give") != 0 || field_number(own, "hints") != 0) {
        snprintf(line, sizeof line,
                 terminal ? "%s has %lld keys to hand over and %lld hints to deliver%s"
                          : "%s has %lld keys to give up and %lld hints to deliver%s",
                 field_text(own, "name"), field_number(own, "keys_to_give"),
                 field_number(own, "hints"), verdict_node_wait(own, "keys_to_give", wait));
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
    draw(out, watch->terminal, health);
    if (out[0] == 0 && health->verdict.moves && *health_condition(health) != '\0')
        add(out, health_condition(health)); /* the node that was asked takes no part in it */
    if (rebalance_line_format(health->verdict.json, progress))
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
