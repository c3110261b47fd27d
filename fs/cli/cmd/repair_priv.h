/* repair_priv: what the files of the command repair share. A site is one storage node. */
#ifndef TOYSTORE_FS_CLI_CMD_REPAIR_PRIV_H
#define TOYSTORE_FS_CLI_CMD_REPAIR_PRIV_H

#include "client/health/health.h"
#include "client/waiting.h"

#include <time.h>

enum { POLL_MS = 250, ERROR_SIZE = 300 };

struct site {
    char address[MEMBER_ADDRESS_SIZE];
    struct remote *remote;
    struct repair_report *progress; /* the latest that the node has sent; NULL only if `done` */
    /* The starting points of counters wrap around after a restart; see carry_counters(). */
    uint64_t read_before, corrupt_before, repaired_before;
    uint64_t done_before; /* a measure of the work done, at the last poll */
    time_t moved_s;       /* when that measure last changed */
    uint64_t swept_before, missing_before;
    uint64_t passes_before; /* of the node's fetching of missing chunks */
    long long others_found; /* chunks that the other nodes have got back, at the last poll */
    uint64_t lost_before;   /* files that the node had found lost */
    struct stall stall;
    struct text_list troubles; /* lines that say what could not be repaired */
    struct arena arena;        /* of those lines */
    enum { REPLICA_NOT_MISSED, REPLICA_AWAITED, REPLICA_RETURNED } outage;
    bool has_begun; /* a further ROUND_BEGIN joins no earlier round */
    bool done;
};

struct round {
    struct site *sites;
    size_t count;
    unsigned unreached; /* storage nodes that are dead, or do not answer */
    struct remote *remote;
    uint64_t health_asked_ms;
    struct health health; /* empty until a node stops making progress */
};

/* ---- repair_members.c ---- */
/* Allocates round->sites, and fills it with the nodes that need a repair. Dead ones count as
 * unreached. Returns false, after printing the cause, if `node` sends no list of members. */
bool repair_find_sites(struct round *round, const char *node);

/* ---- repair_site.c: a node that fails is reported, is done, and counts as unreached ---- */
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
