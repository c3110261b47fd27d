/* snapshot_durability_journal_page: the state of one page of the journal of recent writes, while
 * its keys are verified as durable for a snapshot. */
#ifndef TOYSTORE_CORE_HISTORY_SNAPSHOT_DURABILITY_JOURNAL_PAGE_H
#define TOYSTORE_CORE_HISTORY_SNAPSHOT_DURABILITY_JOURNAL_PAGE_H

#include "core/history/snapshot_durability_check.h"
#include "core/rpc/rpc.h"

/* Missing chunk data is fetched only after this many passes: a quorum may form without it. */
enum { FETCH_AFTER_PASSES = 8 };

/* The state of one node's copy of one key. */
struct copy {
    enum durable_result result;
    /* Progress of sending this node's record as a repair. */
    enum { NOT_SENT, SENDING, SENT } record;
    bool sent_before_question;
};

struct page_key {
    struct slice row;
    struct journal_entry entry;
    enum { KEY_OPEN, KEY_VERIFIED, KEY_GIVEN_UP } state;
    /* Paxos ballot of the key's record; zero once a Sync request has handled the key. */
    struct ballot ballot;
    /* Copies or shards needed to read the chunk; 0: the record has all the data. */
    unsigned sources;
    bool has_sloppy, syncing;
    struct copy *copies; /* state of the key on each node, in the order of page->nodes */
};

struct page_node {
    node_id id;
    uint32_t *asked; /* indexes of the keys in the pending request to the node */
    uint32_t asked_count;
    bool short_of_space;
    enum toystore_status status; /* status of the node's last answer */
};

struct verify_page {
    struct arena arena;
    uint32_t number, layout;
    struct page_key *keys;
    struct page_node *nodes;
    size_t key_count, node_count, repairs;
    size_t loads_begun, loaded; /* reads of this node's own records: begun, and completed */
    struct pace_step step;      /* pacer step that throttles the reads of this node's records */
    unsigned passes;
    struct timer pass;
    uint64_t deadline_us;
};

/* Returns true if a node's reply proves that it stores `key` durably, and so counts to a quorum. */
bool verify_copy_counts(const struct page_key *key, const struct copy *copy);
/* Returns the number of nodes that have the key's data, and not only its metadata. */
unsigned verify_count_sources(const struct verify_page *page, const struct page_key *key);
/* Marks an undecided key as durable (KEY_VERIFIED) or KEY_GIVEN_UP, if the replies suffice. */
void verify_judge_key(const struct core *core, const struct verify_page *page,
                      struct page_key *key);

#endif
