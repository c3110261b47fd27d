/* wait_messages: prints what a command waits for, and notices a wait that makes no progress.
 *
 * A wait has a goal, and may have a cause that delays it. After WAITING_QUIET_MS, the line
 * "toystore: waiting for GOAL: CAUSE" goes to standard error, whether or not that is a terminal. It
 * is printed again when it changes. Without a goal, a node that does not answer is named instead.
 * Lines are printed only while the command blocks in waiting_sleep() or on its connection. */
#ifndef TOYSTORE_FS_CLIENT_WAIT_MESSAGES_H
#define TOYSTORE_FS_CLIENT_WAIT_MESSAGES_H

#include "base/base.h"

enum {
    WAITING_QUIET_MS = 7000,
    WAITING_TICK_MS = 500,
    /* A command fails after this long without progress if it knows an obstacle that only an
     * administrator can remove, and after WAITING_STALLED_MS in any case. */
    WAITING_BLOCKED_MS = 60000,
    WAITING_STALLED_MS = 900000
};

/* Sets GOAL in the message "waiting for GOAL: CAUSE", and clears CAUSE. The delay before it is
 * printed counts from the first goal of a series, so that many short waits are explained too. */
__attribute__((format(printf, 1, 2))) void waiting_for(const char *format, ...);
/* Sets CAUSE, a sentence or "", in "waiting for GOAL: CAUSE". Ignored before waiting_for(). */
void waiting_because(const char *cause);
void waiting_end(void);
/* Sleeps for `ms`, and prints the "waiting for" message when it is due. */
void waiting_sleep(unsigned ms);
/* Returns how many "waiting for" lines were printed, so that a redraw does not overwrite one. */
unsigned waiting_lines(void);

/* Adds `ms` to the time that `node` has not answered, and prints a "waiting for" message if due. */
void waiting_on_silence(const char *node, uint64_t ms);
/* Resets the time that the node has not answered. */
void waiting_on_reply(void);

/* The last value of a progress indicator, and when it changed. Starts zeroed. */
struct stall {
    uint64_t mark, since_ms;
};

/* Returns for how many milliseconds `mark`, a number that changes with any progress, has stayed the
 * same. */
uint64_t stall_ms(struct stall *stall, uint64_t mark);

#endif
