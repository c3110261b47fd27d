/* load: counters of the operations, bytes and latency of each source of requests in this process,
 * for `toystore top` (PROTOCOL 22). Counting causes no action and sets no timer, so these functions
 * may also be called between steps. */
#ifndef TOYSTORE_CORE_LOAD_H
#define TOYSTORE_CORE_LOAD_H

#include "base/base.h"

struct arena;
struct core;
struct toystore_result;

enum load_kind {
    /* A process has one source of each of these kinds. Their name is ignored. */
    LOAD_NODE,    /* reads and writes that this node serves as a replica */
    LOAD_MOUNT,   /* requests of the kernel */
    LOAD_PROGRAM, /* requests of a program that embeds the node */
    /* These have a source for each name. */
    LOAD_S3,      /* the name of an access key */
    LOAD_HTTP,    /* a client's address, like the next two */
    LOAD_COMMAND, /* the method Call */
    LOAD_RPC,     /* the Coordinate methods */
    LOAD_KINDS
};

enum {
    LOAD_SOURCES_MAX = 1024, /* with names; further ones share the name LOAD_OTHERS */
    LOAD_IDLE_S = 60         /* then a source with a name is forgotten */
};
#define LOAD_OTHERS "(others)"

struct load_sample {
    uint64_t read_bytes, written_bytes;
    /* A long transfer has many samples, and only the last one ends the operation. */
    enum { LOAD_CONTINUES, LOAD_SUCCEEDED, LOAD_FAILED } end;
    uint64_t took_us; /* unless it continues */
};

struct load *load_new(void);
void load_free(struct load *load);

void load_count(struct core *core, enum load_kind kind, const char *name,
                struct load_sample sample);
/* Returns the last sample of a request to the cluster that has just ended with `result`. */
struct load_sample load_sample_of_result(const struct core *core, uint64_t began_us,
                                         uint64_t written_bytes,
                                         const struct toystore_result *result);
/* Declares that this process counts its requests where they enter, so that LOAD_PROGRAM would count
 * them twice. `mount_point` is copied, and is NULL unless the process is a mount. */
void load_set_server(struct core *core, const char *mount_point);
const char *load_mount_point(const struct core *core); /* as set above */

struct load_report;
/* Writes the report "load". */
void load_report(struct core *core, struct arena *arena, struct load_report *report);

#endif
