/* The output of `toystore members`. Piped output is a released format with every field. A terminal
 * gets at most LINE_WIDTH columns: a value that all members share is printed once, below the table,
 * and columns that still do not fit continue in a second table. */
#include "cli/cmd/members.h"

#include "base/base.h"
#include "base/name_quoting.h"
#include "base/utf8.h"
#include "client/connection/remote.h"
#include "client/size_parser.h"
#include "cli/json_file_names.h"
#include "cli/render.h"
#include "fs/core/store/json_report_decode.h"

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
    struct row *rows; /* the table's rows; the first has the headings */
    size_t count;
    int widths[COLUMNS]; /* width of each column; 0 if it is left out */
};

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

static void fill_row(struct row *row, const struct member_info *member,
                     struct optional_u64 full_percent)
{
    char text[MEMBER_ADDRESS_SIZE];
    uint64_t size = field_or(member->disk_bytes, 0);
    bool has_free = size > 0 && member->disk_free_bytes.is_known;
    set_cell(row, NAME, quote_name(member->name));
    set_cell(row, STATE, member->state);
    const char *role = *field_or(member->role, "") != '\0' ? member->role.value : "storage";
    const char *outside = strcmp(role, "witness") == 0 ? "witness, not in ring" : "not in ring";
    const char *otherwise = !member->storing ? "client" : member->in_ring.is_known ? outside : "";
    set_cell(row, ROLE, field_or(member->in_ring, false) ? role : otherwise);
    set_cell(row, ADDRESS, member_info_address(member, text));
    set_cell(row, SIZE, size > 0 ? size_format(size, text) : "");
    set_cell(row, FREE, has_free ? size_format(member->disk_free_bytes.value, text) : "");
    snprintf(text, sizeof text, "%llu%%", field_or(full_percent, 0));
    set_cell(row, USE, full_percent.is_known ? text : "");
    set_cell(row, VERSION, quote_name(field_or(member->version, "")));
    set_cell(row, ZONE, quote_name(member->zone));
    snprintf(text, sizeof text, "%llu", member->weight);
    set_cell(row, WEIGHT, member->storing ? text : "");
    set_cell(row, ID, member->id);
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

static void print_for_terminal(struct table table)
{
    for (enum column column = NAME; column < COLUMNS; column++)
        set_cell(&table.rows[0], column, headings[column]);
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
}

/* Adds the usage of a member's fullest disk to its `json`, and returns the percentage. Gossip
 * carries only the total of the disks for chunks, so the figure comes from the member's status. */
static struct optional_u64 add_usage(json_t *json, const struct cluster_report *cluster,
                                     const char *id)
{
    struct status_report *status = cluster_decode_status(cluster, id);
    struct storage_info storage = status != NULL ? status->storage : (struct storage_info){0};
    struct storage_info usage = {.full_percent = storage.full_percent, .fullest = storage.fullest};
    usage.full_percent.is_null = usage.fullest.is_null = true; /* if they are unknown */
    json_object_update_new(json, REPORT_TO_JSON(storage_info, &usage));
    report_free(status);
    return usage.full_percent;
}

bool members_print(struct remote *remote, const char *report, bool as_json)
{
    struct member_info_list *members = REPORT_DECODE(member_info_list, slice_str(report));
    if (members == NULL)
        return false;
    remote_find_in_ring(remote, members);
    struct cluster_report *cluster = REMOTE_FETCH(cluster_report, remote, "cluster", PATIENCE_MS);
    struct table table = {.count = members->count + 1};
    table.rows = arena_alloc(report_arena(members), table.count * sizeof *table.rows);
    for (size_t i = 0; i < members->count; i++) {
        struct member_info *member = &members->items[i];
        json_t *json = json_array_get(report_source(members), i);
        /* Gossip says "left" after any clean stop, which readers would take for a decommission. */
        if (!as_json && field_is(member->state, "left"))
            member->state = "stopped";
        json_object_set_new(json, FIELD_KEY(member_info, state), json_string(member->state));
        fill_row(&table.rows[i + 1], member, add_usage(json, cluster, member->id));
    }
    if (as_json)
        json_names_print(report_source(members), 0);
    else if (members->count > 0 && isatty(STDOUT_FILENO))
        print_for_terminal(table);
    else
        render_value(report_source(members));
    report_free(cluster);
    report_free(members);
    return true;
}
