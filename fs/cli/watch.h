/* watch: how a cluster is, as one node and the members that it names tell it; and what moves, drawn
 * as bars on a terminal, as plain lines elsewhere. */
#ifndef TOYSTORE_FS_WATCH_H
#define TOYSTORE_FS_WATCH_H

#include "cli/client/remote.h"

#include <jansson.h>
#include <time.h>
#include <unistd.h>

/* Chooses a text for standard output. Scripts may match the piped text, so it never changes. */
#define WORDING(on_terminal, piped) (isatty(STDOUT_FILENO) ? (on_terminal) : (piped))

struct health {
    bool alive;             /* the node answered */
    char why[700];          /* what is not done yet, or missing; empty: nothing */
    json_t *troubles;       /* a line for each, by what it is */
    json_t *notes;          /* the same for what is no fault: advisory warnings, a conversion */
    bool lacks_chunks;      /* a node has yet to fetch some */
    bool holds;             /* until one of them is mended, what waits goes on waiting */
    bool ends;              /* one of them by itself */
    bool moves;             /* something does, and not for want of members that do not answer */
    char down[100];         /* a member of the ring that is down; empty if none is */
    size_t copies;          /* that the newest layout wants */
    char place[16], id[17]; /* of the node that was asked */
    char verdict[200];      /* "3 of 3 nodes, 3 copies, 41 % full, all is well" */
    char tolerance[160];    /* how many more nodes can fail, in words; empty if unknown */
    char last_check[120];   /* "last check: 3 days ago, no damage"; empty if the node does not say */
    char *status;           /* its report, malloc()ed */
};

/* Asks the node, and every member that it says is alive, for its status. */
void health_ask(struct remote *remote, struct health *ret);
void health_free(struct health *health);
/* Writes `verdict`, when all else is known; of the three reports of the node, any may be NULL. */
void verdict_make(struct health *health, const json_t *own, const json_t *ring,
                  const json_t *members);

/* Has the node read the record of losses, so that its next report is current. Returns false if that
 * fails (status_losses.c). */
bool status_losses_refresh(struct remote *remote);
/* Delivers this machine's losses, and replaces the nodes' warning about the record with a current
 * one. `own` is the node's status report, and `was_readable` the result of the refresh. */
void status_losses_judge(struct remote *remote, struct health *health, const json_t *own,
                         bool was_readable);

struct watch {
    bool terminal;
    unsigned lines;   /* drawn last, to be drawn over */
    time_t said_at_s; /* by the monotonic clock */
    char *said;
};

/* Shows what moves, where it is not what was shown last; in lines of a log every two seconds at
 * most. */
void watch_show(struct watch *watch, const struct health *health);
void watch_end(struct watch *watch);

#endif
