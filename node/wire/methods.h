/* methods: the properties of each RPC method. Each enum is a column of METHODS in messages.def,
 * where its values appear without their prefix. */
#ifndef TOYSTORE_WIRE_METHODS_H
#define TOYSTORE_WIRE_METHODS_H

#include "wire/messages.h"

/* The permitted callers. Each value admits fewer than the one before it. */
enum method_gate {
    /* Any caller, even with a scoped certificate; the handler enforces the scope. */
    GATE_LIMITED_CERT,
    GATE_CLIENT_CERT, /* any caller except one whose client certificate has a scope */
    GATE_ANY,         /* any connection without a client certificate, even before its Hello */
    GATE_CLIENT,      /* commands and members, after a Hello */
    GATE_MEMBER       /* storage nodes and mounts, after a Hello */
};

/* The members that run the handler. Any other member refuses the request. */
enum method_server {
    SERVER_ALL,       /* storage nodes and mounts */
    SERVER_UNSTOPPED, /* storage nodes and mounts, until they begin to shut down */
    SERVER_STORAGE,   /* storage nodes, even before they have a layout */
    SERVER_REPLICA    /* storage nodes that have a layout */
};

/* Whether `toystore top` counts the request as load (core/state/request_load_counters.h). */
enum method_top {
    TOP_UNCOUNTED,
    TOP_COUNTED /* the request reads or writes replica data, and an idle cluster never sends it */
};

/* Whether the request serves a client, so that background work yields to it. For the BY_ values,
 * core/client_traffic.c decodes the request to decide. */
enum method_traffic {
    TRAFFIC_INTERNAL,
    TRAFFIC_FOREGROUND,
    TRAFFIC_BY_GET,
    TRAFFIC_BY_LEASE,
    TRAFFIC_BY_PUT,
    TRAFFIC_BY_FORWARD,
    TRAFFIC_BY_TRANSFER,
    TRAFFIC_BY_SUM
};

/* The connection that carries the request. For all but the first two, core/rpc/rpc_bulk.c decodes
 * the request, and uses the main connection if no chunk is involved. */
enum method_conn {
    CONN_MAIN,
    CONN_BULK_READ,    /* the reply is always a chunk */
    CONN_CHUNK_GET,    /* a get_request that may name a chunk */
    CONN_CHUNK_WRITE,  /* the request may carry a large chunk */
    CONN_BEFORE_CHUNK, /* the request announces a chunk, which must not overtake it */
    CONN_AFTER_CHUNK   /* the request must not overtake the chunks that it names */
};

/* How the caller uses a request's latency. */
enum method_latency {
    LATENCY_UNSAMPLED, /* only to mark the receiver as slow, if the request stays open for long */
    LATENCY_SAMPLED,   /* to detect a slow receiver, and as a round-trip sample for rpc_p95_ms() */
    LATENCY_INDIRECT   /* not at all, because the receiver waits for another member */
};

/* Whether a Delta may replace the request. Such a method must never fail with UNKNOWN itself,
 * because the sender takes that error as proof that the request was not served. */
enum method_encoding { ENCODING_WHOLE, ENCODING_DELTA };

struct method_properties {
    struct slice name;
    enum method_gate gate;
    enum method_server server;
    enum method_top top;
    enum method_traffic traffic;
    enum method_conn conn;
    enum method_latency latency;
    enum method_encoding encoding;
};

/* The properties of every RPC method, indexed by enum wire_method. */
extern const struct method_properties wire_methods[METHOD_COUNT];

#endif
