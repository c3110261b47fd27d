/* State and functions that the files of `toystore repair` share. A site is one storage node. */
#ifndef TOYSTORE_FS_CLI_CMD_REPAIR_PRIV_H
#define TOYSTORE_FS_CLI_CMD_REPAIR_PRIV_H

#include "client/health/health.h"
#include "client/wait_messages.h"

#include <time.h>

enum { POLL_MS = 250, ERROR_SIZE = 300 };

struct site {
    char address[MEMBER_ADDRESS_SIZE];
    struct remote *remote;
    struct repair_report *progress; /* the node's latest progress report; NULL only if `done` */
    /* The node's counters when the repair began; totals are differences from them. When the node
     * restarts, its last counts are subtracted from these, which may wrap below zero
     * (carry_counters()). */
    uint64_t read_before, corrupt_before, repaired_before;
    /* A measure of the node's repair progress at the last poll, to detect a stall. */
    uint64_t done_before;
    time_t moved_s; /* monotonic time of the node's last progress; 0 restarts the stall timer */
    uint64_t swept_before, missing_before;
    /* The node's count of passes that fetch missing chunks, which must grow before the repair may
     * end with chunks still missing. */
    uint64_t passes_before;
    long long others_found; /* chunks that the other nodes had recovered at the last poll */
    uint64_t lost_before;   /* number of lost files that the node had found before this repair */
    struct stall stall;
    struct text_list troubles; /* messages about the data that could not be repaired */
    struct arena arena;        /* owns the strings of `troubles` */
    enum { REPLICA_NOT_MISSED, REPLICA_AWAITED, REPLICA_RETURNED } outage;
    /* True once the node has had its first request: a later ROUND_BEGIN then starts a new
     * repair. */
    bool has_begun;
    bool done;
};

struct round {
    struct site *sites;
    size_t count;
    unsigned unreached; /* number of storage nodes that are dead or do not answer */
    struct remote *remote;
    uint64_t health_asked_ms;
    struct health health; /* the cluster's health, fetched only once a node stops making progress */
};

/* ---- repair_node_selection.c ---- */
/* Allocates round->sites, and fills it with the storage nodes to repair. Dead ones are counted in
 * round->unreached. Returns false, after printing the cause, if `node` sends no list of members. */
bool repair_find_sites(struct round *round, const char *node);

/* ---- repair_node_connection.c: a node that fails is reported, is done, and counts as unreached
 * ---- */
/* Connects to the storage node, and starts its repair. */
void repair_site_begin(struct round *round, struct site *site);
/* Asks the node to begin, continue or report its repair, and updates site->progress. */
void repair_site_ask(struct round *round, struct site *site, enum round_step step);
/* Fetches a node's repair progress into site->progress; tries to reconnect if it restarts. */
void repair_site_poll(struct round *round, struct site *site);

/* ---- repair_poll.c ---- */
/* Polls each node whose repair is unfinished. Returns false if none is left to wait for. */
bool repair_poll(struct round *round, bool json, bool terminal);

/* ---- repair_print.c ---- */
/* Prints a node's repair totals: partitions compared, and values scrubbed, corrupt and repaired. */
void repair_print_site(const struct site *site, bool json);
/* Prints why a node's repair has left unreferenced chunks on disk, if it has. Returns false if the
 * node could not check every chunk for references. */
bool repair_print_sweep(const struct repair_report *progress);
/* Redraws the terminal's line with the progress of all nodes. */
void repair_print_bar(const struct round *round);

#endif
