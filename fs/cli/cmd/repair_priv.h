/* repair_priv: what the files of the command repair share. A site is one storage node. */
#ifndef TOYSTORE_FS_CLI_CMD_REPAIR_PRIV_H
#define TOYSTORE_FS_CLI_CMD_REPAIR_PRIV_H

#include "client/remote.h"
#include "client/waiting.h"
#include "verdict/fields.h"

#include <time.h>

enum { POLL_MS = 250, ADDRESS_SIZE = 300 };

struct site {
    char address[ADDRESS_SIZE];
    struct remote *remote;
    json_t *progress; /* the latest that the node has sent */
    long long read_before, corrupt_before, repaired_before;
    long long done_before; /* a measure of the work done, at the last poll */
    time_t moved_s;        /* when that measure last changed */
    long long swept_before, missing_before;
    long long passes_before; /* of the node's fetching of missing chunks */
    long long others_found;  /* chunks that the other nodes have got back, at the last poll */
    long long lost_before;   /* files that the node had found lost */
    struct stall stall;
    json_t *troubles; /* lines that say what could not be repaired; NULL: nothing */
    enum { REPLICA_NOT_MISSED, REPLICA_AWAITED, REPLICA_RETURNED } outage;
    bool done;
};

struct round {
    struct site *sites;
    size_t count;
    unsigned unreached; /* storage nodes that are dead, or do not answer */
    struct remote *remote;
    uint64_t health_asked_ms;
    json_t *broken, *unwritable; /* the warning about a node whose store is so, or NULL */
};

/* ---- repair_members.c ---- */
/* Allocates round->sites, and fills it with the nodes that need a repair. Dead ones count as
 * unreached. Returns false, after printing the cause, if `node` sends no list of members. */
bool repair_find_sites(struct round *round, const char *node);

/* ---- repair_site.c: a node that fails is reported, is done, and counts as unreached ---- */
/* Connects to the node, and begins its round. */
void repair_site_begin(struct round *round, struct site *site);
/* Sends `step`, and updates site->progress. */
void repair_site_ask(struct round *round, struct site *site, enum round_step step);
/* Updates site->progress, and waits for a node that restarts. */
void repair_site_poll(struct round *round, struct site *site);
/* Returns the node's status report, which the caller frees, or NULL if it does not answer. */
json_t *repair_site_status(const struct site *site);

/* ---- repair_poll.c ---- */
/* Polls each node that is not done. Returns false if nothing is left to wait for. */
bool repair_poll(struct round *round, bool json, bool terminal);

/* ---- repair_print.c ---- */
/* Prints the node's totals. */
void repair_print_site(const struct site *site, bool json);
/* Explains the unreferenced chunks that remain according to a node's `progress`. Returns false if
 * the node could not check all. */
bool repair_print_sweep(const json_t *progress);
/* Redraws the terminal's line with the progress of all nodes. */
void repair_print_bar(const struct round *round);

#endif
