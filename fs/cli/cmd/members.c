/* The output of `toystore members`. Piped output is a released format with every field. A terminal
 * gets at most LINE_WIDTH columns: a value that all members share is printed once, below the table,
 * and columns that still do not fit continue in a second table. */
#include "cli/cmd/members.h"

#include "base/base.h"
#include "base/quote.h"
#include "base/utf8.h"
#include "client/remote.h"
#include "client/size.h"
#include "cli/render.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PATIENCE_MS "1000" /* for each member's status */

enum { LINE_WIDTH = 100, GAP = 2, CELL_WIDTH_MAX = (LINE_WIDTH - GAP) / 2 };

enum column { NAME, STATE, ROLE, ADDRESS, SIZE, FREE, USE, VERSION, ZONE, WEIGHT, ID, COLUMNS };

static const char *const headings[COLUMNS] = {"name", "state",   "role", "address", "size", "free",
                                              "use",  "version", "zone", "weight",  "id"};

struct row {
    char cells[COLUMNS][CELL_WIDTH_MAX + 1];
};

struct table {
    struct row *rows; /* the first one has the headings */
    size_t count;
    int widths[COLUMNS]; /* 0: the column is left out */
};

static const char *text_of(const json_t *member, const char *key)
{
    const char *text = json_string_value(json_object_get(member, key));
    return text != NULL ? text : "";
}

static long long number_of(const json_t *member, const char *key)
{
    return json_integer_value(json_object_get(member, key));
}

/* A long text loses its middle, because names often differ only at one end. The cuts fall between
 * UTF-8 characters. */
static void set_cell(struct row *row, enum column column, const char *text)
{
    size_t size = strlen(text), head = (CELL_WIDTH_MAX - 3) / 2;
    if (size <= CELL_WIDTH_MAX) {
        snprintf(row->cells[column], sizeof row->cells[column], "%s", size > 0 ? text : "-");
        return;
    }
    const char *tail = text + utf8_round_up(slice_of(text, size), size - head);
    head = utf8_round_down(slice_of(text, size), head);
    snprintf(row->cells[column], sizeof row->cells[column], "%.*s...%s", (int)head, text, tail);
}

static void fill_row(struct row *row, const json_t *member)
{
    char text[300];
    const char *host = text_of(member, "host");
    bool storing = json_is_true(json_object_get(member, "storing"));
    bool in_ring = json_is_true(json_object_get(member, "in_ring"));
    long long size = number_of(member, "disk_bytes");
    set_cell(row, NAME, quote_name(text_of(member, "name")));
    set_cell(row, STATE, text_of(member, "state"));
    const char *role = text_of(member, "role")[0] != '\0' ? text_of(member, "role") : "storage";
    const char *outside = strcmp(role, "witness") == 0 ? "witness, not in ring" : "not in ring";
    set_cell(row, ROLE, in_ring ? role : storing ? outside : "client");
    snprintf(text, sizeof text, strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host,
             number_of(member, "rpc_port"));
    set_cell(row, ADDRESS, text);
    set_cell(row, SIZE, size > 0 ? size_format((uint64_t)size, text) : "");
    set_cell(row, FREE,
             size > 0 ? size_format((uint64_t)number_of(member, "disk_free_bytes"), text) : "");
    snprintf(text, sizeof text, "%lld%%", number_of(member, "full_percent"));
    set_cell(row, USE, json_is_integer(json_object_get(member, "full_percent")) ? text : "");
    set_cell(row, VERSION, quote_name(text_of(member, "version")));
    set_cell(row, ZONE, quote_name(text_of(member, "zone")));
    snprintf(text, sizeof text, "%lld", number_of(member, "weight"));
    set_cell(row, WEIGHT, storing ? text : "");
    set_cell(row, ID, text_of(member, "id"));
}

/* Returns the value that all members have in this column, or NULL if they differ. A client has no
 * weight. */
static const char *shared_value(const struct table *table, enum column column)
{
    const char *shared = NULL;
    for (size_t i = 1; i < table->count; i++) {
        const char *cell = table->rows[i].cells[column];
        if (column == WEIGHT && strcmp(cell, "-") == 0)
            continue;
        if (shared != NULL && strcmp(shared, cell) != 0)
            return NULL;
        shared = cell;
    }
    return shared != NULL ? shared : "-";
}

static bool names_are_addresses(const struct table *table)
{
    for (size_t i = 1; i < table->count; i++)
        if (strcmp(table->rows[i].cells[NAME], table->rows[i].cells[ADDRESS]) != 0)
            return false;
    return true;
}

/* Commands take a member by its name, so the id matters only if two members have one name. */
static bool names_are_distinct(const struct table *table)
{
    for (size_t i = 1; i < table->count; i++)
        for (size_t j = 1; j < i; j++)
            if (strcmp(table->rows[i].cells[NAME], table->rows[j].cells[NAME]) == 0)
                return false;
    return true;
}

static bool is_shown(const struct table *table, enum column column)
{
    const char *shared = shared_value(table, column);
    if (column == ADDRESS)
        return !names_are_addresses(table);
    if (column == ID)
        return !names_are_distinct(table);
    if (column == VERSION || column == ZONE || column == WEIGHT)
        return shared == NULL;
    return shared == NULL || strcmp(shared, "-") != 0;
}

static int width_of(const char *cell)
{
    int width = 0;
    for (; *cell != '\0'; cell++)
        width += !utf8_is_continuation((uint8_t)*cell);
    return width;
}

/* Prints the names, and as many columns from `first` on as fit. Returns the first one left. */
static enum column print_part(const struct table *table, enum column first)
{
    enum column end = first;
    for (int used = table->widths[NAME]; end < COLUMNS; end++) {
        used += table->widths[end] > 0 ? GAP + table->widths[end] : 0;
        if (used > LINE_WIDTH)
            break;
    }
    for (size_t i = 0; i < table->count; i++) {
        const struct row *row = &table->rows[i];
        enum column previous = NAME;
        fputs(row->cells[NAME], stdout);
        for (enum column column = first; column < end; column++) {
            if (table->widths[column] == 0)
                continue;
            printf("%*s%s", table->widths[previous] - width_of(row->cells[previous]) + GAP, "",
                   row->cells[column]);
            previous = column;
        }
        putchar('\n');
    }
    return end;
}

static void print_for_terminal(const json_t *members)
{
    struct table table = {.count = json_array_size(members) + 1};
    table.rows = base_alloc(table.count * sizeof *table.rows);
    for (enum column column = NAME; column < COLUMNS; column++)
        set_cell(&table.rows[0], column, headings[column]);
    for (size_t i = 1; i < table.count; i++)
        fill_row(&table.rows[i], json_array_get(members, i - 1));
    for (enum column column = NAME; column < COLUMNS; column++) {
        bool shown = is_shown(&table, column);
        for (size_t i = 0; shown && i < table.count; i++)
            if (width_of(table.rows[i].cells[column]) > table.widths[column])
                table.widths[column] = width_of(table.rows[i].cells[column]);
    }
    for (enum column next = print_part(&table, STATE); next < COLUMNS;) {
        putchar('\n');
        next = print_part(&table, next);
    }
    for (enum column column = VERSION; column <= ZONE; column++) {
        const char *shared = shared_value(&table, column);
        if (shared != NULL && strcmp(shared, "-") != 0)
            printf("All members have the %s %s.\n", headings[column], shared);
    }
    free(table.rows);
}

/* Gossip says "left" after any clean stop, which readers would take for a decommission. */
static void rename_stopped(json_t *members)
{
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_t *member = json_array_get(members, i);
        if (strcmp(text_of(member, "state"), "left") == 0)
            json_object_set_new(member, "state", json_string("stopped"));
    }
}

/* Gossip carries only the total of the disks for chunks, so this takes the figure from each
 * member's status, in the report "cluster". */
void members_add_usage(struct remote *remote, char **report)
{
    static const char *const fields[] = {"full_percent", "fullest"};
    enum toystore_status result = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    json_t *members = json_loads(*report, 0, NULL);
    if (members == NULL)
        return;
    bool is_alive = remote_report(remote, "cluster", slice_str(PATIENCE_MS), &result, &text);
    json_t *cluster = is_alive && result == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_t *member = json_array_get(members, i);
        const char *id = text_of(member, "id");
        json_t *status =
            json_loads(text_of(json_object_get(cluster, "reports"), id), JSON_ALLOW_NUL, NULL);
        bool is_known = strcmp(text_of(status, "id"), id) == 0;
        for (size_t at = 0; at < ARRAY_COUNT(fields); at++) {
            json_t *value = is_known ? json_object_get(status, fields[at]) : NULL;
            json_object_set_new(member, fields[at], json_pack("O?", value));
        }
        json_decref(status);
    }
    free(*report);
    *report = json_dumps(members, 0);
    json_decref(members);
    json_decref(cluster);
    free(text);
}

void members_print(const char *report)
{
    json_t *members = json_loads(report, 0, NULL);
    rename_stopped(members);
    char *text = members != NULL ? json_dumps(members, 0) : NULL;
    if (json_array_size(members) > 0 && isatty(STDOUT_FILENO))
        print_for_terminal(members);
    else if (text == NULL || !render(text))
        puts(quote_json(report));
    free(text);
    json_decref(members);
}
