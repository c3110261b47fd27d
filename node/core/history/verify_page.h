/* verify_page: the state of one page of the journal, for verify_page.c and verify_judge.c. */
#ifndef TOYSTORE_CORE_HISTORY_VERIFY_PAGE_H
#define TOYSTORE_CORE_HISTORY_VERIFY_PAGE_H

#include "core/history/verify.h"
#include "core/rpc/rpc.h"

/* Missing chunk data is fetched only after this many passes: a quorum may form without it. */
enum { FETCH_AFTER_PASSES = 8 };

/* The state of one node's copy of one key. */
struct copy {
    enum durable_result result;
    enum { NOT_SENT, SENDING, SENT } record; /* this node's record, as a repair */
    bool sent_before_question;
};

struct page_key {
    struct slice row;
    struct journal_entry entry;
    enum { KEY_OPEN, KEY_VERIFIED, KEY_GIVEN_UP } state;
    struct ballot ballot; /* of the register; none once a sync has dealt with it */
    unsigned sources;     /* bodies that make up the chunk; 0: the record has it all */
    bool has_sloppy, syncing;
    struct copy *copies; /* for each node */
};

struct page_node {
    node_id id;
    uint32_t *asked; /* the keys of the open request */
    uint32_t asked_count;
    bool short_of_space;
    enum toystore_status status; /* of its last answer */
};

struct verify_page {
    struct arena arena;
    uint32_t number, layout;
    struct page_key *keys;
    struct page_node *nodes;
    size_t key_count, node_count, repairs;
    size_t loads_begun, loaded; /* of this node's own records */
    struct pace_step step;      /* of those loads */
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
