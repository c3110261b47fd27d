/* top_rates: see top_rates.h. Each member's counters are divided by the time on its own monotonic
 * clock, so neither a late reply nor a wrong wall clock distorts a rate. */
#include "cli/cmd/top_rates.h"

#include "base/base.h"
#include "verdict/fields.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    BUCKETS_MAX = 32,
    BYTES_PER_OPERATION = 64 << 10 /* for the order: this many bytes weigh as much as one */
};

enum counter { OPERATIONS, FAILURES, READ_BYTES, WRITTEN_BYTES, TOOK_US, COUNTERS };
static const char *const counter_names[COUNTERS] = {"operations", "failures", "read_bytes",
                                                    "written_bytes", "took_us"};

struct row {
    const char *kind, *name; /* borrowed from the later sample */
    json_t *name_hex;        /* likewise; NULL if the name is UTF-8 */
    json_t *members;         /* the names of those that have counted it */
    long long counts[COUNTERS], latencies[BUCKETS_MAX];
    double rates[COUNTERS];
};

struct rows {
    struct row *items;
    size_t count;
    json_t *index; /* the key of a row -> its position */
};

json_t *top_sample_parse(const char *text)
{
    json_t *members = json_loads(text, 0, NULL);
    if (!json_is_array(members)) {
        json_decref(members);
        return NULL;
    }
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_t *member = json_array_get(members, i);
        json_t *load = json_loads(field_text(member, "load"), 0, NULL);
        json_object_del(member, "load");
        if (load != NULL)
            json_object_set_new(member, "load", load);
    }
    return members;
}

/* ---- differences ---- */

static long long growth(long long before, long long after)
{
    return before >= 0 && after > before ? after - before : 0;
}

/* A process has one source of these kinds, and two processes may give it the same name. */
static bool is_of_process(const char *kind)
{
    return strcmp(kind, "node") == 0 || strcmp(kind, "mount") == 0 || strcmp(kind, "program") == 0;
}

static struct row *find_row(struct rows *rows, const json_t *member, const json_t *source)
{
    const char *kind = field_text(source, "kind"), *name = field_text(source, "name");
    char key[300];
    snprintf(key, sizeof key, "%s %s", kind, is_of_process(kind) ? field_text(member, "id") : name);
    const json_t *known = json_object_get(rows->index, key);
    if (known != NULL)
        return &rows->items[json_integer_value(known)];
    json_object_set_new_nocheck(rows->index, key, json_integer((json_int_t)rows->count));
    if ((rows->count & (rows->count + 1)) == 0) /* 0, 1, 3, 7, ... */
        rows->items = base_realloc(rows->items, (2 * rows->count + 1) * sizeof *rows->items);
    rows->items[rows->count] = (struct row){.kind = kind,
                                            .name = name,
                                            .name_hex = json_object_get(source, "name_hex"),
                                            .members = json_array()};
    return &rows->items[rows->count++];
}

/* `before` is NULL for a source that has appeared since the first sample. */
static void add_source(struct rows *rows, const json_t *member, const json_t *before,
                       const json_t *after, double seconds)
{
    long long counts[COUNTERS];
    bool is_idle = true;
    for (size_t i = 0; i < COUNTERS; i++) {
        counts[i] =
            growth(field_number(before, counter_names[i]), field_number(after, counter_names[i]));
        is_idle = is_idle && counts[i] == 0;
    }
    if (is_idle && !is_of_process(field_text(after, "kind")))
        return;
    struct row *row = find_row(rows, member, after);
    json_array_append_new(row->members, json_string(field_text(member, "name")));
    for (size_t i = 0; i < COUNTERS; i++) {
        row->counts[i] += counts[i];
        row->rates[i] += (double)counts[i] / seconds;
    }
    for (size_t i = 0; i < BUCKETS_MAX; i++)
        row->latencies[i] +=
            growth(json_integer_value(json_array_get(json_object_get(before, "latencies"), i)),
                   json_integer_value(json_array_get(json_object_get(after, "latencies"), i)));
}

static const char *source_key(const json_t *source, char ret[64])
{
    snprintf(ret, 64, "%lld %s", field_number(source, "serial"), field_text(source, "kind"));
    return ret;
}

/* Returns NULL, or why the member's load is unknown. `earlier` may be NULL. */
static const char *add_member(struct rows *rows, const json_t *earlier, const json_t *member)
{
    const json_t *before = json_object_get(earlier, "load");
    const json_t *after = json_object_get(member, "load");
    long long elapsed_us = growth(field_number(before, "now_us"), field_number(after, "now_us"));
    char key[64];
    if (after == NULL)
        return *field_text(member, "unknown") ? field_text(member, "unknown")
                                              : "its report is malformed";
    if (before == NULL)
        return "it has answered only once";
    if (!field_is(before, "start", field_text(after, "start")) || elapsed_us == 0)
        return "it has just restarted";
    json_t *by_key = json_object(), *sources = json_object_get(before, "sources");
    for (size_t i = 0; i < json_array_size(sources); i++)
        json_object_set(by_key, source_key(json_array_get(sources, i), key),
                        json_array_get(sources, i));
    sources = json_object_get(after, "sources");
    for (size_t i = 0; i < json_array_size(sources); i++) {
        const json_t *source = json_array_get(sources, i);
        add_source(rows, member, json_object_get(by_key, source_key(source, key)), source,
                   (double)elapsed_us / 1e6);
    }
    json_decref(by_key);
    return NULL;
}

/* ---- the result ---- */

static double weight_of(const struct row *row)
{
    return row->rates[OPERATIONS] +
           (row->rates[READ_BYTES] + row->rates[WRITTEN_BYTES]) / (double)BYTES_PER_OPERATION;
}

static int row_compare(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    int order = (weight_of(x) < weight_of(y)) - (weight_of(x) > weight_of(y));
    if (order == 0)
        order = strcmp(x->kind, y->kind);
    return order != 0 ? order : strcmp(x->name, y->name);
}

/* Returns the power of two that 99 % of the latencies are below. */
static long long p99_us(const struct row *row)
{
    long long slower = row->counts[OPERATIONS];
    size_t bucket = 0;
    while (bucket + 1 < BUCKETS_MAX &&
           (slower -= row->latencies[bucket]) > row->counts[OPERATIONS] / 100)
        bucket++;
    return 1LL << bucket;
}

static json_t *row_json(const struct row *row)
{
    json_t *json = json_pack("{s:s, s:s, s:O*, s:o}", "kind", row->kind, "name", row->name,
                             "name_hex", row->name_hex, "members", row->members);
    long long operations = row->counts[OPERATIONS];
    for (size_t i = 0; i < TOOK_US; i++) {
        char name[64];
        snprintf(name, sizeof name, "%s_per_s", counter_names[i]);
        json_object_set_new(json, counter_names[i], json_integer(row->counts[i]));
        json_object_set_new(json, name, json_real(row->rates[i]));
    }
    json_object_set_new(json, "latency_mean_us",
                        operations > 0 ? json_integer(row->counts[TOOK_US] / operations)
                                       : null_value());
    json_object_set_new(json, "latency_p99_us",
                        operations > 0 ? json_integer(p99_us(row)) : null_value());
    return json;
}

static const json_t *find_member(const json_t *members, const char *id)
{
    for (size_t i = 0; i < json_array_size(members); i++)
        if (field_is(json_array_get(members, i), "id", id))
            return json_array_get(members, i);
    return NULL;
}

json_t *top_rates(const json_t *before, const json_t *after)
{
    struct rows rows = {.index = json_object()};
    json_t *clients = json_array(), *nodes = json_array(), *unknown = json_array();
    for (size_t i = 0; i < json_array_size(after); i++) {
        const json_t *member = json_array_get(after, i);
        const char *id = field_text(member, "id");
        const char *reason = add_member(&rows, find_member(before, id), member);
        if (reason != NULL)
            json_array_append_new(
                unknown, json_pack("{s:s, s:s, s:s, s:b, s:s}", "name", field_text(member, "name"),
                                   "id", id, "host", field_text(member, "host"), "storing",
                                   field_is_true(member, "storing"), "reason", reason));
    }
    if (rows.count > 0)
        qsort(rows.items, rows.count, sizeof *rows.items, row_compare);
    for (size_t i = 0; i < rows.count; i++)
        json_array_append_new(strcmp(rows.items[i].kind, "node") == 0 ? nodes : clients,
                              row_json(&rows.items[i]));
    free(rows.items);
    json_decref(rows.index);
    return json_pack("{s:o, s:o, s:o}", "clients", clients, "nodes", nodes, "unknown", unknown);
}
