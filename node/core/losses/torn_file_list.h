/* torn_file_list: this node's copy of the list of torn files (rules/torn_files.h), and whether the
 * node has yet to search for such files after a power cut. Code that finds lost data checks this
 * list first, so that a torn file is not recorded as a loss (protocol/losses.md#torn-files). */
#ifndef TOYSTORE_CORE_LOSSES_TORN_FILE_LIST_H
#define TOYSTORE_CORE_LOSSES_TORN_FILE_LIST_H

#include "core/ask/ask.h"
#include "rules/torn_files.h"

/* Prefix of the key that records a power cut. A struct power_cut follows, as three big-endian
 * numbers. */
#define META_POWER_CUT "power_cut/"

/* A node's record of one crash of its machine. The times are logical
 * (protocol/snapshots.md#stamps). */
struct power_cut {
    uint64_t since_us, until_us; /* only a file that was written in this time range can be torn */
    uint64_t fence_us;           /* no snapshot later than this was listed before the crash */
};

/* This node's copy of the list of files torn by a power cut, and the state of its search for more.
 * Zeroed, it is empty. */
struct torn_list {
    struct buf sorted;
    uint64_t asked_us;
    bool is_search_due;     /* true if the search for files torn by a power cut has not ended */
    bool awaits_nodes;      /* true if the search for torn files waits for an absent storage node */
    uint64_t busy_until_us; /* until this time, the search for torn files counts as advancing */
};

/* Adds to `batch` a record of the crash that preceded this start. Call it before the node observes
 * any timestamp. */
void power_cut_note(struct core *core, struct batch *batch);
bool power_cut_decode(struct slice value, struct power_cut *ret);

/* Starts a get of the cluster's list of torn files. `done` must pass the result to
 * torn_list_take(). */
void torn_list_get(struct core *core, ask_done_fn *done, uint64_t handle);
/* Updates the cached list of torn files from `result`. Returns false if the get has failed. A
 * corrupt list counts as empty. */
bool torn_list_take(struct core *core, const struct toystore_result *result);
/* Starts to reread the list of torn files, unless that was done within the last second. */
void torn_list_refresh(struct core *core);
/* Returns true if the cached list of torn files has the version of `file` with these attributes. */
bool torn_list_has(const struct core *core, const struct op_id *file,
                   const struct toystore_attributes *attributes);

/* Returns true if this node may yet list an unsynced file as torn. */
bool torn_search_is_due(const struct core *core);
/* Returns true if every storage node is alive, which the search for torn files requires. */
bool torn_search_has_all_nodes(const struct core *core);
/* Returns true if the search for torn files is advancing, so that it is worth waiting for. */
bool torn_search_is_busy(const struct core *core);

#endif
