/* request_load_counters: see request_load_counters.h. The counters only grow, and a reader
 * subtracts two reports. A source that is forgotten and returns has a new serial number, so the
 * reader knows that it began at zero. */
#include "core/state/request_load_counters.h"

#include "core/state/state.h"
#include "wire/reports.h"

#include <stdlib.h>

enum {
    FIXED_KINDS = LOAD_S3,
    LOAD_NAME_MAX = 128,
    LATENCY_BUCKETS = 28 /* bucket i has the latencies below 2^i us; the last has all others */
};

static const char *const kind_words[LOAD_KINDS] = {"node", "mount",   "program", "s3",
                                                   "http", "command", "rpc"};

struct source {
    struct list link;               /* in the list of named sources, the longest idle first */
    uint8_t key[1 + LOAD_NAME_MAX]; /* one byte of enum load_kind, then the source's name */
    size_t key_size;
    uint64_t serial, active_us;
    uint64_t operations, failures, read_bytes, written_bytes, took_us;
    uint64_t latencies[LATENCY_BUCKETS];
};

struct load {
    struct source fixed[FIXED_KINDS];
    struct map by_key;
    struct list named;
    uint64_t serials;
    bool is_server;
    char *mount_point;
};

struct load *load_new(void)
{
    struct load *load = base_alloc(sizeof *load);
    list_init(&load->named);
    return load;
}

void load_free(struct load *load)
{
    for (struct list *link; (link = list_pop_front(&load->named)) != NULL;)
        free(container_of(link, struct source, link));
    map_free(&load->by_key);
    free(load->mount_point);
    free(load);
}

void load_set_server(struct core *core, const char *mount_point)
{
    struct load *load = core->load;
    free(load->mount_point);
    load->mount_point = mount_point != NULL ? base_string(slice_str(mount_point)) : NULL;
    load->is_server = true;
}

const char *load_mount_point(const struct core *core)
{
    return core->load->mount_point;
}

static void forget_idle(struct load *load, uint64_t now_us)
{
    LIST_ITEMS (struct source, source, &load->named, link) {
        if (now_us - source->active_us < LOAD_IDLE_S * UINT64_C(1000000))
            break;
        map_remove(&load->by_key, slice_of(source->key, source->key_size));
        list_remove(&source->link);
        free(source);
    }
}

/* Returns NULL if the source is new and there are `limit` others. */
static struct source *find_named(struct core *core, enum load_kind kind, const char *name,
                                 size_t limit)
{
    struct load *load = core->load;
    uint8_t key[1 + LOAD_NAME_MAX] = {(uint8_t)kind};
    size_t key_size = 1 + min_size(strlen(name), LOAD_NAME_MAX);
    memcpy(key + 1, name, key_size - 1);
    struct source *source = map_get(&load->by_key, slice_of(key, key_size));
    if (source != NULL) {
        list_remove(&source->link);
    } else {
        forget_idle(load, core->now_us);
        if (load->by_key.count >= limit)
            return NULL;
        source = base_alloc(sizeof *source);
        memcpy(source->key, key, key_size);
        source->key_size = key_size;
        source->serial = ++load->serials;
        map_put(&load->by_key, slice_of(key, key_size), source);
    }
    source->active_us = core->now_us;
    list_push_back(&load->named, &source->link);
    return source;
}

static struct source *find_source(struct core *core, enum load_kind kind, const char *name)
{
    if ((int)kind < FIXED_KINDS)
        return &core->load->fixed[kind];
    struct source *source = find_named(core, kind, name, LOAD_SOURCES_MAX);
    return source != NULL ? source : find_named(core, kind, LOAD_OTHERS, SIZE_MAX);
}

void load_count(struct core *core, enum load_kind kind, const char *name, struct load_sample sample)
{
    struct source *source = find_source(core, kind, name);
    assert(source != NULL);
    source->read_bytes += sample.read_bytes;
    source->written_bytes += sample.written_bytes;
    if (sample.end == LOAD_CONTINUES)
        return;
    size_t bucket = sample.took_us == 0 ? 0 : 64 - (size_t)__builtin_clzll(sample.took_us);
    source->operations++;
    source->failures += sample.end == LOAD_FAILED;
    source->took_us += sample.took_us;
    source->latencies[min_size(bucket, LATENCY_BUCKETS - 1)]++;
}

/* The caller's own errors, and statuses that ask it to retry, are no failures. */
static bool lacks_replicas_or_resources(enum toystore_status status)
{
    switch (status) {
    case TOYSTORE_NOT_APPLIED:
    case TOYSTORE_INDETERMINATE:
    case TOYSTORE_UNAVAILABLE:
    case TOYSTORE_TIMEOUT:
    case TOYSTORE_BUSY:
    case TOYSTORE_NO_SPACE:
    case TOYSTORE_UNKNOWN:
    case TOYSTORE_IO:
        return true;
    default:
        return false;
    }
}

struct load_sample load_sample_of_result(const struct core *core, uint64_t began_us,
                                         uint64_t written_bytes,
                                         const struct toystore_result *result)
{
    struct load_sample sample = {
        .written_bytes = written_bytes,
        .end = lacks_replicas_or_resources(result->status) ? LOAD_FAILED : LOAD_SUCCEEDED,
        .took_us = core->now_us - began_us};
    /* The result of a put has the version that it replaced. */
    for (size_t i = 0; written_bytes == 0 && i < result->version_count; i++)
        sample.read_bytes += result->versions[i].value.size;
    return sample;
}

static void put_source(struct arena *arena, struct load_report *report, enum load_kind kind,
                       struct slice name, const struct source *source)
{
    size_t buckets = LATENCY_BUCKETS;
    while (buckets > 0 && source->latencies[buckets - 1] == 0)
        buckets--;
    struct load_source_info *info = REPORT_APPEND(arena, &report->sources);
    info->kind = kind_words[kind];
    info->name = name;
    info->serial = source->serial;
    info->operations = source->operations;
    info->failures = source->failures;
    info->read_bytes = source->read_bytes;
    info->written_bytes = source->written_bytes;
    info->took_us = source->took_us;
    for (size_t i = 0; i < buckets; i++)
        *REPORT_APPEND(arena, &info->latencies) = source->latencies[i];
}

void load_report(struct core *core, struct arena *arena, struct load_report *report)
{
    struct load *load = core->load;
    struct slice self = slice_str(core->self.name);
    forget_idle(load, core->now_us);
    report->now_us = core->now_us;
    report->start = report_id(arena, core->nonce_count > 0 ? core->nonces[0] : 0);
    if (core->config.storing)
        put_source(arena, report, LOAD_NODE, self, &load->fixed[LOAD_NODE]);
    if (load->mount_point != NULL)
        put_source(arena, report, LOAD_MOUNT, slice_str(load->mount_point),
                   &load->fixed[LOAD_MOUNT]);
    if (!load->is_server)
        put_source(arena, report, LOAD_PROGRAM, self, &load->fixed[LOAD_PROGRAM]);
    LIST_ITEMS (const struct source, source, &load->named, link)
        put_source(arena, report, source->key[0], slice_of(source->key + 1, source->key_size - 1),
                   source);
}
