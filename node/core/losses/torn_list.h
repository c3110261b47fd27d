/* torn_list: this node's copy of the list of torn files (rules/torn.h), and whether the node has
 * yet to search for such files after a power cut. Whatever finds lost data asks here first, so that
 * a torn file is not recorded as a loss (PROTOCOL 18). */
#ifndef TOYSTORE_CORE_LOSSES_TORN_LIST_H
#define TOYSTORE_CORE_LOSSES_TORN_LIST_H

#include "core/ask/ask.h"
#include "rules/torn.h"

/* Then the bytes of the value, which is a power_cut as three big-endian numbers. */
#define META_POWER_CUT "power_cut/"

/* What a node knows of one crash of its machine. The times are logical (PROTOCOL 12). */
struct power_cut {
    uint64_t since_us, until_us; /* only a file that was written between these can be torn */
    uint64_t fence_us;           /* no later snapshot was listed before the crash */
};

/* A zeroed one is empty. */
struct torn_list {
    struct buf sorted;
    uint64_t asked_us;
    bool is_search_due;     /* a power cut is noted whose search has not ended */
    bool awaits_nodes;      /* that search has found a storage node absent */
    uint64_t busy_until_us; /* until then, that search counts as advancing */
};

/* Adds a note of this start's crash to `batch`. Call it before the node observes any stamp. */
void power_cut_note(struct core *core, struct batch *batch);
bool power_cut_decode(struct slice value, struct power_cut *ret);

/* Starts a get of the list. `done` must pass the result to torn_list_take(). */
void torn_list_get(struct core *core, ask_done_fn *done, uint64_t handle);
/* Updates the copy, and returns true, unless the get has failed. A corrupt list counts as empty. */
bool torn_list_take(struct core *core, const struct toystore_result *result);
/* Starts to update the copy, unless that was done within the last second. */
void torn_list_refresh(struct core *core);
/* Returns true if, by the copy, the version of a file record with these attributes is torn. */
bool torn_list_has(const struct core *core, const struct op_id *file,
                   const struct toystore_attributes *attributes);

/* Returns true if this node may yet list an unsynced file as torn. */
bool torn_search_is_due(const struct core *core);
/* Returns true if every storage node is alive, as that search needs. */
bool torn_search_has_all_nodes(const struct core *core);
/* Returns true if that search is advancing, so that it is worth waiting for. */
bool torn_search_is_busy(const struct core *core);

#endif
