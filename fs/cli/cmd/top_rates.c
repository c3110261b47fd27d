/* Computes the rates of `toystore top`; see top_rates.h. Each member's counters are divided by the
 * time on its own monotonic clock, so neither a late reply nor a wrong wall clock distorts a
 * rate. */
#include "cli/cmd/top_rates.h"

#include "base/map.h"
#include "cli/json_file_names.h"

#include <jansson.h>
#include <stdlib.h>

enum { BYTES_PER_OPERATION = 64 << 10 }; /* for the order: this many bytes weigh as much as one */

/* ---- differences ---- */

static long long growth(uint64_t before, uint64_t after)
{
    return after > before ? (long long)(after - before) : 0;
}

/* A process has one source of these kinds, and two processes may give it the same name. */
static bool is_of_process(const char *kind)
{
    return strcmp(kind, "node") == 0 || strcmp(kind, "mount") == 0 || strcmp(kind, "program") == 0;
}

/* Finds or adds the row of a source. `positions` has each row's index in its list. */
static struct top_row *find_row(struct top_rates *rates, struct map *positions,
                                const char *member_id, const struct load_source_info *source)
{
    const char *kind = source->kind, *name = (const char *)source->name.data;
    struct top_row_list *rows = field_is(kind, "node") ? &rates->nodes : &rates->clients;
    struct arena *arena = &rates->arena;
    const char *key = arena_format(arena, "%s %s", kind, is_of_process(kind) ? member_id : name);
    size_t *position = map_get(positions, slice_str(key));
    if (position == NULL) {
        position = arena_alloc(arena, sizeof *position);
        *position = rows->count;
        map_put(positions, slice_str(key), position);
        *REPORT_APPEND(arena, rows) =
            (struct top_row){.kind = report_copy(arena, kind), .name = report_copy(arena, name)};
    }
    return &rows->items[*position];
}

static void add_source(struct top_rates *rates, struct map *positions,
                       const struct member_load_info *member, const struct load_source_info *before,
                       const struct load_source_info *after, double seconds)
{
    static const long long idle[COUNTERS];
    const long long counts[COUNTERS] = {
        [OPERATIONS] = growth(before->operations, after->operations),
        [FAILURES] = growth(before->failures, after->failures),
        [READ_BYTES] = growth(before->read_bytes, after->read_bytes),
        [WRITTEN_BYTES] = growth(before->written_bytes, after->written_bytes),
        [TOOK_US] = growth(before->took_us, after->took_us),
    };
    if (memcmp(counts, idle, sizeof idle) == 0 && !is_of_process(after->kind))
        return;
    struct top_row *row = find_row(rates, positions, member->id, after);
    *REPORT_APPEND(&rates->arena, &row->members) = member->name;
    for (size_t i = 0; i < COUNTERS; i++) {
        row->counts[i] += counts[i];
        row->rates[i] += (double)counts[i] / seconds;
    }
    for (size_t i = 0; i < min_size(after->latencies.count, TOP_BUCKETS); i++)
        row->latencies[i] += growth(i < before->latencies.count ? before->latencies.items[i] : 0,
                                    after->latencies.items[i]);
}

static struct slice source_key(struct arena *arena, const struct load_source_info *source)
{
    return slice_str(arena_format(arena, "%llu %s", source->serial, source->kind));
}

/* Returns NULL, or why the member's load is unknown. Each report may be NULL. */
static const char *add_member(struct top_rates *rates, struct map *positions,
                              const struct member_load_info *member,
                              const struct load_report *before, const struct load_report *after)
{
    static const struct load_source_info new_source;
    if (after == NULL)
        return field_or(member->unknown, "its report is malformed");
    if (before == NULL)
        return "it has answered only once";
    if (!field_is(before->start, after->start) || after->now_us <= before->now_us)
        return "it has just restarted";
    struct map by_key = {0};
    FOR_ITEMS (source, before->sources)
        map_put(&by_key, source_key(&rates->arena, source), source);
    FOR_ITEMS (source, after->sources) {
        const struct load_source_info *old = map_get(&by_key, source_key(&rates->arena, source));
        add_source(rates, positions, member, old != NULL ? old : &new_source, source,
                   (double)(after->now_us - before->now_us) / 1e6);
    }
    map_free(&by_key);
    return NULL;
}

/* ---- the result ---- */

static double weight_of(const struct top_row *row)
{
    return row->rates[OPERATIONS] +
           (row->rates[READ_BYTES] + row->rates[WRITTEN_BYTES]) / (double)BYTES_PER_OPERATION;
}

static int row_compare(const void *a, const void *b)
{
    const struct top_row *x = a, *y = b;
    int order = (weight_of(x) < weight_of(y)) - (weight_of(x) > weight_of(y));
    if (order == 0)
        order = strcmp(x->kind, y->kind);
    return order != 0 ? order : strcmp(x->name, y->name);
}

/* Returns the power of two that 99 % of the latencies are below. */
static long long p99_us(const struct top_row *row)
{
    long long slower = row->counts[OPERATIONS];
    size_t bucket = 0;
    while (bucket + 1 < TOP_BUCKETS &&
           (slower -= row->latencies[bucket]) > row->counts[OPERATIONS] / 100)
        bucket++;
    return 1LL << bucket;
}

static void finish_rows(struct top_row_list rows)
{
    FOR_ITEMS (row, rows)
        if (row->counts[OPERATIONS] > 0) {
            row->mean_us = known_i64(row->counts[TOOK_US] / row->counts[OPERATIONS]);
            row->p99_us = known_i64(p99_us(row));
        }
    if (rows.count > 0)
        qsort(rows.items, rows.count, sizeof *rows.items, row_compare);
}

/* Returns NULL if the sample has no valid report of the member `id`. */
static struct load_report *decode_load(const struct member_load_info_list *sample, const char *id)
{
    FOR_ITEMS (member, *sample)
        if (field_is(member->id, id) && member->load.is_known)
            return REPORT_DECODE(load_report, member->load.value);
    return NULL;
}

struct top_rates top_rates(const struct member_load_info_list *before,
                           const struct member_load_info_list *after)
{
    struct top_rates rates = {0};
    struct map positions = {0};
    FOR_ITEMS (member, *after) {
        struct load_report *earlier = decode_load(before, member->id);
        struct load_report *later = decode_load(after, member->id);
        const char *reason = add_member(&rates, &positions, member, earlier, later);
        const char *kind = member->storing ? "node" : "client";
        if (reason != NULL)
            *REPORT_APPEND(&rates.arena, &rates.unknown) = (struct top_row){
                .kind = kind, .name = member->name, .silent = member, .reason = reason};
        report_free(earlier);
        report_free(later);
    }
    map_free(&positions);
    finish_rows(rates.clients);
    finish_rows(rates.nodes);
    return rates;
}

static json_t *latency_json(struct optional_i64 us)
{
    return us.is_known ? json_integer(us.value) : json_pack("n");
}

static json_t *rows_json(struct top_row_list rows)
{
    static const char *const names[] = {"operations", "failures", "read_bytes", "written_bytes"};
    json_t *all = json_array();
    FOR_ITEMS (row, rows) {
        json_t *json = json_pack("{s:s}", "kind", row->kind);
        json_names_set(json, "name", slice_str(row->name));
        json_object_set_new(json, "members", REPORT_TO_JSON(TEXT_list, &row->members));
        for (size_t i = 0; i < ARRAY_COUNT(names); i++)
            json_object_update_new(json, json_pack("{s:I, s+:f}", names[i], row->counts[i],
                                                   names[i], "_per_s", row->rates[i]));
        json_object_set_new(json, "latency_mean_us", latency_json(row->mean_us));
        json_object_set_new(json, "latency_p99_us", latency_json(row->p99_us));
        json_array_append_new(all, json);
    }
    return all;
}

json_t *top_rates_json(const struct top_rates *rates)
{
    json_t *unknown = json_array();
    FOR_ITEMS (row, rates->unknown)
        json_array_append_new(unknown,
                              json_pack("{s:s, s:s, s:s, s:b, s:s}", "name", row->name, "id",
                                        row->silent->id, "host", row->silent->host, "storing",
                                        row->silent->storing, "reason", row->reason));
    return json_pack("{s:o, s:o, s:o}", "clients", rows_json(rates->clients), "nodes",
                     rows_json(rates->nodes), "unknown", unknown);
}
