/* snapshot_durability_check: checks that each key in this node's journal is durable on enough
 * replicas, and repairs those that are not (protocol/snapshot-durability.md#the-barrier).
 * snapshot_durability_check.c walks through the journal, and snapshot_durability_journal_page.c
 * deals with one page of it, by the rules in snapshot_durability_quorum.c. */
#ifndef TOYSTORE_CORE_HISTORY_SNAPSHOT_DURABILITY_CHECK_H
#define TOYSTORE_CORE_HISTORY_SNAPSHOT_DURABILITY_CHECK_H

#include "core/history/snapshot_delay_cause.h"
#include "core/replica/recent_writes_journal.h"
#include "core/state/state.h"

struct history_call;
struct verify_page;

struct verify {
    /* Requests to make a snapshot durable (Barrier) that the running walk of the write journal
     * serves, and those for the next walk. */
    struct list waiting, next;
    struct journal_mark mark; /* journal position at which the running walk ends */
    /* Time of the latest snapshot that the running journal walk verifies; 0 after
     * verify_release(). */
    uint64_t at_us;
    bool is_walking;
    uint64_t began_us;
    uint64_t squeezed_us; /* when a node that is short of space last accepted a repair */
    struct blob *after;   /* last journal row of the current page; NULL: this is the last page */
    struct verify_page *page; /* page of the journal that is being verified, or NULL */
    uint32_t pages;           /* number of pages opened, so that late replies can be ignored */
    uint64_t given_up;        /* keys of this walk that cannot get enough durable copies */
    uint64_t skipped;         /* keys of this walk in partitions that are recovering */
};

void verify_init(struct verify *verify);
void verify_free(struct verify *verify);
/* Verifies that the journaled writes are durable, up to call->mark, and then answers the Barrier
 * request `call`. If that takes too long for the request, answers with the reason for the delay,
 * and keeps verifying. */
void verify_journal(struct core *core, struct history_call *call);
/* Records that the snapshot at `at_us` needs no more verification, and answers its open Barrier
 * requests with UNAVAILABLE. A journal walk that serves no other snapshot ends after its page. */
void verify_release(struct core *core, uint64_t at_us);

/* Starts to verify one page of the journal, whose `rows` come from EVENT_SCANNED. Calls
 * verify_on_page() once, possibly before it returns. */
void verify_page_begin(struct core *core, const struct core_event *rows);
void verify_page_free(struct verify_page *page);
/* Returns the reason why the keys of `page` are not yet all verified as durable. */
struct obstacle verify_page_obstacle(const struct core *core, const struct verify_page *page);
/* Receives the result of verify_page_begin(). `failure` is NULL if the page is verified. */
void verify_on_page(struct core *core, const struct obstacle *failure);

#endif
