/* accidents: what an administrator meets or does after a disaster
 * (protocol/recovery.md#lost-state): a power cut that a minority does not survive, data directories
 * that are set back, and clones. The accidents end a seed of the flavour "accidents", because the
 * other oracles do not survive them.
 *
 * Their own oracle is a few documents. A document is a record that names its version, and one chunk
 * for each version, as a file has. */
#ifndef TOYSTORE_SIM_ACCIDENTS_H
#define TOYSTORE_SIM_ACCIDENTS_H

#include "sim/sim.h"

enum { DOCUMENTS = 6, SIBLINGS_READ = 8 };

/* A node's disks at one instant. */
struct disk_image {
    struct disk disk;
    struct body_model bodies;
    uint64_t boots;
};

struct accidents {
    uint64_t acknowledged[DOCUMENTS]; /* the version of each document */
    uint64_t rival[DOCUMENTS];        /* one that its writer has not seen, or 0 */
    uint64_t versions;                /* that were begun, of all documents */
    struct disk_image images[NODES_MAX];
    struct sim_node *set_back; /* must be recovering when it becomes ready; or NULL */
    struct {
        uint64_t number;
        bool is_answered;
        enum toystore_status status;
        uint64_t values[SIBLINGS_READ]; /* the first bytes of each version of the result */
    } call;
};

static inline uint64_t accidents_between(struct sim *sim, uint64_t low, uint64_t high)
{
    return sim_between(sim, STREAM_FAULT, low, high);
}

static inline bool accidents_chance(struct sim *sim, unsigned thousandths)
{
    return sim_chance(sim, STREAM_FAULT, thousandths);
}

/* Lets up to `high_us` pass. */
static inline void accidents_wait(struct sim *sim, uint64_t low_us, uint64_t high_us)
{
    sim_loop_until(sim, sim->now_us + accidents_between(sim, low_us, high_us));
}

/* ---- documents.c: these run the simulation until they are answered ---- */

void documents_on_reply(struct sim *sim, uint64_t call, const struct toystore_result *result);
/* Gives every document a new version and deletes its old chunk. Fails the seed if that cannot be
 * done within a minute. */
void documents_rewrite(struct sim *sim, bool durable);
/* Writes some documents without knowing their acknowledged versions, which become their rivals.
 * Each gets a new version, or is put again with the chunk that it has, as an append does. */
void documents_diverge(struct sim *sim);
/* Puts each record that can be read again, with the chunk that it has, as an append does. */
void documents_touch(struct sim *sim);
/* Begins some puts of other keys, and does not wait for them. */
void documents_disturb(struct sim *sim);
/* Reads every record once at every running node. A read may fail, but not be outdated. */
void documents_check_not_outdated(struct sim *sim);
/* Returns NULL if every record can be read, and with `whole` its chunk too. */
const char *documents_unreadable(struct sim *sim, bool whole);
/* Fails the seed unless all documents can be read within a minute, as they were acknowledged. */
void documents_check(struct sim *sim, const char *when);

/* The rule after every rollback: fails the seed unless the acknowledged version of each document
 * and its rival can be read within a minute, as siblings if need be, or a loss is reported. */
void documents_check_kept(struct sim *sim, const char *when);

/* ---- machines.c: a set of nodes is a mask of their indexes ---- */

/* Returns `count` random storage nodes that are not in `except`. */
uint32_t machines_pick(struct sim *sim, unsigned count, uint32_t except);
uint32_t machines_storing(const struct sim *sim);
enum machine_end { END_STOP, END_KILL, END_POWER };
/* Ends the processes, which then stay down. */
void machines_end(struct sim *sim, uint32_t nodes, enum machine_end how);
/* Starts those that are down, in a random order and up to `gap_us` apart. */
void machines_start(struct sim *sim, uint32_t nodes, uint64_t gap_us);
/* Adds a storage node that is not started, with the role and zone of `like`. */
struct sim_node *machines_add(struct sim *sim, const struct sim_node *like);
/* Returns NULL if every running node is ready, and none is recovering. */
const char *machines_recovering(struct sim *sim);
bool machines_report_loss(const struct sim *sim);

void disk_image_take(struct disk_image *image, const struct sim_node *node);
/* Gives a node that is down these disks. Only `in_place` keeps the boot id of the image. */
void disk_image_restore(struct sim *sim, const struct disk_image *image, struct sim_node *node,
                        bool in_place);
void disk_image_free(struct disk_image *image);

#endif
