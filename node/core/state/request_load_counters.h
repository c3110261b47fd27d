/* request_load_counters: counters of the operations, bytes and latency of each source of requests
 * in this process, for `toystore top` (protocol/health.md#load-counters). Counting causes no action
 * and sets no timer, so these functions may also be called between steps. */
#ifndef TOYSTORE_CORE_STATE_REQUEST_LOAD_COUNTERS_H
#define TOYSTORE_CORE_STATE_REQUEST_LOAD_COUNTERS_H

#include "base/base.h"

struct arena;
struct core;
struct toystore_result;

enum load_kind {
    /* A process has one set of counters for each of the next three kinds. The name is ignored. */
    LOAD_NODE,    /* reads and writes that this node serves as a replica */
    LOAD_MOUNT,   /* FUSE requests from the kernel */
    LOAD_PROGRAM, /* requests of a program that embeds the node */
    /* The remaining kinds have a set of counters for each name. */
    LOAD_S3,      /* S3 requests, by the name of the access key */
    LOAD_HTTP,    /* HTTP requests, by client address */
    LOAD_COMMAND, /* requests of the RPC method Call, by client address */
    LOAD_RPC,     /* requests of the Coordinate RPC methods, by client address */
    LOAD_KINDS
};

enum {
    LOAD_SOURCES_MAX = 1024, /* named request sources; further ones share the name LOAD_OTHERS */
    LOAD_IDLE_S = 60         /* a named request source is forgotten after this idle time */
};
#define LOAD_OTHERS "(others)"

struct load_sample {
    uint64_t read_bytes, written_bytes;
    /* A long transfer has many samples, and only the last one ends the operation. */
    enum { LOAD_CONTINUES, LOAD_SUCCEEDED, LOAD_FAILED } end;
    uint64_t took_us; /* latency of the operation; ignored with LOAD_CONTINUES */
};

struct load *load_new(void);
void load_free(struct load *load);

void load_count(struct core *core, enum load_kind kind, const char *name,
                struct load_sample sample);
/* Returns the final load sample (bytes, outcome, latency) of a request to the cluster that has just
 * ended with `result`. */
struct load_sample load_sample_of_result(const struct core *core, uint64_t began_us,
                                         uint64_t written_bytes,
                                         const struct toystore_result *result);
/* Declares that this process counts its requests at its front end, such as FUSE or HTTP, so that
 * counting them as LOAD_PROGRAM would count them twice. `mount_point` is copied, and is NULL unless
 * the process is a mount. */
void load_set_server(struct core *core, const char *mount_point);
/* This process's mount point, from load_set_server(), or NULL. */
const char *load_mount_point(const struct core *core);

struct load_report;
/* Fills in the report "load" with the operations, bytes and latency of each request source. */
void load_report(struct core *core, struct arena *arena, struct load_report *report);

#endif
