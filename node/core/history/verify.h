/* verify: checks that each key in this node's journal is durable on enough replicas, and repairs
 * those that are not (PROTOCOL 12, "Durability"). verify.c walks through the journal, and
 * verify_page.c deals with one page of it, by the rules in verify_judge.c. */
#ifndef TOYSTORE_CORE_HISTORY_VERIFY_H
#define TOYSTORE_CORE_HISTORY_VERIFY_H

#include "core/history/obstacle.h"
#include "core/replica/journal.h"
#include "core/state/state.h"

struct history_call;
struct verify_page;

struct verify {
    struct list waiting, next; /* calls for the running walk, and those that came later */
    struct journal_mark mark;  /* of the running walk */
    uint64_t at_us;            /* the latest snapshot that it serves; 0 once that is released */
    bool is_walking;
    uint64_t began_us;
    uint64_t squeezed_us;     /* when a node that is short of space last took a repair */
    struct blob *after;       /* the last row of the page; NULL: it is the last page */
    struct verify_page *page; /* NULL: none is open */
    uint32_t pages;           /* counts them, so that late replies are ignored */
    uint64_t given_up;        /* keys of this walk that cannot get enough durable copies */
    uint64_t skipped;         /* keys of this walk in partitions that are recovering */
};

void verify_init(struct verify *verify);
void verify_free(struct verify *verify);
/* Verifies the entries before call->mark, and then answers the Barrier request `call`. If that
 * takes too long for the request, answers with the obstacle, and goes on. */
void verify_journal(struct core *core, struct history_call *call);
/* Notes that the barrier of the snapshot at `at_us` is passed, and answers its open requests with
 * UNAVAILABLE. A walk that serves no other barrier ends after its page. */
void verify_release(struct core *core, uint64_t at_us);

/* Opens a page with the journal's rows of EVENT_SCANNED. Calls verify_on_page() once, possibly
 * before it returns. */
void verify_page_begin(struct core *core, const struct core_event *rows);
void verify_page_free(struct verify_page *page);
/* Returns what the open page is waiting for. */
struct obstacle verify_page_obstacle(const struct core *core, const struct verify_page *page);
/* `failure` is NULL if the page is verified. */
void verify_on_page(struct core *core, const struct obstacle *failure);

#endif
